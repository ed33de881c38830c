//! Prints the times of a cron expression in a range as Unix seconds, for `.ci/cron_reference.py`.

use std::error::Error;
use std::io::{BufWriter, Write, stdout};

use antfarm_calendar::Calendar;
use antfarm_model::{Timing, WallTime};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [expression, zone, after, until] = arguments.as_slice() else {
        return Err("usage: times EXPRESSION ZONE AFTER UNTIL".into());
    };
    let calendar = Calendar::new(&Timing::Cron(expression.as_str().into()), zone)?;
    let (after, until): (WallTime, WallTime) = (after.parse()?, until.parse()?);
    let mut out = BufWriter::new(stdout().lock());
    for time in calendar.times_after(after).take_while(|time| time.at <= until) {
        writeln!(out, "{}", time.at.0 / 1_000)?;
    }
    Ok(out.flush()?)
}
