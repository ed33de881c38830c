//! `antfarm cluster decide`: previews and records one decision for many undecided instances after a restore.

use antfarm_client::api::requests::RestoreQuery;
use antfarm_client::api::{Reported, Verdict};
use antfarm_client::views::{JsonText, UndecidedInstance};
use antfarm_client::{Client, ClientError};
use anyhow::Context as _;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use serde::Serialize;
use sha2::{Digest, Sha256};
use tokio::task::JoinSet;

use super::review::warn_of_gaps;
use crate::commands::decision::Decision;
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::table::{self, Table};

/// The maximum number of decision requests in flight.
const CONCURRENT: usize = 32;

/// The maximum number of characters of a result in a table row.
const RESULT_CHARS: usize = 60;

/// Decide many instances after a restore, with a preview
///
/// Selects the instances that have needed a decision since the restore, by what the foragers reported about them. By default
/// `succeed` takes those that succeeded, `fail` those that failed, and `retry` those that no forager reported, provided
/// that no record is missing. An instance whose program still runs is never selected. `succeed` records the reported result,
/// or null, unless you pass --result.
///
/// Without --confirm, this changes nothing and prints the selection with a code. The code is valid only for that selection.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-decide.txt"))]
pub(super) struct Decide {
    #[command(flatten)]
    decision: Decision,
    /// Only this graph, or only this node of it
    #[arg(value_name = "GRAPH[/NODE]")]
    only: Option<String>,
    /// Select the instances with these reports instead
    #[arg(long, value_name = "OUTCOME[,…]", value_delimiter = ',', value_parser = reports())]
    reported: Vec<Reported>,
    /// Record the decisions of the preview that printed this code
    #[arg(long, value_name = "CODE")]
    confirm: Option<String>,
}

fn reports() -> impl TypedValueParser<Value = Reported> {
    let ended = Reported::ALL.iter().filter(|one| **one != Reported::Running).map(|one| one.as_str());
    PossibleValuesParser::new(ended).map(|word| Reported::from_name(&word))
}

#[derive(Serialize)]
struct Plan {
    verdict: Verdict,
    instances: Vec<UndecidedInstance>,
    /// The number of undecided instances that match the graph and node filter but are not selected.
    not_selected: usize,
    code: String,
    /// The number of decisions that were recorded.
    decided: usize,
}

impl Decide {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let result = self.decision.checked_result()?;
        if self.decision.verdict == Verdict::Retry && !self.decision.assume_ended {
            return Err(Stop::usage(
                "`retry` needs --assume-ended, because a forager that has not returned may still run an old attempt",
            ));
        }
        let (graph, node) = match self.only.as_deref().map(|only| only.split_once('/').ok_or(only)) {
            Some(Ok((graph, node))) => (Some(graph), Some(node)),
            Some(Err(graph)) => (Some(graph), None),
            None => (None, None),
        };
        if let Some(graph) = graph {
            client.show_graph(graph).await?; // a misspelled id must not look like an empty selection
        }
        let mut review =
            client.restore_review(&RestoreQuery { graph: graph.map(str::to_owned), foragers: None }).await?;
        warn_of_gaps(&review, console);
        let has_gaps = review.foragers.iter().any(|forager| !forager.covers_backup);
        if has_gaps && self.decision.verdict == Verdict::Retry && self.reported.is_empty() {
            return Err(Stop::refused(
                "an instance without a report may have run on those foragers: wait for them, or check the target and pass \
                 `--reported none`",
            ));
        }
        review
            .undecided
            .retain(|one| node.is_none_or(|node| one.node == node || one.node.split('[').next() == Some(node)));
        let mut plan = self.plan(review.undecided, result.as_ref())?;
        let Some(code) = &self.confirm else {
            console.result(&plan, || plan.render())?;
            if !plan.instances.is_empty() {
                console.hint(&format!("nothing was changed; repeat the command with `--confirm {}`", plan.code));
            }
            return Ok(Exit::Done);
        };
        if *code != plan.code {
            return Err(Stop::refused(
                "the selection differs from that preview's, so nothing was changed: run the command without --confirm",
            ));
        }
        plan.decided = self.record(client, &plan.instances, console).await?;
        console
            .result(&plan, || format!("decided {} of {}: {}\n", plan.decided, plan.instances.len(), plan.verdict))?;
        if plan.decided < plan.instances.len() {
            Err(Stop::refused("some decisions were refused"))
        } else {
            Ok(Exit::Done)
        }
    }

    fn plan(&self, mut instances: Vec<UndecidedInstance>, result: Option<&JsonText>) -> anyhow::Result<Plan> {
        let verdict = self.decision.verdict;
        let defaults = [(Verdict::Succeed, Reported::Succeeded), (Verdict::Fail, Reported::Failed)];
        let default = defaults.iter().find(|(of, _)| *of == verdict).map_or(Reported::None, |(_, it)| *it);
        let wanted = if self.reported.is_empty() { &[default][..] } else { &self.reported };
        let (in_scope, succeeds) = (instances.len(), verdict == Verdict::Succeed);
        instances.retain(|one| wanted.contains(&one.reported) && !(succeeds && one.list_unknown));
        for one in &mut instances {
            one.result = result.cloned().or(one.result.take()).filter(|_| succeeds);
        }
        let digest = Sha256::digest(serde_json::to_vec(&(verdict, &instances))?);
        let code = format!("{:08x}", u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]));
        Ok(Plan { verdict, not_selected: in_scope - instances.len(), instances, code, decided: 0 })
    }

    /// Sends the decisions, and returns how many were accepted. Each decision includes its attempt's fence, so it
    /// cannot apply to a later attempt.
    async fn record(
        &self,
        client: &Client,
        instances: &[UndecidedInstance],
        console: &Console,
    ) -> anyhow::Result<usize> {
        let (mut waiting, mut in_flight, mut decided) = (instances.iter(), JoinSet::new(), 0);
        loop {
            for UndecidedInstance { graph, node, fence, result, .. } in
                waiting.by_ref().take(CONCURRENT - in_flight.len()).cloned()
            {
                let (client, body) = (client.clone(), self.decision.request(fence, result)?);
                in_flight
                    .spawn(async move { (client.decide_node(&graph, &node, &body).await, format!("{graph}/{node}")) });
            }
            match in_flight.join_next().await.transpose()? {
                None => return Ok(decided),
                Some((Ok(_), _)) => decided += 1,
                Some((Err(ClientError::Refused(problem)), path)) if matches!(problem.status, 404 | 409) => {
                    console.notice(&format!("{path}: {problem}"));
                }
                Some((Err(error), path)) => {
                    return Err(error).with_context(|| {
                        format!("cannot decide {path} (at least {decided} were decided; a new preview shows the rest)")
                    });
                }
            }
        }
    }
}

impl Plan {
    fn render(&self) -> String {
        let mut table = Table::new(&["GRAPH", "NODE", "FENCE", "REPORTED", "DECISION"]);
        for one in &self.instances {
            let decision = match &one.result {
                Some(result) => format!("succeed with {}", table::shortened(result.as_str(), RESULT_CHARS)),
                None if self.verdict == Verdict::Succeed => "succeed with null".to_owned(),
                None if one.list_unknown => format!("{} all items", self.verdict),
                None => self.verdict.to_string(),
            };
            table.row([one.graph.clone(), one.node.clone(), one.fence.to_string(), one.reported.to_string(), decision]);
        }
        let rows = if self.instances.is_empty() { String::new() } else { table.render() };
        format!("{rows}selected: {}; other undecided instances: {}\n", self.instances.len(), self.not_selected)
    }
}
