//! Stores a program's usage as records that 0.2.0 reads as one, and that have no effect on earlier releases.
//!
//! Every program has a usage, so a new variant would prevent nearly every rollback. A usage is instead a `Started`
//! record with a reserved mark, and a `Process` record for each number. For 0.1.1 they open the attempt, and its end,
//! which follows in the same batch, closes it again.

use antfarm_model::ResourceUsage;
use antfarm_protocol::AttemptRef;

use super::{ClassV1, EffectsV1, RecordV1, to_stored};

/// The mark of the record that begins a usage. Other marks are random.
pub(super) const MARK: u64 = u64::from_le_bytes(*b"usage v1");

pub(super) fn encode(attempt: &AttemptRef, usage: Option<ResourceUsage>, batch: &mut Vec<u8>) {
    let Some(ResourceUsage { cpu_ms, run_ms, peak_memory_bytes, out_of_memory }) = usage else { return };
    let attempt = to_stored(attempt);
    let first = RecordV1::Started { attempt, mark: MARK, class: ClassV1::Cpu, effects: EffectsV1::Pure };
    let numbers = [cpu_ms, run_ms, peak_memory_bytes, out_of_memory.into()];
    let numbers = numbers.map(|number| RecordV1::Process { attempt, id: 0, started_ticks: number });
    for record in std::iter::once(first).chain(numbers) {
        batch.extend_from_slice(&antfarm_binary::encode(&record));
    }
}

/// Consumes the records after the one with [`MARK`].
pub(super) fn decode(rest: &mut &[u8]) -> Option<ResourceUsage> {
    let mut next = || {
        let (RecordV1::Process { started_ticks: number, .. }, consumed) = antfarm_binary::decode_first(rest)? else {
            return None;
        };
        *rest = &rest[consumed..];
        Some(number)
    };
    Some(ResourceUsage { cpu_ms: next()?, run_ms: next()?, peak_memory_bytes: next()?, out_of_memory: next()? != 0 })
}
