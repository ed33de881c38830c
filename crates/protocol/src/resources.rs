//! The protocol level 3 messages about resources: what a forager has, and what attempts request and use.

use antfarm_model::{Enforcement, ResourceUsage, Resources};
use serde::{Deserialize, Serialize};

use crate::attempt::AttemptRef;

/// A forager's capacity, sent before the first hello of a session and whenever it changes. A forager that does not send
/// it is assigned no attempt with a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForagerResources {
    /// The most that the forager's attempts may request in total.
    pub capacity: Resources,
    /// How the forager keeps programs within their requests.
    pub enforcement: Enforcement,
}

/// An attempt's request. The leader sends it, unchanged, before each assignment of the attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskResources {
    /// The attempt whose assignment follows.
    pub attempt: AttemptRef,
    /// At least one amount, and none that is zero.
    pub resources: Resources,
}

impl TaskResources {
    pub(crate) fn is_request(resources: &Resources) -> bool {
        !resources.is_empty() && resources.amounts().all(|(_, amount)| amount > 0)
    }
}

/// What programs used. A forager sends this before the ends of their attempts, each time that it sends those.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptUsages {
    /// At most [`AttemptUsages::MAX_USAGES`] entries.
    pub usages: Vec<AttemptUsage>,
}

impl AttemptUsages {
    /// The maximum number of entries in one message.
    pub const MAX_USAGES: usize = 512;

    pub(crate) fn is_valid(&self) -> bool {
        self.usages.len() <= Self::MAX_USAGES
    }
}

/// What the program of one attempt used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptUsage {
    /// The attempt whose end follows.
    pub attempt: AttemptRef,
    /// The totals over all of its processes.
    pub usage: ResourceUsage,
}

#[cfg(test)]
pub(crate) mod tests {
    use antfarm_model::ProtocolLevel;

    use super::*;
    use crate::Extension;

    pub(crate) const GOLDEN: [&str; 3] = [
        r#"{"type":"forager.resources","capacity":{"cpus":8,"memory":"14GiB","gpus":2,"licenses":3},"enforcement":"cgroup"}"#,
        r#"{"type":"task.resources","attempt":{"graph":1,"node":2,"index":0,"fence":77},"resources":{"cpus":0.5}}"#,
        r#"{"type":"task.usage","usages":[{"attempt":{"graph":1,"node":2,"index":0,"fence":77},"usage":{"cpu_ms":900,"run_ms":2000,"peak_memory_bytes":52428800,"out_of_memory":false}}]}"#,
    ];

    fn decode(text: &str) -> Option<Extension> {
        Extension::decode_at(text.as_bytes(), ProtocolLevel::V3)
    }

    #[test]
    fn resource_messages_match_their_documented_bytes_and_require_protocol_level_3() {
        for text in GOLDEN {
            assert!(include_str!("../DESIGN.md").contains(text), "{text}");
            assert_eq!(decode(text).expect(text).encode(), text);
            assert_eq!(Extension::decode_at(text.as_bytes(), ProtocolLevel::V2), None);
        }
    }

    #[test]
    fn a_request_that_is_empty_or_has_an_amount_out_of_range_is_rejected() {
        for amounts in ["", r#""cpus":0"#, r#""cpus":-1"#, r#""gpus":1025"#] {
            assert_eq!(decode(&GOLDEN[1].replace(r#""cpus":0.5"#, amounts)), None, "{amounts}");
        }
    }

    #[test]
    fn a_message_with_too_many_usages_is_rejected() {
        let Some(Extension::Usage(one)) = decode(GOLDEN[2]) else { panic!("the example decodes") };
        let repeated = |count| decode(&Extension::Usage(AttemptUsages { usages: one.usages.repeat(count) }).encode());
        assert!(repeated(AttemptUsages::MAX_USAGES).is_some());
        assert_eq!(repeated(AttemptUsages::MAX_USAGES + 1), None);
    }
}
