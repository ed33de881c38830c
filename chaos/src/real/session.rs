//! Executes a series of runs and writes their combined report.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use antfarm_report::{Block, Page};
use antfarm_testkit::{Hosts, Turn, binary, temp_root};
use anyhow::{Context, ensure};

use super::capability::Capability;
use super::occurrence::occurrences;
use super::run::{Phases, Run};
use super::scenario::Scenario;
use super::setup::Setup;
use super::summary::Summary;
use super::tally::Tally;
use super::verdict::Verdict;
use super::{RealArguments, report};
use crate::crash_states::Volume;
use crate::history::{Evidence, Workload};
use crate::random::Random;

/// The upper bound for seeds, which keeps them easy to type.
const SEEDS: u64 = 1_000_000;

/// A series of runs and their accumulated results.
pub(super) struct Session {
    began: Instant,
    first_seed: u64,
    seeds: Random,
    /// The seed of the next run. All later seeds are derived from the first.
    next_seed: u64,
    folder: PathBuf,
    tally: Tally,
    summary: Summary,
    /// The number of runs by cluster size and engine.
    setups: BTreeMap<String, usize>,
    /// The blocks of the HTML report that show the individual runs.
    runs: Vec<Block>,
    failures: Vec<String>,
    _turn: Turn,
}

impl Session {
    pub(super) fn begin(arguments: &RealArguments) -> anyhow::Result<Self> {
        let seed = arguments.seed.unwrap_or_else(|| antfarm_testkit::seed() % SEEDS);
        let folder = arguments.folder.clone().unwrap_or_else(|| temp_root().join("antfarm-chaos"));
        Volume::remove_leftovers();
        fs::create_dir_all(&folder)?;
        let folder = folder.canonicalize()?;
        println!("{}; seed {seed}; reports in {}", binary().display(), folder.display());
        if let Err(why) = Hosts::available() {
            println!("cannot create network namespaces, so all processes run on loopback: {why}");
        }
        let turn = Turn::take();
        Ok(Self {
            began: Instant::now(),
            first_seed: seed,
            seeds: Random::new(seed),
            next_seed: seed,
            folder,
            tally: Tally::default(),
            summary: Summary::default(),
            setups: BTreeMap::new(),
            runs: Vec::new(),
            failures: Vec::new(),
            _turn: turn,
        })
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Reports the scenario's faults that this machine cannot inject, and returns whether any other faults remain.
    ///
    /// An unavailable fault fails the session if `ANTFARM_NO_SKIP` is set, or if the user named the scenario and none
    /// of its faults remain.
    pub(super) fn admit(&mut self, scenario: &Scenario, was_named: bool) -> bool {
        let (impossible, can_run) = (scenario.impossible_kinds(), !scenario.possible_faults().is_empty());
        for one in scenario.targeted_faults() {
            self.summary.plan(one.fault.kind, impossible.get(&one.fault.kind).cloned());
        }
        for (kind, reason) in impossible {
            println!("{:<26}NOT RUN: {kind} {reason}", scenario.name);
            if (was_named && !can_run) || std::env::var_os("ANTFARM_NO_SKIP").is_some() {
                self.failures.push(format!("{} cannot inject {kind} here", scenario.name));
            }
        }
        can_run
    }

    /// Returns whether this machine can run a workload that the user named. If not, the session fails.
    pub(super) fn admit_workload(&mut self, workload: Workload) -> bool {
        let missing = (workload == Workload::Files).then(|| Capability::S3Server.check().err()).flatten();
        if let Some(reason) = &missing {
            println!("{workload:<26}NOT RUN: the workload {reason}");
            self.failures.push(format!("the workload {workload} cannot run here"));
        }
        missing.is_none()
    }

    /// Runs a scenario with the next seed, on the cluster that `setup` chooses for that seed. Call `admit` first.
    pub(super) fn run_scenario(
        &mut self,
        scenario: &'static Scenario,
        phases: Phases,
        setup: impl FnOnce(u64) -> Setup,
    ) -> anyhow::Result<()> {
        let seed = std::mem::replace(&mut self.next_seed, self.seeds.below(SEEDS));
        let (name, setup, began) = (scenario.name, setup(seed), Instant::now());
        let folder = self.folder.join(format!("{name}-{seed}-{}", std::process::id()));
        let run = Run { scenario, seed, setup, phases, folder };
        let verdict = run.execute();
        let evidence = Evidence::load(&run.folder).ok();
        let title = format!("{name:<26}seed {seed}, {setup}, {}", setup.workload);
        let seconds = began.elapsed().as_secs_f64();
        if let Verdict::Sound(tally) = &verdict {
            println!("{title}, {seconds:.0} s: sound: {tally}");
            run.remove_folder();
        } else {
            let (kept, Setup { queens, engine, workload, .. }) = (run.folder.display(), setup);
            let options = format!("--seed {seed} --queens {queens} --engine {} --workload {workload}", engine.name());
            println!("{title}, {seconds:.0} s: {verdict}\n  kept: {kept}");
            println!("  again: cargo run --release -p chaos -- real {name} {options}");
            println!("  judge again: cargo run --release -p chaos -- real --judge {kept}");
            self.failures.push(format!("{name} with seed {seed}: {}", verdict.label()));
        }
        *self.setups.entry(setup.to_string()).or_default() += 1;
        if let Some(tally) = verdict.tally() {
            self.tally.add(tally);
        }
        let faults = evidence.as_ref().map_or_default(occurrences);
        self.summary.add_run(&faults, matches!(verdict, Verdict::Violated { .. }));

        let page = report::page(title, &verdict, evidence.as_ref());
        fs::create_dir_all(&run.folder)?;
        write_page(&run.folder.join("report.html"), &page)?;
        self.runs.push(Block::Heading(format!("{}: {}", page.title, verdict.label())));
        self.runs.extend(page.problems.into_iter().map(Block::Paragraph).chain(page.blocks));
        Ok(())
    }

    /// Prints the summary table, writes the HTML report if `report` is set, and fails if any run failed.
    pub(super) fn end(self, report: Option<&Path>) -> anyhow::Result<()> {
        let minutes = format!("{:.1} min", self.elapsed().as_secs_f64() / 60.0);
        let setups: Vec<String> = self.setups.iter().map(|(setup, runs)| format!("{runs} with {setup}")).collect();
        println!("\n{}\n\nruns: {}", self.summary.markdown(), setups.join(", "));
        println!("{minutes}; {}; {} not sound", self.tally, self.failures.len());
        if let Some(path) = report {
            let facts = [("Seed", self.first_seed.to_string()), ("Duration", minutes), ("Runs", setups.join(", "))];
            let overview = [
                Block::Table(self.summary.table()),
                Block::Heading("Write gap by fault".to_owned()),
                Block::Distribution(self.summary.gaps()),
            ];
            let page = Page {
                title: "Faults on real processes".to_owned(),
                passed: self.failures.is_empty(),
                problems: self.failures.clone(),
                facts: facts.map(|(name, value)| (name.to_owned(), value)).into(),
                blocks: overview.into_iter().chain(self.runs).collect(),
            };
            write_page(path, &page)?;
        }
        ensure!(self.failures.is_empty(), "{}", self.failures.join("; "));
        Ok(())
    }
}

pub(super) fn write_page(path: &Path, page: &Page) -> anyhow::Result<()> {
    fs::write(path, page.to_string()).with_context(|| format!("cannot write {}", path.display()))
}
