//! Tracks the lease, which permits the forager to run guarded attempts.

use std::time::Duration;

use antfarm_model::EffectClass;
use antfarm_protocol::{Extension, LongestLease};

use crate::attempt::{Stop, StopCause};
use crate::event_loop::EventLoop;
use crate::keeper::{Deadlines, Suspension};
use crate::session::SessionNo;

/// The time allowed for processes to exit after SIGKILL.
const KILL_MARGIN: Duration = Duration::from_millis(100);

/// A lease, measured on the clock that counts suspension.
pub(super) struct Lease {
    /// From this time on, no guarded attempt starts and the running ones are stopped.
    stop_at: Duration,
    /// The time between SIGTERM and SIGKILL.
    grace: Duration,
    suspension: Suspension,
    /// The longest recent grant, and when the last one of its epoch ends.
    longest: Option<(LongestLease, Duration)>,
}

impl Lease {
    /// Continues the lease that the keeper has from the previous process. [`Deadlines::PAST`] means that there is none.
    pub(super) fn inherited(due: Deadlines, boot_time: Duration, monotonic: Duration) -> Self {
        let grace = due.kill_at.saturating_sub(due.stop_at);
        Self { stop_at: due.stop_at, grace, suspension: Suspension::since(boot_time, monotonic), longest: None }
    }

    /// The deadlines at which the keeper must stop and kill guarded attempts.
    fn due(&self) -> Deadlines {
        Deadlines { stop_at: self.stop_at, kill_at: self.stop_at + self.grace }
    }

    /// Applies a grant of `length`, counted from `sent_at`. The stop begins early enough for all processes to be dead
    /// when the lease ends.
    fn renew(&mut self, sent_at: Duration, length: Duration, kill_grace: Duration) {
        let grace = kill_grace.min(length / 4);
        let margin = KILL_MARGIN.min(length / 20);
        let stop_at = (sent_at + length).saturating_sub(grace + margin);
        if stop_at > self.stop_at {
            (self.stop_at, self.grace) = (stop_at, grace);
        }
    }

    /// A shorter grant of a later epoch replaces the longest one only when that has run out.
    fn record_grant(&mut self, sent_at: Duration, grant: LongestLease) {
        let longest = match self.longest {
            Some((old, _)) if old.epoch == grant.epoch && old.lease_ms > grant.lease_ms => old,
            Some((old, until)) if old.lease_ms > grant.lease_ms && until > sent_at => return,
            Some(_) | None => grant,
        };
        self.longest = Some((longest, sent_at + Duration::from_millis(longest.lease_ms)));
    }

    /// Whether guarded attempts may run.
    pub(super) fn holds(&self, boot_time: Duration) -> bool {
        boot_time < self.stop_at
    }

    /// The time until guarded attempts must be stopped, or `None` without a lease.
    pub(super) fn stop_in(&self, boot_time: Duration) -> Option<Duration> {
        self.holds(boot_time).then(|| self.stop_at.saturating_sub(boot_time))
    }

    /// Revokes the lease if the machine was suspended.
    fn check_suspension(&mut self, boot_time: Duration, monotonic: Duration) {
        if self.suspension.detect(boot_time, monotonic) {
            (self.stop_at, self.grace) = (Duration::ZERO, Duration::ZERO);
        }
    }
}

impl EventLoop {
    /// Applies a lease grant that counts from `sent_at`, and starts the attempts that were waiting for one.
    pub(super) fn renew_lease(
        &mut self,
        sent_at: Duration,
        lease_ms: u64,
    ) -> Result<(), antfarm_storage::StorageError> {
        // A restored cluster assumes that its predecessor's guarded attempts end with their old lease.
        let (binding, table) = (&self.parts.binding, &mut self.parts.table);
        if table.has_guarded()
            && table
                .all_running_mut()
                .any(|(id, running)| running.effects == EffectClass::Guarded && binding.precedes_restore(id))
        {
            return Ok(());
        }
        self.lease.record_grant(sent_at, LongestLease { epoch: self.parts.epoch.seen(), lease_ms });
        self.lease.renew(sent_at, Duration::from_millis(lease_ms), self.parts.config.kill_grace.to_std());
        self.parts.runner.keeper().set_lease(self.lease.due());
        self.begin_held()
    }

    /// A restored cluster learns from this how long its predecessor's leases were.
    pub(super) fn report_longest_lease(&self, session: SessionNo) {
        if let Some((longest, _)) = self.lease.longest {
            self.parts.sessions.reply(session, Extension::LongestLease(longest));
        }
    }

    /// Time until the lease ends, or after that until the next disconnect grace does.
    pub(super) fn next_stop_in(&self, boot_time: Duration) -> Option<Duration> {
        self.lease.stop_in(boot_time).or_else(|| {
            let stops = self.parts.graces.values().map(|grace| self.lease.due().extended(grace.to_std()).stop_at);
            stops.filter(|stop_at| *stop_at > boot_time).min()?.checked_sub(boot_time)
        })
    }

    /// Stops the guarded attempts whose lease and disconnect grace are over.
    pub(super) fn watch_lease(&mut self) {
        let env = &self.parts.runner.context().env;
        let boot_time = env.boot_time();
        self.lease.check_suspension(boot_time, env.monotonic());
        self.parts.runner.keeper().set_lease(self.lease.due());
        if self.lease.holds(boot_time) || !self.parts.table.has_guarded() {
            return;
        }
        let stop = Stop { grace: self.lease.grace, cause: StopCause::Interrupted };
        for (attempt, running) in self.parts.table.all_running_mut() {
            let grace = self.parts.graces.get(attempt).copied().unwrap_or_default();
            let is_due = self.lease.due().extended(grace.to_std()).stop_at <= boot_time;
            if is_due && running.is_launched() && !running.is_stopping && running.effects == EffectClass::Guarded {
                tracing::warn!(%attempt, "stopped because the lease expired");
                running.stop(stop);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    #[test]
    fn stop_begins_early_enough_to_finish_before_the_lease_ends() {
        let mut lease = Lease::inherited(Deadlines::PAST, ms(500), ms(500));
        assert!(!lease.holds(ms(500)));
        lease.renew(ms(1_000), ms(10_000), ms(2_000));
        let last = 1_000 + 10_000 - 2_000 - 100;
        assert!(lease.holds(ms(last - 1)) && !lease.holds(ms(last)));
        assert_eq!((lease.stop_in(ms(1_000)), lease.grace), (Some(ms(last - 1_000)), ms(2_000)));
        assert_eq!(lease.stop_in(ms(last)), None);
    }

    #[test]
    fn delayed_grant_neither_shortens_nor_extends_the_lease() {
        let mut lease = Lease::inherited(Deadlines::PAST, ms(0), ms(0));
        lease.renew(ms(5_000), ms(1_000), ms(2_000));
        let stop_at = lease.stop_at;
        lease.renew(ms(4_000), ms(1_000), ms(2_000));
        assert_eq!(lease.stop_at, stop_at);
        assert_eq!(stop_at, ms(6_000 - 250 - 50), "a short lease keeps most of its length");
    }

    #[test]
    fn inherited_lease_stays_valid_and_can_be_renewed() {
        let due = Deadlines { stop_at: ms(900), kill_at: ms(1_000) };
        let mut lease = Lease::inherited(due, ms(500), ms(500));
        assert!(lease.holds(ms(899)) && !lease.holds(ms(900)));
        assert_eq!(lease.due(), due);
        lease.renew(ms(600), ms(10_000), ms(200));
        assert_eq!(lease.due(), Deadlines { stop_at: ms(10_300), kill_at: ms(10_500) });
    }

    #[test]
    fn the_longest_grant_is_remembered_until_it_has_run_out_under_a_later_leader() {
        let mut lease = Lease::inherited(Deadlines::PAST, ms(0), ms(0));
        let grants = [(0, 1, 900), (5_000, 1, 10), (5_500, 2, 100), (6_000, 2, 100), (6_010, 3, 200)];
        let longest = grants.map(|(at, epoch, lease_ms)| {
            lease.record_grant(ms(at), LongestLease { epoch: antfarm_model::Epoch(epoch), lease_ms });
            lease.longest.map(|(longest, _)| longest.lease_ms)
        });
        assert_eq!(longest, [900, 900, 900, 100, 200].map(Some));
    }

    #[test]
    fn a_suspension_ends_the_lease() {
        let mut lease = Lease::inherited(Deadlines::PAST, ms(100), ms(40));
        lease.renew(ms(100), ms(10_000), ms(0));
        lease.check_suspension(ms(200), ms(140));
        assert!(lease.holds(ms(200)));
        lease.check_suspension(ms(400), ms(240));
        assert!(!lease.holds(ms(400)));
    }
}
