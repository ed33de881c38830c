//! Random workflows that branch, nest and wait for approvals.

use antfarm_model::OnDeadline;
use serde_json::json;

use super::workflows::{choose, deadline_ms, step};
use crate::history::{Action, Condition, GraphFlow, Items, RESULT_NODE, Step, Tool, When, Workflow};
use crate::random::Random;

/// The features of the cluster that these workflows may use.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "the seed switches each feature on by itself")]
pub(crate) struct FlowSetup {
    /// The name of the operators' token.
    pub(crate) token: Option<&'static str>,
    pub(crate) has_limits: bool,
    pub(crate) has_resources: bool,
    pub(crate) has_level_4: bool,
    /// Whether some workflows have the nodes of [`Draw::payout`].
    pub(crate) has_payouts: bool,
}

pub(super) fn flow(id: String, setup: FlowSetup, random: &mut Random) -> Workflow {
    let has_limits = setup.has_limits && random.percent(50);
    let mut draw = Draw { setup: FlowSetup { has_limits, ..setup }, random };
    let mut steps = vec![draw.program("list", &[])];
    let parts = 1 + draw.random.below(7);
    for (bit, part) in [Draw::items, Draw::branch, Draw::release].into_iter().enumerate() {
        if parts & (1 << bit) != 0 {
            steps.extend(part(&mut draw));
        }
    }
    if draw.random.percent(60) {
        steps.push(draw.note());
    }
    let mut workflow = draw.with_handlers(steps, 70);
    if let Some(clean) = workflow.steps.last_mut().filter(|step| step.when == When::Always) {
        match draw.random.below(5) {
            0 => clean.flow.action = Some(draw.chain()),
            1 => (clean.after, clean.flow.condition) = (vec!["list".into()], Some(Condition::IsNull("list".into()))),
            _ => {}
        }
    }
    if setup.has_payouts && draw.random.percent(40) {
        workflow.steps.extend(draw.payout());
    }
    if setup.has_level_4 {
        // A generator of its own keeps the other draws of recorded seeds.
        vary_joins(&mut workflow, &mut Random::with_name(random.clone().next(), "joins"));
    }
    let max_parallel = has_limits.then(|| choose(&[2, 3], random));
    let near_inputs = setup.has_level_4 && Random::with_name(random.clone().next(), "near").percent(50);
    Workflow { id, flow: Some(GraphFlow { cleans_up: random.percent(50), max_parallel, near_inputs }), ..workflow }
}

/// Gives half of the joins `when: any_succeeded`, and some of those the start of their branch as a second dependency.
fn vary_joins(workflow: &mut Workflow, random: &mut Random) {
    for step in &mut workflow.steps {
        if step.when == When::NoneFailed && random.percent(50) {
            step.when = When::AnySucceeded;
            let start = if step.id == RESULT_NODE { "first" } else { "load" };
            step.after.extend(random.percent(50).then(|| start.to_owned()));
        }
        if let Some(Action::Graph(inner)) = &mut step.flow.action {
            vary_joins(inner, random);
        }
    }
}

struct Draw<'a> {
    setup: FlowSetup,
    random: &'a mut Random,
}

impl Draw<'_> {
    /// A program or a sub-graph for each item, and their sum.
    fn items(&mut self) -> Vec<Step> {
        let items = if self.random.percent(60) { Items::From("list".into()) } else { self.literal(3) };
        let mut each = Step { for_each: Some(items), ..self.effect("each", "list") };
        each.flow.action = self.random.percent(75).then(|| self.pipeline());
        each.flow.condition = match self.random.below(6) {
            0 => Some(self.condition_on("list")),
            1 | 2 => Some(Condition::ItemIsNot(choose(&["a", "b"], self.random).into())),
            _ => None,
        };
        vec![each, self.consumer("sum", "each")]
    }

    /// A chain with an `if`, and its join.
    fn branch(&mut self) -> Vec<Step> {
        let (mut load, mut tell) = (self.effect("load", "list"), self.consumer("tell", "load"));
        load.flow.condition = Some(self.condition_on("list"));
        load.flow.action = self.random.percent(20).then(|| self.chain());
        tell.flow.condition = self.random.percent(20).then(|| Condition::IsNull("load".into()));
        let join = Step { when: When::NoneFailed, ..self.consumer("join", "tell") };
        vec![load, tell, join, self.consumer("last", "join")]
    }

    fn release(&mut self) -> Vec<Step> {
        let lists = [None, None, Some(Items::From("list".into())), Some(self.literal(2))];
        vec![Step { for_each: choose(&lists, self.random), ..self.approval("list") }, self.consumer("ship", "ask")]
    }

    /// An approval of a plan that is made even if `fetch` fails. A retry makes the plan again, and keeps `login`.
    fn payout(&mut self) -> Vec<Step> {
        let fetch = Step { failing_attempts: self.random.percent(60).into(), ..self.program("fetch", &[]) };
        let plan = Step { when: When::Always, ..self.consumer("plan", "fetch") };
        let mut go = Step { id: "go".into(), ..self.approval("login") };
        go.flow.condition = None;
        let send = Step { failing_attempts: self.random.percent(50).into(), ..self.consumer("send", "go") };
        vec![fetch, plan, self.program("login", &["plan"]), go, send]
    }

    /// A single node whose verdict often changes when a retry computes the list again.
    fn note(&mut self) -> Step {
        let mut note = self.program("note", &["list"]);
        note.flow.condition = Some(Condition::HasSeveral("list".into()));
        note
    }

    /// The sub-graph of one item.
    fn pipeline(&mut self) -> Action {
        let mut middle = self.effect("middle", "first");
        match self.random.below(6) {
            0 => middle = self.approval("first"),
            1 => middle.flow.condition = Some(Condition::GivenIsNot("b".into())),
            2 => middle.for_each = Some(Items::From("first".into())),
            3 => (middle.for_each, middle.flow.action) = (Some(self.literal(2)), Some(self.chain())),
            4 => middle.flow.condition = Some(self.condition_on("first")),
            _ => {}
        }
        let when = choose(&[When::Success, When::NoneFailed], self.random);
        let end = Step { when, ..self.consumer(RESULT_NODE, &middle.id) };
        // The item `a` often fails at once, while the other items still have nodes to run.
        let first =
            Step { failing_attempts: choose(&[0, 0, 0, 1, 1, 1, 2], self.random), ..self.program("first", &[]) };
        let steps = vec![first, middle, end];
        Action::Graph(Box::new(self.with_handlers(steps, 30)))
    }

    /// A sub-graph of two programs.
    fn chain(&mut self) -> Action {
        let steps = vec![self.program("first", &[]), self.consumer(RESULT_NODE, "first")];
        Action::Graph(Box::new(self.graph(steps)))
    }

    /// Adds deadlines, and with a chance of `percent` each an alert and a clean-up.
    fn with_handlers(&mut self, mut steps: Vec<Step>, percent: u64) -> Workflow {
        for step in &mut steps {
            step.deadline_ms = self.random.percent(7).then(|| deadline_ms(self.random));
        }
        let ids: Vec<String> = steps.iter().map(|step| step.id.clone()).collect();
        for (id, when) in [("alert", When::Failure), ("clean", When::Always)] {
            if self.random.percent(percent) {
                let after = ids.iter().filter(|_| self.random.percent(20)).cloned().collect();
                steps.push(Step { when, after, ..self.program(id, &[]) });
            }
        }
        self.graph(steps)
    }

    fn graph(&mut self, steps: Vec<Step>) -> Workflow {
        let policies = [OnDeadline::FailGraph, OnDeadline::SkipSuccessors, OnDeadline::Continue];
        let (fail_graph, on_deadline) = (self.random.percent(50), choose(&policies, self.random));
        Workflow { id: String::new(), fail_graph, on_deadline, bundle: None, flow: None, is_listed: false, steps }
    }

    fn approval(&mut self, after: &str) -> Step {
        let mut ask = self.program("ask", &[after]);
        let token = self.setup.token.filter(|_| self.random.percent(60)).map(str::to_owned);
        ask.flow.action = Some(Action::Approval { token });
        ask.flow.optional = self.random.percent(25);
        ask.flow.condition = self.random.percent(20).then(|| self.condition_on(after));
        ask
    }

    /// A node that may be optional, and limited or irrevocable. It is never both, because the ledger cannot show when
    /// a decision frees an irrevocable program's place under a limit.
    fn effect(&mut self, id: &str, after: &str) -> Step {
        let special = if self.setup.has_limits { Tool::Capped } else { Tool::Pay };
        let tool = choose(&[Tool::Work, Tool::Work, special], self.random);
        let input = self.random.percent(50).then(|| after.to_owned());
        let mut step = Step { tool, input, ..self.program(id, &[after]) };
        if self.random.percent(30) {
            (step.flow.optional, step.failing_attempts) = (true, self.random.below(3));
        }
        step
    }

    fn consumer(&mut self, id: &str, input: &str) -> Step {
        Step { input: Some(input.into()), ..self.program(id, &[input]) }
    }

    /// A program that seldom fails, so that most runs reach their last nodes.
    fn program(&mut self, id: &str, after: &[&str]) -> Step {
        Step { failing_attempts: self.random.percent(10).into(), ..step(id, after, self.random) }
    }

    fn condition_on(&mut self, node: &str) -> Condition {
        if self.random.percent(70) { Condition::HasSeveral(node.into()) } else { Condition::StartsWithA(node.into()) }
    }

    /// A list with an item that may fail, and one that never does.
    fn literal(&mut self, count: usize) -> Items {
        let items = ["a", "b"].into_iter().cycle().skip(self.random.percent(50).into());
        Items::Literal(items.take(count).map(|item| json!(item)).collect())
    }
}
