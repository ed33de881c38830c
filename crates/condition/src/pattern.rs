//! The regular expressions of `matches`. The library's own `matches` would compile one at every call.

use std::collections::BTreeMap;

use regex_lite::{Regex, RegexBuilder};

const MAX_PATTERNS: usize = 8;
const MAX_PATTERN_BYTES: usize = 256;
const MAX_NESTING: u32 = 24;
const MAX_COMPILED_BYTES: usize = 16 << 10;

/// How much of a compiled pattern one step applies to one byte of text.
const COMPILED_BYTES_PER_STEP: usize = 128;

/// The compiled patterns of a condition, by their text.
#[derive(Debug, Default)]
pub(crate) struct Patterns(BTreeMap<String, Pattern>);

#[derive(Debug)]
pub(crate) struct Pattern {
    pub(crate) regex: Regex,
    pub(crate) steps_per_byte: u64,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PatternError {
    #[error("the condition has more than {MAX_PATTERNS} patterns")]
    TooMany,
    #[error("the pattern has more than {MAX_PATTERN_BYTES} bytes")]
    TooLong,
    #[error("invalid pattern: {0}")]
    Invalid(regex_lite::Error),
}

impl Patterns {
    pub(crate) fn add(&mut self, text: &str) -> Result<(), PatternError> {
        if self.0.contains_key(text) {
            return Ok(());
        } else if self.0.len() == MAX_PATTERNS {
            return Err(PatternError::TooMany);
        } else if text.len() > MAX_PATTERN_BYTES {
            return Err(PatternError::TooLong);
        }
        // The compiled size is not exposed, so find the lowest limit that it fits.
        let mut limit = 2 * COMPILED_BYTES_PER_STEP;
        let regex = loop {
            match RegexBuilder::new(text).nest_limit(MAX_NESTING).size_limit(limit).build() {
                Ok(regex) => break regex,
                Err(error) if limit >= MAX_COMPILED_BYTES => return Err(PatternError::Invalid(error)),
                Err(_) => limit *= 2,
            }
        };
        self.0.insert(text.into(), Pattern { regex, steps_per_byte: (limit / COMPILED_BYTES_PER_STEP) as u64 });
        Ok(())
    }

    pub(crate) fn find(&self, text: &str) -> Option<&Pattern> {
        self.0.get(text)
    }
}
