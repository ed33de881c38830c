//! The faults that a trial can have, and what the user is told about each.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use antfarm_model::{EffectClass, Span};
use serde::{Serialize, Serializer};

/// What is done when an instance is about to start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Lose,
    Kill,
    Overlap,
    Pause,
    Move,
    KillLeader,
    PauseLeader,
    StoreOutage,
}

/// One fault, written as in `kill:load@120ms`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) kind: Kind,
    /// An instance such as `load` or `each.2.send[0]`.
    pub(super) instance: String,
    /// How long the program runs before it is killed or paused.
    pub(super) after: Duration,
}

impl Kind {
    /// The faults that affect one program, in the order in which they are tried.
    pub(super) const OF_PROGRAMS: [Self; 5] = [Self::Lose, Self::Kill, Self::Overlap, Self::Pause, Self::Move];
    pub(super) const OF_CLUSTER: [Self; 3] = [Self::KillLeader, Self::PauseLeader, Self::StoreOutage];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Lose => "lose",
            Self::Kill => "kill",
            Self::Overlap => "overlap",
            Self::Pause => "pause",
            Self::Move => "move",
            Self::KillLeader => "kill-leader",
            Self::PauseLeader => "pause-leader",
            Self::StoreOutage => "store-outage",
        }
    }

    pub(super) fn is_of_cluster(self) -> bool {
        Self::OF_CLUSTER.contains(&self)
    }

    pub(super) const fn is_timed(self) -> bool {
        matches!(self, Self::Kill | Self::Pause)
    }

    /// Whether this can happen to a node of the class in production, without an operator's decision.
    pub(super) fn is_allowed_by(self, effects: EffectClass) -> bool {
        match self {
            Self::Lose | Self::Kill => effects != EffectClass::Irrevocable,
            Self::Overlap | Self::Pause => matches!(effects, EffectClass::Pure | EffectClass::Idempotent),
            Self::Move | Self::KillLeader | Self::PauseLeader | Self::StoreOutage => true,
        }
    }

    pub(super) const fn remedy(self) -> &'static str {
        match self {
            Self::Lose => {
                "make a second run harmless: replace instead of adding, or write under a unique key such as \
                 ANTFARM_IDEMPOTENCY_KEY. If that is impossible, set `effects: irrevocable`."
            }
            Self::Kill => {
                "leave nothing half done that misleads the next attempt: use one transaction or an idempotency key, \
                 rename a file when it is complete, and take locks that end with their process, such as flock. If \
                 that is impossible, set `effects: irrevocable`."
            }
            Self::Overlap => {
                "check and write in one atomic step, and give each attempt its own temporary files. Or set \
                 `effects: guarded`, which never runs two copies at once."
            }
            Self::Pause => {
                "let the target refuse a write whose ANTFARM_FENCE is older than one that it has seen. Or set \
                 `effects: guarded`, which kills the old copy before the next one starts."
            }
            Self::Move => {
                "pass files with `outputs` and `inputs`, and values as results. If the nodes must share a machine, \
                 `pin` them. If all your foragers share the directory, add --no-move."
            }
            Self::KillLeader | Self::PauseLeader | Self::StoreOutage => {
                "this fault only delays tasks, so look for a `timeout`, a `deadline` or an order of nodes that the \
                 graph relies on. If there is none, it is a bug in Antfarm."
            }
        }
    }
}

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind.name(), self.instance)?;
        if self.after.is_zero() { Ok(()) } else { write!(f, "@{}ms", self.after.as_millis()) }
    }
}

impl Serialize for Fault {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, rest) =
            text.split_once(':').ok_or("write it as FAULT:NODE, such as lose:load or kill:load@120ms")?;
        let mut kinds = Kind::OF_PROGRAMS.into_iter().chain(Kind::OF_CLUSTER);
        let names: Vec<_> = kinds.clone().map(Kind::name).collect();
        let kind =
            kinds.find(|kind| kind.name() == name).ok_or_else(|| format!("the faults are {}", names.join(", ")))?;
        let (instance, after) = match rest.split_once('@') {
            Some(_) if !kind.is_timed() => return Err("only kill and pause take a time".to_owned()),
            Some((instance, time)) => (instance, time.parse::<Span>().map_err(|why| why.to_string())?.to_std()),
            None => (rest, Duration::ZERO),
        };
        Ok(Self { kind, instance: instance.to_owned(), after })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_is_read_as_it_is_printed() {
        for text in ["lose:a", "kill:each.2.send[0]@120ms", "pause:a", "store-outage:a"] {
            assert_eq!(text.parse::<Fault>().map(|fault| fault.to_string()).as_deref(), Ok(text));
        }
        for (text, cause) in [("a", "FAULT:NODE"), ("burn:a", "lose, kill"), ("move:a@1s", "only kill and pause")] {
            assert!(text.parse::<Fault>().is_err_and(|why| why.contains(cause)), "{text}");
        }
    }
}
