//! Which test layer must catch each planted bug, and within how many seeds.

use antfarm_planted::Bug;

use super::layer::Layer;
use crate::crash_states::PlantedStore;
use crate::directed_tests::DirectedTest;

/// A planted bug and the layer that must catch it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Case {
    pub(super) bug: Bug,
    pub(super) layer: Layer,
    /// The number of seeds, counted from 0, within which the layer must catch the bug.
    pub(super) seeds: u64,
}

const fn core(bug: Bug, seeds: u64) -> Case {
    Case { bug, layer: Layer::Core, seeds }
}

const fn directed(bug: Bug, test: DirectedTest, seeds: u64) -> Case {
    Case { bug, layer: Layer::Directed(test), seeds }
}

const fn sim(bug: Bug, seeds: u64) -> Case {
    Case { bug, layer: Layer::Sim, seeds }
}

/// One case per planted bug, in the order of `Bug::ALL`.
pub(super) const CASES: [Case; Bug::ALL.len()] = [
    sim(Bug::AckBeforeSync, 100),
    sim(Bug::VoteBeforeSync, 100),
    sim(Bug::SentBeforeCommit, 100),
    directed(Bug::EpochInMemory, DirectedTest::FormerLeader, 32),
    directed(Bug::LowerEpochHeard, DirectedTest::FormerLeader, 32),
    sim(Bug::OfficeResumed, 100),
    core(Bug::FenceNotCompared, 500),
    core(Bug::TombstonesNotKept, 500),
    sim(Bug::AnotherId, 100),
    core(Bug::OpenAttemptsNotKept, 500),
    core(Bug::ClockInApply, 500),
    sim(Bug::LocalReads, 100),
    sim(Bug::OfficeBeforeBarrier, 100),
    sim(Bug::WallClockLease, 100),
    sim(Bug::FailedSyncIgnored, 100),
    directed(Bug::DamageTakenForTail, DirectedTest::DamagedJournal, 2),
    directed(Bug::FolderNotSynced, DirectedTest::PowerCut, 2),
    directed(Bug::NamedUnsynced, DirectedTest::PowerCut, 2),
    sim(Bug::SilenceSurvivesOffice, 100),
    core(Bug::WorkTakenBack, 500),
    core(Bug::NoGrace, 500),
    directed(Bug::NoJitter, DirectedTest::ComingBack, 2),
    directed(Bug::UnboundedOutbox, DirectedTest::DeafForager, 2),
    sim(Bug::OfficeWithoutDisk, 100),
    core(Bug::LateResultTaken, 2_000),
    core(Bug::FollowerReaps, 500),
    sim(Bug::QuorumNotAsked, 100),
    sim(Bug::PurgedAtOnce, 100),
    sim(Bug::NoDeadline, 100),
    directed(Bug::NeverSilent, DirectedTest::OneWay, 4),
    core(Bug::CancelNotChecked, 500),
    directed(Bug::LengthBelieved, DirectedTest::AnnouncedLength, 2),
    sim(Bug::OldLeaseIgnored, 100),
    Case { bug: Bug::HeartbeatDeadline, layer: Layer::SlowSim, seeds: 100 },
    Case { bug: Bug::BatchDeadline, layer: Layer::SlowSim, seeds: 10 },
    Case { bug: Bug::SubmittedTwice, layer: Layer::SlowSim, seeds: 10 },
    directed(Bug::GraceNotAwaited, DirectedTest::Outages, 2),
    directed(Bug::SilenceRestarts, DirectedTest::Outages, 2),
    directed(Bug::OutageCountsAsPoison, DirectedTest::Outages, 2),
    sim(Bug::AckBeforeCommit, 100),
    sim(Bug::HandlerStartsEarly, 100),
    sim(Bug::ResentRetryRuns, 100),
    sim(Bug::OverdueTimesForgotten, 100),
    sim(Bug::QueuedRunStartsEarly, 100),
    core(Bug::UnstartedNotCounted, 500),
    sim(Bug::RateIgnoresDelay, 100),
    directed(Bug::RequestsNotRemembered, DirectedTest::Requests, 20),
    directed(Bug::RefusalsNotRemembered, DirectedTest::Requests, 20),
    directed(Bug::RepeatedWithoutId, DirectedTest::Requests, 20),
    sim(Bug::ReportSettlesUnknownList, 100),
    sim(Bug::RestoreIgnoresOrder, 100),
    sim(Bug::RetryIgnoresOverlap, 100),
    core(Bug::LostProgramNotCounted, 500),
    sim(Bug::KeyFollowsIndex, 100),
    sim(Bug::LateOutputsReplace, 100),
    sim(Bug::SweepDeletesOpenUpload, 100),
    sim(Bug::EmptyQueenVotes, 100),
    sim(Bug::ConcurrentRepairs, 300),
    sim(Bug::VerdictSurvivesRetry, 20),
    sim(Bug::ItemHaltsOthers, 60),
    sim(Bug::OptionalFailureCounts, 100),
    sim(Bug::AnswerSurvivesRetry, 100),
    sim(Bug::CleanupRunsHandlers, 100),
    sim(Bug::CapacityNotChecked, 100),
    sim(Bug::DeviceFreedEarly, 100),
    sim(Bug::NoReservation, 100),
    directed(Bug::UnfitLeaderStays, DirectedTest::HalfBroken, 34),
    directed(Bug::SharedFaultElects, DirectedTest::SharedFault, 5),
    directed(Bug::DamagedSnapshotKept, DirectedTest::DamagedSnapshot, 2),
    directed(Bug::DivergedQueenLeads, DirectedTest::Diverged, 2),
    sim(Bug::RevisionReusesApproval, 100),
    sim(Bug::RevisionKeepsStaleResult, 100),
    sim(Bug::SweepIgnoresRevision, 100),
    sim(Bug::MarkerNotRenewed, 100),
    sim(Bug::MissingOutputsUnnoticed, 100),
    sim(Bug::OutputsWaitForArchive, 100),
    directed(Bug::NoticeDroppedBeforeDelivery, DirectedTest::Notifications, 2),
];

/// The planted bugs that a second test layer must catch too.
pub(super) const SECOND_LAYER_CASES: [Case; 4] = [
    Case { bug: Bug::DamageTakenForTail, layer: Layer::Crash(PlantedStore::Journal), seeds: 2 },
    Case { bug: Bug::FolderNotSynced, layer: Layer::Crash(PlantedStore::Snapshots), seeds: 2 },
    Case { bug: Bug::NamedUnsynced, layer: Layer::Crash(PlantedStore::Snapshots), seeds: 2 },
    Case { bug: Bug::LateResultTaken, layer: Layer::Model, seeds: 1 },
];

#[cfg(test)]
mod tests {
    use super::*;

    /// The documentation of this catalogue.
    const PAGE: &str = include_str!("../../PLANTED.md");

    #[test]
    fn the_planted_bugs_page_matches_the_catalogue() {
        for Case { bug, layer, seeds } in CASES {
            let row = format!("| {bug} | {} | {} | {} | {seeds} |", bug.wrong(), bug.breaks(), layer.name());
            assert!(PAGE.contains(&row), "PLANTED.md lacks this row:\n{row}");
        }
        for Case { bug, layer, seeds } in SECOND_LAYER_CASES {
            let row = format!("| {bug} | {} | {seeds} |", layer.name());
            assert!(PAGE.contains(&row), "PLANTED.md lacks this row:\n{row}");
        }
        assert_eq!(
            PAGE.matches("\n| M").count(),
            CASES.len() + SECOND_LAYER_CASES.len(),
            "PLANTED.md has no other row"
        );
    }

    #[test]
    fn every_planted_bug_has_a_catalogue_entry() {
        assert_eq!(CASES.map(|case| case.bug), Bug::ALL);
        assert!((1..).take(CASES.len()).all(|number| Bug::of_number(number).is_some()));
    }
}
