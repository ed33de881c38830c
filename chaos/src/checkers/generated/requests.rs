//! Models the clients of a generated history. Requests overlap, and can time out or take effect late.

use super::World;
use super::graphs::spec;
use crate::history::{Call, GraphShown, What};

/// The percentage of requests that are delayed past their timeout, and of responses that are lost.
const LOST_PERCENT: u64 = 12;

/// The chance in percent, at each step of a client, that one of its timed-out requests takes effect.
const LATE_PERCENT: u64 = 20;

/// The number of distinct graph ids. It is small so that clients often operate on the same graph.
const MAX_GRAPHS: u64 = 4;

/// A client with at most one pending request.
#[derive(Debug)]
pub(super) struct Client {
    name: String,
    request: Option<Request>,
    /// The requests that timed out and have not taken effect yet.
    timed_out: Vec<Call>,
}

#[derive(Debug)]
struct Request {
    op: u64,
    queen: u16,
    call: Call,
    answer: Option<Answer>,
}

#[derive(Debug)]
enum Answer {
    Shown { status: u16, index: u64, graph: GraphShown },
    Refused { status: u16 },
}

impl Client {
    pub(super) fn new(number: usize) -> Self {
        Self { name: format!("client-{number}"), request: None, timed_out: Vec::new() }
    }
}

impl World {
    /// Advances a random client by one step.
    pub(super) fn step_client(&mut self) {
        let Some(client) = self.random.pick(self.clients.len()) else { return };
        if self.random.percent(LATE_PERCENT) && !self.clients[client].timed_out.is_empty() {
            let call = self.clients[client].timed_out.remove(0);
            self.execute(&call, 1);
        }
        match self.clients[client].request.take() {
            None => self.send_request(client),
            Some(request) if request.answer.is_none() && !self.random.percent(LOST_PERCENT) => {
                let answer = Some(self.execute(&request.call, request.queen));
                self.clients[client].request = Some(Request { answer, ..request });
            }
            Some(request) => self.answer(client, request),
        }
    }

    fn send_request(&mut self, client: usize) {
        let made = self.work.graphs.len() as u64;
        let number = usize::try_from(self.random.below((made + 2).min(MAX_GRAPHS))).unwrap_or(0);
        let graph = format!("g{number}");
        let call = match self.random.below(10) {
            0..4 => Call::Submit { graph: spec(number) },
            4 if self.work.find(&graph).is_some() => Call::Conflict { graph },
            4 | 5 => Call::Cancel { graph },
            6 | 7 => Call::Read { graph, stale: false },
            _ => Call::Read { graph, stale: true },
        };
        self.ops += 1;
        // A client sends all stale reads to one queen, so that they form a session that must be monotonic.
        let is_stale = matches!(call, Call::Read { stale: true, .. });
        let queen = if is_stale { u16::try_from(client).unwrap_or(0) % super::QUEENS + 1 } else { self.any_queen() };
        let op = self.ops;
        let by = self.clients[client].name.clone();
        self.write(&by, What::Invoke { op, queen, call: call.clone() });
        self.clients[client].request = Some(Request { op, queen, call, answer: None });
    }

    /// Executes a request at a queen, and returns the response.
    fn execute(&mut self, call: &Call, queen: u16) -> Answer {
        let id = match call {
            Call::Submit { graph } => &graph.id,
            Call::Conflict { graph } | Call::Cancel { graph } | Call::Read { graph, .. } => graph,
            Call::SubmitWorkflow { .. }
            | Call::Retry { .. }
            | Call::Decide { .. }
            | Call::CancelWith { .. }
            | Call::Answer { .. } => {
                return Answer::Refused { status: 404 };
            }
        };
        let found = self.work.find(id);
        let (status, index) = match (call, found) {
            (Call::Submit { .. }, None) => (201, self.create_graph(id[1..].parse().expect("ids are numbered"))),
            (Call::Conflict { .. }, Some(_)) => return Answer::Refused { status: 409 },
            (Call::Cancel { .. }, Some(place)) if !self.cancel(place) => return Answer::Refused { status: 409 },
            (Call::Read { stale: true, .. }, _) => (200, self.applied[Self::place(queen)]),
            _ => (200, self.index()),
        };
        let graph = self.work.find(id).and_then(|place| self.work.graphs[place].shown(index));
        graph.map_or(Answer::Refused { status: 404 }, |graph| Answer::Shown { status, index, graph })
    }

    fn answer(&mut self, client: usize, request: Request) {
        let Request { op, call, answer, .. } = request;
        let was_executed = answer.is_some();
        let what = match answer.filter(|_| !self.random.percent(LOST_PERCENT)) {
            Some(Answer::Shown { status, index, graph }) => {
                What::Ok { op, status, index, life: Some(1), graph: Some(graph) }
            }
            Some(Answer::Refused { status }) => What::Fail { op, status, index: 0, problem: "no".into() },
            None => {
                self.clients[client].timed_out.extend((!was_executed).then_some(call));
                What::Info { op, why: "no answer".into() }
            }
        };
        let by = self.clients[client].name.clone();
        self.write(&by, what);
    }
}
