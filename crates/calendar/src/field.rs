//! The fields of a cron expression, with the spellings that the parser lacks: full names and ranges that wrap.

use antfarm_model::MONTHS;

/// One of the six fields.
pub(crate) struct Field {
    pub(crate) name: &'static str,
    /// The valid values, for messages.
    pub(crate) range: &'static str,
    pub(crate) first: u32,
    /// The number of distinct values.
    pub(crate) size: u32,
    names: &'static [&'static str],
}

/// One entry of a field's list, such as `5`, `mon-fri` or `*/15`.
pub(crate) struct Entry {
    pub(crate) start: u32,
    /// Beyond the field's last value if the range wraps.
    pub(crate) end: u32,
    pub(crate) step: Option<u32>,
    wraps: bool,
}

pub(crate) const WEEKDAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

pub(crate) const DAY: Field = Field { name: "day of month", range: "1-31", first: 1, size: 31, names: &[] };
pub(crate) const FIELDS: [Field; 6] = [
    Field { name: "second", range: "0-59", first: 0, size: 60, names: &[] },
    Field { name: "minute", range: "0-59", first: 0, size: 60, names: &[] },
    Field { name: "hour", range: "0-23", first: 0, size: 24, names: &[] },
    DAY,
    Field { name: "month", range: "1-12 or JAN-DEC", first: 1, size: 12, names: &MONTHS },
    Field { name: "day of week", range: "0-7 or SUN-SAT", first: 0, size: 7, names: &WEEKDAYS },
];

impl Field {
    /// Abbreviates full names, and lists the values of ranges that wrap. Any other text stays as it is.
    pub(crate) fn basic(&self, text: &str) -> String {
        let entries = text.split(',').map(|text| match self.entry(text).filter(|entry| entry.wraps) {
            Some(entry) => self.values(&entry),
            None => self.abbreviated(text),
        });
        entries.collect::<Vec<_>>().join(",")
    }

    /// Returns `None` for an invalid entry, and for one with `L`, `W` or `#`.
    pub(crate) fn entry(&self, text: &str) -> Option<Entry> {
        let (range, step) = match text.split_once('/') {
            Some((range, step)) => (range, Some(number(step).filter(|step| *step > 0)?)),
            None => (text, None),
        };
        let (start, end) = match range.split_once('-') {
            Some((start, end)) => match (self.value(start)?, self.value(end)?) {
                // The parser reads the end of `fri-sun` as 7.
                (start @ 1.., 0) if number(end).is_none() => (start, self.last()),
                bounds => bounds,
            },
            None if matches!(range, "*" | "") => (self.first, self.last()),
            None => (self.value(range)?, if step.is_some() { self.last() } else { self.value(range)? }),
        };
        let wraps = start > end;
        Some(Entry { start, end: if wraps { end + self.size } else { end }, step, wraps })
    }

    /// The values of an entry, separated by commas.
    pub(crate) fn values(&self, entry: &Entry) -> String {
        let values = (entry.start..=entry.end).step_by(entry.step.unwrap_or(1) as usize);
        values.map(|value| ((value - self.first) % self.size + self.first).to_string()).collect::<Vec<_>>().join(",")
    }

    fn value(&self, text: &str) -> Option<u32> {
        let is_named = |name: &str| text.eq_ignore_ascii_case(name) || text.eq_ignore_ascii_case(&name[..3]);
        let named = (self.first..).zip(self.names).find_map(|(value, name)| is_named(name).then_some(value));
        named.or_else(|| number(text)).filter(|value| (self.first..=self.last()).contains(value))
    }

    /// The highest valid number. Sunday is both 0 and 7.
    fn last(&self) -> u32 {
        if self.names == WEEKDAYS { self.size } else { self.first + self.size - 1 }
    }

    fn abbreviated(&self, text: &str) -> String {
        let words = text.split_inclusive(['-', '/', '#']).map(|word| {
            let starts = |name: &&&str| word.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
            self.names
                .iter()
                .find(starts)
                .map_or_else(|| word.to_owned(), |name| [&word[..3], &word[name.len()..]].concat())
        });
        words.collect()
    }
}

/// Parses digits without a sign.
pub(crate) fn number(text: &str) -> Option<u32> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}
