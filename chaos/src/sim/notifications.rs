//! L18: each failure is reported at least once, through leader changes and an outage of the receiver.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_client::{Client, Page};
use antfarm_env::{Listener, Stream};
use antfarm_queen::QueenOptions;
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::time::sleep;

use super::features::Features;
use super::harness::Harness;
use super::plan::Plan;
use super::run::{await_ready, run_script};
use super::world::CLIENTS_HOST;
use crate::checkers::Violation;
use crate::random::Random;

const PORT: u16 = 9000;

const FAILURES: usize = 200;
const KILLS: usize = 20;

/// The receiver is down between these kills.
const OUTAGE: std::ops::Range<usize> = 6..12;

/// It exceeds the longest backoff plus the longest pause between messages.
const SETTLING_TIME: Duration = Duration::from_secs(150);

const CLIENT_TIMEOUT: Duration = Duration::from_secs(30);

/// What the receiver has got.
#[derive(Clone, Default)]
struct Inbox(Arc<Mutex<Received>>);

#[derive(Default)]
struct Received {
    is_down: bool,
    /// Each request's id and body, and whether it was accepted.
    requests: Vec<(String, Value, bool)>,
}

pub(super) fn configure_queen(options: &mut QueenOptions) {
    options.add_receiver(&format!("http://{}/hook", CLIENTS_HOST.address(PORT)), &[7; 32]).expect("it is a URL");
}

pub(crate) fn run_seed(seed: u64) -> Result<(), Violation> {
    run(seed, fail_through_faults)
}

fn run(
    seed: u64,
    script: impl AsyncFnOnce(&Harness, &Client, &Inbox, u64) -> anyhow::Result<()>,
) -> Result<(), Violation> {
    let plan = Plan::with_features(seed, Features::default()).only(&[]);
    let finished = run_script(&plan, async |harness, plan, _| {
        let (inbox, listener) = (Inbox::default(), harness.net.listen(&CLIENTS_HOST.address(PORT)).await?);
        harness.clients.spawn(Box::pin(inbox.clone().serve(listener, Random::new(seed))));
        for machine in &harness.machines {
            machine.notifies.store(true, Ordering::Relaxed);
            machine.start();
        }
        await_ready(harness, plan).await?;
        script(harness, &harness.client(&harness.queen_ids(), CLIENT_TIMEOUT), &inbox, seed).await
    });
    finished.map(drop).map_err(|error| Violation::new("L18 each failure is reported", format!("{error:#}")))
}

/// A graph that expires at once, and so needs no forager.
fn failing_graph() -> Value {
    json!({"nodes": {"a": {"tool": "noop", "deadline": "2000-01-01T00:00:00Z"}}})
}

async fn fail_through_faults(harness: &Harness, client: &Client, inbox: &Inbox, seed: u64) -> anyhow::Result<()> {
    let schedule = json!({"every": "1s", "overlap": "allow", "catch_up": "all", "graph": failing_graph()});
    client.put_schedule("nightly", schedule.to_string(), "application/json", None).await?;
    let mut random = Random::new(seed ^ 0x1e77_e500);
    for kill in 0..KILLS {
        inbox.lock().is_down = OUTAGE.contains(&kill);
        sleep(Duration::from_millis(10_000 + random.below(2_000))).await;
        let leader = harness.leader()?;
        if random.percent(50) {
            leader.kill()
        } else {
            leader.cut_power()
        };
        leader.start();
    }
    client.set_schedule_paused("nightly", true).await?;
    sleep(SETTLING_TIME).await;

    let page = Page { limit: Some(Page::MAX_LIMIT), ..Page::default() };
    let failed: BTreeSet<String> = client.list_graphs(&page).await?.graphs.into_iter().map(|graph| graph.id).collect();
    ensure!(failed.len() >= FAILURES, "only {} runs have failed", failed.len());
    let events = inbox.events()?;
    let graphs: Vec<String> = events.iter().filter_map(|event| Some(event["graph"].as_str()?.to_owned())).collect();
    let missing: Vec<_> = failed.iter().filter(|graph| !graphs.contains(graph)).collect();
    ensure!(missing.is_empty(), "nothing was reported about {missing:?}");
    ensure!(graphs.len() == failed.len(), "{} failures had {} ids", failed.len(), graphs.len());
    let changes = events.iter().filter(|event| event["type"] == "schedule.failing").count();
    ensure!(changes == 1, "the schedule was reported as failing {changes} times");
    Ok(())
}

impl Inbox {
    fn lock(&self) -> MutexGuard<'_, Received> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The distinct events of the accepted messages. Fails if two requests with one id differ in their events.
    fn events(&self) -> anyhow::Result<Vec<Value>> {
        let (mut by_message, mut accepted) = (BTreeMap::new(), BTreeMap::new());
        for (id, body, is_accepted) in &self.lock().requests {
            let mut own = body["data"].clone();
            (own["id"], own["type"], own["link"]) = (id.as_str().into(), body["type"].clone(), Value::Null);
            let events = body["data"]["events"].as_array().cloned().unwrap_or_else(|| vec![own]);
            let before = by_message.insert(id.clone(), events.clone());
            ensure!(before.as_ref().is_none_or(|before| *before == events), "{id} was {before:?}, then {events:?}");
            accepted.extend(events.into_iter().filter(|_| *is_accepted).map(|event| (event["id"].to_string(), event)));
        }
        Ok(accepted.into_values().collect())
    }

    async fn serve(self, mut listener: Box<dyn Listener>, mut random: Random) {
        while let Ok((stream, _)) = listener.accept().await {
            // A slow response widens the time in which a leader dies with an unconfirmed message.
            let (inbox, delay) = (self.clone(), Duration::from_millis(random.below(2_000)));
            tokio::spawn(async move { inbox.respond(stream, delay).await });
        }
    }

    /// Fails if the sender has died.
    async fn respond(&self, stream: Stream, delay: Duration) -> anyhow::Result<()> {
        let (mut stream, mut headers, mut line) = (BufReader::new(stream), BTreeMap::new(), String::new());
        while stream.read_line(&mut line).await? > 2 {
            headers.extend(line.trim_end().split_once(": ").map(|(name, value)| (name.to_owned(), value.to_owned())));
            line.clear();
        }
        let mut body = vec![0; headers.get("content-length").context("no length")?.parse()?];
        stream.read_exact(&mut body).await?;
        let is_accepted = !self.lock().is_down;
        let request = (headers.remove("webhook-id").context("no id")?, serde_json::from_slice(&body)?, is_accepted);
        self.lock().requests.push(request);
        sleep(delay).await;
        let status = if is_accepted { "200 OK" } else { "503 Service Unavailable" };
        Ok(stream.write_all(format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").as_bytes()).await?)
    }
}

#[cfg(test)]
mod tests {
    use antfarm_client::api::AlarmName;

    use super::*;

    #[test]
    fn each_of_200_scheduled_failures_is_reported_through_20_leader_kills_and_an_outage_of_the_receiver() {
        run_seed(1).unwrap_or_else(|violation| panic!("{violation}"));
    }

    #[test]
    fn a_late_schedule_is_reported_once_through_leader_kills_but_not_for_its_pause() {
        let script = async |harness: &Harness, client: &Client, inbox: &Inbox, _| {
            let verdicts_after_a_failover = async || {
                let leader = harness.leader()?;
                leader.kill();
                leader.start();
                sleep(SETTLING_TIME).await;
                let mut kinds: Vec<String> =
                    inbox.events()?.iter().filter_map(|it| Some(it["type"].as_str()?.to_owned())).collect();
                kinds.retain(|kind| kind.starts_with("schedule."));
                kinds.sort();
                anyhow::Ok(kinds.join(" "))
            };
            let schedule = json!({"every": "10s", "expect_within": "3m", "graph": failing_graph()});
            client.put_schedule("nightly", schedule.to_string(), "application/json", None).await?;
            ensure!(verdicts_after_a_failover().await? == "schedule.failing", "{:?}", inbox.events());
            client.set_schedule_paused("nightly", true).await?;
            sleep(Duration::from_mins(1)).await;
            client.set_schedule_paused("nightly", false).await?;
            ensure!(verdicts_after_a_failover().await? == "schedule.failing", "{:?}", inbox.events());
            for _ in 0..2 {
                ensure!(verdicts_after_a_failover().await? == "schedule.failing schedule.late", "{:?}", inbox.events());
            }
            Ok(())
        };
        run(4, script).unwrap_or_else(|violation| panic!("{violation}"));
    }

    #[test]
    fn a_queen_without_a_quorum_reports_that_once() {
        let script = async |harness: &Harness, _: &Client, inbox: &Inbox, _| {
            for queen in &harness.queens()[1..] {
                queen.kill();
            }
            sleep(Duration::from_mins(1)).await;
            let events = inbox.events()?;
            ensure!(events.len() == 1 && events[0]["alarm"] == "commit_stalled", "{events:?}");
            Ok(())
        };
        run(2, script).unwrap_or_else(|violation| panic!("{violation}"));
    }

    #[test]
    fn a_dead_receiver_raises_an_alarm_and_later_gets_a_summary_of_what_the_outbox_has_kept() {
        let script = async |harness: &Harness, client: &Client, inbox: &Inbox, _| {
            let has_alarm = || {
                let alarms = harness.queens()[0].with_queen(|queen, _| queen.alarms()).unwrap_or_default();
                alarms.iter().any(|alarm| alarm.name() == AlarmName::NotifyFailing)
            };
            inbox.lock().is_down = true;
            for batch in 0..21 {
                let graph = |number| {
                    let mut graph = failing_graph();
                    graph["id"] = format!("g-{batch}-{number}").into();
                    graph.to_string()
                };
                client.submit_batch(&(0..100).map(graph).collect::<Vec<_>>(), None).await?;
            }
            sleep(Duration::from_secs(40)).await;
            ensure!(has_alarm(), "no alarm was raised");
            inbox.lock().is_down = false;
            sleep(Duration::from_secs(90)).await;
            ensure!(!has_alarm(), "the alarm was not cleared");
            let received = inbox.lock();
            let accepted: Vec<&Value> = received.requests.iter().filter(|it| it.2).map(|it| &it.1["data"]).collect();
            let told = |data: &&Value| {
                data["dropped"].as_u64().unwrap_or(0) + data["counts"]["graph.failed"].as_u64().unwrap_or(0)
            };
            ensure!(
                accepted.len() <= 3 && accepted.iter().map(told).sum::<u64>() == 2_100,
                "{:.2000}",
                format!("{accepted:?}")
            );
            ensure!(accepted.iter().any(|data| data["dropped"].as_u64() > Some(0)), "the outbox has no bound");
            Ok(())
        };
        run(3, script).unwrap_or_else(|violation| panic!("{violation}"));
    }
}
