//! Starts the operators of workflows that branch and nest, and a client that answers their approvals.

use std::time::Duration;

use antfarm_client::Page;
use antfarm_client::api::PendingKind;
use antfarm_model::{TokenHash, TokenRole};
use tokio::time::sleep;

use super::features::Feature;
use super::harness::{Harness, TIMEOUT, http_request};
use super::plan::Plan;
use super::workflows::operator;
use crate::random::Random;
use crate::work::{FlowSetup, answer};

/// The numbers of the operators. They follow those of the operators with files.
const OPERATORS: [u64; 2] = [7, 8];

const POLL_INTERVAL: Duration = Duration::from_millis(400);

/// The name and secret of a token whose role may answer, but that no approval names.
const OUTSIDER: &str = "outsider";

/// The first operator uses the seed's limits, and the second its files.
pub(super) fn start(harness: &Harness, plan: &Plan) {
    if !plan.has(Feature::Flows) {
        return;
    }
    let mut random = Random::new(plan.seed ^ 0xb7a_2c4 ^ harness.first_number());
    for (number, is_first) in OPERATORS.into_iter().zip([true, false]) {
        let token = harness.secret.map(|_| "bootstrap");
        let setup = FlowSetup {
            token,
            has_limits: is_first && plan.limited.is_some(),
            has_resources: plan.has(Feature::Resources),
            has_level_4: plan.old_queens == 0,
            has_payouts: plan.old_queens == 0 && plan.has(Feature::Revisions),
        };
        let operator = operator(harness, plan, number, random.next()).with_flows(setup);
        let operator = if !is_first && harness.files.is_some() { operator.with_files() } else { operator };
        harness.clients.spawn(Box::pin(operator.work(number, harness.first_number())));
    }
    harness.clients.spawn(Box::pin(answer_pending(harness.clone(), random)));
}

/// Answers pending approvals until the run ends, some of them twice or with the wrong token.
async fn answer_pending(harness: Harness, mut random: Random) {
    let mut records = harness.collector.writer("approver");
    let mut lacks_outsider = harness.secret.is_some();
    while harness.is_open() {
        let queen = harness.any_queen(&mut random);
        let (client, outsider) =
            (harness.client(&[queen], TIMEOUT), harness.client_as(&[queen], Some(OUTSIDER), TIMEOUT));
        let pending = client.pending(None, &Page::default()).await.map_or_default(|page| page.pending);
        if lacks_outsider && !pending.is_empty() {
            let hash = TokenHash::of(OUTSIDER.as_bytes());
            lacks_outsider = client.create_token(OUTSIDER, TokenRole::Submit, hash, None).await.is_err();
        }
        for one in pending.iter().filter(|one| one.kind == PendingKind::Approval) {
            if !one.tokens.is_empty() && random.percent(50) {
                let call = answer(&one.graph, &one.id, one.run, false, &mut random);
                harness.record(&mut records, queen, &call, outsider.ask(&http_request(&call))).await;
            }
            for _ in 0..=u8::from(random.percent(25)) {
                harness.call_queen(&mut records, queen, &answer(&one.graph, &one.id, one.run, true, &mut random)).await;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}
