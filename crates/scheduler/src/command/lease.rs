//! The commands about forager leases and registrations that feature level 2 adds.

use antfarm_model::{Elapsed, FeatureLevel, ForagerNo, Incarnation, Labels, Manifest, Name, SecretNames, Span};
use serde::{Deserialize, Serialize};

use crate::state::AttemptId;

/// A command about a forager's lease or registration. `DESIGN.md` states what the proposer must ensure.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum LeaseCommand {
    /// Like `PutTool`, for a tool whose guarded attempts may outlive their lease.
    #[deprecated(since = "0.2.0", note = "use `Command::define_tool`")]
    PutToolWithGrace {
        /// The tool's manifest.
        manifest: Manifest,
        /// How long the tool's guarded attempts may outlive the lease.
        grace: Span,
    },
    /// Records the protocol level of a forager's incarnation. The default is level 1.
    SetLevel {
        /// The forager.
        forager: ForagerNo,
        /// The forager's current incarnation.
        incarnation: Incarnation,
        /// The negotiated protocol level.
        level: FeatureLevel,
    },
    /// Marks a forager as unresponsive and forbids new leases until `Trust`, so that a later leader need not restart
    /// the wait for its lease to expire.
    MarkSilent {
        /// The forager.
        forager: ForagerNo,
        /// The incarnation that is silent.
        incarnation: Incarnation,
        /// When the forager became unresponsive. It was granted no lease after this time.
        since: Elapsed,
    },
    /// Closes those attempts of a lost forager whose disconnect grace has expired.
    ExpireGrace {
        /// The forager.
        forager: ForagerNo,
        /// The incarnation that was lost.
        incarnation: Incarnation,
        /// Closes attempts whose disconnect grace is at most this long.
        up_to: Span,
    },
    /// Closes an attempt that its forager stopped because the lease expired. This does not count towards the poison
    /// limit.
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
    /// Records the labels of a forager's incarnation. The default is no labels.
    SetLabels {
        /// The forager.
        forager: ForagerNo,
        /// The forager's current incarnation.
        incarnation: Incarnation,
        /// The forager's labels.
        labels: Labels,
    },
    /// Replaces a forager's prefetch depth, and restricts prefetching to the given tools.
    SetPrefetch {
        /// The forager.
        forager: ForagerNo,
        /// The forager's current incarnation.
        incarnation: Incarnation,
        /// How many attempts the forager queues beyond its slots.
        depth: u32,
        /// The tools whose attempts the forager prefetches.
        tools: Vec<Name>,
    },
    /// Records the names of the secrets that a forager's incarnation has. The default is none. Needs feature level 4.
    SetSecrets {
        /// The forager.
        forager: ForagerNo,
        /// The forager's current incarnation.
        incarnation: Incarnation,
        /// The names. Values never reach a queen.
        secrets: SecretNames,
    },
}
