//! Implements `OperatorContext` for simulated runs.

use antfarm_client::{Answer, Client, ClientError};
use tokio::sync::watch;

use super::client::decide_all_in;
use super::collector::RecordWriter;
use super::harness::{Harness, TIMEOUT, http_request};
use crate::history::{Call, What};
use crate::random::Random;
use crate::work::OperatorContext;
use crate::work::files::with_bundle;

pub(super) struct SimulatedContext {
    harness: Harness,
    records: RecordWriter,
}

impl SimulatedContext {
    pub(super) fn new(harness: &Harness, name: String) -> Self {
        Self { harness: harness.clone(), records: harness.collector.writer(name) }
    }
}

impl OperatorContext for SimulatedContext {
    fn client(&self) -> Client {
        self.harness.client(&self.harness.queen_ids(), TIMEOUT)
    }

    fn has_work(&self) -> bool {
        self.harness.has_work()
    }

    fn is_open(&self) -> bool {
        self.harness.is_open()
    }

    fn begin_work(&self) -> watch::Receiver<()> {
        self.harness.begin_work()
    }

    fn wall_ms(&self) -> u64 {
        self.harness.time.wall_ms()
    }

    fn write(&mut self, what: What) {
        self.records.write(what);
    }

    async fn call(&mut self, call: &Call, random: &mut Random) -> Result<Answer, ClientError> {
        let queen = self.harness.any_queen(random);
        let client = self.harness.client(&[queen], TIMEOUT);
        let ask = http_request(call);
        self.harness
            .exchange(&mut self.records, queen, call, with_bundle(&client, call.bundle(), || client.ask(&ask)))
            .await
    }

    async fn decide_all_in(&mut self, graph: &str, random: &mut Random) {
        let queen = self.harness.any_queen(random);
        decide_all_in(&self.harness, &mut self.records, queen, graph, random).await;
    }
}
