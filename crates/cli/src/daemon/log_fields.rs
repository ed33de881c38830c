//! Escapes the message and fields of every log event, so that remote text cannot forge lines or control a terminal.

use std::fmt;

use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultFields, Writer};

use crate::escape;

/// Formats fields like the default formatter, but escapes line breaks and control characters.
pub(crate) struct EscapedFields;

impl<'writer> FormatFields<'writer> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&escape::line(&text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_log_event_with_control_characters_stays_one_printable_line() {
        let (file, path) = tempfile::NamedTempFile::new().expect("a temporary file").into_parts();
        let log = tracing_subscriber::fmt().with_ansi(false).fmt_fields(EscapedFields).with_writer(file).finish();
        let remote = "\nERROR forged\r\x1b[2J\u{9b}\u{202e}";
        tracing::subscriber::with_default(log, || {
            tracing::warn_span!("session", %remote).in_scope(|| tracing::warn!(%remote, "{remote}"));
        });
        let log = std::fs::read_to_string(path).expect("it was written");
        assert_eq!(log.matches(r"\nERROR forged").count(), 3, "{log:?}");
        assert!(log.trim_end().bytes().all(|byte| matches!(byte, b' '..=b'~')), "{log:?}");
    }
}
