//! The plan that a seed generates before the run: the cluster's size and speed, and the schedule of faults.

use std::fmt;
use std::time::Duration;

use super::features::{Feature, Features};
use super::files::{self, Trouble};
use super::limits::LimitsSetup;
use super::resources;
use super::settings::{self, SettingsVariation};
use super::slow::{Conditions, ENTRIES_KEPT};
use crate::history::FaultKind;
use crate::random::Random;

/// The duration of the fault-free phase at the start.
pub(super) const CALM: Duration = Duration::from_millis(1_500);

/// The percentage of disk stalls that are extended by `LONG_STALL`.
const LONG_STALL_PERCENT: u64 = 25;
const LONG_STALL: Duration = Duration::from_secs(6);

/// In a series of seeds, one in this many runs on slow links and disks.
const SLOW_EVERY: u64 = 20;

const RECONFIGURING: [Feature; 8] = [
    Feature::Resources,
    Feature::LostDisks,
    Feature::Spares,
    Feature::Files,
    Feature::Limits,
    Feature::Prefetch,
    Feature::AutoPrefetch,
    Feature::VariedSettings,
];

const DISASTERS: [Feature; 2] = [Feature::Restore, Feature::Recovery];

/// The features that are disabled on slow links and disks, because L10 assumes a fixed load and no other fault.
const NOT_SLOW: [Feature; 5] =
    [Feature::HalfBroken, Feature::Workflows, Feature::Flows, Feature::Schedules, Feature::HangingDisk];

/// The parameters of one run.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub(super) seed: u64,
    pub(super) features: Features,
    pub(super) queens: u16,
    pub(super) foragers: u16,
    pub(super) clients: usize,
    /// The maximum pause between two operations of a client.
    pub(super) pause_ms: u64,
    /// The maximum random delay that is added to a sync of a queen's log.
    pub(super) sync_ms: u64,
    /// Whether disks acknowledge writes before syncing them. Only tests set this.
    pub(super) disks_ack_before_sync: bool,
    /// The maximum error of a wall clock that no fault has stepped.
    pub(super) skew_ms: u64,
    /// An additional error of the queens' clocks, which is hidden from the checkers. Only tests set this.
    pub(super) hidden_skew_ms: i64,
    /// The minimum number of log bytes between two snapshots.
    pub(super) snapshot_floor: u64,
    pub(super) entries_kept: u64,
    /// Whether the queens have the product's default lease instead of a short one.
    pub(super) has_default_lease: bool,
    pub(super) faults: Vec<Fault>,
    /// If set, the run has permanently slow links and disks instead of faults.
    pub(super) slow: Option<Conditions>,
    /// How the remaining queens fail during the phase in which only a majority is healthy.
    pub(super) minority: Minority,
    /// The number of queens that run an older build until their first restart.
    pub(super) old_queens: u16,
    pub(super) settings: SettingsVariation,
    /// Set if the run has limited tools, labels and non-default scheduling policies.
    pub(super) limited: Option<LimitsSetup>,
    /// The scheduler's work budget during the faults, if it is not the default.
    pub(super) work_budget: Option<u32>,
}

/// One scheduled fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Fault {
    /// The fault's position in the seed's full plan.
    pub(super) number: u64,
    /// When the fault starts, measured from the start of the planned faults.
    pub(super) at: Duration,
    pub(super) lasts: Duration,
    pub(super) action: FaultAction,
    /// A random number that decides the remaining details, such as which follower is hit.
    pub(super) pick: u64,
}

/// The action of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultAction {
    /// The process is killed and restarted.
    Kill(Victim),
    /// The machine loses power and reboots.
    PowerLoss(Victim),
    /// The machine loses power during a write.
    TornWrite(Victim),
    /// The process is paused while its machine keeps running.
    Stop(Victim),
    /// The machine is suspended with everything on it.
    Suspend(Victim),
    /// All links to and from the victim are cut.
    Isolate(Victim),
    /// Everything that the victim sends is lost.
    Mute(Victim),
    /// Everything that is sent to the victim is lost.
    Deafen(Victim),
    /// The link between the leader and one follower is cut. Both still reach the other queens.
    Bridge,
    /// A follower's links go down and up repeatedly.
    Flap,
    /// A forager can reach every queen except the leader.
    CutForagerFromLeader,
    /// Every message is delayed by a random time.
    Slow,
    /// Some messages are lost and retransmitted.
    Lossy,
    /// All connections between two machines break.
    Break,
    DiskStall(Victim),
    DiskError(Victim),
    DiskFull(Victim),
    /// A wall clock is stepped.
    ClockJump(Victim),
    /// A second forager starts with a name that is in use.
    Impostor,
    /// A queen receives random bytes.
    Garbage,
    /// The first bytes of an earlier connection are sent again on a new one.
    Replay,
    /// Leadership is handed over.
    Transfer,
    /// A queen is added, promoted to voter and removed.
    SpareQueen,
    /// The object store mistreats the requests of the victim, or of everyone.
    Store(Trouble, Option<Victim>),
}

/// The target of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Victim {
    Leader,
    Follower,
    Majority,
    AllQueens,
    Forager,
    AllForagers,
}

/// How the queens outside the healthy majority fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Minority {
    Dead,
    Isolated,
    Mute,
    Deaf,
}

impl Minority {
    const ALL: [Self; 4] = [Self::Dead, Self::Isolated, Self::Mute, Self::Deaf];
}

/// The cluster sizes to draw from. Three is repeated to make it the most likely.
const QUEENS: [u16; 6] = [3, 3, 3, 3, 4, 5];

/// All faults, with their relative weights.
const ACTIONS: &[(u64, FaultAction)] = &[
    (6, FaultAction::Kill(Victim::Leader)),
    (3, FaultAction::Kill(Victim::Follower)),
    (2, FaultAction::Kill(Victim::Majority)),
    (1, FaultAction::Kill(Victim::AllQueens)),
    (4, FaultAction::Kill(Victim::Forager)),
    (4, FaultAction::PowerLoss(Victim::Leader)),
    (2, FaultAction::PowerLoss(Victim::Majority)),
    (2, FaultAction::PowerLoss(Victim::AllQueens)),
    (3, FaultAction::PowerLoss(Victim::Forager)),
    (2, FaultAction::TornWrite(Victim::Leader)),
    (2, FaultAction::TornWrite(Victim::Majority)),
    (1, FaultAction::Kill(Victim::AllForagers)),
    (1, FaultAction::PowerLoss(Victim::AllForagers)),
    (3, FaultAction::Stop(Victim::Leader)),
    (2, FaultAction::Stop(Victim::Follower)),
    (3, FaultAction::Stop(Victim::Forager)),
    (2, FaultAction::Suspend(Victim::Leader)),
    (2, FaultAction::Suspend(Victim::Forager)),
    (3, FaultAction::Isolate(Victim::Leader)),
    (2, FaultAction::Isolate(Victim::Follower)),
    (2, FaultAction::Isolate(Victim::Forager)),
    (3, FaultAction::Mute(Victim::Leader)),
    (3, FaultAction::Deafen(Victim::Leader)),
    (2, FaultAction::Bridge),
    (2, FaultAction::Flap),
    (3, FaultAction::CutForagerFromLeader),
    (3, FaultAction::Slow),
    (3, FaultAction::Lossy),
    (3, FaultAction::Break),
    (3, FaultAction::DiskStall(Victim::Leader)),
    (2, FaultAction::DiskStall(Victim::Follower)),
    (2, FaultAction::DiskError(Victim::Leader)),
    (2, FaultAction::DiskError(Victim::Follower)),
    (1, FaultAction::DiskError(Victim::Forager)),
    (2, FaultAction::DiskFull(Victim::Leader)),
    (3, FaultAction::ClockJump(Victim::Leader)),
    (2, FaultAction::ClockJump(Victim::Follower)),
    (1, FaultAction::ClockJump(Victim::Forager)),
    (2, FaultAction::Impostor),
    (3, FaultAction::Garbage),
    (3, FaultAction::Replay),
    (2, FaultAction::Transfer),
    (1, FaultAction::SpareQueen),
];

impl Plan {
    /// The plan of a seed, with the features that the seed draws.
    pub(super) fn of(seed: u64) -> Self {
        Self::with_features(seed, Features::draw(seed))
    }

    /// The seed's plan without the features that change a daemon's configuration or replace the cluster. It has no
    /// flows, lasting faults or revisions either.
    pub(super) fn with_fixed_settings(seed: u64) -> Self {
        let features = Features::draw(seed).without(RECONFIGURING).without(DISASTERS);
        Self::with_features(seed, features.without([Feature::Flows, Feature::HalfBroken, Feature::Revisions]))
    }

    /// The seed's cluster and faults, with exactly these features.
    pub(super) fn with_features(seed: u64, features: Features) -> Self {
        let mut random = Random::new(seed ^ 0x5eed_c1a5_7e12_0001);
        let faults_for = Duration::from_millis(8_000 + random.below(17_000));
        // Use a random subset of the fault actions, so that seeds differ in their kinds of fault and not only in their
        // order.
        let share = 25 + random.below(65);
        let mut drawn: Vec<(u64, FaultAction)> = ACTIONS.iter().copied().filter(|_| random.percent(share)).collect();
        if drawn.is_empty() {
            drawn.push(ACTIONS[0]);
        }
        let rest = 300 + random.below(2_200);
        let mut faults = Vec::new();
        let mut at = Duration::ZERO;
        while at < faults_for {
            faults.push(fault(faults.len() as u64, (at, faults_for), &drawn, &mut random));
            at += Duration::from_millis(1 + random.below(2 * rest));
        }
        let plan = settings::add_to(Self {
            seed,
            features,
            queens: QUEENS[random.pick(QUEENS.len()).unwrap_or(0)],
            foragers: 2 + u16::try_from(random.below(3)).unwrap_or(0),
            clients: 2 + usize::try_from(random.below(3)).unwrap_or(0),
            pause_ms: 150 + random.below(900),
            sync_ms: random.below(5),
            disks_ack_before_sync: false,
            skew_ms: [20, 20, 2_000][random.pick(3).unwrap_or(0)],
            hidden_skew_ms: 0,
            snapshot_floor: 1 << (10 + random.below(7)),
            entries_kept: 16 + random.below(180),
            has_default_lease: false,
            faults,
            slow: None,
            minority: Minority::ALL[random.pick(Minority::ALL.len()).unwrap_or(0)],
            // Both are drawn even if unused, so that turning a feature off changes nothing else in the plan.
            work_budget: features.has(Feature::SmallBudget).then_some(1 << random.below(8)),
            settings: SettingsVariation::Nothing,
            limited: features.has(Feature::Limits).then_some(LimitsSetup::draw(&mut random)),
            old_queens: if features.has(Feature::Upgrade) {
                1 + u16::try_from(random.below(3)).unwrap_or(0)
            } else {
                0
            },
        });
        resources::add_to(files::add_to(plan))
    }

    /// The seed's cluster on slow links and disks. Queens keep few log entries, so that a follower soon needs a
    /// snapshot.
    pub(super) fn slow(seed: u64) -> Self {
        let slow = Some(Conditions::draw(&mut Random::new(seed ^ 0x5eed_510e)));
        let features = Features::draw(seed).without(RECONFIGURING).without(DISASTERS).without(NOT_SLOW);
        Self { slow, faults: Vec::new(), entries_kept: ENTRIES_KEPT, ..Self::with_features(seed, features) }
    }

    pub(super) fn has(&self, feature: Feature) -> bool {
        self.features.has(feature)
    }

    /// The plan that `chaos sim` runs for a seed.
    pub(super) fn in_series(seed: u64, all_slow: bool) -> Self {
        if all_slow || seed % SLOW_EVERY == SLOW_EVERY - 1 { Self::slow(seed) } else { Self::of(seed) }
    }

    /// Keeps only the faults with these numbers.
    pub(super) fn only(mut self, numbers: &[u64]) -> Self {
        self.faults.retain(|fault| numbers.contains(&fault.number));
        self
    }

    /// Whether any fault steps a queen's wall clock.
    pub(super) fn sets_clocks_of_queens(&self) -> bool {
        let queens = |who| !matches!(who, Victim::Forager | Victim::AllForagers);
        self.faults.iter().any(|fault| matches!(fault.action, FaultAction::ClockJump(who) if queens(who)))
    }

    /// The distinct kinds of fault in this plan.
    pub(super) fn kinds(&self) -> Vec<FaultKind> {
        let mut kinds: Vec<FaultKind> = self.faults.iter().flat_map(|fault| fault.action.kinds()).copied().collect();
        kinds.sort_unstable();
        kinds.dedup();
        kinds
    }
}

fn fault(number: u64, (at, end): (Duration, Duration), drawn: &[(u64, FaultAction)], random: &mut Random) -> Fault {
    let all = drawn.iter().map(|(weight, _)| weight).sum();
    let mut place = random.below(all);
    let mut action = drawn[0].1;
    for (weight, one) in drawn {
        action = *one;
        if place < *weight {
            break;
        }
        place -= weight;
    }
    // Step the clocks of a majority of queens, which moves cluster time. Leases must not be affected.
    if action == FaultAction::ClockJump(Victim::Follower) && number.is_multiple_of(2) {
        action = FaultAction::ClockJump(Victim::Majority);
    }
    // Draw a duration that is very short, medium, or about as long as a lease or longer.
    let lasts = match random.below(10) {
        0..3 => 10 + random.below(90),
        3..8 => 200 + random.below(1_800),
        _ => 2_000 + random.below(4_000),
    };
    // Some disk stalls last much longer than an election.
    let more = if matches!(action, FaultAction::DiskStall(_)) && random.percent(LONG_STALL_PERCENT) {
        LONG_STALL
    } else {
        Duration::ZERO
    };
    let lasts = (Duration::from_millis(lasts) + more).min(end.saturating_sub(at));
    Fault { number, at, lasts, action, pick: random.next() }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { number, at, lasts, action, .. } = self;
        write!(f, "{number}: after {} ms, for {} ms: {action:?}", at.as_millis(), lasts.as_millis())
    }
}

impl FaultAction {
    pub(super) fn kinds(self) -> &'static [FaultKind] {
        match self {
            Self::Kill(_) => &[FaultKind::Kill],
            Self::PowerLoss(_) => &[FaultKind::PowerLoss],
            Self::TornWrite(_) => &[FaultKind::TornWrite],
            Self::Stop(_) | Self::Suspend(_) => &[FaultKind::Stop],
            Self::Isolate(_) | Self::Bridge | Self::CutForagerFromLeader => &[FaultKind::Partition],
            Self::Mute(_) | Self::Deafen(_) => &[FaultKind::OneWay],
            Self::Flap => &[FaultKind::Flapping],
            // Each connection gets its own delay, so a message can overtake an earlier one on another connection.
            Self::Slow => &[FaultKind::Delay, FaultKind::Reordering],
            Self::Lossy | Self::Break => &[FaultKind::Loss],
            Self::DiskStall(_) => &[FaultKind::DiskStall],
            Self::DiskError(_) => &[FaultKind::DiskError],
            Self::DiskFull(_) => &[FaultKind::DiskFull],
            Self::ClockJump(_) => &[FaultKind::ClockJump],
            Self::Impostor => &[FaultKind::Impostor],
            Self::Garbage => &[FaultKind::Hostile],
            Self::Replay => &[FaultKind::Duplication],
            Self::Transfer => &[FaultKind::Transfer],
            Self::SpareQueen => &[FaultKind::Membership],
            Self::Store(Trouble::Refuses | Trouble::Hangs | Trouble::Flaky | Trouble::Full, _) => {
                &[FaultKind::StoreOutage]
            }
            Self::Store(Trouble::Slow, _) => &[FaultKind::SlowStore],
            Self::Store(Trouble::Late, _) => &[FaultKind::LateWrite],
        }
    }
}
