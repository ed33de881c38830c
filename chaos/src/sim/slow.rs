//! Sustained slow links and disks, under which a cluster must stay stable, commit, catch up and fail over.

use std::time::Duration;

use antfarm_client::{Ask, Client};
use antfarm_replication::ReplicaStatus;
use anyhow::{Context, ensure};
use tokio::time::{Instant, sleep};

use super::clock::millis;
use super::closing::{await_goal, fresh_graph};
use super::collector::RecordWriter;
use super::harness::{Harness, http_request};
use super::machine::Machine;
use super::network::{Fabric, Host, Shape};
use super::world::CLIENTS_HOST;
use crate::history::{Call, FaultKind, Goal, GraphSpec, NodeSpec, Tool, What};
use crate::random::Random;
use crate::work::RequestOutcome;

/// The fault number under which the slow conditions are recorded. Planned faults have lower numbers.
const FAULT: u64 = 2_000_000;

/// The default of `antfarm --timeout`.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the cluster runs undisturbed at first.
const STEADY: Duration = Duration::from_secs(6);

/// The number of log entries kept for followers. It is small, so that an absent follower soon needs a snapshot.
pub(super) const ENTRIES_KEPT: u64 = 16;

/// The number of nodes in the large graph, chosen so that the graph spans three log entries.
const LARGE_NODES: usize = 24;
const LARGE_NODE_BYTES: usize = 50_000;

/// The supported limits of the delay in ms, the nanoseconds per byte, the loss per mille and the sync time in ms.
const LIMITS: [u64; 4] = [75, 1_600, 10, 250];

/// The link and disk speeds of a slow run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Conditions {
    link: Shape,
    sync_ms: u64,
    /// Whether the cluster bootstraps under these conditions. Otherwise the conditions begin after it has started.
    pub(super) from_start: bool,
    failure: Failure,
}

/// How the leader fails in the failover step.
#[derive(Debug, Clone, Copy)]
enum Failure {
    Kill,
    Pause,
    Isolate,
}

impl Conditions {
    /// Draws the delay, bandwidth, loss and sync time. Each is at its supported limit in two of three runs, and
    /// otherwise zero or in between.
    pub(super) fn draw(random: &mut Random) -> Self {
        let mut up_to = |limit: u64| match random.below(6) {
            0 => 0,
            1 => random.below(limit),
            _ => limit,
        };
        Self {
            link: Shape {
                delay_ms: up_to(LIMITS[0]),
                nanos_per_byte: up_to(LIMITS[1]),
                lost_per_mille: up_to(LIMITS[2]),
            },
            sync_ms: up_to(LIMITS[3]),
            from_start: random.percent(33),
            failure: [Failure::Kill, Failure::Pause, Failure::Isolate][random.pick(3).unwrap_or(0)],
        }
    }

    #[cfg(test)]
    pub(super) fn is_at_every_limit(self) -> bool {
        [self.link.delay_ms, self.link.nanos_per_byte, self.link.lost_per_mille, self.sync_ms] == LIMITS
    }

    /// Slows down every link and every queen's log.
    pub(super) fn begin(self, harness: &Harness, records: &mut RecordWriter) {
        let names: Vec<&str> = harness.machines.iter().map(|machine| machine.name.as_str()).collect();
        let on = format!("{self:?} {}", names.join(" "));
        records.write(What::FaultOn { fault: FAULT, kind: FaultKind::Delay, on, confirmed_by: None });
        set(harness, self.link, self.sync_ms);
    }

    /// Tests stability, catch-up and failover under these conditions, records the goals for L10, and ends the
    /// conditions.
    pub(super) async fn exercise(self, harness: &Harness, records: &mut RecordWriter) {
        if !self.from_start {
            self.begin(harness, records);
        }
        let began = Instant::now();
        let outcome = self.steps(harness, records).await;
        let after_ms = outcome.is_ok().then(|| millis(began.elapsed()));
        let last_look = outcome.err().map_or_default(|error| format!("{error:#}, under {self:?}"));
        records.write(What::Reached { goal: Goal::SlowStable, after_ms, last_look });
        set(harness, Shape::default(), 0);
        let confirmed_by = Some(format!("{} bytes crossed one link", harness.fabric.sent(Host(1), Host(2))));
        records.write(What::FaultOff { fault: FAULT, confirmed_by });
    }

    async fn steps(self, harness: &Harness, records: &mut RecordWriter) -> anyhow::Result<()> {
        let first = harness.leader()?;
        let term = status(first)?.term;
        let is_stable = |during: &str| {
            ensure!(first.leads() && status(first)?.term == term, "{} lost leadership during {during}", first.name);
            Ok(())
        };
        sleep(STEADY).await;
        is_stable("steady work")?;
        no_false_alarm(first, None)?;
        let others: Vec<u16> = harness.queens_from(first.host.0).skip(1).collect();
        submit(harness, records, &others[..1], "slow-forwarded").await?;

        let absent = &harness.queens()[usize::from(others[1]) - 1];
        absent.kill();
        let left_at = status(first)?.last_index;
        // Advance the log until the next snapshot will purge entries that the absent follower lacks.
        while status(first)?.applied_index.0 <= left_at.0 + ENTRIES_KEPT {
            submit(harness, records, &[first.host.0], &format!("slow-after-{}", status(first)?.applied_index)).await?;
        }
        submit_large(harness, records, first.host, Host(others[0])).await?;
        is_stable("a large submission")?;
        no_false_alarm(first, Some(others[1].into()))?;
        // Wait until the leader has purged those entries, so that the absent follower needs a snapshot with the large
        // graph.
        let until = Instant::now() + 2 * STEADY;
        while status(first)?.purged_index <= left_at && Instant::now() < until {
            sleep(Duration::from_millis(100)).await;
        }
        absent.start();
        catch_up(harness, records).await?;
        is_stable("a follower's catch-up")?;

        let to =
            client(harness, &harness.queen_ids()).transfer(Some(others[0].into())).await.context("transfer failed")?;
        submit(harness, records, &harness.queen_ids(), "slow-transferred").await?;
        let second = harness.leader()?;
        ensure!(u64::from(second.host.0) == to, "leadership went to {}, not to queen-{to}", second.name);
        self.fail_over(harness, records, second).await;
        catch_up(harness, records).await
    }

    async fn fail_over(self, harness: &Harness, records: &mut RecordWriter, leader: &Machine) {
        let each_link = |act: fn(&Fabric, Host, Host)| {
            for other in harness.machines.iter().filter(|other| other.host != leader.host) {
                act(&harness.fabric, leader.host, other.host);
                act(&harness.fabric, other.host, leader.host);
            }
        };
        let kind = match self.failure {
            Failure::Kill => {
                leader.kill();
                FaultKind::Kill
            }
            Failure::Pause => {
                leader.pause();
                FaultKind::Stop
            }
            Failure::Isolate => {
                each_link(Fabric::cut);
                FaultKind::Partition
            }
        };
        records.write(What::FaultOn { fault: FAULT + 1, kind, on: leader.name.clone(), confirmed_by: None });
        let others: Vec<u16> = harness.queens_from(leader.host.0).skip(1).collect();
        let mut client_records = harness.collector.writer("asker-slow");
        let replaced = await_goal(records, Goal::SlowFailover, async || {
            submit(harness, &mut client_records, &others, "slow-failover").await
        })
        .await;
        match self.failure {
            Failure::Kill => drop(leader.start()),
            Failure::Pause => leader.resume(),
            Failure::Isolate => each_link(Fabric::heal),
        }
        records.write(What::FaultOff {
            fault: FAULT + 1,
            confirmed_by: replaced.then(|| "another queen leads".to_owned()),
        });
    }
}

/// Checks that the queen has raised no critical alarm, except about the stopped member `absent`.
fn no_false_alarm(queen: &Machine, absent: Option<u64>) -> anyhow::Result<()> {
    let alarms = queen.with_queen(|handle, _| handle.alarms()).context("the leader is down")?;
    ensure!(alarms.iter().all(|alarm| !alarm.critical || alarm.member == absent), "false alarms: {alarms:?}");
    Ok(())
}

fn set(harness: &Harness, link: Shape, sync_ms: u64) {
    let hosts = || harness.machines.iter().map(|machine| machine.host).chain([CLIENTS_HOST]);
    for (from, to) in hosts().flat_map(|from| hosts().map(move |to| (from, to))) {
        harness.fabric.set_shape(from, to, link);
    }
    for queen in harness.queens() {
        queen.health.set_sync_delay_ms(sync_ms);
    }
}

/// Submits a graph through a client with default settings, and fails unless that single call succeeds.
async fn submit(harness: &Harness, records: &mut RecordWriter, queens: &[u16], id: &str) -> anyhow::Result<()> {
    let call = Call::Submit { graph: fresh_graph(id) };
    let outcome = harness.record(records, queens[0], &call, client(harness, queens).ask(&http_request(&call))).await;
    ensure!(outcome == RequestOutcome::Done, "graph {id} was not acknowledged");
    Ok(())
}

/// Submits one large graph through the leader and a follower at once, then again. The graph must be replicated only
/// once.
async fn submit_large(
    harness: &Harness,
    records: &mut RecordWriter,
    leader: Host,
    follower: Host,
) -> anyhow::Result<()> {
    let nodes = (0..LARGE_NODES).map(|number| NodeSpec::new(&format!("n{number}"), Tool::Work, &[]));
    let graph = GraphSpec::new("slow-large".to_owned(), nodes.collect());
    let mut document = graph.document("");
    for node in &graph.nodes {
        document["nodes"][&node.id]["args"]["padding"] = format!("{}{}", node.id, "x".repeat(LARGE_NODE_BYTES)).into();
    }
    let (ask, call) = (Ask::post("/v1/graphs", document.to_string(), "application/json"), Call::Submit { graph });
    let send = async |records: &mut RecordWriter, first: Host| {
        let queens: Vec<u16> = harness.queens_from(first.0).collect();
        harness.record(records, first.0, &call, client(harness, &queens).ask(&ask)).await
    };
    let before = harness.fabric.sent(leader, follower);
    let mut second_records = harness.collector.writer("asker-large");
    let (direct, forwarded) = tokio::join!(send(records, leader), send(&mut second_records, follower));
    let outcome = [direct, forwarded, send(records, leader).await];
    ensure!(outcome.iter().all(|outcome| *outcome == RequestOutcome::Done), "a large submission was not acknowledged");
    let (sent, size) = (harness.fabric.sent(leader, follower) - before, (LARGE_NODES * LARGE_NODE_BYTES) as u64);
    ensure!((size..size * 3 / 2).contains(&sent), "a follower was sent {sent} bytes for a graph of {size}");
    Ok(())
}

/// Waits until every queen has reached the highest index that any queen has applied so far.
async fn catch_up(harness: &Harness, records: &mut RecordWriter) -> anyhow::Result<()> {
    let applied = || harness.queens().iter().map(|queen| status(queen).ok().map(|status| status.applied_index));
    let wanted = applied().max();
    let caught_up = await_goal(records, Goal::SlowCatchUp, async || {
        ensure!(applied().min() >= wanted, "the queens have applied {:?}", applied().collect::<Vec<_>>());
        Ok(())
    });
    ensure!(caught_up.await, "a queen did not catch up");
    Ok(())
}

fn client(harness: &Harness, queens: &[u16]) -> Client {
    harness.client(queens, CLIENT_TIMEOUT)
}

fn status(queen: &Machine) -> anyhow::Result<ReplicaStatus> {
    queen.with_queen(|handle, _| handle.status()).with_context(|| format!("{} is down", queen.name))
}
