//! Chooses the trials: each fault on each node, and then random mixes. Reduces a mix that fails.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::fault::{Fault, Kind};
use super::observation::{Observation, Reference};
use super::report::{Cell, Finding, Outcome, Report, Row, Trial};
use super::trial::{Program, Runner};
use crate::console::Console;
use crate::exit::Stop;
use crate::output::words::count;

/// When a program is killed and paused, as shares of its run time.
const KILL_AT: &[f64] = &[0.5, 0.85, 0.2];
const PAUSE_AT: &[f64] = &[0.0, 0.5];

/// How often a time is halved because the program had ended by then.
const MAX_HALVINGS: u32 = 3;

/// How many more clean runs must agree before a difference only in results or outputs is a finding.
const MAX_CONTROL_RUNS: u32 = 8;

/// The number of mixes without `--minutes`, and of the faults of programs in one.
const DEFAULT_MIXES: u32 = 4;
const MAX_MIXED: usize = 3;

pub(super) struct Settings {
    pub(super) seed: u64,
    pub(super) time: Option<Duration>,
    pub(super) moves: bool,
}

pub(super) struct Search<'a> {
    runner: Runner<'a>,
    settings: Settings,
    console: &'a Console,
    began: Instant,
    reference: Reference,
    random: StdRng,
    /// The run time of one instance of each node, by the node's name.
    durations: BTreeMap<String, Duration>,
    rows: Vec<Row>,
    trials: Vec<Trial>,
    findings: Vec<Finding>,
}

impl<'a> Search<'a> {
    /// Makes the two clean runs.
    pub(super) async fn begin(
        mut runner: Runner<'a>,
        settings: Settings,
        console: &'a Console,
    ) -> anyhow::Result<Self> {
        let began = Instant::now();
        console.progress("run 1: no faults");
        let reference = Reference::new(clean_run(&mut runner).await?);
        let (random, (durations, rows, trials, findings)) = (StdRng::seed_from_u64(settings.seed), Default::default());
        let mut search =
            Self { runner, settings, console, began, reference, random, durations, rows, trials, findings };
        search.repeat_clean_run().await?;
        Ok(search)
    }

    /// Runs one trial with exactly these faults.
    pub(super) async fn repeat(&mut self, faults: &[Fault]) -> anyhow::Result<()> {
        for (at, fault @ Fault { kind, instance, .. }) in faults.iter().enumerate() {
            let is_twin =
                |other: &Fault| other.instance == *instance && !other.kind.is_of_cluster() && !kind.is_of_cluster();
            let problem = match self.runner.program(instance) {
                None => format!("no program ran as {instance} in the clean run"),
                Some(it) if !kind.is_allowed_by(it.effects) => {
                    format!("that cannot happen to a node that is {}", it.effects.as_str())
                }
                Some(it) if *kind == Kind::Move && it.is_pinned => "that cannot happen to a node with `pin`".to_owned(),
                Some(_) if faults[..at].iter().any(is_twin) => "a program takes only one fault in a run".to_owned(),
                Some(_) => continue,
            };
            return Err(Stop::usage(format!("--fault {fault}: {problem}")));
        }
        let trial = self.judge(faults).await?;
        self.note(&trial);
        Ok(())
    }

    /// Tries each fault alone on one instance of each node.
    pub(super) async fn try_each(&mut self) -> anyhow::Result<()> {
        for node in
            self.runner.subject.nodes.clone().iter().filter(|node| node.action != super::document::Action::Graph)
        {
            let instances: Vec<_> = self.runner.programs.iter().filter(|it| node.has(&it.instance)).collect();
            let Some(&Program { ref instance, effects, is_pinned, .. }) = sample(instances, &mut self.random) else {
                let is_stubbed = self.runner.subject.stubs.contains_key(&node.name());
                let why = if is_stubbed { "it is replaced by a stub" } else { "it ran no program in the clean run" };
                self.rows.push(Row { node: node.name(), untested: Some(why), ..Row::default() });
                continue;
            };
            let (instance, mut faults) = (instance.clone(), Vec::new());
            for fault in Kind::OF_PROGRAMS {
                let can_move = self.settings.moves && !is_pinned;
                faults.push(if fault.is_allowed_by(effects) && (fault != Kind::Move || can_move) {
                    self.try_kind(&node.name(), &instance, fault).await?
                } else {
                    Cell { fault, outcome: Outcome::Impossible, evidence: String::new() }
                });
            }
            self.rows.push(Row {
                node: node.name(),
                instance: Some(instance),
                effects: Some(effects.as_str()),
                faults,
                untested: None,
            });
        }
        Ok(())
    }

    async fn try_kind(&mut self, node: &str, instance: &str, kind: Kind) -> anyhow::Result<Cell> {
        let mut cell = Cell { fault: kind, outcome: Outcome::NotTried, evidence: "--minutes was over".to_owned() };
        let shares = if kind == Kind::Kill {
            KILL_AT
        } else if kind == Kind::Pause {
            PAUSE_AT
        } else {
            &[0.0]
        };
        for share in shares {
            let mut fault = self.fault(kind, node, instance, *share);
            for _ in 0..=MAX_HALVINGS {
                if self.is_late() {
                    return Ok(cell);
                }
                let trial = self.judge(std::slice::from_ref(&fault)).await?;
                let injected = &trial.faults[0];
                self.durations.extend(injected.duration.map(|duration| (node.to_owned(), duration)));
                // A program that ended too soon has only lost its result, which an earlier trial has judged.
                let was_too_late = !injected.confirmed && fault.after.as_millis() > 1;
                if let Some(late) = self.trials.last_mut().filter(|_| was_too_late) {
                    late.faults[0].evidence += ", so this trial counts only as `lose`";
                }
                if !trial.differences.is_empty() && !was_too_late {
                    self.note(&trial);
                    return Ok(Cell { fault: kind, outcome: Outcome::Failed, evidence: injected.evidence.clone() });
                }
                if injected.confirmed || cell.outcome != Outcome::Passed {
                    cell.outcome = if injected.confirmed { Outcome::Passed } else { Outcome::NotTried };
                    cell.evidence.clone_from(&injected.evidence);
                }
                if !was_too_late {
                    break;
                }
                fault.after = whole_milliseconds(fault.after / 2);
            }
        }
        Ok(cell)
    }

    /// Combines faults that passed alone with one of the cluster, until a mix fails.
    pub(super) async fn try_mixes(&mut self) -> anyhow::Result<()> {
        let mut mixes = 0..self.settings.time.map_or(DEFAULT_MIXES, |_| u32::MAX);
        while let Some(faults) = mixes.next().filter(|_| !self.is_late()).and_then(|number| self.draw_mix(number)) {
            let mut failure = async |faults: &[Fault]| {
                self.judge(faults).await.map(|trial| Some(trial).filter(|it| !it.differences.is_empty()))
            };
            if let Some(trial) = failure(&faults).await? {
                let trial = reduce(faults, trial, failure).await?;
                self.note(&trial);
                break;
            }
        }
        Ok(())
    }

    fn draw_mix(&mut self, number: u32) -> Option<Vec<Fault>> {
        let passed = self.rows.iter().flat_map(|row| {
            row.faults.iter().filter(|cell| cell.outcome == Outcome::Passed).map(|cell| (row.node.clone(), cell.fault))
        });
        let (passed, mut faults) = (passed.collect::<Vec<_>>(), Vec::<Fault>::new());
        for (node, kind) in passed.sample(&mut self.random, MAX_MIXED).cloned().collect::<Vec<_>>() {
            let is_of_node =
                |it: &&Program| self.runner.subject.node_of(&it.instance).is_some_and(|of| of.name() == node);
            let instance =
                sample(self.runner.programs.iter().filter(is_of_node).collect(), &mut self.random)?.instance.clone();
            let share = self.random.random_range(0.0..1.0);
            if faults.iter().all(|fault| fault.instance != instance) {
                faults.push(self.fault(kind, &node, &instance, share));
            }
        }
        let (has_majority, uses_store) =
            (self.runner.cluster.queens() >= 3, self.runner.subject.submission.graph.uses_store());
        let is_possible = |kind: &Kind| if *kind == Kind::StoreOutage { uses_store } else { has_majority };
        let kinds: Vec<_> = Kind::OF_CLUSTER.into_iter().filter(is_possible).collect();
        let instance = sample(self.runner.programs.iter().collect(), &mut self.random)?.instance.clone();
        let kind = (number as usize).checked_rem(kinds.len()).map(|at| kinds[at]);
        faults.extend(kind.map(|kind| Fault { kind, instance, after: Duration::ZERO }));
        Some(faults).filter(|faults| !faults.is_empty())
    }

    pub(super) fn report(self) -> Report {
        Report {
            graph: self.runner.subject.submission.graph.id.to_string(),
            passed: self.findings.is_empty(),
            seed: self.settings.seed,
            runs: self.runner.runs,
            seconds: self.began.elapsed().as_secs_f64(),
            side_effects_examined: self.runner.subject.check.is_some(),
            varying: self.reference.varying(),
            findings: self.findings,
            nodes: self.rows,
            trials: self.trials,
        }
    }

    fn fault(&self, kind: Kind, node: &str, instance: &str, share: f64) -> Fault {
        let duration = self.durations.get(node).filter(|_| kind.is_timed()).copied().unwrap_or_default();
        Fault { kind, instance: instance.to_owned(), after: whole_milliseconds(duration.mul_f64(share)) }
    }

    fn is_late(&self) -> bool {
        self.settings.time.is_some_and(|time| self.began.elapsed() >= time)
    }

    /// Runs a trial. A difference counts only if further clean runs lack it, because a result that depends on the time
    /// of day or on a race can be equal in the first two.
    async fn judge(&mut self, faults: &[Fault]) -> anyhow::Result<Trial> {
        self.show_progress(&faults.iter().map(Fault::to_string).collect::<Vec<_>>().join(" "));
        let (observation, faults) = self.runner.run(faults).await?;
        let controls = if observation.failures.is_empty() { MAX_CONTROL_RUNS } else { 1 };
        for _ in 0..controls {
            if self.differences(&observation).is_empty() {
                break;
            }
            self.repeat_clean_run().await?;
        }
        let trial = Trial { faults, differences: self.differences(&observation) };
        self.trials.push(trial.clone());
        Ok(trial)
    }

    fn differences(&self, observation: &Observation) -> Vec<String> {
        let subject = &self.runner.subject;
        self.reference.differences(observation, &subject.ignored, |instance| subject.node_name(instance))
    }

    async fn repeat_clean_run(&mut self) -> anyhow::Result<()> {
        self.show_progress("no faults");
        let clean = clean_run(&mut self.runner).await?;
        self.reference.allow(&clean, |instance| self.runner.subject.node_name(instance));
        Ok(())
    }

    fn show_progress(&self, faults: &str) {
        self.console.progress(&format!(
            "run {}, {}: {faults}",
            self.runner.runs + 1,
            count(self.findings.len() as u64, "finding")
        ));
    }

    /// Records a trial that failed, and blames the first program with a fault.
    fn note(&mut self, trial: &Trial) {
        let Some(first) = trial.faults.iter().min_by_key(|it| it.fault.kind.is_of_cluster()) else { return };
        let node = self.runner.subject.node_name(&first.fault.instance);
        self.findings.extend((!trial.differences.is_empty()).then(|| Finding::new(node, first.fault.kind, trial)));
    }
}

/// Leaves out faults until the run passes without any one of the rest. Returns the failure of that rest.
async fn reduce<T>(
    mut faults: Vec<Fault>,
    mut failure: T,
    mut run: impl AsyncFnMut(&[Fault]) -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let mut needed = 0;
    while faults.len() > 1 && needed < faults.len() {
        let rest = [&faults[..needed], &faults[needed + 1..]].concat();
        match run(&rest).await? {
            // An earlier fault may have been needed only to offset this one.
            Some(smaller) => (faults, failure, needed) = (rest, smaller, 0),
            None => needed += 1,
        }
    }
    Ok(failure)
}

async fn clean_run(runner: &mut Runner<'_>) -> anyhow::Result<Observation> {
    let (observation, _) = runner.run(&[]).await?;
    if observation.failures.is_empty() {
        return Ok(observation);
    }
    let advice = match (runner.runs, &runner.subject.reset) {
        (1, _) => "",
        (_, None) => "\nThe first run passed; add --reset with a command that undoes a run.",
        (_, Some(_)) => {
            "\nThe first run passed, so --reset does not undo everything, or the graph fails by itself at times."
        }
    };
    let failures: Vec<_> = observation.failures.iter().map(|text| crate::escape::indented(text)).collect();
    Err(Stop::refused(format!(
        "run {} had no faults, but it failed:\n  {}{advice}",
        runner.runs,
        failures.join("\n  ")
    )))
}

/// The choice does not depend on the order in which the programs started.
fn sample<'p>(mut programs: Vec<&'p Program>, random: &mut StdRng) -> Option<&'p Program> {
    programs.sort_by_key(|program| &program.instance);
    programs.choose(random).copied()
}

/// Rounds up, as a fault is printed.
fn whole_milliseconds(time: Duration) -> Duration {
    Duration::from_millis(u64::try_from(time.as_micros().div_ceil(1000)).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reduces the faults `lose:a` to `lose:d`, if `fails` says which of their nodes make a run fail.
    async fn reduced(fails: impl Fn(&str) -> bool) -> String {
        let faults = ["a", "b", "c", "d"].map(|node| format!("lose:{node}").parse().expect("a fault"));
        let run = async |faults: &[Fault]| {
            Ok(Some(faults.iter().map(|it| it.instance.as_str()).collect::<String>()).filter(|nodes| fails(nodes)))
        };
        reduce(faults.into(), "abcd".to_owned(), run).await.expect("no run is broken")
    }

    #[tokio::test]
    async fn a_failed_mix_is_reduced_to_the_faults_that_it_needs() {
        assert_eq!(reduced(|nodes| nodes.contains('b') && nodes.contains('d')).await, "bd");
        assert_eq!(reduced(|nodes| nodes.contains('c')).await, "c");
        assert_eq!(reduced(|nodes| nodes == "abcd").await, "abcd");
        assert_eq!(reduced(|nodes| ["abd", "bd"].contains(&nodes)).await, "bd");
    }
}
