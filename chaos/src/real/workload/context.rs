//! Implements `OperatorContext` for runs of real processes.

use antfarm_client::{Answer, Client, ClientError};
use antfarm_env::{Env, Net, SystemEnvironment, TcpNetwork};
use tokio::sync::watch;

use super::decider::decide_all_in;
use crate::history::{Call, Document, RecordWriter, Revision, What, WorkflowEvent};
use crate::random::Random;
use crate::real::harness::{Harness, TIMEOUT};
use crate::work::files::with_bundle;
use crate::work::{OperatorContext, ask};

pub(super) struct RealContext<'a> {
    pub(super) harness: &'a Harness<'a>,
    pub(super) records: RecordWriter<'a>,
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
        if let What::Workflow { graph, event } = &what
            && let WorkflowEvent::Submitting(spec)
            | WorkflowEvent::Retrying { revision: Some(Revision { spec, .. }), .. } = event
            && spec.bundle.is_some()
        {
            self.harness.with_files().entry(graph.clone()).or_default().push(Document::new(spec));
        }
        self.records.write(what);
    }

    async fn call(&mut self, call: &Call, random: &mut Random) -> Result<Answer, ClientError> {
        let (cluster, queen) = (self.harness.cluster, self.harness.any_queen(random));
        let ask = ask(call, &cluster.ledger);
        let life = cluster.start_count(queen);
        let op = self.harness.invoke(&mut self.records, queen, call);
        let client = self.client_of([queen]);
        let response = with_bundle(&client, call.bundle(), || client.ask(&ask)).await;
        let life = Some(life).filter(|life| *life == cluster.start_count(queen));
        self.records.write(What::of_response(op, life, &response));
        response
    }

    async fn decide_all_in(&mut self, graph: &str, random: &mut Random) {
        decide_all_in(self.harness, &mut self.records, self.harness.any_queen(random), graph, random);
    }
}
