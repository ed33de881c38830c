//! Tests of cron expressions, intervals and daylight-saving changes.

use std::fmt::Write as _;

use expect_test::{Expect, expect};

use super::*;

fn cron(expression: &str) -> Timing {
    Timing::Cron(expression.into())
}

/// Compares the next four times of each timing with `expected`, and checks that searching backward finds the same
/// times.
fn check(zone: &str, after: &str, timings: &[Timing], expected: &Expect) {
    let mut text = String::new();
    for timing in timings {
        let calendar = Calendar::new(timing, zone).expect("a valid timing");
        let times: Vec<_> = calendar.times_after(after.parse().expect("a time")).take(4).collect();
        for pair in times.windows(2) {
            assert_eq!(calendar.last_until(pair[1].at), Some(pair[1]), "{timing:?}");
            assert_eq!(calendar.last_until(WallTime(pair[1].at.0 - 1)), Some(pair[0]), "{timing:?}");
        }
        let times: Vec<_> = times.iter().map(|time| time.local_time()).collect();
        writeln!(text, "{timing:?}: {}", times.join(" ")).expect("a string accepts text");
    }
    expected.assert_eq(&text);
}

#[test]
fn cron_fields_are_interpreted_as_in_vixie_cron() {
    let expressions = [
        "0 9 * * 1",
        "0 9 * * 7",
        "0 0 13 * fri",
        "0 0 */2 * 5",
        "0 0 29 2 *",
        "0 0 L * *",
        "*/20 * * * * *",
        "@weekly",
    ];
    check(
        "UTC",
        "2027-01-01T00:00:00.5Z",
        &expressions.map(cron),
        &expect![[r#"
        Cron("0 9 * * 1"): 2027-01-04T09:00:00+00:00 2027-01-11T09:00:00+00:00 2027-01-18T09:00:00+00:00 2027-01-25T09:00:00+00:00
        Cron("0 9 * * 7"): 2027-01-03T09:00:00+00:00 2027-01-10T09:00:00+00:00 2027-01-17T09:00:00+00:00 2027-01-24T09:00:00+00:00
        Cron("0 0 13 * fri"): 2027-01-08T00:00:00+00:00 2027-01-13T00:00:00+00:00 2027-01-15T00:00:00+00:00 2027-01-22T00:00:00+00:00
        Cron("0 0 */2 * 5"): 2027-01-15T00:00:00+00:00 2027-01-29T00:00:00+00:00 2027-02-05T00:00:00+00:00 2027-02-19T00:00:00+00:00
        Cron("0 0 29 2 *"): 2028-02-29T00:00:00+00:00 2032-02-29T00:00:00+00:00 2036-02-29T00:00:00+00:00 2040-02-29T00:00:00+00:00
        Cron("0 0 L * *"): 2027-01-31T00:00:00+00:00 2027-02-28T00:00:00+00:00 2027-03-31T00:00:00+00:00 2027-04-30T00:00:00+00:00
        Cron("*/20 * * * * *"): 2027-01-01T00:00:20+00:00 2027-01-01T00:00:40+00:00 2027-01-01T00:01:00+00:00 2027-01-01T00:01:20+00:00
        Cron("@weekly"): 2027-01-03T00:00:00+00:00 2027-01-10T00:00:00+00:00 2027-01-17T00:00:00+00:00 2027-01-24T00:00:00+00:00
    "#]],
    );
}

#[test]
fn a_time_skipped_by_daylight_saving_runs_once_at_the_end_of_the_gap() {
    let expressions = ["30 2 * * *", "0,30 2,3 * * *", "0 0-4/2 * * *", "*/30 * * * *"];
    check(
        "Europe/Berlin",
        "2027-03-28T01:15:00+01:00",
        &expressions.map(cron),
        &expect![[r#"
        Cron("30 2 * * *"): 2027-03-28T03:00:00+02:00 2027-03-29T02:30:00+02:00 2027-03-30T02:30:00+02:00 2027-03-31T02:30:00+02:00
        Cron("0,30 2,3 * * *"): 2027-03-28T03:00:00+02:00 2027-03-28T03:30:00+02:00 2027-03-29T02:00:00+02:00 2027-03-29T02:30:00+02:00
        Cron("0 0-4/2 * * *"): 2027-03-28T03:00:00+02:00 2027-03-28T04:00:00+02:00 2027-03-29T00:00:00+02:00 2027-03-29T02:00:00+02:00
        Cron("*/30 * * * *"): 2027-03-28T01:30:00+01:00 2027-03-28T03:00:00+02:00 2027-03-28T03:30:00+02:00 2027-03-28T04:00:00+02:00
    "#]],
    );
}

#[test]
fn a_time_repeated_by_daylight_saving_runs_once_unless_the_expression_has_a_wildcard() {
    let expressions = ["30 2 * * *", "0,30 2,3 * * *", "*/30 * * * *", "@hourly"];
    check(
        "Europe/Berlin",
        "2027-10-31T01:45:00+02:00",
        &expressions.map(cron),
        &expect![[r#"
        Cron("30 2 * * *"): 2027-10-31T02:30:00+02:00 2027-11-01T02:30:00+01:00 2027-11-02T02:30:00+01:00 2027-11-03T02:30:00+01:00
        Cron("0,30 2,3 * * *"): 2027-10-31T02:00:00+02:00 2027-10-31T02:30:00+02:00 2027-10-31T03:00:00+01:00 2027-10-31T03:30:00+01:00
        Cron("*/30 * * * *"): 2027-10-31T02:00:00+02:00 2027-10-31T02:30:00+02:00 2027-10-31T02:00:00+01:00 2027-10-31T02:30:00+01:00
        Cron("@hourly"): 2027-10-31T02:00:00+02:00 2027-10-31T02:00:00+01:00 2027-10-31T03:00:00+01:00 2027-10-31T04:00:00+01:00
    "#]],
    );
}

#[test]
fn intervals_are_aligned_to_the_unix_epoch_in_any_time_zone() {
    let intervals = [1, 7 * 60, 86_400].map(|seconds| Timing::Every(Span::from_secs(seconds)));
    check(
        "europe/berlin",
        "2027-03-27T00:00:00Z",
        &intervals,
        &expect![[r#"
        Every(Span(1000)): 2027-03-27T01:00:01+01:00 2027-03-27T01:00:02+01:00 2027-03-27T01:00:03+01:00 2027-03-27T01:00:04+01:00
        Every(Span(420000)): 2027-03-27T01:04:00+01:00 2027-03-27T01:11:00+01:00 2027-03-27T01:18:00+01:00 2027-03-27T01:25:00+01:00
        Every(Span(86400000)): 2027-03-28T01:00:00+01:00 2027-03-29T02:00:00+02:00 2027-03-30T02:00:00+02:00 2027-03-31T02:00:00+02:00
    "#]],
    );
}

#[test]
fn an_invalid_cron_expression_interval_or_time_zone_is_reported_with_its_field_and_cause() {
    let expressions = [
        "",
        "* * * *",
        "0 0 0 * * * 2030",
        "60 * * * *",
        "0 24-2 * * *",
        "*/0 * * * *",
        "0 0 * * mondays",
        "0 0 30 2 *",
        "* 2 * 3 0L",
        "@reboot",
        "*/90 * * * *",
        "@every 5m",
        "CRON_TZ=UTC 0 0 * * *",
    ];
    let timings = expressions.map(cron).into_iter().chain([0, 1_500].map(|ms| Timing::Every(Span(ms))));
    let zones = ["Berlin", "America/New York", "Europe/Berlim", "PST", "+01:00", ""];
    let cases = timings.map(|timing| (timing, "Europe/Berlin")).chain(zones.map(|zone| (cron("@daily"), zone)));
    let errors = cases.map(|(timing, zone)| Calendar::new(&timing, zone).expect_err(zone));
    let errors: Vec<_> = errors.map(|error| format!("{}: {error}", error.field())).collect();
    expect![[r#"
        cron: invalid cron expression "": expected 5 fields (minute, hour, day of month, month, day of week) or 6 with seconds first, not 0
        cron: invalid cron expression "* * * *": expected 5 fields (minute, hour, day of month, month, day of week) or 6 with seconds first, not 4
        cron: invalid cron expression "0 0 0 * * * 2030": expected 5 fields (minute, hour, day of month, month, day of week) or 6 with seconds first, not 7
        cron: invalid cron expression "60 * * * *": the minute (0-59) cannot be "60": number out of bounds
        cron: invalid cron expression "0 24-2 * * *": the hour (0-23) cannot be "24-2": range out of bounds
        cron: invalid cron expression "*/0 * * * *": the minute (0-59) cannot be "*/0": step cannot be zero
        cron: invalid cron expression "0 0 * * mondays": the day of week (0-7 or SUN-SAT) cannot be "mondays": unknown name or character
        cron: the cron expression "0 0 30 2 *" never matches
        cron: the cron expression "* 2 * 3 0L" never matches
        cron: invalid cron expression "@reboot": expected @hourly, @daily, @midnight, @weekly, @monthly, @yearly or @annually
        cron: invalid cron expression "*/90 * * * *": the step of the minute must be at most 60; for a longer interval, use every
        cron: invalid cron expression "@every 5m": use the every field instead
        cron: invalid cron expression "CRON_TZ=UTC 0 0 * * *": put the time zone in the timezone field
        every: must be a whole number of seconds and at least 1s, not 0ms
        every: must be a whole number of seconds and at least 1s, not 1500ms
        timezone: unknown time zone "Berlin"; did you mean "Europe/Berlin"?
        timezone: unknown time zone "America/New York"; did you mean "America/New_York"?
        timezone: unknown time zone "Europe/Berlim"; did you mean "Europe/Berlin"?
        timezone: unknown time zone "PST"; use an IANA name such as Europe/Berlin, or UTC
        timezone: unknown time zone "+01:00"; use an IANA name such as Europe/Berlin, or UTC
        timezone: unknown time zone ""; use an IANA name such as Europe/Berlin, or UTC"#]].assert_eq(&errors.join("\n"));
}

#[test]
fn next_after_returns_none_at_the_maximum_time_instead_of_overflowing() {
    for timing in [cron("* * * * *"), Timing::Every(Span::from_secs(1))] {
        assert_eq!(Calendar::new(&timing, "UTC").expect("a valid timing").next_after(WallTime(u64::MAX)), None);
    }
}

#[test]
fn range_bounds_use_the_schedules_time_zone_unless_they_have_an_offset() {
    let calendar = Calendar::new(&cron("@daily"), "Europe/Berlin").expect("a valid timing");
    let range = |text| format!("{} {}", calendar.start_of(text).expect(text), calendar.end_of(text).expect(text));
    assert_eq!(range("2027-10-31"), "2027-10-30T22:00:00Z 2027-10-31T22:59:59.999Z");
    assert_eq!(range("2027-10-31 02:30"), "2027-10-31T00:30:00Z 2027-10-31T01:30:00Z");
    assert_eq!(range("2027-10-31T02:30Z"), "2027-10-31T02:30:00Z 2027-10-31T02:30:00Z");
    for text in ["2027-02-30", "01/02/2027", "2027-10-31T02:30[Asia/Tokyo]", "1969-01-01"] {
        assert!(calendar.start_of(text).is_err(), "{text}");
    }
}

#[test]
fn full_names_and_ranges_that_wrap_have_the_times_of_their_basic_spelling() {
    for (written, basic) in [
        ("0 9 * January,MAY-july Monday-friday", "0 9 * Jan,MAY-jul Mon-fri"),
        ("0 9 * * tuesday#2,saturday-sunday", "0 9 * * tue#2,sat-sun"),
        ("58-1 50-10/7 22-2 * * *", "58,59,0,1 50,57,4 22,23,0,1,2 * * *"),
        ("0 0 30-2,15 november-feb *", "0 0 30,31,1,2,15 11,12,1,2 *"),
        ("0 0 * * fri-tue/2", "0 0 * * 5,0,2"),
        ("0 0 * * 6-0,7-1", "0 0 * * 6,0,0,1"),
    ] {
        assert_eq!(basic_spelling(&cron(written)).as_deref(), Some(basic));
        assert_eq!(basic_spelling(&cron(basic)), None);
        let times =
            |text| Calendar::new(&cron(text), "UTC").expect(text).times_after(WallTime(0)).take(70).collect::<Vec<_>>();
        assert_eq!(times(written), times(basic));
    }
}

#[test]
fn a_day_of_week_keeps_the_meaning_that_it_has_in_0_2_0() {
    let calendar = |weekday| Calendar::new(&cron(&format!("0 0 * * {weekday}")), "UTC");
    let times = |weekday| calendar(weekday).expect(weekday).times_after(WallTime(0)).take(20).collect::<Vec<_>>();
    for (written, meant) in
        [("5/2", "5,0"), ("mon/2", "1,3,5,0"), ("5/2#L", "5#L,0#L"), ("fril", "5#L"), ("5LL", "5#L"), ("5#2L", "5#L")]
    {
        assert_eq!(times(written), times(meant), "{written}");
    }
    // A queen of 0.2.0 could not read these.
    for written in ["5-6L", "1-5/2L"] {
        assert!(calendar(written).is_err(), "{written}");
    }
}

#[test]
fn a_timing_or_zone_that_is_probably_not_meant_gets_a_suggestion() {
    let expressions = [
        "0 0 12 ? * 2",
        "0 0 12 ? * 6#3",
        "0 0 */45 * *",
        "0 0 1 */13 *",
        "0-59/90 * * * *",
        "*/45 * * * *",
        "0 0 */14 * *",
        "* 2 * * *",
        "* */5 * * * *",
        "0 0 8-14 * tue",
        "0 0 31 * *",
    ];
    let others = [
        (cron("@daily"), "est"),
        (cron("@daily"), "Etc/GMT+5"),
        (Timing::Every(Span::from_secs(86_400)), "Asia/Tokyo"),
    ];
    let mut text = String::new();
    for (timing, zone) in expressions.map(|text| (cron(text), "UTC")).into_iter().chain(others) {
        Calendar::new(&timing, zone).expect("a valid timing");
        let [warning] = &warnings(&timing, zone, WallTime(0))[..] else { panic!("{timing:?} in {zone}") };
        writeln!(text, "{warning}").expect("a string accepts text");
    }
    expect![[r#"
        cron: day of week 2 is Tuesday here, but Monday in Quartz; write a name, such as Mon or Tue
        cron: day of week 6 is Saturday here, but Friday in Quartz; write a name, such as Fri or Sat
        cron: the step of "*/45" exceeds its range, so it matches only day of month 1; for a longer interval, use every
        cron: the step of "*/13" exceeds its range, so it matches only month 1; for a longer interval, use every
        cron: the step of "0-59/90" exceeds its range, so it matches only minute 0; for a longer interval, use every
        cron: "*/45" matches minute 0,45 and then restarts; for even intervals use every, or else list the values
        cron: "*/14" matches day of month 1,15,29 and then restarts; for even intervals use every, or else list the values
        cron: runs 60 times in each matching hour; write 0 as the minute to run once, or 0-59 to keep that
        cron: runs 60 times in each matching minute; write 0 as the second to run once, or 0-59 to keep that
        cron: runs on days 8-14 and also on every day of week tue; for one such day a month, write * and tue#2
        cron: skips months without a day 31; write L for the last day, or 1-12 as the month to keep that
        timezone: EST has no daylight saving; did you mean "America/New_York"? For the fixed offset, write "America/Panama"
        timezone: Etc/GMT+5 is UTC-5, not UTC+5; name a city instead, as in "Europe/Berlin"
        every: runs at midnight UTC, not at midnight in Asia/Tokyo; for a local time, use cron, as in "0 0 * * *"
    "#]].assert_eq(&text);
}

#[test]
fn ordinary_timings_get_no_warning() {
    for text in [
        "* * * * * *",
        "* 9-17 * * 1-5",
        "*/15 22-2 * * fri-mon",
        "*/60 */24 */2 */12 *",
        "5/20 0-23/7 * * *",
        "0-59 2 31 1-12 *",
        "0 0 12 ? * MON#2",
        "0 0 12 ? * 0-4",
        "0 0 12 * * 2",
        "0 0 13 * fri",
        "0 0 1-7 * *",
        "0 0 L * *",
        "@weekly",
    ] {
        assert_eq!(warnings(&cron(text), "America/New_York", WallTime(0)), [], "{text}");
    }
    assert_eq!(warnings(&Timing::Every(Span::from_secs(86_400)), "Etc/GMT+0", WallTime(0)), []);
}
