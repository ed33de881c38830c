//! Keeps a connection task for each queen address, whether configured or learned from a welcome.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::MemberId;
use antfarm_protocol::MemberAddress;

use crate::config::QueenAddress;
use crate::session::{Connector, Context};

/// The maximum number of addresses to connect to. Further ones are ignored.
const MAX_ADDRESSES: usize = 64;

/// The connection tasks, one per queen address.
pub(super) struct Connectors {
    context: Arc<Context>,
    configured: Vec<QueenAddress>,
    /// The configured addresses that are in use as they are. A proxy is only until it has led to the members.
    seeds: Vec<QueenAddress>,
    members: BTreeSet<QueenAddress>,
    /// Addresses that the forager skips, because it already reaches the same queen at another address.
    aliases: BTreeMap<QueenAddress, MemberId>,
    open: BTreeMap<QueenAddress, Connector>,
}

impl Connectors {
    /// Starts connecting to each configured queen.
    pub(super) fn new(context: Arc<Context>, configured: Vec<QueenAddress>) -> Self {
        let (members, aliases, open) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
        let mut connectors = Self { context, seeds: configured.clone(), configured, members, aliases, open };
        connectors.reconcile();
        connectors
    }

    pub(super) fn context(&self) -> &Context {
        &self.context
    }

    /// Updates the member addresses. The leader's list replaces them. A follower's list may be stale, so it only adds
    /// addresses. An empty list is ignored.
    pub(super) fn learn(&mut self, members: &[MemberAddress], by_leader: bool) {
        let mut members: BTreeSet<QueenAddress> = if self.context.dialer.uses_proxy() {
            members.iter().flat_map(|member| self.through_proxies(member.id)).collect()
        } else {
            members.iter().filter_map(|member| member.http.parse().ok()).collect()
        };
        if members.is_empty() {
            return;
        }
        if !by_leader {
            members.extend(self.members.iter().cloned());
        }
        if members != self.members {
            self.members = members;
            self.reconcile();
        }
    }

    fn through_proxies(&self, member: MemberId) -> Vec<QueenAddress> {
        self.configured.iter().map(|proxy| proxy.of_member(member)).collect()
    }

    /// Records the first session with a member. If a proxy chose that member, it needs no tunnel of its own.
    pub(super) fn reached(&mut self, address: &QueenAddress, member: MemberId) {
        if self.context.dialer.uses_proxy() && self.seeds.contains(address) {
            self.aliases.extend(self.through_proxies(member).into_iter().map(|tunnel| (tunnel, member)));
            self.reconcile();
        }
    }

    /// Records the end of a session. Once the members are known, a proxy no longer chooses, because a second session
    /// with the leader would displace the first.
    pub(super) fn closed(&mut self, address: &QueenAddress) {
        if self.context.dialer.uses_proxy() && !self.members.is_empty() {
            self.seeds.retain(|seed| seed != address);
            self.reconcile();
        }
    }

    /// Stops using `address`, because there is already a session with `member` at another address.
    pub(super) fn add_alias(&mut self, address: QueenAddress, member: MemberId) {
        self.aliases.insert(address, member);
        self.reconcile();
    }

    /// Tries the other addresses of `member` again, after its last session has closed.
    pub(super) fn lost(&mut self, member: MemberId) {
        let aliases = self.aliases.len();
        self.aliases.retain(|_, alias| *alias != member);
        if self.aliases.len() != aliases {
            self.reconcile();
        }
    }

    /// Makes all tasks that are backing off retry at once.
    pub(super) fn retry_now(&self) {
        self.context.retry_now.notify_waiters();
    }

    /// Starts a connection task for each new address, and stops the tasks of addresses that are no longer needed.
    fn reconcile(&mut self) {
        let wanted = self.seeds.iter().chain(&self.members);
        let wanted = wanted.filter(|address| !self.aliases.contains_key(*address));
        let wanted: BTreeSet<QueenAddress> = wanted.take(MAX_ADDRESSES).cloned().collect();
        self.open.retain(|address, _| wanted.contains(address));
        for address in wanted {
            let context = &self.context;
            self.open
                .entry(address)
                .or_insert_with_key(|address| Connector::open(address.clone(), Arc::clone(context)));
        }
    }
}
