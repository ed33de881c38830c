//! Delays the loss of a forager whose silence may be the leader's own fault. Waiting longer than a lease is always safe.

use std::collections::BTreeMap;

use antfarm_model::{Elapsed, ForagerNo, Span};
use antfarm_scheduler::Command;

#[derive(Default)]
pub(super) struct PostponedLosses {
    /// When each loss was first due.
    since: BTreeMap<ForagerNo, Elapsed>,
}

impl PostponedLosses {
    /// Removes from a sweep's commands the losses of foragers that `may_be_alive`, until they are `limit` overdue.
    pub(super) fn filter(
        &mut self,
        commands: &mut Vec<Command>,
        now: Elapsed,
        limit: Span,
        may_be_alive: impl Fn(ForagerNo) -> bool,
    ) {
        let before = std::mem::take(&mut self.since);
        commands.retain(|command| {
            let Command::Lose { forager, .. } = *command else { return true };
            let since = before.get(&forager).copied().unwrap_or(now);
            self.since.insert(forager, since);
            now.since(since) >= limit || !may_be_alive(forager)
        });
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::Incarnation;

    use super::*;

    #[test]
    fn a_loss_waits_while_the_forager_may_be_alive_but_no_longer_than_the_limit() {
        let mut losses = PostponedLosses::default();
        let mut kept = |silent: &[u32], ms| {
            let lose = |no: &u32| Command::Lose { forager: ForagerNo(*no), incarnation: Incarnation(1) };
            let mut commands = silent.iter().map(lose).collect();
            losses.filter(&mut commands, Elapsed(ms), Span(100), |forager| forager.0 == 1);
            commands.len()
        };
        assert_eq!([kept(&[1, 2], 0), kept(&[1], 99), kept(&[1], 100)], [1, 0, 1]);
        assert_eq!([kept(&[], 150), kept(&[1], 200)], [0, 0], "a new silence gets a new wait");
    }
}
