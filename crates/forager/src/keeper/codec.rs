//! Encodes the messages between a forager and its keeper for the level that both speak.
//!
//! A start, an end and an inventory entry are records with named fields (`fields`). For a released level they are split
//! into that level's messages (`positional`), and joined again on receipt. Other messages have one encoding at all
//! levels. A new field needs a change only in `records`.

mod fields;
mod positional;
mod records;
#[cfg(test)]
pub(super) mod tests;

use std::collections::BTreeMap;
use std::ffi::{CStr, CString};

use antfarm_model::Span;
use antfarm_protocol::AttemptRef;

use crate::attempt::{Allocation, Ended, Exit, ExitRules, Log, Measurement, Start};
use crate::config::OnMasked;
use crate::keeper::frame::{self, FrameError};
use crate::keeper::protocol::{Inventory, InventoryEntry, KeeperEvent, KeeperRequest};
use crate::keeper_level::KeeperLevel;
use fields::{Skipped, Value};
use positional::{Event, Request};

/// The first bytes of the messages that are records. Those of positional messages are lower.
const START: u8 = 0x80;
const ENDED: u8 = 0x81;
const HOLDING: u8 = 0x82;

/// The environment variable in the attach message by which a forager offers a level. The offer is not a message of its
/// own, because a keeper of version 0.1.0 closes the connection on an unknown message.
const LEVEL_VARIABLE: &CStr = c"ANTFARM_KEEPER_LEVEL";

/// Why a start does not reach the keeper, or is not understood there. It displays as the attempt's failure message.
#[derive(Debug, thiserror::Error)]
pub(super) enum RequestError {
    /// The keeper's level has no message for this feature.
    #[error("the keeper is too old for {0}")]
    Feature(&'static str),
    /// The keeper does not know this field, or its value.
    #[error("the keeper is too old for the field `{0}` of this attempt; restart the forager while idle")]
    Field(String),
    #[error("cannot send the arguments and environment to the keeper: {0}")]
    Frame(#[from] FrameError),
}

/// A start that the keeper must not run, because it understands only part of it.
#[derive(Debug)]
pub(super) struct Refused {
    pub(super) start: Box<Start>,
    pub(super) error: RequestError,
}

/// What a keeper receives.
pub(super) type Received = Result<KeeperRequest, Refused>;

/// Returns the frame of a request, or no bytes for a limit that a keeper of this level does not have.
pub(super) fn encode_request(request: KeeperRequest, level: KeeperLevel) -> Result<Vec<u8>, RequestError> {
    let request = match request {
        KeeperRequest::Attach { mut environment, level: offer } => {
            let number = CString::new((offer as u16).to_string()).ok().filter(|_| offer > KeeperLevel::Plain);
            environment.extend(number.map(|number| (LEVEL_VARIABLE.into(), number)));
            Request::Attach { environment }
        }
        KeeperRequest::Start(start) if level >= KeeperLevel::Records => {
            return Ok(frame::build(|out| {
                out.push(START);
                start.write(out);
            })?);
        }
        KeeperRequest::Start(start) => records::split_start(*start, level).map_err(RequestError::Feature)?,
        KeeperRequest::WorkerLimits(_) if level < KeeperLevel::Workers => return Ok(Vec::new()),
        KeeperRequest::WorkerLimits(limits) => Request::WorkerLimits(limits),
        KeeperRequest::MemoryBudget(_) if level < KeeperLevel::Records => return Ok(Vec::new()),
        KeeperRequest::MemoryBudget(bytes) => Request::MemoryBudget(bytes),
        KeeperRequest::Lease(lease) => Request::Lease(lease),
        KeeperRequest::Stop { attempt, grace_ms, cause } => Request::Stop { attempt, grace_ms, cause },
        KeeperRequest::Forget { attempts } => Request::Forget { attempts },
        KeeperRequest::Log { request, attempt } => Request::Log { request, attempt },
        KeeperRequest::ReadLog { request, attempt, offset } => Request::ReadLog { request, attempt, offset },
        KeeperRequest::Ping => Request::Ping,
        KeeperRequest::Shutdown => Request::Shutdown,
    };
    Ok(frame::encode(&request)?)
}

/// Decodes a request of any level.
pub(super) fn decode_request(message: &[u8]) -> Result<Received, FrameError> {
    if let [START, fields @ ..] = message {
        let (start, skipped) = read_record(fields)?;
        return Ok(match skipped.first {
            None => Ok(KeeperRequest::Start(start)),
            Some(field) => Err(Refused { start, error: RequestError::Field(field) }),
        });
    }
    let join = records::join_start;
    let start = |start| KeeperRequest::Start(Box::new(start));
    Ok(Ok(match frame::decode(message)? {
        Request::Attach { mut environment } => {
            let offer = environment.pop_if(|(name, _)| name.as_c_str() == LEVEL_VARIABLE);
            let number = offer.and_then(|(_, number)| number.to_str().ok()?.parse().ok());
            KeeperRequest::Attach { environment, level: number.map_or(KeeperLevel::Plain, KeeperLevel::at_most) }
        }
        Request::Start(base) => start(join(base, 0, None, OnMasked::Warn)),
        Request::StartWithGrace { base, grace_ms } => start(join(base, grace_ms, None, OnMasked::Warn)),
        Request::StartWithOptions { base, grace_ms, options } => {
            start(join(base, grace_ms, Some(options), OnMasked::Warn))
        }
        Request::StartWithMasking { base, grace_ms, options, on_masked } => {
            start(join(base, grace_ms, Some(options), on_masked))
        }
        Request::StartLimited { base, grace_ms, options, on_masked, allocation, reports_start } => {
            let allocation = allocation.map(|it| (*it).into());
            start(Start { allocation, reports_start, ..join(base, grace_ms, Some(options), on_masked) })
        }
        Request::StartPersistent { base, grace_ms, options, on_masked, allocation, worker, reports_start } => {
            let (allocation, worker) = (allocation.map(|it| (*it).into()), Some((*worker).into()));
            start(Start { allocation, worker, reports_start, ..join(base, grace_ms, Some(options), on_masked) })
        }
        Request::StartQueued { base, grace_ms, options, on_masked, worker, wait } => {
            let (worker, slot_wait) = (worker.map(|it| (*it).into()), Some(wait));
            start(Start { worker, slot_wait, ..join(base, grace_ms, Some(options), on_masked) })
        }
        Request::WorkerLimits(limits) => KeeperRequest::WorkerLimits(limits),
        Request::MemoryBudget(bytes) => KeeperRequest::MemoryBudget(bytes),
        Request::Lease(lease) => KeeperRequest::Lease(lease),
        Request::Stop { attempt, grace_ms, cause } => KeeperRequest::Stop { attempt, grace_ms, cause },
        Request::Forget { attempts } => KeeperRequest::Forget { attempts },
        Request::Log { request, attempt } => KeeperRequest::Log { request, attempt },
        Request::ReadLog { request, attempt, offset } => KeeperRequest::ReadLog { request, attempt, offset },
        Request::Ping => KeeperRequest::Ping,
        Request::Shutdown => KeeperRequest::Shutdown,
    }))
}

/// Returns the frames of an event, or no bytes for a report that a forager of this level has no use for.
pub(super) fn encode_event(event: KeeperEvent, level: KeeperLevel) -> Result<Vec<u8>, FrameError> {
    let events = match event {
        KeeperEvent::Attached(inventory) => return encode_inventory(inventory),
        KeeperEvent::Ended { attempt, ended } if level >= KeeperLevel::Records => {
            return frame::build(|out| {
                out.push(ENDED);
                attempt.write(out);
                ended.write(out);
            });
        }
        KeeperEvent::Ended { attempt, ended } => records::split_ended(attempt, ended, level),
        KeeperEvent::Started { attempt, program } => vec![Event::Started { attempt, program }],
        KeeperEvent::Log { request, text } => vec![Event::Log { request, text }],
        KeeperEvent::LogSlice { request, slice } => vec![Event::LogSlice { request, slice }],
        KeeperEvent::LogCheckpoint { .. } if level < KeeperLevel::Options => return Ok(Vec::new()),
        KeeperEvent::LogCheckpoint { attempt, log } => vec![Event::LogCheckpoint { attempt, log }],
        KeeperEvent::Workers(_) if level < KeeperLevel::Workers => return Ok(Vec::new()),
        KeeperEvent::Workers(report) => vec![Event::Workers(report)],
        KeeperEvent::Pong => vec![Event::Pong],
    };
    encode_all(&events)
}

fn encode_inventory(Inventory { level, attempts, lease }: Inventory) -> Result<Vec<u8>, FrameError> {
    let mut frames = encode_all((level > KeeperLevel::Plain).then_some(Event::Level(level as u16)).as_slice())?;
    for entry in attempts {
        frames.extend(if level >= KeeperLevel::Records {
            frame::build(|out| {
                out.push(HOLDING);
                entry.write(out);
            })?
        } else {
            encode_all(&records::split_entry(entry, level))?
        });
    }
    frames.extend(frame::encode(&Event::Attached { lease })?);
    Ok(frames)
}

fn encode_all(events: &[Event]) -> Result<Vec<u8>, FrameError> {
    Ok(events.iter().map(frame::encode).collect::<Result<Vec<_>, _>>()?.concat())
}

/// Decodes the events of one connection, at any level. It holds the parts of an event until the last one arrives.
#[derive(Default)]
pub(super) struct EventDecoder {
    level: KeeperLevel,
    attempts: Vec<InventoryEntry>,
    graces: BTreeMap<AttemptRef, Span>,
    rules: BTreeMap<AttemptRef, ExitRules>,
    allocations: BTreeMap<AttemptRef, Box<Allocation>>,
    log_start: Log,
    measurement: Option<Measurement>,
}

impl EventDecoder {
    /// Returns `None` if the message is only a part of an event.
    pub(super) fn decode(&mut self, message: &[u8]) -> Result<Option<KeeperEvent>, FrameError> {
        match message {
            [ENDED, rest @ ..] => {
                let (attempt, length) = antfarm_binary::decode_first(rest).ok_or(FrameError::Unknown)?;
                let (mut ended, skipped): (Ended, _) = read_record(&rest[length..])?;
                if skipped.has_unknown_value {
                    tracing::warn!(%attempt, "the keeper is newer, and this forager cannot interpret an attempt's end");
                    ended.exit = Exit::Unknown;
                }
                Ok(Some(KeeperEvent::Ended { attempt, ended }))
            }
            [HOLDING, fields @ ..] => {
                let (entry, skipped): (InventoryEntry, _) = read_record(fields)?;
                if let Some(field) = skipped.first {
                    let attempt = entry.attempt;
                    tracing::warn!(%attempt, field, "a newer forager started this attempt with a field unknown here");
                }
                self.attempts.push(entry);
                Ok(None)
            }
            _ => Ok(self.join(frame::decode(message)?)),
        }
    }

    fn join(&mut self, event: Event) -> Option<KeeperEvent> {
        match event {
            Event::Level(number) => self.level = KeeperLevel::at_most(number),
            Event::Grace { attempt, grace_ms } => drop(self.graces.insert(attempt, Span(grace_ms))),
            Event::Rules { attempt, rules } => drop(self.rules.insert(attempt, rules.into())),
            Event::Allocated { attempt, allocation } => drop(self.allocations.insert(attempt, allocation.into())),
            Event::Holding { attempt, mark, guarded, program, has_ended } => {
                let grace = self.graces.remove(&attempt).unwrap_or_default();
                let rules = self.rules.remove(&attempt).unwrap_or_default();
                let allocation = self.allocations.remove(&attempt);
                let entry = InventoryEntry { attempt, mark, guarded, grace, rules, allocation, program, has_ended };
                self.attempts.push(entry);
            }
            Event::LogStart(log) => self.log_start = log,
            Event::Measured(measurement) => self.measurement = Some(measurement.into()),
            Event::Attached { lease } => {
                let Self { level, attempts, .. } = std::mem::take(self);
                return Some(KeeperEvent::Attached(Inventory { level, attempts, lease }));
            }
            Event::Ended { attempt, report } => return Some(self.ended(attempt, report, None)),
            Event::EndedMasked { attempt, report, on_masked } => {
                return Some(self.ended(attempt, report, Some(on_masked)));
            }
            Event::Started { attempt, program } => return Some(KeeperEvent::Started { attempt, program }),
            Event::Log { request, text } => return Some(KeeperEvent::Log { request, text }),
            Event::LogSlice { request, slice } => return Some(KeeperEvent::LogSlice { request, slice }),
            Event::LogCheckpoint { attempt, log } => return Some(KeeperEvent::LogCheckpoint { attempt, log }),
            Event::Workers(report) => return Some(KeeperEvent::Workers(report)),
            Event::Pong => return Some(KeeperEvent::Pong),
        }
        None
    }

    fn ended(&mut self, attempt: AttemptRef, report: positional::Report, masked: Option<OnMasked>) -> KeeperEvent {
        let ended = records::join_ended(report, std::mem::take(&mut self.log_start));
        KeeperEvent::Ended { attempt, ended: Ended { masked, measurement: self.measurement.take(), ..ended } }
    }
}

fn read_record<T: Value>(fields: &[u8]) -> Result<(T, Skipped), FrameError> {
    let mut skipped = Skipped::default();
    let record = T::read(fields, &mut skipped).ok_or(FrameError::Unknown)?;
    Ok((record, skipped))
}
