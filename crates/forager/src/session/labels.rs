//! Builds the message that announces a forager's labels.

use antfarm_model::{Labels, MAX_LABEL_BYTES, MAX_LABELS};
use antfarm_protocol::{Extension, ForagerLabels};

/// Builds the labels message. Labels beyond the limits are omitted instead of refused, because 0.1.0 accepted any
/// labels.
pub(crate) fn labels_message(all: &Labels) -> Option<Extension> {
    let short = all.iter().filter(|(_, value)| value.len() <= MAX_LABEL_BYTES);
    let labels: Labels = short.take(MAX_LABELS).map(|(name, value)| (name.clone(), value.clone())).collect();
    for name in all.keys().filter(|name| !labels.contains_key(*name)) {
        tracing::warn!(
            label = %name,
            "label ignored: a forager can have {MAX_LABELS} labels with values of at most {MAX_LABEL_BYTES} bytes"
        );
    }
    (!labels.is_empty()).then_some(Extension::Labels(ForagerLabels { labels }))
}
