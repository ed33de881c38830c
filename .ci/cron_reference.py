"""Compares a year of schedule times with cronsim, an independent implementation of Debian's cron.

Usage: cron_reference.py TIMES [SEED], where TIMES is the `times` example of the calendar crate.
"""

import random
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from itertools import takewhile
from zoneinfo import ZoneInfo, reset_tzpath

from cronsim import CronSim

START = datetime(2027, 1, 1, tzinfo=UTC)
END = datetime(2028, 1, 1, tzinfo=UTC)

# Changes of one hour at night, of half an hour, and at midnight.
ZONES = ["Europe/Berlin", "Australia/Lord_Howe", "America/Santiago"]

EXPRESSIONS = [
    "*/15 * * * *",
    "0 * * * *",
    "0 */2 * * *",
    "*/20 2 * * *",
    "0 0 * * *",
    "45 1 * * *",
    "0 2 * * *",
    "15 2 * * *",
    "30 2 * * *",
    "30 23 * * *",
    "0,30 0-3 * * *",
    "10 0-23/2 * * *",
    "5/20 2 * * *",
    "0 9 * * 1-5",
    "0 9 * * 0",
    "0 9 * * 7",
    "0 9 * jan,jul mon-fri",
    "0 0 13 * 5",
    "0 0 */2 * 5",
    "0 0 1-7 * */7",
    "0 0 31 * *",
    "0 12 L * *",
    "0 12 * * 5L",
    "0 12 * * 1#2",
    "*/20 0 * * * *",
    "10 15 2 * * *",
]
RANDOM_EXPRESSIONS = 100


def random_field(rng: random.Random, low: int, high: int, wildcards: float) -> str:
    """Returns a wildcard, a step, a range, or a list of values."""
    if rng.random() < wildcards:
        return "*"
    first, last = sorted(rng.sample(range(low, high + 1), 2))
    step = rng.randint(2, high // 2)
    forms = [f"{first}", f"{first},{last}", f"{first}-{last}", f"{first}-{last}/{step}", f"*/{step}"]
    return rng.choice(forms)


def random_expression(rng: random.Random) -> str:
    """Days of the month end at 28, so that the expression matches."""
    ranges = [(0, 59, 0.0), (0, 23, 0.2), (1, 28, 0.6), (1, 12, 0.7), (0, 7, 0.6)]
    return " ".join(random_field(rng, *bounds) for bounds in ranges)


def actual_times(program: str, expression: str, zone: str) -> list[int]:
    """Returns Antfarm's times."""
    command = [program, expression, zone, START.isoformat(), END.isoformat()]
    return [int(line) for line in subprocess.check_output(command, text=True).split()]


def reference_times(expression: str, zone: str) -> list[int]:
    """Returns cronsim's times."""
    times = (int(time.timestamp()) for time in CronSim(expression, START.astimezone(ZoneInfo(zone))))
    return list(takewhile(lambda time: time <= END.timestamp(), times))


def follows_half_hour_change(local: datetime) -> bool:
    """Returns whether the offset changed by 30 minutes in the preceding day."""
    before = datetime.fromtimestamp(local.timestamp() - 86_400, local.tzinfo)
    return abs((local.utcoffset() or timedelta()) - (before.utcoffset() or timedelta())) == timedelta(minutes=30)


def matches_wall_clock(expression: str, local: datetime) -> bool:
    """Returns whether cronsim matches this clock reading. A fixed time does not match in a repeated period."""
    if local.fold == 1 and not any(field.startswith("*") for field in expression.split()[:-3]):
        return False
    reading = local.replace(tzinfo=None)
    return next(CronSim(expression, reading - timedelta(seconds=1))) == reading


def explanation(expression: str, local: datetime, is_ours: bool) -> str | None:
    """Returns the known cause of a time that only one side has."""
    fields = expression.split()
    if is_ours and follows_half_hour_change(local) and matches_wall_clock(expression, local):
        return "cronsim steps over it after a half-hour change, but finds it without a time zone"
    if len(fields) != 6 or any(field.startswith("*") for field in fields[:3]):
        return None
    before = datetime.fromtimestamp(local.timestamp() - 1, local.tzinfo)
    if is_ours and before.utcoffset() != local.utcoffset():
        return "a skipped time with seconds also runs at the end of the gap"
    if not is_ours and local.fold == 1:
        return "a repeated time with seconds also runs only once"
    return None


def main() -> int:
    """Prints each difference, and fails if one is unexplained."""
    program, seed = sys.argv[1], int(sys.argv[2]) if len(sys.argv) > 2 else 1
    reset_tzpath(())  # use the pinned tzdata package instead of the host's database
    rng = random.Random(seed)
    expressions = EXPRESSIONS + [random_expression(rng) for _ in range(RANDOM_EXPRESSIONS)]
    compared = explained = unexplained = 0
    for zone in ZONES:
        for expression in expressions:
            actual = actual_times(program, expression, zone)
            ours, theirs = set(actual), set(reference_times(expression, zone))
            if actual != sorted(ours):
                print(f"{zone} {expression!r}: the times repeat or are out of order")
                unexplained += 1
            compared += len(ours | theirs)
            for time in sorted(ours ^ theirs):
                local = datetime.fromtimestamp(time, ZoneInfo(zone))
                why = explanation(expression, local, time in ours)
                side = "Antfarm" if time in ours else "cronsim"
                print(f"{zone} {expression!r}: only {side} has {local.isoformat()}: {why or 'UNEXPLAINED'}")
                explained += why is not None
                unexplained += why is None
    print(f"seed {seed}: {len(expressions)} expressions in {len(ZONES)} zones, {compared} times compared")
    print(f"differences: {explained} explained, {unexplained} unexplained")
    return 1 if unexplained or not compared else 0


if __name__ == "__main__":
    sys.exit(main())
