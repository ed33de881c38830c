//! Runs seeded jobs beside small graphs, large reads and leader kills.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use antfarm_report::{Spread, format_ms};
use antfarm_testkit::Http;
use anyhow::{anyhow, ensure};

use super::job::{self, Admission, Job};
use super::kinds::{Kind, Size};
use super::supervisor::{Supervisor, lock};
use super::{IsolationArguments, reads, small_graph};
use crate::random::Random;

/// The pause between two steps of a client.
const PAUSE: Duration = Duration::from_millis(200);

/// Runs the scenario and prints what it measured, also if it fails.
pub(super) fn run(arguments: &IsolationArguments) -> anyhow::Result<()> {
    let seed = arguments.seed.unwrap_or_else(antfarm_testkit::seed);
    println!("{}; seed {seed}; queens limited to {} MiB", arguments.binary().display(), arguments.memory_mib);
    let run = Run {
        arguments,
        seed,
        supervisor: Supervisor::start(arguments)?,
        next_job: AtomicUsize::new(0),
        kills: AtomicUsize::new(0),
        accepted: Mutex::default(),
        outcomes: Mutex::default(),
        small_times: Mutex::default(),
    };
    let result = run.supervisor.supervise(|limit_bytes| run.work(limit_bytes));
    run.print_summary();
    result.map_err(|error| anyhow!("seed {seed}: {error:#}"))
}

struct Run<'a> {
    arguments: &'a IsolationArguments,
    seed: u64,
    supervisor: Supervisor,
    next_job: AtomicUsize,
    kills: AtomicUsize,
    /// The ids of the accepted jobs, oldest first.
    accepted: Mutex<Vec<String>>,
    /// The number of jobs by kind and outcome.
    outcomes: Mutex<BTreeMap<&'static str, BTreeMap<String, u32>>>,
    small_times: Mutex<Vec<Duration>>,
}

impl Run<'_> {
    fn work(&self, limit_bytes: u64) -> anyhow::Result<()> {
        let supervisor = &self.supervisor;
        let operators = || supervisor.in_parallel(0..self.arguments.jobs, |_| self.operate(limit_bytes));
        let jobs = || supervisor.beside(self.nemesis(), operators).and_then(|()| self.drain());
        let mut number = 0;
        let small_graphs = || {
            number += 1;
            self.run_small_graph(&format!("small-{number}")).and_then(|()| supervisor.pause(PAUSE))
        };
        supervisor.beside(small_graphs, || supervisor.beside(self.reader(), jobs))?;
        if self.arguments.kinds.is_empty() {
            ensure!(!lock(&self.accepted).is_empty(), "coverage is missing: no job was accepted");
            supervisor.retry("a snapshot, a backup and an archived graph", || supervisor.peaks.check_coverage())?;
        }
        Ok(())
    }

    /// Runs one job after another. Each round has every kind once, and the first has them at their full size.
    fn operate(&self, limit_bytes: u64) -> anyhow::Result<()> {
        loop {
            let (number, mut kinds) = (self.next_job.fetch_add(1, Ordering::Relaxed), self.arguments.kinds());
            let round = number / kinds.len();
            if round > 0 && self.supervisor.began.elapsed().as_secs() >= self.arguments.seconds.into() {
                return Ok(());
            }
            let mut order = Random::with_name(self.seed, &format!("round {round}"));
            kinds.sort_by_cached_key(|_| order.next());
            let mut random = Random::with_name(self.seed, &format!("job {number}"));
            let (percent, time_percent) =
                if round == 0 { (100, 100) } else { (5 + random.below(140), 25 << random.below(5)) };
            let seconds = u64::from(self.arguments.job_seconds) * time_percent / 100;
            let mut plan = Plan {
                kind: kinds[number % kinds.len()],
                size: Size { bytes: limit_bytes / 100 * percent, is_mistaken: true },
                // A larger state takes longer to fill.
                lifetime: Duration::from_secs(seconds * (limit_bytes / (64 << 20)).max(1)),
                retries: random.below(3),
                deletes: random.percent(50),
                random,
            };
            let job = Job::new(&self.supervisor, plan.kind, number);
            self.log(&format!("{} begins at {percent} % of its size", job.id));
            let outcome = self.supervisor.during(&job.id, || self.run_job(&job, number, &mut plan))?;
            self.log(&format!("{} {outcome}", job.id));
            *lock(&self.outcomes).entry(plan.kind.name).or_default().entry(outcome).or_default() += 1;
        }
    }

    fn run_job(&self, job: &Job<'_>, number: usize, plan: &mut Plan) -> anyhow::Result<String> {
        if let Admission::Refused(reason) = job.submit(plan.size)? {
            self.log(&format!("{}: {reason:.400}", job.id));
            job.cancel()?; // a submission without an answer may have taken effect
            return Ok("refused".to_owned());
        }
        lock(&self.accepted).push(job.id.clone());
        let deadline = Instant::now() + plan.lifetime;
        let mut state = job.wait(deadline)?;
        for _ in 0..plan.retries {
            if state == "failed" && job.retry() {
                state = job.wait(deadline)?;
            }
        }
        reads::read_at_once(&self.supervisor, reads::RESULTS, &job.id, self.arguments.readers, &mut plan.random)?;
        // Otherwise a small graph could succeed merely by outlasting the job.
        self.run_small_graph(&format!("small-beside-{number}"))?;
        job.cancel()?;
        if plan.deletes && state != "succeeded" {
            job.delete()?;
        }
        Ok(if state == "running" { "cancelled".to_owned() } else { state })
    }

    fn run_small_graph(&self, id: &str) -> anyhow::Result<()> {
        let time = small_graph::run(&self.supervisor, id)?;
        lock(&self.small_times).push(time);
        Ok(())
    }

    /// A step that reads one of the latest jobs, some of which are in the archive.
    fn reader(&self) -> impl FnMut() -> anyhow::Result<()> {
        let mut random = Random::with_name(self.seed, "reads");
        move || {
            let age = random.in_range(0..2 * usize::from(self.arguments.jobs));
            let graph = lock(&self.accepted).iter().rev().take(age + 1).next_back().cloned();
            match graph {
                Some(graph) => {
                    reads::read_at_once(&self.supervisor, reads::PATHS, &graph, self.arguments.readers, &mut random)
                }
                None => self.supervisor.pause(PAUSE),
            }
        }
    }

    /// A step that kills the leader when that is due, and restarts it.
    fn nemesis(&self) -> impl FnMut() -> anyhow::Result<()> {
        let (supervisor, cluster) = (&self.supervisor, &self.supervisor.cluster);
        let mut random = Random::with_name(self.seed, "kills");
        let mut due = Instant::now() + Duration::from_secs(5 + random.below(10));
        move || {
            if self.arguments.no_kills || Instant::now() < due {
                return supervisor.pause(PAUSE);
            }
            let leader = supervisor.retry("a leader", || cluster.leader())?;
            supervisor.check_daemons()?; // the kill would hide a death, and end the process's record of its peak
            cluster.queen(leader).kill()?;
            self.kills.fetch_add(1, Ordering::Relaxed);
            self.log(&format!("killed queen-{leader}, the leader"));
            supervisor.pause(Duration::from_millis(random.below(5_000)))?;
            cluster.start_queen(leader)?;
            let restart = format!("the restart of queen-{leader}");
            let is_ready = || {
                let answer = Http::at(cluster.address(leader)).get("/readyz")?;
                ensure!(answer.status == 200, "{}", answer.body);
                Ok(())
            };
            supervisor.during(&restart, || supervisor.retry(&restart, is_ready))?;
            due = Instant::now() + Duration::from_secs(10 + random.below(50));
            Ok(())
        }
    }

    /// Waits for retention to remove the last jobs, so that the run includes their archiving.
    fn drain(&self) -> anyhow::Result<()> {
        let (supervisor, what) = (&self.supervisor, "the archiving of the last jobs");
        job::cancel_graphs(supervisor, "job")?;
        let is_empty = || {
            let left = job::list(supervisor, "job")?;
            ensure!(left.is_empty(), "{} graphs are left, such as {}", left.len(), left[0]["id"]);
            Ok(())
        };
        supervisor.during(what, || supervisor.retry(what, is_empty))
    }

    fn log(&self, text: &str) {
        println!("{:7.1} s  {text}", self.supervisor.began.elapsed().as_secs_f64());
    }

    fn print_summary(&self) {
        println!("\n| Kind | Jobs |\n| --- | --- |");
        for (kind, outcomes) in lock(&self.outcomes).iter() {
            let counts: Vec<_> = outcomes.iter().map(|(outcome, count)| format!("{count} {outcome}")).collect();
            println!("| {kind} | {} |", counts.join(", "));
        }
        self.supervisor.peaks.print_table();
        println!("\nleader kills: {}", self.kills.load(Ordering::Relaxed));
        if let Err(gap) = self.supervisor.peaks.check_coverage() {
            println!("not covered: {gap}");
        }
        let times = lock(&self.small_times);
        if let Some(Spread { median_ms, max_ms, .. }) = Spread::of(&times) {
            println!("small graphs: {}, median {}, longest {}", times.len(), format_ms(median_ms), format_ms(max_ms));
        }
    }
}

/// What the seed decides about one job.
struct Plan {
    kind: &'static Kind,
    size: Size,
    /// How long the operator waits before it cancels the job.
    lifetime: Duration,
    /// How often the operator retries the job if it fails.
    retries: u64,
    /// Whether the operator deletes the job if it does not succeed, instead of leaving it to retention.
    deletes: bool,
    /// Decides how its results are read.
    random: Random,
}
