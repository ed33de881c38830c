//! Builds the profile, which tells a leader what the forager offers.

use antfarm_model::{Labels, MAX_LABEL_BYTES, MAX_LABELS, ProtocolLevel, Resources};
use antfarm_protocol::ForagerResources;
use antfarm_protocol::session::Profile;

use crate::config::{ForagerConfig, ForagerOptions};

/// `level` is the highest protocol level that the forager offers, which an older keeper lowers.
pub(crate) fn profile(config: &ForagerConfig, options: &ForagerOptions, level: ProtocolLevel) -> Profile {
    let (capacity, enforcement) =
        (options.resources.amounts().or(&Resources::default()), options.enforcement_in_force());
    let resources = (level >= ProtocolLevel::V3 && !capacity.is_empty()).then(|| {
        tracing::info!(enforcement = enforcement.as_str(), "capacity: {capacity}");
        ForagerResources { capacity, enforcement }
    });
    Profile { labels: labels(&config.labels), resources, secrets: options.secrets.names() }
}

/// Labels beyond the limits are omitted instead of refused, because 0.1.0 accepted any labels.
fn labels(all: &Labels) -> Labels {
    let short = all.iter().filter(|(_, value)| value.len() <= MAX_LABEL_BYTES);
    let labels: Labels = short.take(MAX_LABELS).map(|(name, value)| (name.clone(), value.clone())).collect();
    for name in all.keys().filter(|name| !labels.contains_key(*name)) {
        tracing::warn!(
            label = %name,
            "label ignored: a forager can have {MAX_LABELS} labels with values of at most {MAX_LABEL_BYTES} bytes"
        );
    }
    labels
}
