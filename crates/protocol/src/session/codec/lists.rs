//! The frames of level 4 with whole assignments or ends: `{"type": …, "list": [{"first": RECORD, "count": N}, …]}`.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Format, Frames};
use crate::bounds::{MAX_MESSAGES, SMALL_FRAME_BYTES};
use crate::{AttemptRef, Bounded, DecodeError, EncodeError, Frame};

/// A record about one attempt.
pub(super) trait Record: Clone + Sync + Serialize + DeserializeOwned {
    /// The `type` of the frame.
    const TYPE: &'static str;

    fn attempt_mut(&mut self) -> &mut AttemptRef;

    /// Whether `next` is for the next instance of the same node, and is otherwise equal.
    fn is_followed_by(&self, next: &Self) -> bool;

    /// Whether the record keeps to the protocol's limits.
    fn is_valid(&self) -> bool;
}

/// The records of `count` consecutive instances, which differ only in their index.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Range<R> {
    first: R,
    count: u32,
}

#[derive(Deserialize)]
struct List<R> {
    list: Vec<Range<R>>,
}

pub(super) fn encode<'a, R: Record + 'a>(
    records: impl Iterator<Item = &'a R> + Send + 'a,
    format: Format,
) -> Frames<'a> {
    let mut records = records.peekable();
    let ranges = std::iter::from_fn(move || {
        let first = records.next()?;
        let (mut last, mut count) = (first, 1);
        while (count as usize) < MAX_MESSAGES
            && let Some(next) = records.next_if(|next| last.is_followed_by(next))
        {
            (last, count) = (next, count + 1);
        }
        Some((serde_json::to_string(&Range { first, count }).expect("a record serializes"), count as usize))
    });
    let (mut ranges, limit) = (ranges.peekable(), format.frame_bytes);
    Box::new(std::iter::from_fn(move || {
        let (first, mut total) = ranges.next()?;
        let mut text = format!(r#"{{"type":"{}","list":[{first}"#, R::TYPE);
        // The three bytes are the comma and the closing brackets.
        let fits = |bytes: usize, count: usize| bytes + 3 <= limit.min(SMALL_FRAME_BYTES) && count <= MAX_MESSAGES;
        while let Some((next, count)) = ranges.next_if(|(next, count)| fits(text.len() + next.len(), total + count)) {
            text.extend([",", &next]);
            total += count;
        }
        text.push_str("]}");
        let bytes = text.len();
        Some(if bytes > limit {
            Err(EncodeError::TooLarge { kind: R::TYPE, bytes, limit })
        } else {
            Ok(Frame::Text(text))
        })
    }))
}

pub(super) fn decode<R: Record>(frame: &[u8]) -> Result<Vec<R>, DecodeError> {
    let invalid = |why: &dyn std::fmt::Display| DecodeError::Json(format!("{}: {why}", R::TYPE));
    let List::<R> { list } = serde_json::from_slice(frame).map_err(|error| invalid(&error))?;
    let total = list.iter().fold(0, |total: usize, range| total.saturating_add(range.count as usize));
    Bounded::check("messages in a frame", total, MAX_MESSAGES).map_err(DecodeError::Unbounded)?;
    let mut records = Vec::with_capacity(total);
    for Range { mut first, count } in list {
        let start = first.attempt_mut().index;
        let end = start.checked_add(count).filter(|_| count > 0).ok_or_else(|| invalid(&"invalid count"))?;
        for (index, mut record) in (start..end).zip(std::iter::repeat_n(first, count as usize)) {
            record.attempt_mut().index = index;
            if !record.is_valid() {
                return Err(invalid(&"a field exceeds its limit, or belongs to another attempt"));
            }
            records.push(record);
        }
    }
    Ok(records)
}
