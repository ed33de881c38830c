//! Encodes and decodes a forager's messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{PERMANENT_FAILURE, ProtocolLevel, ResourceUsage};

use super::latest::Latest;
use super::lists::{self, Record};
use super::{Carrier, Format, FrameError, Frames, Incoming, misdirected};
use crate::session::{AttemptEnd, Details, Ending, Failure, Profile, ToQueen};
use crate::{
    AttemptRef, AttemptUsage, AttemptUsages, Bounded, Cancelled, DecodeError, Extension, FilesResult, ForagerLabels,
    ForagerMessage, LARGEST_TEXT_BYTES, LogBytes, LogChunk, MAX_ATTEMPTS, MAX_MESSAGES, MaskedResult, Outcome, Reject,
    Returned, TaskResult,
};

impl Ending {
    /// The `type` of the level 1 message, which metrics use as a label.
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Succeeded { .. } | Self::Failed(_) | Self::Interrupted => "task.result",
            Self::Cancelled { .. } => "task.cancelled",
            Self::Rejected(_) => "task.reject",
            Self::Returned => "task.returned",
        }
    }
}

/// The level 1 message for an end. It has no room for masking, outputs or details.
pub fn released_end(end: &AttemptEnd) -> ForagerMessage {
    let attempt = end.attempt;
    let outcome = match end.ending {
        Ending::Succeeded { ref result, masked: _, outputs: _ } => Outcome::Succeeded { result: result.clone() },
        Ending::Failed(Failure { kind, ref message, permanent }) => {
            let message = if permanent { format!("{PERMANENT_FAILURE}{message}").into() } else { Arc::clone(message) };
            Outcome::Failed { kind, message }
        }
        Ending::Interrupted => Outcome::Interrupted,
        Ending::Cancelled { started } => return Cancelled { attempt, started }.into(),
        Ending::Rejected(reason) => return Reject { attempt, reason }.into(),
        Ending::Returned => return Returned { attempts: vec![attempt] }.into(),
    };
    TaskResult { attempt, outcome }.into()
}

/// The inverse of [`released_end`]. Returns `None` if a message is not an end.
pub fn released_ends(messages: Vec<ForagerMessage>) -> Option<Vec<AttemptEnd>> {
    let end = |message| if let ToQueen::Ended(end) = message { Some(end) } else { None };
    of_first_level(messages).ok()?.into_iter().map(end).collect()
}

fn of_first_level(messages: Vec<ForagerMessage>) -> Result<Vec<ToQueen>, DecodeError> {
    const MOST_ATTEMPTS: usize = MAX_MESSAGES + MAX_ATTEMPTS;
    let count = |message: &_| if let ForagerMessage::Returned(it) = message { it.attempts.len() } else { 1 };
    let mut converted = Vec::with_capacity(MOST_ATTEMPTS.min(messages.iter().map(count).sum()));
    let mut latest = Latest::default();
    let ended = |attempt, ending| ToQueen::Ended(AttemptEnd::new(attempt, ending));
    for message in messages {
        match message {
            ForagerMessage::Hello(it) => converted.push(Box::new(it).into()),
            ForagerMessage::Heartbeat(it) => converted.push(it.into()),
            ForagerMessage::Accept(it) => converted.push(it.into()),
            ForagerMessage::Log(it) => converted.push(it.into()),
            ForagerMessage::Result(it) => converted.push(ended(it.attempt, ending_of(it.outcome, &mut latest))),
            ForagerMessage::Reject(it) => converted.push(ended(it.attempt, Ending::Rejected(it.reason))),
            ForagerMessage::Cancelled(Cancelled { attempt, started }) => {
                converted.push(ended(attempt, Ending::Cancelled { started }));
            }
            ForagerMessage::Returned(Returned { attempts }) => {
                let count = converted.len() + attempts.len();
                Bounded::check("attempts in a frame", count, MOST_ATTEMPTS).map_err(DecodeError::Unbounded)?;
                converted.extend(attempts.into_iter().map(|attempt| ended(attempt, Ending::Returned)));
            }
        }
    }
    Ok(converted)
}

/// `latest` is the previous permanent failure's text with and without its prefix, so that the ends of a range share it.
fn ending_of(outcome: Outcome, latest: &mut Latest<str, str>) -> Ending {
    match outcome {
        Outcome::Succeeded { result } => Ending::success(result),
        Outcome::Failed { kind, message } => Ending::Failed(match message.strip_prefix(PERMANENT_FAILURE) {
            Some(rest) => Failure { kind, message: latest.convert(&message, || rest.into()), permanent: true },
            None => Failure { kind, message, permanent: false },
        }),
        Outcome::Interrupted => Ending::Interrupted,
    }
}

/// The level 3 message that replaces the `task.result` of a success with outputs or a masked secret.
fn released_success(end: &AttemptEnd) -> Option<Extension> {
    let (attempt, &Ending::Succeeded { ref result, masked, ref outputs }) = (end.attempt, &end.ending) else {
        return None;
    };
    match outputs.as_deref() {
        Some(&outputs) => {
            Some(Extension::FilesResult(Box::new(FilesResult { attempt, result: result.clone(), masked, outputs })))
        }
        None => masked.then(|| Extension::MaskedResult(MaskedResult { attempt, result: result.clone() })),
    }
}

impl Format {
    /// Encodes messages in order.
    pub fn to_queen(self, messages: &[ToQueen]) -> Frames<'_> {
        // A leader may ignore what precedes a hello, so no usage overtakes one.
        Box::new(messages.split_inclusive(|message| matches!(message, ToQueen::Hello(_))).flat_map(move |part| {
            let runs = part.chunk_by(move |one, next| self.carrier(one) == self.carrier(next));
            let usages = if self.has_lists() { Vec::new() } else { released_usages(part) };
            self.extensions(usages).chain(runs.flat_map(move |run| self.run_to_queen(run)))
        }))
    }

    fn carrier(self, message: &ToQueen) -> Carrier {
        match message {
            ToQueen::Ended(AttemptEnd { ending, details, attempt: _ }) => {
                let has_files_or_mask =
                    matches!(ending, Ending::Succeeded { masked, outputs, .. } if *masked || outputs.is_some());
                let is_permanent = matches!(ending, Ending::Failed(Failure { permanent: true, .. }));
                if self.has_lists() && (has_files_or_mask || is_permanent || details.is_some()) {
                    Carrier::List
                } else if has_files_or_mask && self.level >= ProtocolLevel::V3 {
                    Carrier::Single
                } else {
                    Carrier::FirstLevel
                }
            }
            ToQueen::Hello(_) | ToQueen::Heartbeat(_) | ToQueen::Accept(_) | ToQueen::LogTail(_) => Carrier::FirstLevel,
            ToQueen::Profile(_)
            | ToQueen::Goodbye(_)
            | ToQueen::LongestLease(_)
            | ToQueen::Prefetch(_)
            | ToQueen::Log(_)
            | ToQueen::History(_)
            | ToQueen::Store(_)
            | ToQueen::ReadBundle(_)
            | ToQueen::ReadInputs(_)
            | ToQueen::Transfers(_)
            | ToQueen::Workers(_)
            | ToQueen::StoreRequests(_)
            | ToQueen::Disk(_) => Carrier::Single,
        }
    }

    fn run_to_queen(self, run: &[ToQueen]) -> Frames<'_> {
        let carrier = self.carrier(&run[0]);
        if carrier == Carrier::List {
            return lists::encode(ends(run), self);
        }
        let (mut extensions, mut messages) = (Vec::new(), Vec::new());
        for message in run {
            match message {
                ToQueen::Hello(it) => messages.push(ForagerMessage::Hello((**it).clone())),
                ToQueen::Heartbeat(it) => messages.push((*it).into()),
                ToQueen::Accept(it) => messages.push(it.clone().into()),
                ToQueen::LogTail(it) => messages.push(it.clone().into()),
                ToQueen::Ended(end) if carrier == Carrier::Single => extensions.extend(released_success(end)),
                ToQueen::Ended(end) => messages.push(released_end(end)),
                ToQueen::Profile(it) if self.has_lists() => extensions.push(Extension::Profile(it.clone())),
                ToQueen::Profile(it) => {
                    let labels = Some(ForagerLabels { labels: it.labels.clone() }).filter(|it| !it.labels.is_empty());
                    extensions.extend(labels.map(Extension::Labels));
                    extensions.extend(it.resources.clone().map(Extension::Capacity));
                }
                ToQueen::Goodbye(it) => extensions.push(Extension::Goodbye(it.clone())),
                ToQueen::LongestLease(it) => extensions.push(Extension::LongestLease(*it)),
                ToQueen::Prefetch(it) => extensions.push(Extension::Prefetch(it.clone())),
                ToQueen::Log(it) if self.level >= ProtocolLevel::V3 => extensions.push(Extension::LogBytes(it.clone())),
                &ToQueen::Log(LogBytes { request, found, running, omitted, ref data, next, more }) => {
                    let text = String::from_utf8_lossy(data).into_owned();
                    extensions.push(Extension::LogChunk(LogChunk {
                        request,
                        found,
                        running,
                        omitted,
                        text,
                        next,
                        more,
                    }));
                }
                ToQueen::History(it) => extensions.push(Extension::HistoryChunk(it.clone())),
                ToQueen::Store(it) => extensions.push(Extension::ForagerStore(it.clone())),
                ToQueen::ReadBundle(it) => extensions.push(Extension::BundleRead(*it)),
                ToQueen::ReadInputs(it) => extensions.push(Extension::InputsRead(*it)),
                ToQueen::Transfers(it) => extensions.push(Extension::Transfers(it.clone())),
                ToQueen::Workers(it) => extensions.push(Extension::Workers(it.clone())),
                ToQueen::StoreRequests(it) => extensions.push(Extension::StoreRequests(*it)),
                ToQueen::Disk(it) => extensions.push(Extension::Disk(*it)),
            }
        }
        self.first_level(extensions, messages)
    }
}

fn ends(messages: &[ToQueen]) -> impl Iterator<Item = &AttemptEnd> {
    messages.iter().filter_map(|message| if let ToQueen::Ended(end) = message { Some(end) } else { None })
}

/// The `task.usage` messages that precede these messages.
fn released_usages(messages: &[ToQueen]) -> Vec<Extension> {
    let usages = ends(messages).filter_map(|end| Some(AttemptUsage { attempt: end.attempt, usage: end.usage()? }));
    let usages: Vec<_> = usages.collect();
    usages.chunks(AttemptUsages::MAX_USAGES).map(|it| Extension::Usage(AttemptUsages { usages: it.to_vec() })).collect()
}

/// Decodes the frames that a queen receives in one session.
#[derive(Default)]
pub struct QueenDecoder {
    /// The parts that a forager below level 4 has sent.
    profile: Profile,
    /// The usages whose ends have not arrived. A forager sends those of at most [`MAX_MESSAGES`] ends ahead.
    usages: BTreeMap<AttemptRef, ResourceUsage>,
}

impl QueenDecoder {
    /// Returns no message for a frame that only prepares a later one.
    pub fn decode(&mut self, format: Format, frame: &[u8]) -> Result<Vec<ToQueen>, FrameError> {
        let mut messages = match format.read(frame)? {
            Incoming::FirstLevel(messages) => of_first_level(messages)?,
            Incoming::List(ends) => ends.into_iter().map(ToQueen::Ended).collect(),
            Incoming::Extension(extension) => self.on_extension(extension, frame)?.into_iter().collect(),
        };
        for message in &mut messages {
            if let ToQueen::Ended(end) = message
                && let Some(usage) = self.usages.remove(&end.attempt)
            {
                end.details = Some(Arc::new(Details { usage: Some(usage), ..Details::default() }));
            }
        }
        Ok(messages)
    }

    fn on_extension(&mut self, extension: Extension, frame: &[u8]) -> Result<Option<ToQueen>, FrameError> {
        Ok(Some(match extension {
            Extension::Usage(AttemptUsages { usages }) => {
                if self.usages.len() > MAX_MESSAGES {
                    self.usages.clear();
                }
                self.usages.extend(usages.into_iter().map(|it| (it.attempt, it.usage)));
                return Ok(None);
            }
            Extension::MaskedResult(MaskedResult { attempt, result }) => {
                AttemptEnd::new(attempt, Ending::Succeeded { result, masked: true, outputs: None }).into()
            }
            Extension::FilesResult(stored) => {
                let FilesResult { attempt, result, masked, outputs } = *stored;
                AttemptEnd::new(attempt, Ending::Succeeded { result, masked, outputs: Some(Box::new(outputs)) }).into()
            }
            Extension::Labels(ForagerLabels { labels }) => {
                self.profile.labels = labels;
                Box::new(self.profile.clone()).into()
            }
            Extension::Capacity(resources) => {
                self.profile.resources = Some(resources);
                Box::new(self.profile.clone()).into()
            }
            Extension::LogChunk(LogChunk { request, found, running, omitted, text, next, more }) => {
                LogBytes { request, found, running, omitted, data: text.into_bytes(), next, more }.into()
            }
            Extension::Profile(it) => it.into(),
            Extension::Goodbye(it) => it.into(),
            Extension::Prefetch(it) => it.into(),
            Extension::HistoryChunk(it) => it.into(),
            Extension::LongestLease(it) => it.into(),
            Extension::ForagerStore(it) => it.into(),
            Extension::BundleRead(it) => it.into(),
            Extension::InputsRead(it) => it.into(),
            Extension::Transfers(it) => it.into(),
            Extension::LogBytes(it) => it.into(),
            Extension::Workers(it) => it.into(),
            Extension::StoreRequests(it) => it.into(),
            Extension::Disk(it) => it.into(),
            Extension::Limits(_)
            | Extension::Grace(_)
            | Extension::ArgsPart(_)
            | Extension::UseArgs(_)
            | Extension::LogRead(_)
            | Extension::Keys(_)
            | Extension::HistoryRead(_)
            | Extension::ClusterStore(_)
            | Extension::Files(_)
            | Extension::BundleChunk(_)
            | Extension::InputsPage(_)
            | Extension::Resources(_)
            | Extension::NeedsSlot(_) => return Err(misdirected(frame).into()),
        }))
    }
}

impl Record for AttemptEnd {
    const TYPE: &'static str = "task.ends";

    fn attempt_mut(&mut self) -> &mut AttemptRef {
        &mut self.attempt
    }

    fn is_followed_by(&self, next: &Self) -> bool {
        self.attempt.is_followed_by(&next.attempt) && (&self.details, &self.ending) == (&next.details, &next.ending)
    }

    fn is_valid(&self) -> bool {
        match &self.ending {
            Ending::Succeeded { outputs, .. } => outputs.as_ref().is_none_or(|it| self.attempt.owns(it)),
            Ending::Failed(failure) => failure.message.len() <= LARGEST_TEXT_BYTES,
            Ending::Interrupted | Ending::Cancelled { .. } | Ending::Rejected(_) | Ending::Returned => true,
        }
    }
}
