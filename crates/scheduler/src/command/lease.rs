//! The commands that extend leases and registrations at feature level 2.

use antfarm_model::{Elapsed, FeatureLevel, ForagerNo, Incarnation, Labels, Manifest, Name, Span};
use serde::{Deserialize, Serialize};

use crate::state::AttemptId;

/// A command about a forager's lease or registration. `DESIGN.md` states what the proposer must ensure.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum LeaseCommand {
    /// Like `PutTool`, for a tool whose guarded attempts may outlive their lease.
    #[deprecated(since = "0.2.0", note = "use `Command::define_tool`")]
    PutToolWithGrace {
        /// The rest of the manifest.
        manifest: Manifest,
        /// How long they may outlive the lease.
        grace: Span,
    },
    /// Records the protocol level of a registration, which starts at 1.
    SetLevel {
        /// The forager.
        forager: ForagerNo,
        /// The registration.
        incarnation: Incarnation,
        /// The negotiated level.
        level: FeatureLevel,
    },
    /// Forbids new leases until `Trust`, so that later leaders can continue the wait for the last one.
    MarkSilent {
        /// The forager.
        forager: ForagerNo,
        /// The incarnation that is silent.
        incarnation: Incarnation,
        /// The start of the silence. No lease of the forager began later.
        since: Elapsed,
    },
    /// Closes those attempts of a lost forager whose disconnect grace has expired.
    ExpireGrace {
        /// The forager.
        forager: ForagerNo,
        /// The incarnation that was lost.
        incarnation: Incarnation,
        /// The longest grace that has expired.
        up_to: Span,
    },
    /// Closes an attempt that its forager stopped because the lease expired. It does not count as poison.
    Interrupt {
        /// The forager.
        forager: ForagerNo,
        /// The attempt.
        attempt: AttemptId,
    },
    /// A forager has stopped cleanly: it runs nothing and gives up its lease.
    Leave {
        /// The forager's name.
        name: Name,
        /// The random number that the stopped process picked at startup.
        process: u64,
        /// Attempts whose results were not acknowledged to the forager.
        unconfirmed: Vec<AttemptId>,
    },
    /// Records the labels of a registration, which starts with none.
    SetLabels {
        /// The forager.
        forager: ForagerNo,
        /// The registration.
        incarnation: Incarnation,
        /// The forager's labels.
        labels: Labels,
    },
    /// Replaces the prefetch of a registration with one that applies to some tools only.
    SetPrefetch {
        /// The forager.
        forager: ForagerNo,
        /// The registration.
        incarnation: Incarnation,
        /// How many attempts it queues beyond its slots.
        depth: u32,
        /// The tools that it prefetches.
        tools: Vec<Name>,
    },
}
