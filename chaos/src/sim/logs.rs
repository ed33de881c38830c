//! Captures the daemons' log events for the trace, and derives history records from them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};

use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber, level_filters::LevelFilter};

use super::collector::Collector;
use super::process::SimulatedProcess;
use super::sampler::numbered;
use crate::history::{AttemptName, AttemptStep, Ballot, Claim, Membership, What, identity_of};

/// Logged by a queen when it becomes leader.
const LEADS: &str = "became leader";

/// Logged by a forager once a new epoch is durable.
const LEARNED: &str = "epoch persisted";

/// Logged by a queen when it grants a candidate its vote.
const VOTED: &str = "vote granted";

/// Logged by a queen when it applies a membership entry.
const CONFIGURED: &str = "membership applied";

/// Logged by a queen when it installs a snapshot from a leader.
const INSTALLED: &str = "installing a snapshot";

/// Logged by a leader when it responds to a heartbeat.
const GRANTED: &str = "lease granted";

/// Logged by a leader when it confirms a result to a forager.
const CONFIRMED: &str = "result confirmed";

/// Logged by a leader when it sends an assignment to a forager.
const SENT: &str = "sending assignment";

/// The start of the message that a leader logs when a follower has lost entries.
const REGRESSED: &str = "follower lost acknowledged entries";

/// Logged by a forager when it starts an attempt.
const BEGINS: &str = "attempt started";
const ENDED: &str = "attempt ended";
const FORGOTTEN: &str = "result acknowledged";

/// A `tracing` subscriber for the events of Antfarm's crates.
pub(super) struct LogSubscriber(pub(super) Collector);

impl Subscriber for LogSubscriber {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() <= Level::DEBUG && metadata.target().starts_with("antfarm_")
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::DEBUG)
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let Some(process) = SimulatedProcess::current() else { return };
        let mut parsed = EventFields::default();
        event.record(&mut parsed);
        if *event.metadata().level() <= Level::INFO {
            self.0.log_line(&process, &format!("{} {}{}", event.metadata().level(), parsed.message, parsed.fields));
        }
        if let Some(what) = parsed.to_record(&process, &self.0) {
            self.0.note(what);
        }
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

#[derive(Default)]
struct EventFields {
    message: String,
    fields: String,
    numbers: BTreeMap<&'static str, u64>,
    attempt: Option<AttemptName>,
    voters: BTreeSet<u16>,
}

impl EventFields {
    /// The history record for this log event, if it has one.
    fn to_record(&self, process: &SimulatedProcess, collector: &Collector) -> Option<What> {
        let number = |name| self.numbers.get(name).copied();
        let queen = || process.name().strip_prefix("queen-").and_then(|queen| queen.parse::<u16>().ok());
        let (forager, life) = (process.name().to_owned(), process.number());
        let step = |step| {
            let (forager, attempt) = (forager.clone(), self.attempt.clone()?);
            let may_overlap = number("may_overlap").is_some_and(|overlaps| overlaps > 0);
            Some(What::Attempt { forager, life, attempt, may_overlap, step })
        };
        match self.message.as_str() {
            LEADS => Some(What::Leads { queen: queen()?, life, epoch: number("epoch")? }),
            LEARNED => Some(What::Learnt { epoch: number("epoch")?, forager, life }),
            VOTED => {
                let ballot = Ballot { term: number("term")?, candidate: identity_of(number("candidate")?) };
                Some(What::Claim { queen: collector.identity(queen()?), life, claim: Claim::Voted(ballot) })
            }
            CONFIGURED => {
                let membership = Membership { index: number("index")?, voters: vec![self.voters.clone()] };
                Some(What::Members { queen: queen()?, membership })
            }
            INSTALLED => Some(What::Installed { queen: queen()?, life, last: number("last")? }),
            GRANTED => Some(What::Granted {
                queen: queen()?,
                epoch: number("epoch")?,
                forager: numbered(u32::try_from(number("forager")?).ok()?),
                incarnation: number("incarnation")?,
                // This is an upper bound, because the forager counts the lease from when it sent the heartbeat.
                until_us: collector.now_us() + number("lease_ms")? * 1_000,
            }),
            SENT => {
                let claim = Claim::Dispatched { epoch: number("epoch")?, fence: number("fence")? };
                Some(What::Claim { queen: collector.identity(queen()?), life, claim })
            }
            BEGINS => step(AttemptStep::Starts { epoch: number("epoch")? }),
            CONFIRMED => step(AttemptStep::Confirmed),
            ENDED => step(AttemptStep::Ends),
            FORGOTTEN => step(AttemptStep::Forgotten),
            message if message.starts_with(REGRESSED) => {
                Some(What::Regressed { queen: u16::try_from(number("member")?).ok()? })
            }
            _ => None,
        }
    }
}

impl Visit for EventFields {
    fn record_bool(&mut self, field: &Field, value: bool) {
        self.record_u64(field, u64::from(value));
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.numbers.insert(field.name(), value);
        self.record_debug(field, &value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // A field that is logged with `Display` may also be a number.
        if let Ok(number) = format!("{value:?}").parse() {
            self.numbers.insert(field.name(), number);
        }
        if field.name() == "attempt" {
            self.attempt = format!("{value:?}").parse().ok();
        }
        if field.name() == "voters" {
            let text = format!("{value:?}");
            self.voters = text
                .split(|digit: char| !digit.is_ascii_digit())
                .filter_map(|id| id.parse().ok())
                .map(identity_of)
                .collect();
        }
        // Writing to a `String` cannot fail.
        let _ = if field.name() == "message" {
            write!(self.message, "{value:?}")
        } else {
            write!(self.fields, " {}={value:?}", field.name())
        };
    }
}
