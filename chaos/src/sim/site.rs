//! An operator's access to a simulated run.

use antfarm_client::{Answer, Client, ClientError};
use tokio::sync::watch;

use super::chronicle::Pen;
use super::client::decide_all_in;
use super::field::{Field, PATIENCE, ask_for};
use crate::history::{Call, What};
use crate::random::Random;
use crate::work::Site;

pub(super) struct SimulatedSite {
    field: Field,
    pen: Pen,
}

impl SimulatedSite {
    pub(super) fn new(field: &Field, name: String) -> Self {
        Self { field: field.clone(), pen: field.chronicle.pen(name) }
    }
}

impl Site for SimulatedSite {
    fn client(&self) -> Client {
        self.field.client(&self.field.queen_ids(), PATIENCE)
    }

    fn has_work(&self) -> bool {
        self.field.has_work()
    }

    fn is_open(&self) -> bool {
        self.field.is_open()
    }

    fn begin_work(&self) -> watch::Receiver<()> {
        self.field.begin_work()
    }

    fn wall_ms(&self) -> u64 {
        self.field.time.wall_ms()
    }

    fn write(&mut self, what: What) {
        self.pen.write(what);
    }

    async fn call(&mut self, call: &Call, random: &mut Random) -> Result<Answer, ClientError> {
        let queen = self.field.any_queen(random);
        let client = self.field.client(&[queen], PATIENCE);
        self.field.exchange(&mut self.pen, queen, call, client.ask(&ask_for(call))).await
    }

    async fn decide_all_in(&mut self, graph: &str, random: &mut Random) {
        let queen = self.field.any_queen(random);
        decide_all_in(&self.field, &mut self.pen, queen, graph, random).await;
    }
}
