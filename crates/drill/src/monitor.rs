//! Watches the cluster for faults that the drill did not cause, during trials and between them.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use antfarm_model::DrillId;
use tokio::time::sleep;

use crate::health::Healthy;
use crate::queens::Queens;
use crate::wait::now;

const INTERVAL: Duration = Duration::from_millis(250);
const MIN_STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// How long a problem that the drill did not cause must last before it is reported as a real fault.
const REAL_FAULT_AFTER: Duration = Duration::from_secs(1);

pub(crate) struct Monitor {
    /// The healthy status against which each queen is compared. It is recorded before the drill, and again after
    /// each recovery of that queen.
    baseline: RefCell<Healthy>,
    /// The indexes of the queens that the current trial disturbs. Their problems are not real faults.
    victims: RefCell<BTreeSet<usize>>,
    /// The member ids of the queens that recovered last.
    recovered: RefCell<BTreeSet<u64>>,
}

impl Monitor {
    pub(crate) fn new(baseline: Healthy) -> Self {
        Self { baseline: baseline.into(), victims: RefCell::default(), recovered: RefCell::default() }
    }

    pub(crate) fn add_victims(&self, queen_indexes: impl IntoIterator<Item = usize>) {
        self.victims.borrow_mut().extend(queen_indexes);
    }

    pub(crate) fn victims(&self) -> BTreeSet<usize> {
        self.victims.borrow().clone()
    }

    /// Resumes monitoring the queens that the trial disturbed, with their status in `recovered` as the new baseline.
    pub(crate) fn resume(&self, recovered: &Healthy) {
        self.recovered.replace(self.victims().into_iter().map(|index| recovered.queens[index].member).collect());
        for queen_index in self.victims.take() {
            self.baseline.borrow_mut().queens[queen_index].clone_from(&recovered.queens[queen_index]);
        }
    }

    /// Polls the queens until a fault appears that the drill did not cause, and returns its description.
    pub(crate) async fn real_fault(&self, queens: &Queens, drill: DrillId) -> String {
        let timeout = self.baseline.borrow().expected_failover().max(MIN_STATUS_TIMEOUT);
        let mut since = None;
        loop {
            sleep(INTERVAL).await;
            let (began, statuses) = (now(), queens.statuses_within(timeout).await);
            let statuses = statuses.without_aftereffects(&self.recovered.borrow());
            match statuses.real_fault(&self.baseline.borrow(), &self.victims.borrow(), drill) {
                None => since = None,
                Some(fault) if began.saturating_sub(*since.get_or_insert(began)) >= REAL_FAULT_AFTER => return fault,
                Some(_) => {}
            }
        }
    }
}
