//! Runs the operators of workflows and schedules against real queens, and a client that submits graphs with limits.

use std::thread::{self, Scope};
use std::time::Duration;

use antfarm_client::{Answer, Ask, Client, ClientError};
use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use antfarm_model::Overlap;
use serde_json::Value;
use tokio::sync::watch;

use super::client::submit;
use super::decider::decide_all_in;
use crate::history::{Call, GraphShown, RecordWriter, What};
use crate::random::Random;
use crate::real::harness::{Harness, TIMEOUT};
use crate::work::{OperatorContext, ScheduleOperator, WorkflowOperator, limits, request};

const WORKFLOW_OPERATORS: u64 = 3;

/// The longest pause between two graphs with limits. On average, the graphs need about half of what the limits allow.
const MAX_PAUSE_MS: u64 = 4_000;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts each operator on its own thread and runtime, because decisions use a blocking client.
pub(in crate::real) fn start_operators<'scope>(
    threads: &'scope Scope<'scope, '_>,
    harness: &'scope Harness<'_>,
    seed: u64,
) {
    let mut random = Random::new(seed ^ 0xf10e);
    let context = move |name| RealContext { harness, records: harness.recorder.writer(name) };
    for number in 1..=WORKFLOW_OPERATORS {
        let (context, seed) = (context(format!("operator-{number}")), random.next());
        threads.spawn(move || block_on(async { WorkflowOperator::new(context, seed).work(number, 0).await }));
    }
    for (overlap, _) in Overlap::NAMED {
        let (context, mut random) = (context(format!("scheduler-{overlap}")), Random::new(random.next()));
        threads.spawn(move || block_on(async { ScheduleOperator::new(context, overlap, &mut random).work().await }));
    }
    let context = context("client-limits".to_owned());
    threads.spawn(move || submit_limited(context, random));
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts").block_on(future)
}

fn submit_limited(mut context: RealContext<'_>, mut random: Random) {
    let harness = context.harness;
    for manifest in limits::manifests() {
        let tool = serde_json::from_value(manifest).expect("it is a manifest");
        while harness.has_work() && block_on(async { context.client().define_tool(&tool).await }).is_err() {
            thread::sleep(POLL_INTERVAL);
        }
    }
    for number in (1..=u64::MAX).take_while(|_| harness.has_work()) {
        let graph = limits::graph(format!("limited-{number}"), &mut random);
        harness.submitted().graphs.push(graph.clone());
        let working = context.begin_work();
        submit(harness, &mut context.records, harness.any_queen(&mut random), &graph);
        drop(working);
        thread::sleep(Duration::from_millis(random.below(MAX_PAUSE_MS)));
    }
}

struct RealContext<'a> {
    harness: &'a Harness<'a>,
    records: RecordWriter<'a>,
}

impl RealContext<'_> {
    fn client_of(&self, queens: impl IntoIterator<Item = u16>) -> Client {
        let servers: Vec<String> = queens.into_iter().map(|queen| self.harness.cluster.http(queen).url()).collect();
        let (env, net) = (Env::new(SystemEnvironment::current()), Net::new(TcpNetwork));
        Client::new(env, net, &servers, None, TIMEOUT).expect("these are addresses")
    }
}

impl OperatorContext for RealContext<'_> {
    /// A client for all queens, including the spares, because they may replace the initial members.
    fn client(&self) -> Client {
        self.client_of(self.harness.cluster.all_queens())
    }

    fn has_work(&self) -> bool {
        self.harness.has_work()
    }

    fn is_open(&self) -> bool {
        self.harness.is_open()
    }

    fn begin_work(&self) -> watch::Receiver<()> {
        self.harness.working.subscribe()
    }

    fn wall_ms(&self) -> u64 {
        super::wall_ms()
    }

    fn write(&mut self, what: What) {
        self.records.write(what);
    }

    async fn call(&mut self, call: &Call, random: &mut Random) -> Result<Answer, ClientError> {
        let (cluster, queen) = (self.harness.cluster, self.harness.any_queen(random));
        let ask = match request(call, &cluster.ledger) {
            (path, Some(body)) => Ask::post(path, body.to_string(), "application/json"),
            (path, None) => Ask::read(path),
        };
        let life = cluster.start_count(queen);
        let op = self.harness.invoke(&mut self.records, queen, call);
        let response = self.client_of([queen]).ask(&ask).await;
        self.records.write(match &response {
            Ok(answer) => {
                let graph = answer.json::<Value>().ok().as_ref().and_then(GraphShown::read);
                let life = Some(life).filter(|life| *life == cluster.start_count(queen));
                What::Ok { op, status: answer.status.as_u16(), index: answer.index.unwrap_or(0), life, graph }
            }
            Err(ClientError::Refused(problem)) if problem.status < 500 => {
                What::Fail { op, status: problem.status, index: 0, problem: problem.kind().to_owned() }
            }
            Err(error) => What::Info { op, why: error.to_string() },
        });
        response
    }

    async fn decide_all_in(&mut self, graph: &str, random: &mut Random) {
        decide_all_in(self.harness, &mut self.records, self.harness.any_queen(random), graph, random);
    }
}
