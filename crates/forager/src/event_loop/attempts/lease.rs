//! Tracks the lease, which permits the forager to run guarded attempts.

use std::time::Duration;

use antfarm_protocol::LongestLease;

use crate::attempt::{Stop, StopCause};
use crate::event_loop::table::AttemptTable;
use crate::keeper::{Deadlines, Suspension};

/// The time allowed for processes to exit after SIGKILL.
const KILL_MARGIN: Duration = Duration::from_millis(100);

/// A lease, measured on the boot-time clock, which keeps running while the machine is suspended.
pub(crate) struct Lease {
    /// The boot-clock time from which no guarded attempt starts, and running guarded attempts are stopped.
    stop_at: Duration,
    /// The time between SIGTERM and SIGKILL.
    kill_grace: Duration,
    suspension: Suspension,
    /// The longest lease granted recently, and when it would expire if the latest grant in its epoch had that length.
    longest: Option<(LongestLease, Duration)>,
}

impl Lease {
    /// Resumes the previous forager process's lease, whose deadlines the keeper retained. [`Deadlines::PAST`] means
    /// that there is no lease.
    pub(crate) fn inherited(deadlines: Deadlines, suspension: Suspension) -> Self {
        let Deadlines { stop_at, kill_at } = deadlines;
        Self { stop_at, kill_grace: kill_at.saturating_sub(stop_at), suspension, longest: None }
    }

    /// The deadlines at which the keeper must stop and kill guarded attempts.
    pub(super) fn deadlines(&self) -> Deadlines {
        Deadlines { stop_at: self.stop_at, kill_at: self.stop_at + self.kill_grace }
    }

    /// Applies a lease of `length` that starts at `sent_at`. Guarded attempts are stopped early enough for all their
    /// processes to be dead when the lease ends.
    pub(super) fn renew(&mut self, sent_at: Duration, length: Duration, kill_grace: Duration) {
        let grace = kill_grace.min(length / 4);
        let margin = KILL_MARGIN.min(length / 20);
        let stop_at = (sent_at + length).saturating_sub(grace + margin);
        if stop_at > self.stop_at {
            (self.stop_at, self.kill_grace) = (stop_at, grace);
        }
    }

    /// Tracks the longest granted lease. A shorter lease from a later epoch replaces the record only after the longer
    /// lease has expired.
    pub(super) fn record_grant(&mut self, sent_at: Duration, grant: LongestLease) {
        let longest = match self.longest {
            Some((old, _)) if old.epoch == grant.epoch && old.lease_ms > grant.lease_ms => old,
            Some((old, until)) if old.lease_ms > grant.lease_ms && until > sent_at => return,
            Some(_) | None => grant,
        };
        self.longest = Some((longest, sent_at + Duration::from_millis(longest.lease_ms)));
    }

    /// Whether the lease is still valid, so that guarded attempts may run.
    pub(super) fn holds(&self, boot_time: Duration) -> bool {
        boot_time < self.stop_at
    }

    /// Revokes the lease if the machine was suspended.
    pub(super) fn check_suspension(&mut self, boot_time: Duration, monotonic: Duration) {
        if self.suspension.detect(boot_time, monotonic) {
            (self.stop_at, self.kill_grace) = (Duration::ZERO, Duration::ZERO);
        }
    }

    pub(super) fn longest_grant(&self) -> Option<LongestLease> {
        self.longest.map(|(longest, _)| longest)
    }

    /// The time until the lease ends or, if it has ended, until the next attempt's disconnect grace ends.
    pub(super) fn next_stop_in(&self, table: &AttemptTable, boot_time: Duration) -> Option<Duration> {
        if self.holds(boot_time) {
            return self.stop_at.checked_sub(boot_time);
        }
        let stops = table.running().map(|(_, running)| self.deadlines().extended(running.grace.to_std()).stop_at);
        stops.filter(|stop_at| *stop_at > boot_time).min()?.checked_sub(boot_time)
    }

    /// Stops the guarded attempts whose lease and disconnect grace are over.
    pub(super) fn stop_expired(&self, table: &mut AttemptTable, boot_time: Duration) {
        if self.holds(boot_time) || !table.has_guarded() {
            return;
        }
        table.stop_each(Stop { grace: self.kill_grace, cause: StopCause::Interrupted }, |attempt, running| {
            let is_expired = self.deadlines().extended(running.grace.to_std()).stop_at <= boot_time;
            let is_due = is_expired && running.is_guarded() && running.is_launched() && !running.is_stopping();
            if is_due {
                tracing::warn!(%attempt, "stopped because the lease expired");
            }
            is_due
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    fn inherited(deadlines: Deadlines, boot_time: Duration, monotonic: Duration) -> Lease {
        Lease::inherited(deadlines, Suspension::since(boot_time, monotonic))
    }

    #[test]
    fn guarded_attempts_are_stopped_early_enough_to_exit_before_the_lease_ends() {
        let mut lease = inherited(Deadlines::PAST, ms(500), ms(500));
        assert!(!lease.holds(ms(500)));
        lease.renew(ms(1_000), ms(10_000), ms(2_000));
        let last = 1_000 + 10_000 - 2_000 - 100;
        assert!(lease.holds(ms(last - 1)) && !lease.holds(ms(last)));
        assert_eq!(
            (lease.next_stop_in(&AttemptTable::default(), ms(1_000)), lease.kill_grace),
            (Some(ms(last - 1_000)), ms(2_000))
        );
        assert_eq!(lease.next_stop_in(&AttemptTable::default(), ms(last)), None);
    }

    #[test]
    fn an_older_lease_grant_that_arrives_late_does_not_change_the_lease_deadline() {
        let mut lease = inherited(Deadlines::PAST, ms(0), ms(0));
        lease.renew(ms(5_000), ms(1_000), ms(2_000));
        let stop_at = lease.stop_at;
        lease.renew(ms(4_000), ms(1_000), ms(2_000));
        assert_eq!(lease.stop_at, stop_at);
        assert_eq!(stop_at, ms(6_000 - 250 - 50), "a short lease keeps most of its length");
    }

    #[test]
    fn a_lease_inherited_from_the_previous_process_stays_valid_and_can_be_renewed() {
        let due = Deadlines { stop_at: ms(900), kill_at: ms(1_000) };
        let mut lease = inherited(due, ms(500), ms(500));
        assert!(lease.holds(ms(899)) && !lease.holds(ms(900)));
        assert_eq!(lease.deadlines(), due);
        lease.renew(ms(600), ms(10_000), ms(200));
        assert_eq!(lease.deadlines(), Deadlines { stop_at: ms(10_300), kill_at: ms(10_500) });
    }

    #[test]
    fn a_forager_keeps_reporting_its_longest_lease_to_new_leaders_until_that_lease_expires() {
        let mut lease = inherited(Deadlines::PAST, ms(0), ms(0));
        let grants = [(0, 1, 900), (5_000, 1, 10), (5_500, 2, 100), (6_000, 2, 100), (6_010, 3, 200)];
        let longest = grants.map(|(at, epoch, lease_ms)| {
            lease.record_grant(ms(at), LongestLease { epoch: antfarm_model::Epoch(epoch), lease_ms });
            lease.longest.map(|(longest, _)| longest.lease_ms)
        });
        assert_eq!(longest, [900, 900, 900, 100, 200].map(Some));
    }

    #[test]
    fn suspending_the_machine_revokes_the_lease() {
        let mut lease = inherited(Deadlines::PAST, ms(100), ms(40));
        lease.renew(ms(100), ms(10_000), ms(0));
        lease.check_suspension(ms(200), ms(140));
        assert!(lease.holds(ms(200)));
        lease.check_suspension(ms(400), ms(240));
        assert!(!lease.holds(ms(400)));
    }
}
