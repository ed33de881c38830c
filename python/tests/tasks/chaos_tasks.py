"""Tasks with side effects, for chaos tests."""

from pathlib import Path

from antfarm import current_attempt, task


@task(effects="pure")
def pages():
    return [bytes(10_000), bytes(20_000)]


@task(effects="idempotent")
def bill(page, ledger, has_key):
    attempt = current_attempt()
    name = attempt.idempotency_key.replace("/", "-") if has_key else f"{attempt.item_index}-{attempt.fence}"
    Path(ledger, name).touch()
    return len(page)


@task(effects="irrevocable")
def announce(sizes):
    raise AssertionError("it is replaced by a stub")
