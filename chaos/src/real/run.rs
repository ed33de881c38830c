//! One run: starts a cluster, applies load and faults, waits for recovery, and checks the history.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};

use super::cluster::Cluster;
use super::config::{FORAGERS, MODEL_SLOTS, SLOTS};
use super::harness::{Harness, TIMEOUT};
use super::nemesis::TargetedFault;
use super::scenario::Scenario;
use super::setup::Setup;
use super::verdict::{MIN_CALM_SUBMISSIONS, Verdict, judge};
use super::{closing, coverage, nemesis, watch, workload};
use crate::history::{Evidence, Phase, Plan, Recorder, What, Workload};
use crate::random::Random;
use crate::work::{FILE_PROGRAMS, PROGRAMS};

/// The number of workload clients.
const CLIENTS: usize = 4;

/// The number of clients that follow the event stream.
const READERS: u16 = 3;

/// The timeout for the cluster's startup.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The maximum error of timestamps. All processes share one wall clock, but time synchronization can step it.
const CLOCK_ERROR_MS: u64 = 100;

/// The interval between polls.
const POLL_INTERVAL: Duration = Duration::from_millis(30);

/// How much longer faults may continue while a property of the workload has had nothing to check.
const MAX_EXTENSION: Duration = Duration::from_mins(1);

/// The durations of a run's phases.
#[derive(Debug, Clone, Copy)]
pub(super) struct Phases {
    calm: Duration,
    faults: Duration,
}

impl Phases {
    pub(super) const FULL: Self = Self { calm: Duration::from_secs(3), faults: Duration::from_secs(20) };
    pub(super) const QUICK: Self = Self { calm: Duration::from_secs(2), faults: Duration::from_secs(12) };
    /// A short run that injects each of the scenario's faults once on each target.
    pub(super) const ONCE: Self = Self { calm: Duration::from_secs(2), faults: Duration::ZERO };
}

/// The parameters of one run.
pub(super) struct Run {
    pub(super) scenario: &'static Scenario,
    pub(super) seed: u64,
    pub(super) setup: Setup,
    pub(super) phases: Phases,
    /// The directory for the run's configurations, data, logs and history.
    pub(super) folder: PathBuf,
}

impl Run {
    /// Executes the run and checks its history.
    pub(super) fn execute(&self) -> Verdict {
        match self.record() {
            Ok(()) => judge(&self.folder),
            Err(error) => Verdict::Broken(error),
        }
    }

    /// Removes the run's directory.
    pub(super) fn remove_folder(&self) {
        let _ = fs::remove_dir_all(&self.folder); // leftover files are harmless
    }

    /// Executes the run and writes its history to the run's directory.
    fn record(&self) -> anyhow::Result<()> {
        ensure!(!self.faults().is_empty(), "the workload {} allows no fault of the scenario", self.setup.workload);
        let _ = fs::remove_dir_all(&self.folder); // left by an earlier run with the same seed
        fs::create_dir_all(&self.folder).with_context(|| format!("cannot create {}", self.folder.display()))?;
        let cluster =
            Cluster::prepare(&self.folder, self.setup, self.scenario.spare_queens(), &self.scenario.capabilities())?;
        let recorder = Recorder::create(&self.folder)?;
        cluster.network.on_client_host(|| self.run_workload(&cluster, &recorder))?;
        recorder.finish()
    }

    fn run_workload(&self, cluster: &Cluster, recorder: &Recorder) -> anyhow::Result<()> {
        let mut random = Random::new(self.seed);
        let mut records = recorder.writer("nemesis");
        records.write(What::Clock { wall_ms: super::workload::wall_ms(), error_ms: CLOCK_ERROR_MS });
        records.write(What::Plan(self.plan(cluster)));
        records.write(What::Workload { workload: self.setup.workload });
        cluster.start_all()?;
        await_ready(cluster)?;
        let harness = Harness::new(cluster, recorder);
        harness.enter(Phase::Calm, &mut records);
        thread::scope(|threads| {
            let harness = &harness;
            for queen in 1..=READERS {
                threads.spawn(move || watch::read_events(harness, queen));
            }
            for queen in cluster.all_queens() {
                threads.spawn(move || watch::poll(harness, queen));
            }
            let guard = self.scenario.needs_guard();
            for number in 1..=CLIENTS {
                let random = Random::new(random.next());
                threads.spawn(move || workload::work(harness, number, guard, random));
            }
            let (deciding, disturbing) = (Random::new(random.next()), Random::new(random.next()));
            threads.spawn(move || workload::decide(harness, deciding));
            threads.spawn(move || workload::send_garbage(harness, disturbing));
            threads.spawn(move || watch::watch_memory(harness));
            threads.spawn(move || watch::watch_waits(harness));
            if let Some(store) = &cluster.store {
                threads.spawn(move || watch::watch_objects(harness, store));
            }
            workload::start_operators(threads, harness, self.seed);
            let ended = self.drive_phases(harness, &mut records, &mut random);
            // Even after an error, the other threads must see that the run is over, because the queens are killed next.
            harness.enter(Phase::Closing, &mut records);
            let killed = cluster.kill_all();
            ended.and(killed)
        })?;
        watch::read_logs(cluster, &mut records);
        Ok(())
    }

    /// Drives the run through its phases: calm, faults, recovery and final reads.
    fn drive_phases(
        &self,
        harness: &Harness<'_>,
        records: &mut crate::history::RecordWriter<'_>,
        random: &mut Random,
    ) -> anyhow::Result<()> {
        thread::sleep(self.phases.calm);
        let until = Instant::now() + START_TIMEOUT;
        while harness.submitted().acknowledged.len() < MIN_CALM_SUBMISSIONS && Instant::now() < until {
            thread::sleep(POLL_INTERVAL);
        }
        harness.enter(Phase::Faults, records);
        let (began, planned) = (Instant::now(), self.phases.faults);
        let goes_on =
            || began.elapsed() < planned || (began.elapsed() < planned + MAX_EXTENSION && self.lacks_evidence(harness));
        nemesis::inject_all(harness, records, random, (&self.faults(), self.scenario.in_pairs), goes_on)?;
        closing::await_restarts(harness, records);
        harness.enter(Phase::Healed, records);
        let has_leader = closing::settle(harness, records);
        harness.cluster.report_deaths(records)?;
        if has_leader { closing::final_reads(harness, records) } else { Ok(()) }
    }

    /// Whether the history so far gives some property of the workload nothing to check.
    fn lacks_evidence(&self, harness: &Harness<'_>) -> bool {
        if coverage::required(self.setup.workload).is_empty() {
            return false;
        }
        // A read can meet a partial line. The next round then reads again.
        let evidence = harness.recorder.flush().ok().and_then(|()| Evidence::load(&self.folder).ok());
        evidence.is_none_or(|evidence| coverage::of_workload(&evidence).iter().any(|(_, count)| *count == 0))
    }

    /// The scenario's faults that this machine and this cluster allow.
    fn faults(&self) -> Vec<TargetedFault> {
        self.scenario.possible_faults().into_iter().filter(|one| self.setup.allows(one.fault.kind)).collect()
    }

    fn plan(&self, cluster: &Cluster) -> Plan {
        let targeted_faults = self.faults();
        // A scenario that draws faults at random is not required to draw every kind.
        let mut faults: Vec<_> =
            targeted_faults.iter().filter(|_| !self.scenario.in_pairs).map(|one| one.fault.kind).collect();
        faults.sort_unstable();
        faults.dedup();
        Plan {
            scenario: self.scenario.name.to_owned(),
            seed: self.seed,
            hosts: cluster.hosts().is_some(),
            queens: self.setup.queens,
            foragers: FORAGERS,
            slots: SLOTS,
            model_slots: MODEL_SLOTS,
            auto_prefetch: true,
            faults,
        }
    }
}

/// Waits until all foragers are ready, then defines the tools.
fn await_ready(cluster: &Cluster) -> anyhow::Result<()> {
    let until = Instant::now() + START_TIMEOUT;
    let http = cluster.http(1).within(TIMEOUT);
    while let Err(error) = all_ready(&http) {
        for process in cluster.processes() {
            if let Some(status) = process.try_wait()? {
                bail!("{} exited during startup ({status}); see {}", process.name(), process.log(1).display());
            }
        }
        ensure!(Instant::now() < until, "the cluster did not start: {error:#}");
        thread::sleep(POLL_INTERVAL);
    }
    for program in PROGRAMS.iter().chain(FILE_PROGRAMS.iter().filter(|_| cluster.setup.workload == Workload::Files)) {
        http.put(&format!("/v1/tools/{}", program.name), &program.manifest().to_string())?.ok()?;
    }
    Ok(())
}

fn all_ready(http: &antfarm_testkit::Http) -> anyhow::Result<()> {
    let foragers = http.get("/v1/foragers")?.ok()?;
    let ready =
        foragers["foragers"].as_array().map_or(0, |all| all.iter().filter(|one| one["state"] == "ready").count());
    ensure!(ready == usize::from(FORAGERS), "{ready} foragers are ready");
    Ok(())
}
