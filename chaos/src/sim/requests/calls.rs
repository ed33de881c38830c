//! The HTTP requests that change and read each subject, such as a tool or a schedule.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_client::api::{Operation, ProblemType, headers};
use antfarm_client::{Ask, Client, ClientError, Problem};
use antfarm_env::Net;
use antfarm_model::{DrillId, FeatureLevel, StoreMarker, TokenHash};
use antfarm_scheduler::State;
use anyhow::{Context as _, bail};
use serde_json::{Value as Json, json};
use tokio::time::{Instant, sleep};

use super::super::harness::{Harness, TIMEOUT, http};
use super::super::plan::Plan;
use super::super::tokens;
use super::Conditions;
use super::model::{Change, Phase, Subject, Value};
use super::relay::{Relay, exchange};
use super::search::Outcome;
use crate::random::Random;

const JSON: &str = "application/json";

/// The id of a Raft learner that never runs. The ports in its addresses encode the number of the change that set them.
const MEMBER: u64 = 99;
const PORT_BASE: u32 = 9_000;

/// The unique id of another cluster, which has one object in the store.
const INHERITED: &str = "0123456789abcdef0123456789abcdef";

/// The day of the schedule `continued` that has a run, and the graph of that run.
const CONTINUED_DAY: &str = "2001-01-15";
const CONTINUED_GRAPH: &str = "continued-20010115T120000Z";

/// The interval between looks at the marker. An adoption takes longer, because it first writes to the store.
const MARKER_POLL: Duration = Duration::from_millis(2);

/// How long a read is retried, across any number of failovers.
const READ_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) struct Calls<'a> {
    harness: &'a Harness,
    /// The client for reads, which bypass the relay.
    direct: Client,
    relay: Net,
    duplicates: bool,
    secret: Option<&'static str>,
    /// The fence of the attempt that needs a decision.
    fence: u64,
    /// The markers of the store, in the order in which they were committed.
    markers: Arc<Mutex<Vec<StoreMarker>>>,
}

impl<'a> Calls<'a> {
    /// Cuts the power of the second forager while it runs an irrevocable program, which leaves a node that needs a
    /// decision.
    pub(super) async fn prepare(harness: &'a Harness, plan: &Plan, conditions: Conditions) -> anyhow::Result<Self> {
        let Conditions { duplicates, level, .. } = conditions;
        let relay = Net::new(Relay::new(harness.env.clone(), harness.net.clone(), plan.seed, duplicates));
        let direct = harness.client(&harness.queen_ids(), TIMEOUT);
        for (name, effects) in [("endless", "irrevocable"), ("nowhere", "pure")] {
            let tool = json!({"name": name, "cost_class": "io", "effects": effects});
            direct.define_tool(&serde_json::from_value(tool)?).await?;
        }
        for id in ["approved", "rejected"].into_iter().filter(|_| level >= FeatureLevel::V3) {
            let graph = json!({"id": id, "nodes": {"n": {"approval": {"prompt": "Continue?"}}}});
            direct.submit_graph(graph.to_string(), JSON).await?;
        }
        if level >= FeatureLevel::V4 {
            run_one_day(&direct).await?;
        }
        let lost = &harness.foragers()[1];
        let graph = json!({"id": "decided", "nodes": {"n": {"tool": "endless", "pin": lost.name}}});
        direct.submit_graph(graph.to_string(), JSON).await?;
        let deadline = Instant::now() + READ_TIMEOUT;
        for state in ["running", "needs_decision"] {
            while direct.show_node("decided", "n").await?.state != state {
                anyhow::ensure!(Instant::now() < deadline, "the node to decide never became {state}");
                sleep(Duration::from_millis(100)).await;
            }
            lost.cut_power();
        }
        let fence =
            direct.list_attempts("decided", "n").await?.attempts.last().context("the node has no attempt")?.fence;
        harness.files.iter().for_each(|files| files.store.insert(&format!("{INHERITED}/graphs/1/logs/0-0-1")));
        let markers = Arc::default();
        harness.clients.spawn(Box::pin(watch_markers(harness.clone(), Arc::clone(&markers))));
        Ok(Self { harness, direct, relay, duplicates, secret: tokens::secret(plan), fence, markers })
    }

    /// Sends the change in one of three ways: through Antfarm's client library, through that library with the caller's
    /// own idempotency key, or as one plain request without a key.
    pub(super) async fn change(&self, change: Change, random: &mut Random) -> Outcome {
        let (mut ask, first, style) = (self.request(change), self.harness.any_queen(random), random.below(4));
        let result = if style == 0 {
            self.send_once(first, &ask).await
        } else {
            ask.headers.extend((style == 1).then(|| (headers::IDEMPOTENCY_KEY, random.next().to_string())));
            let servers: Vec<_> =
                self.harness.queens_from(first).map(|queen| format!("http://{}", http(queen))).collect();
            let client = Client::new(
                self.harness.env.clone(),
                self.relay.clone(),
                &servers,
                self.secret.map(str::to_owned),
                TIMEOUT,
            );
            client.expect("these are addresses").ask(&ask).await.map(drop)
        };
        let not_applied = match result {
            Ok(()) => return Outcome::Done,
            Err(ClientError::Refused(problem)) => {
                let kind = problem.problem_type();
                if kind.is_conclusive() {
                    return if kind == ProblemType::RequestApplied { Outcome::Done } else { Outcome::Refused };
                }
                !matches!(kind, ProblemType::OutcomeUnknown | ProblemType::RequestExpired)
                    && !problem.detail.contains(Problem::MAY_TAKE_EFFECT)
            }
            Err(error) => matches!(error, ClientError::NoLeader(_)),
        };
        // Despite the error, the change can still take effect if the request may have a duplicate, or if it is a
        // leadership transfer, which can complete after its timeout. An interrupted prune has deleted some objects.
        let is_atomic = !matches!(change.operation, Operation::TransferLeadership | Operation::PruneStore);
        let is_certain = !self.duplicates && is_atomic;
        if not_applied && is_certain { Outcome::NotApplied } else { Outcome::Unknown }
    }

    async fn send_once(&self, queen: u16, ask: &Ask) -> Result<(), ClientError> {
        let stream =
            self.relay.connect(&http(queen)).await.map_err(|error| ClientError::NoLeader(error.to_string()))?;
        let body = ask.body.as_ref().map_or_default(|(body, _)| String::from_utf8_lossy(body));
        let Ask { method, path, .. } = ask;
        let token = self.secret.map_or_default(|secret| format!("authorization: Bearer {secret}\r\n"));
        let request = format!("{method} {path} HTTP/1.1\r\n{token}content-length: {}\r\n\r\n{body}", body.len());
        let response = exchange(stream, &request).await.unwrap_or_default();
        let response = String::from_utf8_lossy(&response);
        if response.starts_with("HTTP/1.1 2") {
            return Ok(());
        }
        let problem = response.split_once("\r\n\r\n").and_then(|(_, body)| serde_json::from_str(body).ok());
        Err(problem.map_or_else(|| ClientError::OutcomeUnknown(response.to_string()), ClientError::Refused))
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the other routes have the default name and no body")]
    fn request(&self, change: Change) -> Ask {
        use Operation as O;
        let Change { operation, number, seen } = change;
        let graph = |args: u32| json!({"id": "subject", "nodes": {"n": {"tool": "nowhere", "args": args}}});
        let address = |offset| format!("nowhere:{}", PORT_BASE + offset + number);
        let body = match operation {
            O::PutTool => json!({"cost_class": "io", "retries": number}),
            O::PutSchedule => json!({"cron": "0 12 15 * *", "overlap": "allow", "graph": graph(number)}),
            O::BackfillSchedule => {
                let day = format!("{}-01-15", 1980 + number);
                json!({"from": day, "to": day})
            }
            O::SubmitGraph => graph(0),
            O::SubmitBatch => {
                let ids = [format!("batch-{number}"), format!("batch-after-{}", seen.count)];
                json!({"graphs": ids.map(|id| json!({"id": id, "nodes": graph(number)["nodes"]}))})
            }
            O::RetryGraph => json!({"run": change.run()}),
            O::StartRun => {
                let path = format!("/v1/graphs/{CONTINUED_GRAPH}/runs?run={}&from=n", seen.count);
                return Ask::change(operation.method(), path);
            }
            O::RerunSchedule => {
                json!({"from": CONTINUED_DAY, "to": CONTINUED_DAY, "options": {"run": seen.count, "from": ["n"]}})
            }
            O::DecideNode => json!({"verdict": "succeed", "fence": self.fence, "result": number}),
            O::ApproveNode | O::RejectNode => json!({"why": number.to_string()}),
            O::CreateToken => json!({"role": "read", "sha256": TokenHash::of(&number.to_le_bytes()).to_string()}),
            O::PutMember => json!({"id": MEMBER, "http": address(0), "raft": address(100)}),
            O::MoveMember => json!({"http": address(0), "raft": address(100)}),
            O::PutDrill => json!({"plan": number.to_string()}),
            O::EndDrill => json!({"state": "passed"}),
            O::TransferLeadership => json!({"to": change.queen()}),
            O::PruneStore => json!({"force": true}),
            _ => json!({}),
        };
        let name = match operation {
            O::DecideNode => "decided".to_owned(),
            O::RerunSchedule => "continued".to_owned(),
            O::ApproveNode => "approved".to_owned(),
            O::RejectNode => "rejected".to_owned(),
            O::DrainForager | O::UndrainForager => self.harness.foragers()[0].name.clone(),
            O::RemoveForager => self.harness.foragers()[1].name.clone(),
            O::MoveMember | O::RemoveMember => MEMBER.to_string(),
            O::PutDrill => DrillId(number.into()).to_string(),
            O::EndDrill => DrillId(seen.version.into()).to_string(),
            O::PruneStore => INHERITED.to_owned(),
            _ => "subject".to_owned(),
        };
        let path = operation.path().replace("{id}", &name).replace("{name}", &name).replace("{node}", "n");
        Ask::change(operation.method(), path).with_body(body.to_string(), JSON)
    }

    /// A linearizable read.
    pub(super) async fn read(&self, subject: Subject) -> anyhow::Result<Value> {
        let deadline = Instant::now() + READ_TIMEOUT;
        loop {
            match self.try_read(subject).await {
                Ok(value) => return Ok(value),
                Err(error) if Instant::now() > deadline => return Err(error.context(format!("reading {subject:?}"))),
                Err(_) => sleep(Duration::from_millis(50)).await,
            }
        }
    }

    async fn try_read(&self, subject: Subject) -> anyhow::Result<Value> {
        let forager = |number: usize| format!("/v1/foragers/{}", self.harness.foragers()[number].name);
        let view = match subject {
            Subject::Decision => self.get("/v1/graphs/decided/results").await?,
            Subject::Approved => self.get("/v1/graphs/approved/nodes/n").await?,
            Subject::Rejected => self.get("/v1/graphs/rejected/nodes/n").await?,
            Subject::Drill => self.at_leader("/v1/drill").await?["drill"].take(),
            Subject::Graph => self.get("/v1/graphs/subject").await?,
            Subject::Leader | Subject::Level => self.at_leader("/v1/cluster").await?,
            Subject::LiveForager => self.get(&forager(0)).await?,
            Subject::LostForager => self.get(&forager(1)).await?,
            Subject::Member => find(&self.at_leader("/v1/cluster").await?["members"], "id", &json!(MEMBER)),
            Subject::RevokedName => {
                find(&self.get("/v1/revoked-foragers").await?["revoked"], "name", &json!("subject"))
            }
            Subject::Schedule => self.get("/v1/schedules/subject").await?,
            Subject::Token => {
                let list = self.get("/v1/tokens").await?;
                list["tokens"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter(|token| token["name"] == "subject")
                    .cloned()
                    .collect()
            }
            Subject::Batches => self.get("/v1/graphs?search=batch").await?["graphs"].take(),
            Subject::Continued => self.get(&format!("/v1/graphs/{CONTINUED_GRAPH}")).await?,
            Subject::Tool => self.get("/v1/tools/subject").await?,
            Subject::Store => json!(self.adoptions().await?),
            Subject::Inherited => self.get("/v1/store/inherited").await?,
        };
        if view.is_null() || view == json!([]) { Ok(Value::default()) } else { value(subject, &view) }
    }

    /// How many markers have replaced the first. No route shows the marker, so this reads it from a queen that has just
    /// served a linearizable read.
    async fn adoptions(&self) -> anyhow::Result<usize> {
        let leader = self.harness.leader()?;
        let index = self.direct.ask(&Ask::read("/v1/graphs?limit=1")).await?.index.context("a read has an index")?;
        let current = |state: &State| state.store_marker().filter(|_| state.applied().index.0 >= index);
        let marker = leader.with_queen(|queen, _| queen.read(current)).flatten().context("the queen has no marker")?;
        sleep(2 * MARKER_POLL).await;
        let markers = self.markers.lock().unwrap_or_else(PoisonError::into_inner);
        markers.iter().position(|seen| *seen == marker.first()).context("the marker was missed")
    }

    /// Reads a path. Returns null if the resource does not exist.
    async fn get(&self, path: &str) -> anyhow::Result<Json> {
        match self.direct.ask(&Ask::read(path)).await {
            Err(error) if error.is_not_found() => Ok(Json::Null),
            answer => Ok(answer?.json()?),
        }
    }

    /// Reads `path` directly from the leader, for routes that queens do not forward. A write before the read and
    /// another after it prove that the response was current and committed.
    async fn at_leader(&self, path: &str) -> anyhow::Result<Json> {
        let leader = self.harness.leader()?;
        let client = self.harness.client(&[leader.host.0], TIMEOUT);
        let barrier =
            Ask::change(Operation::PutTool.method(), "/v1/tools/barrier").with_body(r#"{"cost_class":"io"}"#, JSON);
        let (before, first) = (client.leader().await?, client.ask(&barrier).await?);
        let view = client.ask(&Ask::read(path)).await?.json()?;
        let (second, after) = (client.ask(&barrier).await?, client.leader().await?);
        anyhow::ensure!(before == after && first.leader.or(second.leader).is_none(), "the leader changed");
        Ok(view)
    }
}

/// Creates the schedule `continued`, and waits until its run for one past day has finished.
async fn run_one_day(client: &Client) -> anyhow::Result<()> {
    let schedule = json!({"cron": "0 12 15 * *", "overlap": "allow", "graph": {"nodes": {"n": {"tool": "noop"}}}});
    let day = json!({"from": CONTINUED_DAY, "to": CONTINUED_DAY});
    for (route, body) in [(Operation::PutSchedule, schedule), (Operation::BackfillSchedule, day)] {
        let path = route.path().replace("{id}", "continued");
        client.ask(&Ask::change(route.method(), path).with_body(body.to_string(), JSON)).await?;
    }
    let deadline = Instant::now() + READ_TIMEOUT;
    while !client.show_graph(CONTINUED_GRAPH).await.is_ok_and(|graph| graph.finished_at.is_some()) {
        anyhow::ensure!(Instant::now() < deadline, "the scheduled run never finished");
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

/// Lists each marker that a queen applies, without its renewals.
async fn watch_markers(harness: Harness, markers: Arc<Mutex<Vec<StoreMarker>>>) {
    loop {
        for queen in harness.queens() {
            let marker = queen.with_queen(|queen, _| queen.read(State::store_marker)).flatten();
            let mut markers = markers.lock().unwrap_or_else(PoisonError::into_inner);
            let new = marker.map(StoreMarker::first).filter(|marker| !markers.contains(marker));
            markers.extend(new);
        }
        sleep(MARKER_POLL).await;
    }
}

fn find(list: &Json, key: &str, wanted: &Json) -> Json {
    list.as_array().into_iter().flatten().find(|item| item[key] == *wanted).cloned().unwrap_or_default()
}

fn value(subject: Subject, view: &Json) -> anyhow::Result<Value> {
    let number = |value: &Json| {
        value.as_u64().and_then(|it| u32::try_from(it).ok()).with_context(|| format!("unexpected view {view}"))
    };
    let phase = || match view["state"].as_str() {
        Some("running" | "ready") => Ok(Phase::Active),
        Some("paused" | "draining") => Ok(Phase::Paused),
        Some("cancelled" | "passed" | "expired") => Ok(Phase::Ended),
        _ => bail!("unexpected state in {view}"),
    };
    Ok(match subject {
        Subject::Decision if view["results"][0]["result"].is_null() => Value::new(Phase::Paused, 0, 0),
        Subject::Decision => Value::new(Phase::Ended, number(&view["results"][0]["result"])?, 0),
        Subject::Approved | Subject::Rejected => match view["flow"]["approval"]["answer"]["why"].as_str() {
            Some(why) => Value::new(Phase::Ended, why.parse()?, 0),
            None => Value::new(Phase::Paused, 0, 0),
        },
        Subject::Drill => Value::new(phase()?, view["plan"].as_str().unwrap_or_default().parse()?, 0),
        Subject::Graph => Value::new(phase()?, 0, number(&view["run"])?),
        Subject::Continued => Value::new(Phase::Active, 0, number(&view["run"])?),
        Subject::Leader => Value::new(Phase::Active, number(&view["leader"])?, 0),
        Subject::Level => Value::new(Phase::Active, number(&view["feature_level"])?, 0),
        Subject::LiveForager => Value::new(phase()?, 0, 0),
        Subject::Inherited if view["namespaces"][0]["objects"] == 1 => Value::new(Phase::Active, 0, 0),
        Subject::Inherited | Subject::LostForager | Subject::RevokedName => Value::new(Phase::Ended, 0, 0),
        Subject::Member => {
            let port: u32 = view["http"].as_str().unwrap_or_default().trim_start_matches("nowhere:").parse()?;
            Value::new(Phase::Active, port - PORT_BASE, 0)
        }
        Subject::Schedule => {
            let totals = &view["totals"];
            let runs = [&totals["started"], &totals["skipped"], &totals["refused"], &view["queued"]].map(number);
            let phase = if view["paused"] == true { Phase::Paused } else { Phase::Active };
            Value::new(phase, number(&view["graph"]["nodes"]["n"]["args"])?, runs.into_iter().sum::<Result<_, _>>()?)
        }
        Subject::Token => {
            let phase = if find(view, "state", &json!("active")).is_null() { Phase::Ended } else { Phase::Active };
            Value::new(phase, 0, u32::try_from(view.as_array().map_or(0, Vec::len))?)
        }
        Subject::Batches => Value::new(Phase::Active, 0, u32::try_from(view.as_array().map_or(0, Vec::len))?),
        Subject::Tool => Value::new(Phase::Active, number(&view["retries"])?, 0),
        Subject::Store => Value::new(Phase::Active, 0, number(view)?),
    })
}
