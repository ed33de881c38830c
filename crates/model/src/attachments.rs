//! The names of attachments: files that a worker adds to a result, and that travel with every value that names them.
//!
//! A name such as `.attached-7-0-56-rows` has the node's number, the index and the fence of the attempt that stored the
//! file, and then a part that the worker chooses.

use std::borrow::Cow;

use crate::{Fence, FilePattern, NodeNo};

/// How the JSON string with an attachment's name begins.
const START: &str = "\".attached-";

/// The maximum length of a name.
const MAX_BYTES: usize = 255;

/// The attempt that has stored an attachment, within its graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attacher {
    /// The node's number when the attempt was assigned.
    pub node: NodeNo,
    /// The instance's index at that time.
    pub index: u32,
    /// The attempt's fencing token.
    pub fence: Fence,
}

impl Attacher {
    /// The attempt that a name belongs to, if it is a valid name.
    pub fn of(name: &str) -> Option<Self> {
        Some(split(name)?.0)
    }

    /// How the names of the attempt's attachments begin.
    pub fn prefix(self) -> String {
        format!("{}{}-{}-{}-", &START[1..], self.node.0, self.index, self.fence.0)
    }

    /// Selects the attempt's attachments in its directory.
    pub fn pattern(self) -> FilePattern {
        FilePattern::new(&format!("{}*", self.prefix())).expect("the prefix has no special character")
    }

    /// Whether a JSON value names one of the attempt's attachments.
    pub fn is_named_in(self, json: &str) -> bool {
        attachments_in(json).any(|(attacher, _)| attacher == self)
    }
}

/// The strings in a JSON value that are names of attachments, with repetitions. Takes linear time.
pub fn attachments_in(json: &str) -> impl Iterator<Item = (Attacher, &str)> {
    json.match_indices(START).filter_map(|(at, _)| {
        let rest = &json[at + 1..];
        let name = &rest[..rest.bytes().take(MAX_BYTES + 1).position(|byte| byte == b'"')?];
        Some((Attacher::of(name).filter(|_| !json[..at].ends_with('\\'))?, name))
    })
}

/// A JSON value without the attempts in the names of its attachments, which would differ after each retry.
pub fn without_attachers(json: &str) -> Cow<'_, str> {
    let (mut result, mut rest) = (String::new(), json);
    for (_, name) in attachments_in(json) {
        let Some(((before, after), (_, own_part))) = rest.split_once(name).zip(split(name)) else { continue };
        result.extend([before, &START[1..], own_part]);
        rest = after;
    }
    if result.is_empty() { Cow::Borrowed(json) } else { Cow::Owned(result + rest) }
}

/// The attempt and the worker's part of a name.
fn split(name: &str) -> Option<(Attacher, &str)> {
    let mut parts = name.strip_prefix(&START[1..])?.splitn(4, '-');
    let (node, index) = (NodeNo(parts.next()?.parse().ok()?), parts.next()?.parse().ok()?);
    let (fence, own_part) = (Fence(parts.next()?.parse().ok()?), parts.next()?);
    let is_plain = own_part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    (is_plain && !own_part.is_empty() && name.len() <= MAX_BYTES).then_some((Attacher { node, index, fence }, own_part))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ATTACHER: Attacher = Attacher { node: NodeNo(7), index: 2, fence: Fence(56) };

    #[test]
    fn only_a_whole_string_with_a_valid_name_refers_to_an_attachment() {
        let name = format!("{}a-b.npy", ATTACHER.prefix());
        let json = format!(r#"{{"a": ["{name}", 1], "b": "{name}"}}"#);
        assert_eq!(attachments_in(&json).collect::<Vec<_>>(), [(ATTACHER, &*name); 2]);
        assert!(ATTACHER.is_named_in(&json) && !Attacher { index: 3, ..ATTACHER }.is_named_in(&json));
        let long = format!(r#""{name}{}""#, "x".repeat(MAX_BYTES));
        for other in [r#""see \".attached-7-2-56-a""#, r#"".attached-7-2-56-""#, r#"".attached-7-2-56-a/../b""#, &long]
        {
            assert_eq!(attachments_in(other).next(), None, "{other}");
        }
    }

    #[test]
    fn the_values_of_two_attempts_are_equal_without_their_attachers() {
        let [first, second] = ["7-2-56", "9-0-71"].map(|of| format!(r#"[".attached-{of}-a",1,".attached-{of}-b"]"#));
        assert_eq!(without_attachers(&first), r#"[".attached-a",1,".attached-b"]"#);
        assert_eq!(without_attachers(&first), without_attachers(&second));
        assert!(matches!(without_attachers("[1]"), Cow::Borrowed("[1]")));
    }
}
