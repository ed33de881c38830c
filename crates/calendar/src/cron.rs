//! Configures the cron parser to give expressions the meaning that they have in Vixie cron.
//!
//! `croner` is pinned, because schedules are stored as text and must have the same times on queens of every version.
//! Its releases after 5.1.0 drop Sunday from a day of week such as `1/2`, and change which forms with `L` they accept.

use croner::parser::{CronParser, FixedTimeRule};
use croner::{Cron, CronError};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::InvalidCalendar;
use crate::field::{FIELDS, Field};

const MAX_EXPRESSION_BYTES: usize = 256;

/// The year field appended to every expression. It bounds the search when an expression never matches.
const YEARS: &str = "1970-2200";

/// 2100-01-01. An expression must match between this date and the end of [`YEARS`], so its validity does not depend on
/// the current time.
const PROBE: Timestamp = Timestamp::constant(4_102_444_800, 0);

/// Parses a cron expression. Fails if the expression is malformed or never matches in `zone`.
pub(crate) fn parse(expression: &str, zone: &TimeZone) -> Result<Cron, InvalidCalendar> {
    let cron = read(expression)
        .map_err(|reason| InvalidCalendar::Expression { expression: format!("{expression:.64}"), reason })?;
    match cron.find_next_occurrence(&PROBE.to_zoned_datetime(zone.clone()), true) {
        Ok(_) => Ok(cron),
        Err(_) => Err(InvalidCalendar::NeverMatches(expression.to_owned())),
    }
}

fn read(expression: &str) -> Result<Cron, String> {
    if expression.len() > MAX_EXPRESSION_BYTES {
        return Err(format!("must have at most {MAX_EXPRESSION_BYTES} bytes"));
    }
    let fields = match expression.split_whitespace().collect::<Vec<_>>()[..] {
        [first, ..] if first.starts_with("TZ=") || first.starts_with("CRON_TZ=") => {
            return Err("put the time zone in the timezone field".to_owned());
        }
        [first, ..] if first.eq_ignore_ascii_case("@every") => return Err("use the every field instead".to_owned()),
        [first] if first.starts_with('@') => {
            let known = "expected @hourly, @daily, @midnight, @weekly, @monthly, @yearly or @annually";
            let parser = CronParser::builder().fixed_time_rule(FixedTimeRule::NoWildcard).build();
            return parser.parse(first).map_err(|_| known.to_owned());
        }
        [minute, hour, day, month, weekday] => ["0", minute, hour, day, month, weekday],
        [second, minute, hour, day, month, weekday] => [second, minute, hour, day, month, weekday],
        ref fields => {
            return Err(format!(
                "expected 5 fields (minute, hour, day of month, month, day of week) or 6 with seconds first, not {}",
                fields.len()
            ));
        }
    };
    // Reject a step larger than its field's range. Cron restarts its count every minute, hour or day, so `*/90` in the
    // minute field would run hourly.
    for (field, Field { name, size, .. }) in fields.into_iter().zip(FIELDS).take(3) {
        if field.strip_prefix("*/").and_then(|step| step.parse::<u32>().ok()).is_some_and(|step| step > size) {
            return Err(format!("the step of the {name} must be at most {size}; for a longer interval, use every"));
        }
    }
    parse_fields(fields).map_err(|error| wrong_field(fields).unwrap_or_else(|| reason(error)))
}

fn parse_fields(fields: [&str; 6]) -> Result<Cron, CronError> {
    let [second, minute, hour, day, _, weekday] = fields.map(|field| field.starts_with('*'));
    let parser = CronParser::builder()
        .fixed_time_rule(if second || minute || hour { FixedTimeRule::NoWildcard } else { FixedTimeRule::All })
        // As in Vixie cron, if either day field starts with `*`, even as `*/2`, a date must match both day fields.
        .dom_and_dow(day || weekday)
        // Accepts `5/15`, as most implementations do.
        .sloppy_ranges(true);
    parser.build().parse(&format!("{} {YEARS}", basic(&fields)))
}

/// Joins five or six fields, in the spelling that the parser accepts.
pub(crate) fn basic(fields: &[&str]) -> String {
    let known = FIELDS.iter().skip(FIELDS.len().saturating_sub(fields.len()));
    known.zip(fields).map(|(field, text)| field.basic(text)).collect::<Vec<_>>().join(" ")
}

/// Builds an error message that names the first invalid field. The parser's errors omit the field, so each field is
/// parsed alone.
fn wrong_field(fields: [&str; 6]) -> Option<String> {
    FIELDS.into_iter().enumerate().find_map(|(index, Field { name, range, .. })| {
        let mut alone = ["*"; 6];
        alone[index] = fields[index];
        let reason = reason(parse_fields(alone).err()?);
        Some(format!("the {name} ({range}) cannot be {:?}: {reason}", fields[index]))
    })
}

fn reason(error: CronError) -> String {
    let text = match error {
        CronError::InvalidPattern(text) | CronError::ComponentError(text) => text,
        CronError::IllegalCharacters(_) => "unknown name or character".to_owned(),
        CronError::EmptyPattern
        | CronError::InvalidDate
        | CronError::InvalidTime
        | CronError::TimeSearchLimitExceeded => error.to_string(),
    };
    text.trim_end_matches('.').to_lowercase()
}
