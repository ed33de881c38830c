//! Answers the gates during one trial, and injects the faults that affect programs.
//!
//! The cluster's attempt waits at its gate while the test runs an extra one, which plays its predecessor on a lost
//! forager. All programs see doubled fences, so that the extra attempt can have an odd one just below its successor's.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use rustix::process::Signal;
use serde::Serialize;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::sync::watch;
use tokio::time::timeout;

use super::cluster::Cluster;
use super::extra::{ExtraAttempt, with_own_directories};
use super::fault::{Fault, Kind};
use super::launch::{Answer, Launch};
use super::other_machine::OtherMachine;
use crate::exit::describe;

/// A fault with the evidence that it happened, or the reason why it did not.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Injected {
    pub(super) fault: Fault,
    pub(super) confirmed: bool,
    pub(super) evidence: String,
    /// How long the extra attempt took, if it ran to its end.
    #[serde(skip)]
    pub(super) duration: Option<Duration>,
}

/// The state of one trial.
pub(super) struct Injector<'a> {
    cluster: &'a Cluster,
    /// The faults whose instance has not started.
    pending: RefCell<Vec<Fault>>,
    injected: RefCell<Vec<Injected>>,
    /// The instances whose programs have started, with their working directories.
    started: RefCell<Vec<(String, PathBuf)>>,
    /// Has a directory for each fault.
    scratch: TempDir,
    /// Where each moved instance runs.
    machines: BTreeMap<String, OtherMachine>,
    has_graph_ended: watch::Sender<bool>,
    /// How long a copy stays paused at most, because the later steps may wait for a lock that it holds.
    longest_pause: Duration,
}

/// A gate that waits for its answer.
struct Waiting {
    connection: Option<UnixStream>,
    launch: Launch,
}

impl Waiting {
    async fn release(&mut self) {
        self.answer(&Answer::Run(self.launch.clone())).await;
    }

    /// Only the first answer counts. The attempt may have been cancelled meanwhile.
    async fn answer(&mut self, answer: &Answer) {
        if let Some((mut connection, line)) = self.connection.take().zip(serde_json::to_string(answer).ok()) {
            let _ = connection.write_all(format!("{line}\n").as_bytes()).await;
        }
    }
}

impl<'a> Injector<'a> {
    pub(super) fn new(cluster: &'a Cluster, faults: &[Fault], longest_pause: Duration) -> anyhow::Result<Self> {
        let (injected, started, machines) = Default::default();
        Ok(Self {
            cluster,
            pending: RefCell::new(faults.to_vec()),
            injected,
            started,
            scratch: TempDir::new_in(cluster.dir())?,
            machines,
            has_graph_ended: watch::Sender::new(false),
            longest_pause,
        })
    }

    /// Prepares the directories of an instance that will be moved. Call this before the graph starts.
    pub(super) async fn prepare_move(&mut self, fault: &Fault, shared_cwd: Option<&Path>) {
        match OtherMachine::create(self.scratch.path(), shared_cwd).await {
            Ok(machine) => drop(self.machines.insert(fault.instance.clone(), machine)),
            Err(error) => {
                self.pending.get_mut().retain(|pending| pending != fault);
                self.record(fault.clone(), Err(error));
            }
        }
    }

    /// Lets the paused copies continue.
    pub(super) fn graph_has_ended(&self) {
        self.has_graph_ended.send_replace(true);
    }

    /// Returns what became of each fault, and the instances that started.
    pub(super) fn finish(self, faults: &[Fault]) -> (Vec<Injected>, Vec<(String, PathBuf)>) {
        let of = |fault: &Fault| {
            let found = self.injected.borrow().iter().find(|injected| injected.fault == *fault).cloned();
            let evidence = format!("{} did not start or did not end", fault.instance);
            let mut injected =
                found.unwrap_or(Injected { fault: fault.clone(), confirmed: false, evidence, duration: None });
            let machine = self.machines.get(&fault.instance).filter(|_| fault.kind == Kind::Move);
            if let Some(names) = machine.and_then(OtherMachine::new_files) {
                injected.evidence = format!("{}, and left {names} there", injected.evidence);
            }
            injected
        };
        (faults.iter().map(of).collect(), self.started.take())
    }

    /// Answers one gate, and returns when the faults of its instance are over.
    pub(super) async fn serve(&self, mut connection: UnixStream) {
        let mut line = String::new();
        let read = BufReader::new(&mut connection).read_line(&mut line).await;
        let Some(mut launch) = read.ok().and_then(|_| serde_json::from_str::<Launch>(&line).ok()) else { return };
        launch.change("ANTFARM_FENCE", |fence| 2 * fence);
        let instance = launch.instance();
        self.machines.values().for_each(OtherMachine::hide_if_ended);
        self.started.borrow_mut().push((instance.clone(), launch.cwd.clone()));
        let faults = self.pending.borrow_mut().extract_if(.., |fault| fault.instance == instance).collect::<Vec<_>>();
        let (of_cluster, of_program): (Vec<_>, Vec<_>) =
            faults.into_iter().partition(|fault| fault.kind.is_of_cluster());
        let disturb = async {
            for fault in of_cluster {
                let evidence = self.cluster.disturb(&fault).await;
                self.record(fault, evidence.map(|text| (text, None)));
            }
        };
        let run = async {
            let mut gate = Waiting { connection: Some(connection), launch };
            if let Some(fault) = of_program.into_iter().next() {
                let evidence = Box::pin(self.inject(&fault, &mut gate)).await;
                self.record(fault, evidence);
            }
            gate.release().await;
        };
        tokio::join!(disturb, run);
    }

    fn record(&self, fault: Fault, outcome: anyhow::Result<(String, Option<Duration>)>) {
        let confirmed = outcome.is_ok();
        let (evidence, duration) = outcome.unwrap_or_else(|error| (describe(&error), None));
        self.injected.borrow_mut().push(Injected { fault, confirmed, evidence, duration });
    }

    async fn inject(&self, fault: &Fault, gate: &mut Waiting) -> anyhow::Result<(String, Option<Duration>)> {
        let (name, scratch) = (&fault.instance, TempDir::new_in(self.scratch.path())?.keep());
        if fault.kind == Kind::Move {
            return Ok((self.relocate(name, gate).await?, None));
        }
        let mut launch = gate.launch.clone();
        launch.change("ANTFARM_FENCE", |fence| fence - 1);
        with_own_directories(&mut launch, self.cluster.dir(), &scratch).await?;
        gate.launch.change("ANTFARM_ATTEMPT", |number| number + 1);
        if fault.kind == Kind::Pause {
            return Ok((self.pause(fault, &launch, gate).await?, None));
        }
        let mut extra = ExtraAttempt::start(&launch).await?;
        let (began, ms) = (Instant::now(), fault.after.as_millis());
        let evidence = if fault.kind == Kind::Kill {
            let is_running = timeout(fault.after, extra.finish()).await.is_err();
            ensure!(is_running, "{name} ended within {ms} ms, before it could be killed, and then ran again");
            extra.process.signal(Signal::KILL);
            format!("{name} was killed after {ms} ms, and ran again")
        } else if fault.kind == Kind::Overlap {
            gate.release().await;
            format!("two copies of {name} started at the same time{}", ending(extra.finish().await))
        } else {
            extra.finish().await.with_context(|| format!("{name} had no result to lose"))?;
            format!("{name} succeeded, but its result was lost, so it ran again")
        };
        Ok((evidence, (fault.kind == Kind::Lose).then(|| began.elapsed())))
    }

    async fn pause(
        &self,
        Fault { instance, after, .. }: &Fault,
        launch: &Launch,
        gate: &mut Waiting,
    ) -> anyhow::Result<String> {
        let mut paused = None;
        if !after.is_zero() {
            let extra = paused.insert(ExtraAttempt::start(launch).await?);
            if timeout(*after, extra.finish()).await.is_ok() {
                bail!(
                    "{instance} ended within {} ms, before it could be paused, and then ran again",
                    after.as_millis()
                );
            }
            extra.process.signal(Signal::STOP);
        }
        gate.release().await;
        let mut graph = self.has_graph_ended.subscribe();
        let limit = if paused.is_some() { self.longest_pause } else { Duration::MAX };
        let has_ended = timeout(limit, graph.wait_for(|has_ended| *has_ended)).await.is_ok();
        let mut extra = match paused {
            Some(extra) => extra,
            None => ExtraAttempt::start(launch).await?,
        };
        extra.process.signal(Signal::CONT);
        let when = if after.is_zero() { "at its start".to_owned() } else { format!("after {} ms", after.as_millis()) };
        let until = if has_ended { "until the graph had ended".to_owned() } else { format!("for {limit:.1?}") };
        let end = ending(extra.finish().await);
        Ok(format!("a copy of {instance} was paused {when} {until}, while a newer copy ran{end}"))
    }

    async fn relocate(&self, instance: &str, gate: &mut Waiting) -> anyhow::Result<String> {
        let machine = self.machines.get(instance).context("its directories were not prepared")?;
        let what = machine.enter(&mut gate.launch);
        if !gate.launch.is_worker {
            // The gate becomes the program.
            machine.is_used_by(gate.connection.as_ref().and_then(|it| it.peer_cred().ok()?.pid()));
            return Ok(format!("{instance} ran as on another machine, with its own {what}"));
        }
        let reply = ExtraAttempt::start(&gate.launch).await?.reply().await?;
        machine.hide();
        gate.answer(&Answer::Reply(reply)).await;
        Ok(format!("{instance} ran as on another machine, with a new worker and its own {what}"))
    }
}

/// The end of a sentence about an older copy. It may fail, for example at a fence.
fn ending(outcome: anyhow::Result<()>) -> String {
    outcome.err().map_or_default(|error| format!("; the older one did not succeed: {error}"))
}
