//! The connection to the cluster: decides which messages the forager accepts, and sends its hellos and heartbeats.

mod binding;
mod identity;

use std::cmp::Ordering;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{CostClass, Epoch, Incarnation, Name};
use antfarm_planted::{Bug, planted};
use antfarm_protocol::session::ToForager;
use antfarm_protocol::{AttemptRef, ClassSlots, Goodbye, Heartbeat, Hello, Load, Welcome};
use antfarm_storage::StorageError;
use tokio::sync::mpsc;

use super::sessions::Sessions;
use super::table::AttemptTable;
use crate::binding_file::BindingFile;
use crate::cluster_identity::ClusterIdentity;
use crate::config::{ForagerConfig, QueenAddress};
use crate::epoch_file::EpochFile;
use crate::journal::Registration;
use crate::keeper::KeeperKind;
use crate::session::{self, Event, Outgoing, SessionNo};
use binding::Binding;
pub(crate) use identity::Identity;

/// The heartbeat interval until a queen has announced one.
const INITIAL_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// The bounds to which a queen's announced heartbeat interval is clamped, in milliseconds.
const MIN_HEARTBEAT_MS: u64 = 10;
const MAX_HEARTBEAT_MS: u64 = 10_000;

pub(crate) struct Cluster {
    env: Env,
    config: Arc<ForagerConfig>,
    tools: Vec<Name>,
    keeper_kind: KeeperKind,
    sessions: Sessions,
    binding: Binding,
    epoch: EpochFile,
    identity: Identity,
    heartbeat_interval: Duration,
    /// When the last heartbeat was sent, on the monotonic clock.
    last_heartbeat_at: Duration,
    stale_messages: u64,
    /// The highest epoch in which an assignment was received.
    assignment_epoch: Epoch,
}

impl Cluster {
    /// Starts connecting to the configured queens.
    pub(crate) fn connect(
        context: session::Context,
        config: Arc<ForagerConfig>,
        tools: Vec<Name>,
        keeper_kind: KeeperKind,
        binding: BindingFile,
        epoch: EpochFile,
        identity: Identity,
    ) -> Self {
        Self {
            env: context.env.clone(),
            last_heartbeat_at: context.env.monotonic(),
            sessions: Sessions::connect(context, config.queens.clone()),
            config,
            tools,
            keeper_kind,
            binding: Binding::new(binding),
            epoch,
            identity,
            heartbeat_interval: INITIAL_HEARTBEAT_INTERVAL,
            stale_messages: 0,
            assignment_epoch: Epoch(0),
        }
    }

    pub(super) fn sessions(&mut self) -> &mut Sessions {
        &mut self.sessions
    }

    /// The highest epoch seen so far.
    pub(super) fn epoch(&self) -> Epoch {
        self.epoch.seen()
    }

    pub(super) fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Whether a leader may be registering this process. Every session begins with a hello.
    pub(super) fn awaits_incarnation(&self) -> bool {
        self.identity.incarnation().is_none() && self.sessions.len() > 0
    }

    pub(super) fn stale_messages(&self) -> u64 {
        self.stale_messages
    }

    /// The unique id of the cluster that the forager is bound to.
    pub(super) fn bound_uid(&self) -> Option<&Name> {
        self.binding.cluster_uid()
    }

    /// The number that all fences of a restored cluster exceed, or 0.
    pub(super) fn restore_base(&self) -> u64 {
        self.binding.restore_base()
    }

    /// Whether an attempt was assigned by the cluster that the current one was restored from.
    pub(super) fn precedes_restore(&self, attempt: &AttemptRef) -> bool {
        attempt.fence.0 < self.restore_base()
    }

    /// Adds a new session, unless its queen belongs to another cluster. Returns whether it was added.
    pub(super) fn admit(
        &mut self,
        session: SessionNo,
        address: QueenAddress,
        cluster: ClusterIdentity,
        outgoing: Outgoing,
    ) -> bool {
        let is_admitted = self.binding.admits(&cluster, &self.config, self.epoch());
        if is_admitted {
            self.sessions.insert(session, address, cluster, outgoing);
        } else {
            if let Some(uid) = cluster.uid.clone().filter(|_| cluster.name == self.binding.cluster_name()) {
                self.sessions.report_refusal(uid);
            }
            self.binding.log_refusal(address, cluster, &self.config, self.epoch(), self.env.monotonic());
        }
        is_admitted
    }

    /// Checks a message's epoch and incarnation, and returns whether to handle it. A higher epoch is persisted first.
    pub(super) fn check_message(&mut self, session: SessionNo, message: &ToForager) -> Result<bool, StorageError> {
        if !self.sessions.record_answer(session) {
            return Ok(false);
        }
        if let Some(epoch) = message.epoch() {
            self.binding.bind(session, &mut self.sessions)?;
            match epoch.cmp(&self.epoch()) {
                Ordering::Less if !planted(Bug::LowerEpochHeard) => {
                    self.stale_messages += 1;
                    // Drills read this record, with its `kind`.
                    tracing::warn!(kind = message.type_name(), %epoch, seen = %self.epoch(), "rejected a message with a stale epoch");
                    return Ok(false);
                }
                Ordering::Less | Ordering::Equal => {}
                Ordering::Greater => {
                    tracing::info!(%epoch, "new leader");
                    self.epoch.raise(epoch)?;
                    tracing::debug!(%epoch, "epoch persisted");
                }
            }
            self.sessions.follow(session);
        }
        let (addressee, own) = (message.addressee(), self.identity.incarnation());
        if addressee.is_some() && addressee != own {
            self.stale_messages += 1;
            tracing::warn!(kind = message.type_name(), ?addressee, ?own, "ignored a message for another incarnation");
            return Ok(false);
        }
        Ok(true)
    }

    /// Logs the first assignment of each epoch, which marks the end of a failover for this forager.
    pub(super) fn log_assignment(&mut self, epoch: Epoch) {
        tracing::trace!(target: "antfarm_assignments", %epoch, "assignment accepted"); // read by drills
        if epoch > self.assignment_epoch {
            self.assignment_epoch = epoch;
            tracing::info!(%epoch, "first assignment from this leader");
        }
    }

    /// Applies the member list and settings in a queen's welcome. Returns the sender's epoch if it is the leader.
    pub(super) fn learn_from_welcome(&mut self, session: SessionNo, welcome: &Welcome) -> Option<Epoch> {
        self.sessions.welcomed(session, welcome);
        // A follower's settings may be out of date.
        if welcome.leading || self.sessions.leader().is_none() {
            self.heartbeat_interval =
                Duration::from_millis(welcome.heartbeat_ms.clamp(MIN_HEARTBEAT_MS, MAX_HEARTBEAT_MS));
        }
        self.sessions.learn_members(&welcome.members, welcome.leading);
        let epoch = welcome.epoch.filter(|_| welcome.leading);
        if epoch.is_none() {
            self.sessions.unfollow(session);
            if let Some(leader) = welcome.leader {
                self.sessions.reconnect_to(leader);
            }
        }
        epoch
    }

    /// Adopts the incarnation that a leader assigned. If it is new, returns the registration to journal.
    pub(super) fn register(&mut self, incarnation: Incarnation) -> Option<Registration> {
        let registration = self.identity.register(incarnation)?;
        tracing::info!(forager = %self.config.name, %incarnation, "registered");
        Some(registration)
    }

    /// Sends a hello, which identifies the forager and lists its attempts.
    pub(super) fn send_hello(&mut self, session: SessionNo, table: &AttemptTable, draining: bool) {
        let Self { config, identity, .. } = &*self;
        let launched = |awaits_start| {
            table.running().filter(move |(_, it)| it.awaits_start == awaits_start).map(|(attempt, _)| *attempt)
        };
        let hello = Hello {
            cluster: config.cluster_id.clone().or_else(|| self.binding.cluster_name()),
            name: config.name.clone(),
            process: Some(identity.process()),
            former: identity.former(),
            incarnation: identity.incarnation(),
            epoch_seen: self.epoch(),
            rebooted: identity.rebooted(),
            slots: config.slots,
            class_slots: ClassSlots(CostClass::ALL.map(|class| config.class_slots.get(&class).copied())),
            prefetch: config.prefetch,
            tools: self.tools.clone(),
            draining,
            running: launched(false).collect(),
            unstarted: table.queued_and_staged().chain(launched(true)).collect(),
            ended: table.ended().map(|end| end.attempt).collect(),
        };
        self.sessions.record_hello(session, self.env.boot_time());
        self.sessions.send(session, Box::new(hello));
    }

    pub(super) fn send_hello_to_leader(&mut self, table: &AttemptTable, draining: bool) {
        if let Some(leader) = self.sessions.leader() {
            self.send_hello(leader, table, draining);
        }
    }

    /// Sends a leader a hello, followed by every unconfirmed report.
    pub(super) fn send_state(&mut self, session: SessionNo, table: &AttemptTable, draining: bool) {
        self.send_hello(session, table, draining);
        self.sessions.record_state_sent(session, self.epoch.seen());
        table.ended().for_each(|report| self.sessions.send(session, report.clone()));
    }

    pub(super) fn heartbeat_due_in(&self, monotonic: Duration) -> Duration {
        (self.last_heartbeat_at + self.heartbeat_interval).saturating_sub(monotonic)
    }

    pub(super) fn send_due_heartbeats(&mut self, table: &AttemptTable) {
        let now = self.env.monotonic();
        if self.heartbeat_due_in(now).is_zero() {
            self.last_heartbeat_at = now;
            for session in self.sessions.answered_sessions() {
                self.send_heartbeat(session, table);
            }
        }
    }

    pub(super) fn send_heartbeat(&mut self, session: SessionNo, table: &AttemptTable) {
        let running = u32::try_from(table.running_count()).unwrap_or(u32::MAX);
        let heartbeat = Heartbeat {
            epoch_seen: self.epoch(),
            sequence: self.sessions.next_heartbeat(session, self.env.boot_time()),
            load: Load { running, load_average_percent: self.keeper_kind.load_average_percent() },
            running_digest: table.digest(),
        };
        self.sessions.send(session, heartbeat);
    }

    /// Makes every session send a `forager.goodbye` message, which gives up the lease, when it closes. The event loop
    /// must not run another iteration afterwards.
    pub(super) fn prepare_goodbye(&self, table: &AttemptTable) {
        assert_eq!(table.running_count(), 0, "a goodbye gives up the lease");
        let ended = table.ended().map(|end| end.attempt).collect();
        self.sessions.set_goodbye(Goodbye { name: self.config.name.clone(), process: self.identity.process(), ended });
    }

    /// Sends the queued messages, then closes all sessions.
    pub(super) async fn close(self, events: &mut mpsc::Receiver<Event>) {
        self.sessions.close(events).await;
    }
}
