//! Submits, follows and removes the graphs of one job, as its operator would.

use std::time::{Duration, Instant};

use antfarm_testkit::{Answer, Http};
use anyhow::{Context, bail};
use serde_json::{Value, json};

use super::kinds::{BATCH_GRAPHS, Kind, Route, Size};
use super::supervisor::Supervisor;

/// How often a job is submitted while the cluster has no room or no leader.
const SUBMISSIONS: u32 = 5;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The number of graphs that are cancelled or deleted at once.
const CONCURRENT_CHANGES: usize = 32;

/// One graph, batch or schedule. The ids of its graphs start with its own.
pub(super) struct Job<'a> {
    supervisor: &'a Supervisor,
    kind: &'static Kind,
    pub(super) id: String,
}

/// The cluster's last answer to a submission.
pub(super) enum Admission {
    Accepted,
    /// It includes a missing answer, because a queen may close the connection to refuse a large body unread.
    Refused(String),
}

impl<'a> Job<'a> {
    pub(super) fn new(supervisor: &'a Supervisor, kind: &'static Kind, number: usize) -> Self {
        Self { supervisor, kind, id: format!("job{number}-{}", kind.name) }
    }

    pub(super) fn submit(&self, size: Size) -> anyhow::Result<Admission> {
        let (body, mut reason) = (self.document(size).to_string(), String::new());
        for _ in 0..SUBMISSIONS {
            let http = self.supervisor.retry("a queen that listens", || {
                let http = self.supervisor.cluster.http();
                http.get("/healthz").map(|_| http)
            })?;
            let answer = match self.kind.route {
                Route::Graph => http.post("/v1/graphs", &body),
                Route::Batch => http.post("/v1/batches", &body),
                Route::Schedule => http.put(&format!("/v1/schedules/{}", self.id), &body),
            };
            match answer {
                Ok(Answer { status: 200 | 201, .. }) => return Ok(Admission::Accepted),
                Ok(Answer { status: 413 | 422, body, .. }) => return Ok(Admission::Refused(body)),
                Ok(Answer { status: 409 | 429 | 503 | 507, body, .. }) => reason = body,
                Ok(Answer { status, body, .. }) => bail!("the submission of {} got status {status}: {body}", self.id),
                Err(error) => reason = format!("{error:#}"),
            }
            self.supervisor.pause(POLL_INTERVAL)?;
        }
        Ok(Admission::Refused(reason))
    }

    /// Waits for the job to end, at most until `deadline`, and returns its state.
    pub(super) fn wait(&self, deadline: Instant) -> anyhow::Result<String> {
        loop {
            self.supervisor.pause(POLL_INTERVAL)?;
            let state = self.state()?;
            if state != "running" || Instant::now() >= deadline {
                return Ok(state);
            }
        }
    }

    /// `running`, or how the job's first graph ended.
    pub(super) fn state(&self) -> anyhow::Result<String> {
        let graphs = list(self.supervisor, &self.id)?;
        if self.kind.route == Route::Schedule || graphs.iter().any(|graph| graph["state"] == "running") {
            return Ok("running".to_owned());
        }
        Ok(graphs.first().and_then(|graph| graph["state"].as_str()).unwrap_or("archived").to_owned())
    }

    /// Asks for another run of a failed graph, and returns whether the cluster accepted that.
    pub(super) fn retry(&self) -> bool {
        let answer = self.supervisor.cluster.http().post(&format!("/v1/graphs/{}/retry", self.id), "{}");
        answer.and_then(|answer| answer.ok()).is_ok()
    }

    pub(super) fn cancel(&self) -> anyhow::Result<()> {
        if self.kind.route == Route::Schedule {
            let path = format!("/v1/schedules/{}", self.id);
            change(self.supervisor, &format!("the deletion of {path}"), |http| http.delete(&path))?;
        }
        cancel_graphs(self.supervisor, &self.id)
    }

    pub(super) fn delete(&self) -> anyhow::Result<()> {
        for_each_graph(self.supervisor, &self.id, |path| {
            change(self.supervisor, &format!("the deletion of {path}"), |http| http.delete(path))
        })
    }

    fn document(&self, size: Size) -> Value {
        let graph = |id: &str| json!({"id": id, "on_failure": "continue", "nodes": (self.kind.nodes)(size)});
        match self.kind.route {
            Route::Graph => graph(&self.id),
            Route::Batch => {
                let graphs = (0..BATCH_GRAPHS).map(|number| graph(&format!("{}-{number}", self.id)));
                json!({"graphs": graphs.collect::<Value>()})
            }
            Route::Schedule => {
                let overlap = size.choose("allow", "skip");
                json!({"id": self.id, "every": "1s", "overlap": overlap, "catch_up": "all", "graph": graph(&self.id)})
            }
        }
    }
}

/// The graphs in the state whose id contains `text`.
pub(super) fn list(supervisor: &Supervisor, text: &str) -> anyhow::Result<Vec<Value>> {
    let (mut graphs, mut after) = (Vec::new(), String::new());
    loop {
        let mut page = supervisor.read(&format!("/v1/graphs?search={text}{after}"))?;
        graphs.append(page["graphs"].as_array_mut().context("the list has no graphs")?);
        if page["next"].is_null() {
            return Ok(graphs);
        }
        after = format!("&after={}", page["next"].to_string().trim_matches('"'));
    }
}

/// Cancels the graphs whose id contains `text`.
pub(super) fn cancel_graphs(supervisor: &Supervisor, text: &str) -> anyhow::Result<()> {
    for_each_graph(supervisor, text, |path| {
        change(supervisor, &format!("the cancellation of {path}"), |http| {
            let answer = http.post(&format!("{path}/cancel"), "")?;
            // A graph that has ended by itself cannot be cancelled.
            let has_ended = answer.status == 409 && http.get(path)?.json()?["state"] != "running";
            Ok(if has_ended { Answer { status: 200, ..answer } } else { answer })
        })
    })
}

fn for_each_graph(
    supervisor: &Supervisor,
    text: &str,
    request: impl Fn(&str) -> anyhow::Result<()> + Sync,
) -> anyhow::Result<()> {
    list(supervisor, text)?.chunks(CONCURRENT_CHANGES).try_for_each(|graphs| {
        let paths = graphs.iter().filter_map(|graph| Some(format!("/v1/graphs/{}", graph["id"].as_str()?)));
        supervisor.in_parallel(paths, |path| request(&path))
    })
}

/// Repeats a request until it is accepted or its subject is gone. One refusal for lack of capacity is a failure,
/// because these requests are how an operator makes room.
fn change(supervisor: &Supervisor, what: &str, send: impl Fn(Http) -> anyhow::Result<Answer>) -> anyhow::Result<()> {
    let refusal = supervisor.retry(what, || match send(supervisor.cluster.http())? {
        Answer { status: 200..300 | 404 | 410, .. } => Ok(None),
        Answer { status: 507, body, .. } => Ok(Some(body)),
        Answer { status, body, .. } => bail!("status {status}: {body}"),
    })?;
    refusal.map_or(Ok(()), |body| bail!("{what} was refused: {body}"))
}
