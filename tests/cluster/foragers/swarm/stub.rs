//! A stub forager that keeps its attempts running until the test makes it finish them.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::pool::SharedObservations;

/// The state of one session.
#[derive(Debug, Default)]
pub(super) struct SessionState {
    sequence: u64,
    /// The sequence numbers and send times of unacknowledged heartbeats.
    pending_heartbeats: VecDeque<(u64, Instant)>,
    /// The epoch for which the stub last sent a hello in this session.
    hello_epoch: Option<u64>,
    /// Whether this session's queen is the leader and has registered the stub.
    leads: bool,
}

/// A simulated forager with one slot, shared by its sessions with all queens.
#[derive(Debug)]
pub(super) struct Stub {
    id: usize,
    tools: Vec<String>,
    observations: SharedObservations,
    state: RefCell<State>,
}

#[derive(Debug, Default)]
struct State {
    incarnation: Option<u64>,
    epoch_seen: u64,
    lease_until: Option<Instant>,
    /// Whether each running attempt is guarded, keyed by the attempt's JSON.
    running: BTreeMap<String, bool>,
    /// Finished attempts whose results are unacknowledged.
    ended: Vec<Value>,
    finishes: bool,
}

impl Stub {
    pub(super) fn new(id: usize, tools: &[String], observations: SharedObservations) -> Self {
        Self { id, tools: tools.to_vec(), observations, state: RefCell::default() }
    }

    pub(super) fn hello(&self) -> Value {
        let state = self.state.borrow();
        let running: Vec<Value> = state.running.keys().map(|attempt| read(attempt)).collect();
        json!({
            "type": "forager.hello", "name": format!("stub-{}", self.id), "process": self.id,
            "incarnation": state.incarnation, "epoch_seen": state.epoch_seen, "slots": 1, "tools": self.tools,
            "running": running, "ended": state.ended,
        })
    }

    pub(super) fn heartbeat(&self, session: &mut SessionState) -> Value {
        session.sequence += 1;
        session.pending_heartbeats.push_back((session.sequence, Instant::now()));
        self.check_lease();
        let state = self.state.borrow();
        json!({
            "type": "forager.heartbeat", "epoch_seen": state.epoch_seen, "sequence": session.sequence,
            "load": {"running": state.running.len(), "load_average_percent": 0}, "running_digest": 0,
        })
    }

    /// Handles the messages of a frame, and returns the replies.
    pub(super) fn handle_frame(&self, session: &mut SessionState, messages: &[Value]) -> Vec<Value> {
        messages.iter().flat_map(|message| self.handle_message(session, message)).collect()
    }

    fn handle_message(&self, session: &mut SessionState, message: &Value) -> Vec<Value> {
        if let Some(epoch) = message["epoch"].as_u64() {
            let mut state = self.state.borrow_mut();
            if epoch < state.epoch_seen {
                return Vec::new();
            }
            state.epoch_seen = epoch;
        }
        let incarnation = self.state.borrow().incarnation;
        let addressee = message["incarnation"].as_u64();
        match message["type"].as_str().unwrap_or_default() {
            "queen.welcome" => self.welcome(session, message),
            "queen.heartbeat_ack" => {
                self.renew_lease(session, message);
                Vec::new()
            }
            "task.assign" | "task.cancel" if addressee != incarnation => {
                self.record_violation(&format!("addressed to another incarnation than {incarnation:?}: {message}"));
                Vec::new()
            }
            "task.assign" => self.assign(message),
            "task.confirmed" => {
                let confirmed = message["attempts"].as_array().cloned().unwrap_or_default();
                self.state.borrow_mut().ended.retain(|attempt| !confirmed.contains(attempt));
                Vec::new()
            }
            _ => {
                self.record_violation(&message.to_string());
                Vec::new()
            }
        }
    }

    fn welcome(&self, session: &mut SessionState, message: &Value) -> Vec<Value> {
        let Some(epoch) = message["epoch"].as_u64() else {
            session.leads = false;
            return Vec::new();
        };
        let mut replies = Vec::new();
        let registered = message["incarnation"].as_u64();
        if let Some(incarnation) = registered {
            session.leads = true;
            self.state.borrow_mut().incarnation = Some(incarnation);
            self.observations.lock().adopted.insert(self.id, epoch);
        }
        if registered.is_none() || session.hello_epoch != Some(epoch) {
            session.hello_epoch = Some(epoch);
            replies.push(self.hello());
            replies.extend(self.reports());
        }
        if registered.is_some() {
            replies.push(self.heartbeat(session));
            if self.state.borrow().finishes {
                replies.extend(self.end_all()); // there was no leader when the phase changed to `Finish`
            }
        }
        replies
    }

    fn renew_lease(&self, session: &mut SessionState, message: &Value) {
        let sequence = message["sequence"].as_u64().unwrap_or_default();
        while session.pending_heartbeats.front().is_some_and(|(earlier, _)| *earlier < sequence) {
            session.pending_heartbeats.pop_front();
        }
        let Some((_, sent_at)) = session.pending_heartbeats.pop_front_if(|(sent, _)| *sent == sequence) else { return };
        if let Some(lease) = message["lease_ms"].as_u64() {
            let until = Some(sent_at + Duration::from_millis(lease));
            let mut state = self.state.borrow_mut();
            state.lease_until = state.lease_until.max(until);
        }
    }

    fn assign(&self, message: &Value) -> Vec<Value> {
        let attempt = &message["attempt"];
        let mut state = self.state.borrow_mut();
        if state.ended.contains(attempt) {
            return vec![result(attempt)];
        }
        let guarded = message["effects"] == "guarded";
        if state.running.insert(attempt.to_string(), guarded).is_none() {
            let instance = format!("{}/{}/{}", attempt["graph"], attempt["node"], attempt["index"]);
            *self.observations.lock().starts.entry(instance).or_default() += 1;
        }
        let accept = json!({"type": "task.accept", "attempts": [attempt]});
        let finishes = state.finishes;
        drop(state);
        let end = if finishes { self.end_all() } else { Vec::new() };
        std::iter::once(accept).chain(end).collect()
    }

    /// Makes the stub finish all current and future attempts. Returns the results to send, if this session is with the
    /// leader.
    pub(super) fn finish(&self, session: &SessionState) -> Vec<Value> {
        self.state.borrow_mut().finishes = true;
        if session.leads { self.end_all() } else { Vec::new() }
    }

    fn end_all(&self) -> Vec<Value> {
        let mut state = self.state.borrow_mut();
        let ended: Vec<Value> = std::mem::take(&mut state.running).keys().map(|attempt| read(attempt)).collect();
        state.ended.extend(ended.iter().cloned());
        ended.iter().map(result).collect()
    }

    fn reports(&self) -> Vec<Value> {
        self.state.borrow().ended.iter().map(result).collect()
    }

    /// Records a violation if the lease expired during a guarded attempt, which a real forager would have killed.
    fn check_lease(&self) {
        let state = self.state.borrow();
        let is_over = state.lease_until.is_some_and(|until| until < Instant::now());
        if is_over && state.running.values().any(|guarded| *guarded) {
            self.record_violation("its lease is over");
        }
    }

    fn record_violation(&self, what: &str) {
        self.observations.lock().violations.push(format!("stub-{}: {what}", self.id));
    }
}

fn read(attempt: &str) -> Value {
    serde_json::from_str(attempt).expect("it was written from one")
}

fn result(attempt: &Value) -> Value {
    json!({"type": "task.result", "attempt": attempt, "outcome": "succeeded", "result": null})
}
