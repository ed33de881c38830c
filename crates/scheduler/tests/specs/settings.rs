//! Replicated settings survive snapshots, and reducing the lease duration never shortens a lease that was already
//! granted.

use antfarm_model::{Elapsed, Epoch, FeatureLevel, Limits, Span, WallTime};
use antfarm_scheduler::{Command, Entry, LoadError, Policy, Refusal, Settings, State};

use crate::cluster::Cluster;

fn configure(ttl_secs: u64) -> Command {
    let policy = Policy { lease_ttl: Span::from_secs(ttl_secs), ..Policy::default() };
    Command::Configure(Box::new(Settings {
        policy,
        limits: Limits::default(),
        poison_limit: 3,
        args_bytes: 1 << 20,
        order: antfarm_model::Order::Deadline,
        placement: antfarm_model::Placement::RegistryOrder,
    }))
}

fn cluster(ttls: &[u64]) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply_one(Command::RaiseFeatureLevel { level: FeatureLevel::V2 }).expect("accepted");
    for &ttl in ttls {
        cluster.apply_one(configure(ttl)).expect("accepted");
    }
    cluster
}

#[test]
fn a_forager_is_lost_only_after_the_longest_lease_that_may_have_been_granted() {
    for (ttls, wait_ms) in [(&[10][..], 10_100), (&[3, 10], 10_100), (&[30, 10], 30_300), (&[30, 20, 10], 30_300)] {
        let mut cluster = cluster(ttls);
        let forager = cluster.forager("f", 1, &[]);
        let is_lost = |cluster: &Cluster| cluster.state.forager(forager).expect("registered").lost;
        cluster.elect();
        cluster.advance_and_work(Span(wait_ms));
        assert!(!is_lost(&cluster), "{ttls:?}");
        cluster.advance_and_work(Span(1));
        assert!(is_lost(&cluster), "{ttls:?}");
    }
}

#[test]
fn a_snapshot_keeps_the_settings_and_the_latest_possible_expiry_of_earlier_leases() {
    let cluster = cluster(&[30, 10]);
    let loaded = State::load(cluster.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    assert_eq!(loaded.settings().map(|settings| settings.policy), Some(Policy::default()));
    assert_eq!(loaded.lease_horizon(), cluster.state.elapsed().plus(Span(30_300)));
}

#[test]
fn replicated_settings_require_feature_level_2() {
    assert!(matches!(Cluster::new().apply_one(configure(10)), Err(Refusal::UpgradeRequired { .. })));
}

#[test]
fn the_settings_command_encodes_to_its_golden_bytes() {
    let policy =
        Policy { heartbeat: Span(4), lease_ttl: Span(5), drift_percent: 6, retention: Span(7), dedupe_window: Span(8) };
    let limits = Limits { graph_bytes: 9, nodes: 10, entry_bytes: 11, result_bytes: 12, frame_bytes: 13 };
    for (args_bytes, variant, end) in [(16 << 20, 3, &[][..]), (15, 12, &[15, 0, 0])] {
        let commands = vec![Command::Configure(Box::new(Settings {
            policy,
            limits,
            poison_limit: 14,
            args_bytes,
            order: antfarm_model::Order::Deadline,
            placement: antfarm_model::Placement::RegistryOrder,
        }))];
        let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
        assert_eq!(
            entry.encode(),
            [&[1, 2, 0, 1, 2, 3, 1, variant, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14], end].concat()
        );
        assert_eq!(Entry::decode(&entry.encode()), Ok(entry));
    }
}
