//! Parses API responses and metrics into the types of the history, for both real and simulated queens.

use antfarm_client::{Answer, ClientError};
use serde_json::Value;

use super::record::{ForagerSeen, GraphShown, QueenStatus, What};

impl What {
    /// The record that ends an operation. `life` is `None` if the queen has restarted since the request.
    pub(crate) fn of_response(op: u64, life: Option<u32>, response: &Result<Answer, ClientError>) -> Self {
        match response {
            Ok(answer) => {
                let graph = answer.json::<Value>().ok().as_ref().and_then(GraphShown::read);
                Self::Ok { op, status: answer.status.as_u16(), index: answer.index.unwrap_or(0), life, graph }
            }
            Err(ClientError::Refused(problem)) if problem.status < 500 => {
                Self::Fail { op, status: problem.status, index: 0, problem: problem.kind().to_owned() }
            }
            Err(error) => Self::Info { op, why: error.to_string() },
        }
    }
}

impl GraphShown {
    /// Parses a response body that describes one graph.
    pub(crate) fn read(body: &Value) -> Option<Self> {
        Some(Self {
            id: body["id"].as_str()?.to_owned(),
            number: body["number"].as_u64()?,
            digest: body["digest"].as_str()?.to_owned(),
            state: body["state"].as_str()?.to_owned(),
            finished: !body["finished_at"].is_null(),
        })
    }
}

impl ForagerSeen {
    /// Parses one page of the forager list.
    pub(crate) fn read_all(page: &Value) -> Vec<Self> {
        let number = |value: &Value| u32::try_from(value.as_u64().unwrap_or(0)).unwrap_or(u32::MAX);
        let read = |one: &Value| {
            let open = &one["open_attempts"];
            Self {
                name: one["name"].as_str().unwrap_or_default().to_owned(),
                state: one["state"].as_str().unwrap_or_default().to_owned(),
                slots: number(&one["slots"]),
                prefetch: number(&one["prefetch"]),
                open: number(&open["cpu"]) + number(&open["io"]) + number(&open["model"]),
                open_model: number(&open["model"]),
            }
        };
        page["foragers"].as_array().into_iter().flatten().map(read).collect()
    }
}

impl QueenStatus {
    /// Parses a queen's epoch and leadership from its metrics.
    pub(crate) fn read(queen: u16, life: u32, metrics: &str) -> Option<Self> {
        let (epoch, leads) = (metric(metrics, "antfarm_epoch")?, metric(metrics, "antfarm_is_leader")? > 0);
        Some(Self { queen, life, epoch, leads })
    }
}

/// The value of a metric without labels, if it is an integer.
pub(crate) fn metric(metrics: &str, name: &str) -> Option<u64> {
    let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.and_then(|value| value.parse().ok())
}
