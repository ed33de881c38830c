//! An operator who creates, uses and revokes tokens during the faults, in runs whose queens require them.
//!
//! No queen may refuse an acknowledged token, and an acknowledged revocation must never be lost.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_client::api::TokenState;
use antfarm_client::{ClientError, Page};
use antfarm_model::{Span, TokenHash, TokenRole};
use antfarm_queen::QueenOptions;
use anyhow::ensure;
use tokio::time::sleep;

use super::features::Feature;
use super::harness::{Harness, TIMEOUT};
use super::plan::Plan;
use crate::random::Random;

const MAX_PAUSE_MS: u64 = 1_000;

const BOOTSTRAP: &str = "aft_simulated";

/// The secret that the clients of a run present, if its queens require one.
pub(super) fn secret(plan: &Plan) -> Option<&'static str> {
    plan.has(Feature::Tokens).then_some(BOOTSTRAP)
}

pub(super) fn options(secret: Option<&str>) -> QueenOptions {
    let mut options = QueenOptions::default();
    options.adaptive_timeouts = true;
    options.auth_enabled = secret.is_some();
    options.bootstrap_token_sha256 = secret.map(|secret| TokenHash::of(secret.as_bytes()).to_string());
    options
}

pub(super) struct Operator(Option<Arc<Mutex<Acknowledged>>>);

#[derive(Default, Clone)]
struct Acknowledged {
    /// The tokens whose revocation was never requested. Each token's name is also its secret.
    valid: Vec<String>,
    revoked: Vec<String>,
    revoked_foragers: Vec<String>,
    violations: Vec<String>,
}

impl Operator {
    pub(super) fn start(harness: &Harness, plan: &Plan) -> Self {
        Self(secret(plan).map(|_| {
            let acknowledged = Arc::new(Mutex::default());
            harness.clients.spawn(Box::pin(operate(harness.clone(), acknowledged.clone(), Random::new(plan.seed))));
            acknowledged
        }))
    }

    pub(super) async fn finish(self, harness: &Harness) -> anyhow::Result<()> {
        let Some(acknowledged) = self.0 else { return Ok(()) };
        let Acknowledged { valid, revoked, revoked_foragers, violations } = lock(&acknowledged).clone();
        ensure!(violations.is_empty(), "{violations:?}");
        let client = harness.client(&harness.queen_ids(), 10 * TIMEOUT);
        let (tokens, foragers) = (client.tokens().await?, client.revoked_foragers().await?);
        // Do not check the state of a valid token, because the operator may be revoking it concurrently.
        for (name, must_be_revoked) in valid.iter().map(|name| (name, false)).chain(revoked.iter().map(|it| (it, true)))
        {
            let token = tokens.iter().find(|token| token.name == *name);
            let is_kept = token.is_some_and(|token| {
                token.created_by.as_deref() == Some("bootstrap")
                    && (!must_be_revoked || token.state == TokenState::Revoked)
            });
            ensure!(is_kept, "an acknowledged change of the token {name} was lost: {token:?}");
        }
        for name in revoked_foragers {
            ensure!(foragers.iter().any(|forager| forager.name == name), "the revocation of {name} was lost");
        }
        Ok(())
    }
}

/// Creates, revokes and tries tokens until work stops. Requests may fail during faults, so only acknowledged changes
/// are tracked.
async fn operate(harness: Harness, acknowledged: Arc<Mutex<Acknowledged>>, mut random: Random) {
    let client = harness.client(&harness.queen_ids(), TIMEOUT);
    for name in (harness.first_number() + 1..).map(|number| format!("t{number}")).take_while(|_| harness.has_work()) {
        let hash = TokenHash::of(name.as_bytes());
        match random.below(6) {
            0 => drop(client.create_token(&name, TokenRole::Read, hash, Some(Span(1 + random.below(3_000)))).await),
            1 if client.revoke_forager(&name).await.is_ok() => lock(&acknowledged).revoked_foragers.push(name),
            2 => {
                let oldest = lock(&acknowledged).valid.first().cloned();
                if let Some(oldest) = oldest {
                    lock(&acknowledged).valid.remove(0);
                    if client.revoke_token(&oldest).await.is_ok() {
                        lock(&acknowledged).revoked.push(oldest);
                    }
                }
            }
            _ if client.create_token(&name, TokenRole::Read, hash, None).await.is_ok() => {
                harness.mark_used(Feature::Tokens);
                lock(&acknowledged).valid.push(name);
            }
            _ => {}
        }
        let Acknowledged { valid, revoked, .. } = lock(&acknowledged).clone();
        for (secret, is_valid) in
            valid.last().map(|it| (it, true)).into_iter().chain(revoked.last().map(|it| (it, false)))
        {
            let queen = harness.any_queen(&mut random);
            let read = harness.client_as(&[queen], Some(secret), TIMEOUT).tool_definitions(&Page::first()).await;
            let is_refused = matches!(&read, Err(ClientError::Refused(problem)) if problem.status == 401);
            if (is_valid && is_refused) || (!is_valid && read.is_ok()) {
                let outcome = if is_valid { "refused the valid" } else { "accepted the revoked" };
                lock(&acknowledged).violations.push(format!("queen {queen} {outcome} token {secret}"));
            }
        }
        sleep(Duration::from_millis(1 + random.below(MAX_PAUSE_MS))).await;
    }
}

fn lock(acknowledged: &Mutex<Acknowledged>) -> MutexGuard<'_, Acknowledged> {
    acknowledged.lock().unwrap_or_else(PoisonError::into_inner)
}
