//! Runs the simulator's operators and graphs against real queens, as the run's workload requires.

use std::ops::RangeInclusive;
use std::thread::{self, Scope};
use std::time::Duration;

use antfarm_client::Page;
use antfarm_client::api::PendingKind;
use antfarm_model::Overlap;
use serde_json::Value;

use super::client::submit;
use super::context::RealContext;
use crate::history::{GraphSpec, Workload};
use crate::random::Random;
use crate::real::harness::Harness;
use crate::work::{FlowSetup, OperatorContext, ScheduleOperator, WorkflowOperator, answer, limits, resources};

/// The longest pause between two graphs of one client. On average, those with limits need about half of what the limits
/// allow.
const MAX_PAUSE_MS: u64 = 4_000;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const APPROVER_INTERVAL: Duration = Duration::from_millis(400);

/// The queens require no tokens, because that needs TLS.
const FLOWS: FlowSetup =
    FlowSetup { token: None, has_limits: false, has_resources: false, has_level_4: true, has_payouts: true };

type Operator<'a> = WorkflowOperator<RealContext<'a>>;

/// Starts the operators of the cluster's workload.
pub(in crate::real) fn start_operators<'scope>(
    threads: &'scope Scope<'scope, '_>,
    harness: &'scope Harness<'scope>,
    seed: u64,
) {
    let mut start = Starter { threads, harness, random: Random::new(seed ^ 0xf10e) };
    match harness.cluster.setup.workload {
        Workload::Plain => {}
        Workload::Workflows => {
            start.operators(1..=3, |operator| operator);
            start.schedules();
            start.client("limited", limits::manifests().into(), |id, _, random| limits::graph(id, random));
        }
        Workload::Files => {
            start.operators(1..=3, |operator| operator.with_files().with_revisions(true));
            start.operators(4..=4, |operator| operator.with_flows(FLOWS).with_files().with_revisions(true));
            start.approver();
        }
        Workload::Flows => {
            start.operators(1..=6, |operator| operator.with_flows(FLOWS).with_revisions(true));
            start.approver();
        }
        Workload::Resources => {
            start.operators(1..=1, |operator| operator.with_flows(FlowSetup { has_resources: true, ..FLOWS }));
            start.approver();
            start.client("sized", resources::manifests().into(), |id, _, random| resources::graph(id, false, random));
        }
        Workload::Queue => {
            start.client("pipelined", Vec::new(), |id, number, _| resources::pipelined(id, number % 3 != 0));
        }
    }
}

/// Starts each operator on its own thread and runtime, because decisions use a blocking client.
struct Starter<'scope, 'env> {
    threads: &'scope Scope<'scope, 'env>,
    harness: &'scope Harness<'scope>,
    random: Random,
}

impl<'scope> Starter<'scope, '_> {
    fn spawn(&mut self, name: String, work: impl FnOnce(RealContext<'scope>, Random) + Send + 'scope) {
        let context = RealContext { harness: self.harness, records: self.harness.recorder.writer(name) };
        let random = Random::new(self.random.next());
        self.threads.spawn(move || work(context, random));
    }

    fn operators(&mut self, numbers: RangeInclusive<u64>, configure: fn(Operator<'scope>) -> Operator<'scope>) {
        for number in numbers {
            self.spawn(format!("operator-{number}"), move |context, mut random| {
                block_on(async { configure(WorkflowOperator::new(context, random.next())).work(number, 0).await });
            });
        }
    }

    fn schedules(&mut self) {
        for (overlap, _) in Overlap::NAMED {
            self.spawn(format!("scheduler-{overlap}"), move |context, mut random| {
                block_on(async { ScheduleOperator::new(context, overlap, &mut random).work().await });
            });
        }
    }

    /// Answers pending approvals until the run ends, some of them twice.
    fn approver(&mut self) {
        self.spawn("approver".to_owned(), |mut context, mut random| {
            block_on(async {
                let client = context.client();
                while context.is_open() {
                    let pending = client.pending(None, &Page::default()).await.map(|page| page.pending);
                    for one in pending.iter().flatten().filter(|one| one.kind == PendingKind::Approval) {
                        for _ in 0..=u8::from(random.percent(25)) {
                            let call = answer(&one.graph, &one.id, one.run, true, &mut random);
                            let _ = context.call(&call, &mut random).await; // the checkers judge the response
                        }
                    }
                    tokio::time::sleep(APPROVER_INTERVAL).await;
                }
            });
        });
    }

    /// Defines tools, and then submits the graphs that `draw` makes from an id and its number.
    fn client(&mut self, name: &'static str, manifests: Vec<Value>, draw: fn(String, u64, &mut Random) -> GraphSpec) {
        self.spawn(format!("client-{name}"), move |mut context, mut random| {
            let harness = context.harness;
            for manifest in manifests {
                let tool = serde_json::from_value(manifest).expect("it is a manifest");
                while harness.has_work() && block_on(async { context.client().define_tool(&tool).await }).is_err() {
                    thread::sleep(POLL_INTERVAL);
                }
            }
            for number in (1..=u64::MAX).take_while(|_| harness.has_work()) {
                let graph = draw(format!("{name}-{number}"), number, &mut random);
                harness.submitted().graphs.push(graph.clone());
                let working = context.begin_work();
                submit(harness, &mut context.records, harness.any_queen(&mut random), &graph);
                drop(working);
                thread::sleep(Duration::from_millis(random.below(MAX_PAUSE_MS)));
            }
        });
    }
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts").block_on(future)
}
