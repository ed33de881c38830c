//! Runs the trials in parallel, one per processor, and prints the property that caught each bug.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use antfarm_planted::Bug;
use anyhow::{Context, bail, ensure};

use super::ScoreArguments;
use super::catalogue::{CASES, Case, SECOND_LAYER_CASES};
use super::choice::rotated;
use super::layer::Layer;
use super::trial::{Found, Verdict};

/// Ends a trial that hangs. The longest trial, `sim` without a bug, can need an hour on a slow, shared core.
const TIMEOUT: Duration = Duration::from_hours(6);

/// The interval between checks of whether a trial has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

const SECONDS_OF_A_DAY: u64 = 24 * 3_600;

/// Runs the trials and prints which property caught each bug. Fails if a bug is not caught, or if a control run finds a
/// violation.
pub(super) fn score(arguments: &ScoreArguments) -> anyhow::Result<()> {
    let chosen = chosen(arguments)?;
    let second_layer =
        SECOND_LAYER_CASES.into_iter().filter(|second_layer| chosen.iter().any(|case| case.bug == second_layer.bug));
    let cases: Vec<Case> = chosen.iter().copied().chain(second_layer).collect();
    control(&cases)?;
    println!("{:<4} {:<44} {:<12} {:>6} {:>8}", "bug", "caught by", "in", "seeds", "seconds");
    let caught = map_in_parallel(
        &cases,
        |case| trial(Some(*case), case.layer, case.seeds),
        |case, outcome| {
            let escaped = || (format!("nothing in {} seeds", case.seeds), String::new(), String::new());
            let (by, seeds, seconds) = match outcome {
                Ok(Verdict { found: Some(found), seeds, ms }) => {
                    (found.property.clone(), seeds.to_string(), seconds(*ms))
                }
                Ok(Verdict { found: None, .. }) => escaped(),
                Err(error) => (format!("nothing: {error}"), String::new(), String::new()),
            };
            println!("{:<4} {by:<44} {:<12} {seeds:>6} {seconds:>8}", case.bug, case.layer.name());
        },
    );
    let is_caught = |outcome: &anyhow::Result<Verdict>| matches!(outcome, Ok(Verdict { found: Some(_), .. }));
    let escaped: BTreeSet<Bug> =
        cases.iter().zip(&caught).filter(|(_, outcome)| !is_caught(outcome)).map(|(case, _)| case.bug).collect();
    let caught = chosen.len() - escaped.len();
    println!("caught {caught} of {}", chosen.len());
    ensure!(escaped.is_empty(), "{} escaped", escaped.len());
    Ok(())
}

fn seconds(ms: u64) -> String {
    format!("{}.{}", ms / 1_000, ms % 1_000 / 100)
}

fn chosen(arguments: &ScoreArguments) -> anyhow::Result<Vec<Case>> {
    if let Some(number) = arguments.rotate {
        let day = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() / SECONDS_OF_A_DAY;
        return Ok(rotated(&CASES, number, day));
    }
    if arguments.bugs.is_empty() {
        return Ok(CASES.to_vec());
    }
    let case = |bug| CASES.into_iter().find(|case| case.bug == bug).with_context(|| format!("{bug} has no catcher"));
    arguments.bugs.iter().map(|bug| case(*bug)).collect()
}

/// Checks that each layer finds no violation when no bug is planted. A layer runs as many seeds as the largest of its
/// `cases` allows.
fn control(cases: &[Case]) -> anyhow::Result<()> {
    let mut budgets: BTreeMap<Layer, u64> = BTreeMap::new();
    for case in cases {
        let most = budgets.entry(case.layer).or_default();
        *most = case.seeds.max(*most);
    }
    let layers: Vec<(Layer, u64)> = budgets.into_iter().collect();
    let outcomes = map_in_parallel(&layers, |(layer, seeds)| trial(None, *layer, *seeds), |_, _| {});
    for ((layer, seeds), outcome) in layers.iter().zip(outcomes) {
        let verdict = outcome.with_context(|| format!("the control of {} failed", layer.name()))?;
        if let Some(Found { what, .. }) = verdict.found {
            bail!("{} found a violation without a planted bug: {what}", layer.name());
        }
        println!("control: no violation in {seeds} seeds of {}, {} s", layer.name(), seconds(verdict.ms));
    }
    Ok(())
}

/// Maps `work` over `list` in parallel. Calls `on_result` with each result as early as list order allows.
fn map_in_parallel<T: Sync, V: Send>(
    list: &[T],
    work: impl Fn(&T) -> V + Sync,
    mut on_result: impl FnMut(&T, &V),
) -> Vec<V> {
    let (next, workers) = (AtomicUsize::new(0), thread::available_parallelism().map_or(1, usize::from));
    let (done, results) = std::sync::mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..workers {
            let (done, next, work) = (done.clone(), &next, &work);
            scope.spawn(move || {
                while let Some((place, item)) = {
                    let place = next.fetch_add(1, Ordering::Relaxed);
                    list.get(place).map(|item| (place, item))
                } {
                    let _ = done.send((place, work(item))); // the receiver outlives all workers
                }
            });
        }
        drop(done);
        let mut waiting = BTreeMap::new();
        let mut ordered = Vec::new();
        for (place, value) in results {
            waiting.insert(place, value);
            while let Some(value) = waiting.remove(&ordered.len()) {
                on_result(&list[ordered.len()], &value);
                ordered.push(value);
            }
        }
        ordered
    })
}

/// Runs a trial of at most `seeds` seeds in a child process. `case` is `None` for a control run.
fn trial(case: Option<Case>, layer: Layer, seeds: u64) -> anyhow::Result<Verdict> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["trial", "--layer", layer.name(), "--seeds", &seeds.to_string()]);
    if let Some(case) = case {
        command.args(["--bug", &case.bug.to_string()]);
    }
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    let ended = wait_with_timeout(&mut child)?;
    let mut text = String::new();
    child.stdout.take().context("it is piped")?.read_to_string(&mut text)?;
    if !ended {
        bail!("it took longer than {TIMEOUT:?}");
    }
    serde_json::from_str(&text).with_context(|| format!("the trial ended without a verdict; run it: {command:?}"))
}

/// Waits for a process and kills it on timeout. Returns whether it exited by itself.
fn wait_with_timeout(child: &mut Child) -> anyhow::Result<bool> {
    let began = Instant::now();
    while child.try_wait()?.is_none() {
        if began.elapsed() > TIMEOUT {
            child.kill()?;
            child.wait()?;
            return Ok(false);
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(true)
}
