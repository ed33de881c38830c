//! Measures how long work stops when one member of three gets a fault that never heals.
//!
//! Each trial has a new cluster with default timeouts, in network namespaces. Two clients each run one small job after
//! another: one knows only the healthy members, and the other knows all and begins at the broken one.

mod etcd;
mod faults;
mod queens;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use antfarm_testkit::{Hosts, Scratch};
use anyhow::{anyhow, ensure};

use self::faults::{FAULTS, Fault};
use super::RealArguments;
use super::network::CLIENTS;
use super::setup::Setup;
use crate::crash_states::Engine;

/// The hosts, at 10.0.0.1 and so on. A member's id is the last number of its address.
const HOSTS: [&str; 6] = ["1", "2", "3", "4", "5", CLIENTS];
const MEMBERS: [u16; 3] = [1, 2, 3];

const MAX_GAP: Duration = Duration::from_secs(5);

/// The time before the fault, in which all connections open.
const WARM_UP: Duration = Duration::from_secs(3);

/// The pause between two jobs of a client. It is part of every gap.
const PACE: Duration = Duration::from_millis(50);

/// The size of a job. It exceeds a packet.
const JOB_BYTES: usize = 4_000;

/// The system under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum System {
    Antfarm,
    Etcd,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Victim {
    Leader,
    Follower,
    All,
}

/// Completes one job, or fails within a few seconds.
type Client<'a> = Box<dyn FnMut() -> anyhow::Result<()> + 'a>;

/// A running cluster. The data of member N is in `data-N`.
trait Subject: Sync {
    /// The leader and the term, as one member knows them.
    fn leadership(&self, member: u16) -> anyhow::Result<(u16, u64)>;
    fn pid(&self, member: u16) -> Option<i32>;
    fn client(&self, members: &[u16]) -> anyhow::Result<Client<'_>>;
    /// The names of the alarms about `victim` that `witness` shows.
    fn alarms(&self, witness: u16, victim: u16) -> anyhow::Result<Vec<String>>;
    /// Fails if a guarded program was restarted.
    fn check_programs(&self, witness: u16) -> anyhow::Result<()>;
}

struct Trial<'a> {
    hosts: &'a Hosts,
    folder: &'a Path,
    subject: &'a dyn Subject,
    is_over: AtomicBool,
}

struct Outcome {
    /// The longest gap of each client; `None` if its work had not resumed at the end.
    gaps: [Option<Duration>; 2],
    elections: u64,
    alarms: BTreeSet<String>,
}

/// Prints a Markdown table. Fails if a trial fails, or if Antfarm breaks its promise.
pub(super) fn print_table(system: System, arguments: &RealArguments) -> anyhow::Result<()> {
    let mut faults: Vec<_> =
        FAULTS.iter().filter(|fault| system == System::Antfarm || fault.applies_to_etcd()).collect();
    let names: Vec<_> = faults.iter().map(|fault| fault.name).collect();
    if arguments.list {
        println!("{}", names.join("\n"));
        return Ok(());
    }
    ensure!(arguments.names.iter().all(|name| names.contains(&&**name)), "the faults are: {}", names.join(", "));
    faults.retain(|fault| arguments.names.is_empty() || arguments.names.iter().any(|name| name == fault.name));
    Hosts::available().map_err(|why| anyhow!(why))?;
    let (engine, mut errors) = (arguments.engine.unwrap_or(Setup::DEFAULT.engine), Vec::new());
    println!("| Fault | On | Gap, healthy members (s) | Gap, all members (s) | Terms | Alarms |");
    println!("| --- | --- | ---: | ---: | ---: | --- |");
    for fault in faults {
        let outcomes: Vec<_> = thread::scope(|scope| {
            let spawn = |victim: &'static Victim| scope.spawn(move || run(system, engine, fault, *victim));
            let trials: Vec<_> = fault.victims.iter().map(spawn).collect();
            trials
                .into_iter()
                .map(|trial| trial.join().unwrap_or_else(|_| Err(anyhow!("the trial panicked"))))
                .collect()
        });
        for (victim, outcome) in fault.victims.iter().zip(outcomes) {
            let checked = outcome.and_then(|outcome| {
                println!("| `{}` | {victim:?} | {} |", fault.name, outcome.cells());
                if system == System::Antfarm { outcome.check(fault, *victim) } else { Ok(()) }
            });
            errors.extend(checked.err().map(|error| format!("{} on {victim:?}: {error:#}", fault.name)));
        }
    }
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    Ok(())
}

fn run(system: System, engine: Engine, fault: &Fault, victim: Victim) -> anyhow::Result<Outcome> {
    let scratch = Scratch::new();
    let (hosts, folder) = (Hosts::new(&HOSTS), scratch.folder());
    let outcome = hosts.inside(CLIENTS, || {
        let subject: Box<dyn Subject> = match system {
            System::Antfarm => Box::new(queens::Queens::start(&hosts, folder, engine)?),
            System::Etcd => Box::new(etcd::Etcd::start(&hosts, folder)?),
        };
        Trial { hosts: &hosts, folder, subject: &*subject, is_over: AtomicBool::new(false) }.run(fault, victim)
    });
    if !outcome.as_ref().is_ok_and(|outcome| system == System::Etcd || outcome.check(fault, victim).is_ok()) {
        antfarm_testkit::print_log_tails(folder);
    }
    outcome
}

impl Trial<'_> {
    fn run(&self, fault: &Fault, role: Victim) -> anyhow::Result<Outcome> {
        let (leader, term) = self.subject.leadership(1)?;
        let victim = if role == Victim::Follower { next(leader) } else { leader };
        let members = [victim, next(victim), next(next(victim))];
        let (witness, began) = (members[1], Instant::now() + WARM_UP);
        thread::scope(|scope| {
            let clients =
                [&members[1..], &members[..]].map(|known| scope.spawn(move || self.longest_gap(known, began)));
            sleep(WARM_UP);
            let victims = if role == Victim::All { &members[..] } else { &members[..1] };
            let injections: Vec<_> = victims.iter().map(|victim| scope.spawn(|| fault.hold(self, *victim))).collect();
            let mut alarms = BTreeSet::new();
            while began.elapsed() < fault.lasts {
                sleep(Duration::from_millis(500));
                alarms.extend(self.subject.alarms(witness, victim).unwrap_or_default());
            }
            let (after, programs) = (self.subject.leadership(witness), self.subject.check_programs(witness));
            self.is_over.store(true, Ordering::Release);
            injections.into_iter().try_for_each(|it| it.join().expect("an injection does not panic"))?;
            let [healthy, all] = clients.map(|client| client.join().expect("a client does not panic"));
            programs?;
            Ok(Outcome { gaps: [healthy?, all?], elections: after?.1 - term, alarms })
        })
    }

    fn longest_gap(&self, members: &[u16], fault_at: Instant) -> anyhow::Result<Option<Duration>> {
        let mut job = self.subject.client(members)?;
        let (mut last, mut longest) = (fault_at, Duration::ZERO);
        while !self.is_over() {
            if job().is_ok() && !self.is_over() {
                (longest, last) = (longest.max(last.elapsed()), Instant::now().max(fault_at));
            }
            sleep(PACE);
        }
        Ok((last.elapsed() < 2 * MAX_GAP).then(|| longest.max(last.elapsed())))
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Acquire)
    }
}

impl Outcome {
    fn cells(&self) -> String {
        let [healthy, all] =
            self.gaps.map(|gap| gap.map_or("stopped".to_owned(), |gap| format!("{:.1}", gap.as_secs_f64())));
        format!("{healthy} | {all} | {} | {}", self.elections, Vec::from_iter(self.alarms.clone()).join(", "))
    }

    fn check(&self, fault: &Fault, victim: Victim) -> anyhow::Result<()> {
        ensure!(victim == Victim::Leader || self.elections == 0, "the fault caused an election");
        if victim != Victim::All {
            ensure!(
                self.gaps.iter().all(|gap| gap.is_some_and(|gap| gap <= MAX_GAP)),
                "work stopped for over {MAX_GAP:?}"
            );
            ensure!(!self.alarms.is_empty(), "no alarm named the queen within {:?}", fault.lasts);
        }
        Ok(())
    }
}

fn next(member: u16) -> u16 {
    member % 3 + 1
}

fn address(host: u16) -> String {
    format!("10.0.0.{host}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs root, iproute2 and iptables"]
    fn a_leader_that_the_foragers_cannot_reach_is_replaced_and_named() {
        let fault = FAULTS.iter().find(|fault| fault.name == "foragers-cut-off").expect("it is in the table");
        let outcome = run(System::Antfarm, Engine::Sled, fault, Victim::Leader).expect("no program restarts");
        let is_named = outcome.alarms.contains("queen_unfit");
        assert!(is_named && outcome.elections > 0 && !outcome.gaps.contains(&None), "{}", outcome.cells());
    }
}
