//! The lasting faults. A trial fails if its fault shows no sign of an effect.

use std::fs;
use std::os::unix::fs::FileExt;
use std::process::{Command, Stdio};
use std::thread::{self, sleep};
use std::time::Duration;

use antfarm_testkit::signal;
use anyhow::{Context, ensure};
use rustix::process::Signal;

use self::Action::{Delay, Incoming, Outgoing, Rate, Signaled, SlowSync};
use super::{HOSTS, PACE, Trial, Victim, address, next, queens};
use crate::real::backup::Backup;
use crate::real::host::Host;
use crate::real::packet_delay::PacketDelay;

pub(super) struct Fault {
    pub(super) name: &'static str,
    action: Action,
    pub(super) victims: &'static [Victim],
    /// How long the trial watches it. That exceeds a lease, and the time in which the fault must be noticed.
    pub(super) lasts: Duration,
}

#[derive(Clone, Copy)]
enum Action {
    /// An iptables rule for the packets that reach the victim. `PEER` stands for the next member.
    Incoming(&'static str),
    /// The same for its own packets. They are dropped at the receivers, because a sender notices a local drop.
    Outgoing(&'static str),
    /// Milliseconds in each direction.
    Delay(u64),
    /// The kbit/s at which it sends.
    Rate(u64),
    /// Seconds for each sync.
    SlowSync(u64),
    Signaled(Signal),
    /// It runs for 50 ms in each half second.
    Starved,
    DeletedFiles,
    DamagedLog,
    LostStore,
    /// It sends at 5 Mbit/s, while a bundle of 16 MiB is submitted.
    LargeBundle,
}

pub(super) const FAULTS: [Fault; 24] = [
    one("killed", Signaled(Signal::KILL)),
    one("paused", Signaled(Signal::STOP)),
    one("starved", Action::Starved),
    one("http-port-blocked", Incoming("-p tcp --dport 7101 -j DROP")),
    one("http-port-refuses", Incoming("-p tcp --dport 7101 -j REJECT --reject-with tcp-reset")),
    one("raft-port-blocked", Incoming("-p tcp --dport 7201 -j DROP")),
    one("outgoing-raft-blocked", Outgoing("-p tcp --dport 7201 -j DROP")),
    one("receives-nothing", Incoming("-j DROP")),
    one("one-peer-cut-off", Incoming("-s PEER -j DROP")),
    one("foragers-cut-off", Incoming("-s 10.0.0.4,10.0.0.5 -j DROP")),
    one("one-forager-cut-off", Incoming("-s 10.0.0.4 -j DROP")),
    one("mtu-incoming", Incoming("-m length --length 1401:65535 -j DROP")),
    one("mtu-outgoing", Outgoing("-m length --length 1401:65535 -j DROP")),
    one("loss-30-percent", Outgoing("-m statistic --mode random --probability 0.3 -j DROP")),
    one("delay-500-ms", Delay(500)),
    one("link-100-kbit", Rate(100)),
    one("sync-2-s", SlowSync(2)),
    one("disk-hangs", SlowSync(600)),
    one("files-deleted", Action::DeletedFiles),
    Fault { lasts: Duration::from_secs(75), ..one("log-damaged", Action::DamagedLog) },
    Fault { lasts: Duration::from_secs(30), ..one("store-lost", Action::LostStore) },
    all("all-lose-store", Action::LostStore, 60),
    all("all-lose-1-percent", Outgoing("-m statistic --mode random --probability 0.01 -j DROP"), 60),
    all("all-5-mbit-bundle", Action::LargeBundle, 150),
];

const fn one(name: &'static str, action: Action) -> Fault {
    Fault { name, action, victims: &[Victim::Leader, Victim::Follower], lasts: Duration::from_secs(20) }
}

const fn all(name: &'static str, action: Action, seconds: u64) -> Fault {
    Fault { name, action, victims: &[Victim::All], lasts: Duration::from_secs(seconds) }
}

impl Fault {
    pub(super) fn applies_to_etcd(&self) -> bool {
        !["forager", "store", "all-"].iter().any(|part| self.name.contains(part))
    }

    /// Injects the fault, and keeps it until the trial is over.
    pub(super) fn hold(&self, trial: &Trial<'_>, victim: u16) -> anyhow::Result<()> {
        let (name, pid) = (victim.to_string(), trial.subject.pid(victim).context("the victim does not run")?);
        let (host, data) = (Host::of(trial.hosts, &name), trial.folder.join(format!("data-{victim}")));
        let everyone = HOSTS.map(|host| trial.hosts.address(host));
        let wait = || {
            while !trial.is_over() {
                sleep(PACE);
            }
        };
        match self.action {
            Incoming(rule) => {
                host.add_rule(&format!("INPUT {}", rule.replace("PEER", &address(next(victim)))))?;
                wait();
                ensure!(trial.hosts.dropped() > 0, "the rule matched no packet");
            }
            Outgoing(rule) => {
                for other in HOSTS.into_iter().filter(|other| *other != name) {
                    Host::of(trial.hosts, other).add_rule(&format!("INPUT -s {} {rule}", address(victim)))?;
                }
                wait();
                ensure!(trial.hosts.dropped() > 0, "the rule matched no packet");
            }
            Delay(ms) => {
                let queue = trial.hosts.inside(&name, PacketDelay::bind)?;
                host.add_rule("INPUT -j NFQUEUE").and(host.add_rule("OUTPUT -j NFQUEUE"))?;
                thread::scope(|scope| {
                    let server = scope.spawn(|| queue.serve(Duration::from_millis(ms)));
                    wait();
                    let cleared = host.clear_rules();
                    queue.stop();
                    server.join().expect("the packet queue does not panic").and(cleared)
                })?;
                ensure!(queue.delayed() > 0, "no packet was delayed");
            }
            Rate(kbit_per_s) => {
                host.limit_rate(&everyone, kbit_per_s)?;
                wait();
                ensure!(host.overlimits()? > 0, "no packet was delayed");
            }
            SlowSync(seconds) => {
                // A preloaded library would not reach the system calls of etcd.
                let (mut strace, calls) = (Command::new("strace"), trial.folder.join("syncs"));
                let options =
                    format!("-qq -f -p {pid} -e fsync,fdatasync -e inject=fsync,fdatasync:delay_enter={seconds}s -o");
                let strace = strace.args(options.split(' ')).arg(&calls).stderr(Stdio::null()).spawn();
                let mut strace = strace.context("cannot run strace")?;
                wait();
                strace.kill().and(strace.wait())?;
                ensure!(fs::read_to_string(calls)?.contains("sync("), "no sync was delayed");
            }
            Signaled(number) => signal(pid, number),
            Action::Starved => {
                while !trial.is_over() {
                    signal(pid, Signal::STOP);
                    sleep(9 * PACE);
                    signal(pid, Signal::CONT);
                    sleep(PACE);
                }
            }
            Action::DeletedFiles => fs::remove_dir_all(data)?,
            Action::DamagedLog => {
                // Every job is a run of `x`, so this hits entries on any engine.
                let (job, mut damaged) = ([b'x'; 1_000], 0);
                for (path, bytes) in Backup::read(&data)?.0 {
                    let file = fs::OpenOptions::new().write(true).open(data.join(path))?;
                    for (_, offset) in
                        bytes.chunks(job.len()).zip((0..).step_by(job.len())).filter(|(it, _)| *it == job)
                    {
                        damaged += file.write_at(b"y", offset)?;
                    }
                }
                ensure!(damaged > 0, "no file contains a job");
            }
            Action::LostStore => fs::remove_file(trial.folder.join(format!("store-{victim}")))?,
            Action::LargeBundle => {
                host.limit_rate(&everyone, 5_000)?;
                if victim == 1 {
                    queens::submit_bundle(trial.folder)?;
                    ensure!(!trial.is_over(), "the bundle took longer than the trial");
                }
            }
        }
        Ok(())
    }
}
