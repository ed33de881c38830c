//! `forager.hello`: identifies a forager and lists its attempts.

use std::collections::BTreeMap;

use antfarm_model::{CostClass, Epoch, Incarnation, Name};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::attempt::AttemptRef;

/// Identifies a forager and lists its attempts. Sent when a session opens, and again when a queen announces leadership.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The name of the forager's cluster. `None` accepts any cluster.
    #[serde(default)]
    pub cluster: Option<Name>,
    /// The forager's name.
    pub name: Name,
    /// A random number that the process chose at startup. It lets a leader recognize a process that did not receive the
    /// reply to its registration.
    #[serde(default)]
    pub process: Option<u64>,
    /// The incarnation of the previous process, whose journal this one inherited.
    #[serde(default)]
    pub former: Option<Incarnation>,
    /// The incarnation of this process, once a leader has given it one.
    #[serde(default)]
    pub incarnation: Option<Incarnation>,
    /// The highest epoch that the forager has seen, or 0.
    pub epoch_seen: Epoch,
    /// Whether the machine has rebooted since the previous forager process registered. If so, the journal may have lost
    /// records, so an attempt that this hello omits may have started before the reboot.
    #[serde(default)]
    pub rebooted: bool,
    /// The maximum number of concurrent attempts.
    pub slots: u32,
    /// The maximum number of concurrent attempts per cost class.
    #[serde(default)]
    pub class_slots: ClassSlots,
    /// The number of attempts that the forager queues beyond its slots, to start as soon as a slot is free.
    #[serde(default)]
    pub prefetch: u32,
    /// The tools that the forager offers.
    pub tools: Vec<Name>,
    /// Whether the forager is finishing its attempts and accepts no new ones.
    #[serde(default)]
    pub draining: bool,
    /// The running attempts.
    #[serde(default)]
    pub running: Vec<AttemptRef>,
    /// The queued attempts that have not started.
    #[serde(default)]
    pub unstarted: Vec<AttemptRef>,
    /// Attempts that have ended, but whose results no leader has confirmed. A report for each follows the hello.
    #[serde(default)]
    pub ended: Vec<AttemptRef>,
}

/// Concurrency limits per cost class, indexed by [`CostClass::index`]. In JSON, an object keyed by class name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ClassSlots(pub [Option<u32>; CostClass::ALL.len()]);

impl Serialize for ClassSlots {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(CostClass::ALL.into_iter().filter_map(|class| Some((class, self.0[class.index()]?))))
    }
}

impl<'de> Deserialize<'de> for ClassSlots {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut slots = Self::default();
        for (class, limit) in BTreeMap::<CostClass, u32>::deserialize(deserializer)? {
            slots.0[class.index()] = Some(limit);
        }
        Ok(slots)
    }
}
