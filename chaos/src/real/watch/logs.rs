//! Extracts leadership changes, epochs and configurations from the logs of queens and foragers.

use std::fs;

use crate::history::{Membership, RecordWriter, What, identity_of};
use crate::real::cluster::{Cluster, queen_id};

/// A queen logs this when it becomes leader.
const LEADS: &str = "became leader epoch=";

/// A queen logs this when it loses leadership for any reason.
const STEPS_DOWN: &str = "lost leadership";

/// A forager logs this when it learns of a new epoch.
const LEARNED: &str = "new leader epoch=";

/// A leader logs this, followed by the member's id, when a follower has lost entries.
const REGRESSED: &str = "replicating them again member=";

/// The `RUST_LOG` with which a queen logs each configuration that it applies.
pub(in crate::real) const MEMBERSHIP_LOG: &str = "info,antfarm_replication::state_machine=debug";

/// A queen logs this, followed by the index and the voters' Raft ids, when it applies a configuration.
const CONFIGURED: &str = "membership applied index=";

/// Reads every log file of every process, and records the matching lines in the history.
pub(in crate::real) fn read_logs(cluster: &Cluster, records: &mut RecordWriter<'_>) {
    for process in cluster.processes() {
        for life in 1..=process.life() {
            let text = String::from_utf8_lossy(&fs::read(process.log(life)).unwrap_or_default()).into_owned();
            let mut leadership = None;
            for line in text.lines() {
                if let (Some(epoch), Some(queen)) = (number_after(line, LEADS), queen_id(process.name())) {
                    leadership = Some((queen, epoch));
                    records.write(What::Leads { queen, life, epoch });
                }
                if let Some((queen, epoch)) = leadership.take_if(|_| line.contains(STEPS_DOWN)) {
                    records.write(What::Leaves { queen, life, epoch });
                }
                if let Some(queen) = number_after(line, REGRESSED).and_then(|id| u16::try_from(id).ok()) {
                    records.write(What::Regressed { queen });
                }
                if let (Some(membership), Some(queen)) = (membership(line), queen_id(process.name())) {
                    records.write(What::Members { queen, membership });
                }
                if let Some(epoch) = number_after(line, LEARNED) {
                    records.write(What::Learnt { forager: process.name().to_owned(), life, epoch });
                }
            }
        }
    }
}

fn membership(line: &str) -> Option<Membership> {
    let index = number_after(line, CONFIGURED)?;
    let (ids, _) = line.split_once("voters=")?.1.split_once(']')?;
    let voters = ids.split(|c: char| !c.is_ascii_digit()).filter_map(|id| id.parse().ok()).map(identity_of);
    Some(Membership { index, voters: vec![voters.collect()] })
}

fn number_after(line: &str, mark: &str) -> Option<u64> {
    let (_, behind) = line.split_once(mark)?;
    behind.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}
