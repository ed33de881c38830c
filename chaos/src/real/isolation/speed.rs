//! Compares a small graph's time beside each mistaken job with its time beside that job without the mistake.

use std::time::Duration;

use antfarm_report::{format_ms, millis};
use anyhow::{Context, bail, ensure};

use super::job::{self, Admission, Job};
use super::kinds::{Kind, Route, Size};
use super::supervisor::Supervisor;
use super::{IsolationArguments, small_graph};

/// Prints the times and their ratios as a Markdown table. Fails only if a measurement could not be made.
pub(super) fn print_table(arguments: &IsolationArguments) -> anyhow::Result<()> {
    if let Some(kind) = arguments.kinds.iter().find(|kind| !kind.has_mistake()) {
        bail!("{} is only large, so it has no healthy counterpart", kind.name);
    }
    println!("| Kind | Beside the healthy job | Beside the mistaken job | Ratio |\n| --- | ---: | ---: | ---: |");
    let mut errors = Vec::new();
    for kind in arguments.kinds().into_iter().filter(|kind| kind.has_mistake()) {
        let times = [("healthy", false), ("mistaken", true)].map(|(name, is_mistaken)| {
            let time = mean_time(arguments, kind, is_mistaken);
            time.map_err(|error| errors.push(format!("{}, {name}: {error:#}", kind.name))).ok().map(millis)
        });
        let ratio = times[0].zip(times[1]).map(|(healthy, mistaken)| format!("{:.2}", mistaken / healthy));
        let cells = [times[0].map(format_ms), times[1].map(format_ms), ratio];
        println!("| {} | {} |", kind.name, cells.map(|cell| cell.unwrap_or_else(|| "failed".to_owned())).join(" | "));
    }
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

/// Runs small graphs one after another beside a job, on a new cluster. A median would hide a few long stalls.
fn mean_time(arguments: &IsolationArguments, kind: &'static Kind, is_mistaken: bool) -> anyhow::Result<Duration> {
    let supervisor = Supervisor::start(arguments)?;
    supervisor.supervise(|bytes| {
        small_graph::run(&supervisor, "warm-up")?;
        let (size, window) = (Size { bytes, is_mistaken }, Duration::from_secs(arguments.seconds.into()));
        let (mut number, mut total, mut count) = (0, Duration::ZERO, 0);
        // A job that ends early is submitted again. The time between two jobs is not measured.
        loop {
            let job = Job::new(&supervisor, kind, number);
            if let Admission::Refused(reason) = job.submit(size)? {
                bail!("{} was refused: {reason}", job.id);
            }
            // Before a schedule's first run, so many small graphs would finish that they would decide the mean.
            if kind.route == Route::Schedule {
                supervisor
                    .retry("the first run", || job::list(&supervisor, &job.id)?.pop().context("there is none"))?;
            }
            supervisor.during(&job.id, || {
                loop {
                    total += small_graph::run(&supervisor, &format!("small-{count}"))?;
                    count += 1;
                    if total >= window || job.state()? != "running" {
                        return Ok(());
                    }
                }
            })?;
            if total >= window {
                return Ok(total / count);
            }
            job.delete()?;
            number += 1;
        }
    })
}
