//! The faults with which a queen keeps running and sending heartbeats.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::random::Random;
use crate::sim::files::Trouble;
use crate::sim::harness::{HTTP_PORT, Harness, RAFT_PORT};
use crate::sim::machine::Machine;
use crate::sim::network::{Filter, Host, Shape};
use crate::sim::world::CLIENTS_HOST;

/// The smallest write that a wrong MTU drops.
const LARGE_BYTES: usize = 1_401;

const SLOW_LINK: Shape = Shape { delay_ms: 500, nanos_per_byte: 80_000, lost_per_mille: 0 };
const LOSSY_LINK: Shape = Shape { delay_ms: 0, nanos_per_byte: 0, lost_per_mille: 150 };
const SLOW_SYNC_MS: u64 = 2_000;
const SLOW_LOOKUP: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lasting {
    Drops(Port, Direction, Peers, Size),
    /// Half a second each way, at 100 kbit/s.
    SlowLink,
    LossyLink,
    SlowDisk,
    HungDisk,
    StuckTask,
    StuckApply,
    /// Its connections to the other queens also break, so that it needs lookups.
    SlowDns,
    NoStore,
    DamagedLog,
    DeletedFiles,
}

/// The connections that lose packets, by the address that was dialed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Port {
    Any,
    OwnHttp,
    OwnRaft,
    TheirHttp,
    TheirRaft,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    In,
    Out,
    Both,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Peers {
    All,
    Queens,
    OneQueen,
    Foragers,
    OneForager,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Size {
    Any,
    Large,
}

/// The faults that are in force.
#[derive(Default)]
pub(super) struct Active {
    stuck_tasks: Vec<JoinHandle<()>>,
    hung_disks: Vec<Arc<Machine>>,
}

impl Lasting {
    /// Draws one to three faults that [`Active::heal`] can undo.
    pub(super) fn mix(random: &mut Random) -> Vec<Self> {
        fn any<T: Copy>(random: &mut Random, all: &[T]) -> T {
            all[random.in_range(0..all.len())]
        }
        let count = random.in_range(1..4);
        let one = |_| {
            if random.percent(30) {
                return any(
                    random,
                    &[
                        Self::SlowLink,
                        Self::SlowDisk,
                        Self::HungDisk,
                        Self::StuckTask,
                        Self::StuckApply,
                        Self::SlowDns,
                        Self::LossyLink,
                    ],
                );
            }
            Self::Drops(
                any(random, &[Port::Any, Port::OwnHttp, Port::OwnRaft, Port::TheirHttp, Port::TheirRaft]),
                any(random, &[Direction::In, Direction::Out, Direction::Both]),
                any(random, &[Peers::All, Peers::Queens, Peers::OneQueen, Peers::Foragers, Peers::OneForager]),
                any(random, &[Size::Any, Size::Large]),
            )
        };
        (0..count).map(one).collect()
    }
}

impl Active {
    pub(super) fn add(&mut self, harness: &Harness, queen: &Arc<Machine>, fault: Lasting) {
        let (own, fabric) = (queen.host, &harness.fabric);
        match fault {
            Lasting::Drops(port, direction, peers, size) => {
                for peer in hosts(harness, own, peers) {
                    let server = match port {
                        Port::Any => None,
                        Port::OwnHttp => Some(own.address(HTTP_PORT)),
                        Port::OwnRaft => Some(own.address(RAFT_PORT)),
                        Port::TheirHttp => Some(peer.address(HTTP_PORT)),
                        Port::TheirRaft => Some(peer.address(RAFT_PORT)),
                    };
                    let filter = Filter { server, min_bytes: if size == Size::Large { LARGE_BYTES } else { 0 } };
                    if direction != Direction::Out {
                        fabric.add_filter(peer, own, filter.clone());
                    }
                    if direction != Direction::In {
                        fabric.add_filter(own, peer, filter);
                    }
                }
            }
            Lasting::SlowLink => shape_links(harness, own, SLOW_LINK),
            Lasting::LossyLink => shape_links(harness, own, LOSSY_LINK),
            Lasting::SlowDisk => queen.health.set_sync_delay_ms(SLOW_SYNC_MS),
            Lasting::HungDisk => {
                queen.health.stall(true);
                self.hung_disks.push(queen.clone());
            }
            Lasting::StuckTask => {
                self.stuck_tasks.extend(queen.with_queen(|handle, _| tokio::spawn(handle.stall_leader_task())));
            }
            Lasting::StuckApply => drop(queen.is_apply_stuck.send_replace(true)),
            Lasting::SlowDns => {
                fabric.delay_lookups(own, SLOW_LOOKUP);
                for peer in hosts(harness, own, Peers::Queens) {
                    fabric.break_all(own, peer);
                }
            }
            Lasting::NoStore => {
                let store = harness.files.as_ref().expect("the plan has files").store.clone();
                tokio::spawn(async move {
                    store.disturb(own.0.into(), Trouble::Hangs, vec![own], Duration::from_hours(1)).await
                });
            }
            Lasting::DamagedLog | Lasting::DeletedFiles => {
                queen.with_queen(|_, engine| engine.spoil_files(fault == Lasting::DeletedFiles));
            }
        }
    }

    pub(super) fn heal(self, harness: &Harness) {
        self.stuck_tasks.iter().for_each(JoinHandle::abort);
        self.hung_disks.iter().for_each(|queen| queen.health.stall(false));
        for queen in harness.queens() {
            queen.is_apply_stuck.send_replace(false);
            queen.health.set_sync_delay_ms(0);
            harness.fabric.delay_lookups(queen.host, Duration::ZERO);
            shape_links(harness, queen.host, Shape::default());
        }
        harness.fabric.remove_filters();
    }
}

fn shape_links(harness: &Harness, own: Host, shape: Shape) {
    for peer in hosts(harness, own, Peers::All) {
        harness.fabric.set_shape(own, peer, shape);
        harness.fabric.set_shape(peer, own, shape);
    }
}

fn hosts(harness: &Harness, own: Host, peers: Peers) -> Vec<Host> {
    let queens = harness.queens_from(own.0).skip(1).map(Host);
    let foragers = harness.foragers().iter().map(|forager| forager.host);
    match peers {
        Peers::All => queens.chain(foragers).chain([CLIENTS_HOST]).collect(),
        Peers::Queens => queens.collect(),
        Peers::OneQueen => queens.take(1).collect(),
        Peers::Foragers => foragers.collect(),
        Peers::OneForager => foragers.take(1).collect(),
    }
}
