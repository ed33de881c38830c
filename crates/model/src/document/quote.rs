//! Quotes text from a document in error messages.

/// The maximum number of characters that an error message quotes from a document.
pub(super) const LONGEST_QUOTE: usize = 64;

/// Quotes `text`, escapes unprintable characters and truncates it to `longest` characters.
pub(super) fn quoted(text: &str, longest: usize) -> String {
    match text.char_indices().nth(longest) {
        Some((end, _)) => format!("{:?}…", &text[..end]),
        None => format!("{text:?}"),
    }
}

/// Like [`quoted`], truncated to [`LONGEST_QUOTE`] characters.
pub(super) fn quote(text: &str) -> String {
    quoted(text, LONGEST_QUOTE)
}
