//! Warns about a timing or time zone that is valid but probably not meant.

use antfarm_model::{Fault, Span, Timing, WallTime};

use crate::Calendar;
use crate::field::{DAY, FIELDS, Field, WEEKDAYS, number};

const DAY_MS: u64 = 86_400_000;

/// Zones without daylight saving, each with the zone that is usually meant and one that has the same fixed offset.
const FIXED_ZONES: [(&str, &str, &str); 2] =
    [("EST", "America/New_York", "America/Panama"), ("MST", "America/Denver", "America/Phoenix")];

/// Returns the warnings about a valid timing and time zone. Their paths are the fields of a schedule file.
pub fn warnings(timing: &Timing, timezone: &str, now: WallTime) -> Vec<Fault> {
    let (field, messages) = match timing {
        Timing::Cron(expression) => ("cron", cron(expression)),
        Timing::Every(span) => ("every", Vec::from_iter(interval(*span, timezone, now))),
    };
    let warning = |path: &str, message| Fault { path: path.to_owned(), position: None, message };
    let about_zone = zone(timezone).map(|message| warning("timezone", message));
    messages.into_iter().map(|message| warning(field, message)).chain(about_zone).collect()
}

fn cron(expression: &str) -> Vec<String> {
    let fields: Vec<&str> = expression.split_whitespace().collect();
    let [.., day, month, weekday] = fields[..] else { return Vec::new() };
    let named: Vec<_> = FIELDS.iter().skip(FIELDS.len().saturating_sub(fields.len())).zip(fields).collect();
    let steps = named.iter().map(|(field, text)| text.split(',').find_map(|entry| step(field, entry)));
    let repeats = named[..named.len() - 3].windows(2).map(|pair| repetition(pair[0], pair[1]));
    let quartz = quartz_weekday(weekday).filter(|_| day == "?" && named.len() == FIELDS.len());
    steps.chain(repeats).chain([quartz, either_day(day, weekday), short_months(day, month)]).flatten().collect()
}

/// Finds a step that does not give the interval that it suggests.
fn step(field: &Field, text: &str) -> Option<String> {
    let (entry, name) = (field.entry(text)?, field.name);
    let (step, values, is_day) = (entry.step?, field.values(&entry), name == DAY.name);
    if step > entry.end - entry.start && step != field.size {
        return Some(format!(
            "the step of {text:?} exceeds its range, so it matches only {name} {values}; for a longer interval, use every"
        ));
    }
    let is_uneven = if is_day { step >= 7 } else { (1..=step / 2).contains(&(field.size % step)) };
    (is_uneven && !text.contains('-')).then(|| {
        format!(
            "{text:?} matches {name} {values} and then restarts; for even intervals use every, or else list the values"
        )
    })
}

/// Finds a `*` before a single value or a step, as in `* 2 * * *`.
fn repetition((small, text): (&Field, &str), (large, next): (&Field, &str)) -> Option<String> {
    let entry = large.entry(next)?;
    (text == "*" && (entry.start == entry.end || entry.step > Some(1))).then(|| {
        let (small, large) = (small.name, large.name);
        format!("runs 60 times in each matching {large}; write 0 as the {small} to run once, or 0-59 to keep that")
    })
}

fn quartz_weekday(weekday: &str) -> Option<String> {
    let days = weekday.split(',').filter_map(|entry| entry.split(['/', '#', 'L', 'l']).next());
    let lowest = days.flat_map(|range| range.split('-')).filter_map(number).min()? as usize;
    // Quartz has no day 0, so an expression with one was not written for it.
    let (here, quartz) = (WEEKDAYS[lowest % 7], WEEKDAYS.get(lowest.checked_sub(1)?)?);
    Some(format!(
        "day of week {lowest} is {here} here, but {quartz} in Quartz; write a name, such as {quartz:.3} or {here:.3}"
    ))
}

/// Finds an attempt to select, say, the first Monday with `1-7` and `mon`.
fn either_day(day: &str, weekday: &str) -> Option<String> {
    let days = DAY.entry(day).filter(|days| days.end - days.start == 6 && !weekday.starts_with(['*', '?', '+']))?;
    let week = if days.end == DAY.size { "L".to_owned() } else { days.start.div_ceil(7).to_string() };
    Some(format!(
        "runs on days {day} and also on every day of week {weekday}; for one such day a month, write * and {weekday}#{week}"
    ))
}

fn short_months(day: &str, month: &str) -> Option<String> {
    let day = number(day).filter(|day| *day > 28 && month == "*")?;
    Some(format!("skips months without a day {day}; write L for the last day, or 1-12 as the month to keep that"))
}

/// Finds an interval of whole days that does not start at local midnight.
fn interval(span: Span, timezone: &str, now: WallTime) -> Option<String> {
    let next = Calendar::new(&Timing::Every(span), timezone).ok()?.next_after(now)?;
    (span.0.is_multiple_of(DAY_MS) && next.utc_offset_seconds != 0).then(|| {
        format!("runs at midnight UTC, not at midnight in {timezone}; for a local time, use cron, as in \"0 0 * * *\"")
    })
}

fn zone(name: &str) -> Option<String> {
    let name = name.to_ascii_uppercase();
    if let Some((_, meant, fixed)) = FIXED_ZONES.iter().find(|(known, ..)| *known == name) {
        return Some(format!(
            "{name} has no daylight saving; did you mean {meant:?}? For the fixed offset, write {fixed:?}"
        ));
    }
    let hours = name.strip_prefix("ETC/GMT")?.parse::<i8>().ok().filter(|hours| *hours != 0)?;
    let actual = -i16::from(hours);
    Some(format!("Etc/GMT{hours:+} is UTC{actual:+}, not UTC{hours:+}; name a city instead, as in \"Europe/Berlin\""))
}
