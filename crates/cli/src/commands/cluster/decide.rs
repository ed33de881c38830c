//! `antfarm cluster decide`: one decision about many instances after a restore, with a preview.

use antfarm_client::api::requests::{DecideRequest, RestoreQuery};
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
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::table::{self, Table};

/// Decisions in flight.
const CONCURRENT: usize = 32;

/// Characters of a result in a row.
const RESULT_CHARS: usize = 60;

/// Decide many instances after a restore, with a preview
///
/// Selects the instances that have needed a decision since the restore, by what the foragers reported about them. By default
/// `succeed` takes those that succeeded, `fail` those that failed, and `retry` those that no forager reported. An instance
/// whose program still runs is never selected.
///
/// Without --confirm, this changes nothing and prints the selection with a code. The code is valid only for that selection.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-decide.txt"))]
pub(super) struct Decide {
    /// The decision
    #[arg(value_parser = PossibleValuesParser::new(["retry", "succeed", "fail"]).map(|word| Verdict::from_name(&word)))]
    verdict: Verdict,
    /// Only this graph, or only this node of it
    #[arg(value_name = "GRAPH[/NODE]")]
    only: Option<String>,
    /// Select the instances with these reports instead
    #[arg(long, value_name = "OUTCOME[,…]", value_delimiter = ',', value_parser = reports())]
    reported: Vec<Reported>,
    /// With `succeed`: the result, as JSON; by default the reported result, or null
    #[arg(long, value_name = "JSON")]
    result: Option<String>,
    /// With `retry`: assume that no attempt of the old cluster is still running, even without proof
    #[arg(long)]
    assume_ended: bool,
    /// Who decided
    #[arg(long = "as", value_name = "NAME", env = "USER", default_value = "somebody")]
    by: String,
    /// Reason for the decision
    #[arg(long, value_name = "TEXT", default_value = "")]
    why: String,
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
    /// Undecided instances in scope that are not selected.
    not_selected: usize,
    code: String,
    /// The number of decisions that were recorded.
    decided: usize,
}

impl Decide {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let result = self.check_options()?;
        let (graph, node) = match self.only.as_deref().map(|only| only.split_once('/').ok_or(only)) {
            Some(Ok((graph, node))) => (Some(graph), Some(node)),
            Some(Err(graph)) => (Some(graph), None),
            None => (None, None),
        };
        if let Some(graph) = graph {
            client.graph(graph).await?; // a misspelled id must not look like an empty selection
        }
        let mut review =
            client.restore_review(&RestoreQuery { graph: graph.map(str::to_owned), foragers: None }).await?;
        warn_of_gaps(&review, console);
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

    /// Returns the value of `--result`.
    fn check_options(&self) -> anyhow::Result<Option<JsonText>> {
        if self.result.is_some() && self.verdict != Verdict::Succeed {
            return Err(Stop::usage("--result is only allowed with `succeed`"));
        }
        if self.assume_ended != (self.verdict == Verdict::Retry) {
            return Err(Stop::usage(if self.assume_ended {
                "--assume-ended is only allowed with `retry`"
            } else {
                "`retry` needs --assume-ended, because a forager that has not returned may still run an old attempt"
            }));
        }
        let result = self.result.as_deref().map(serde_json::from_str).transpose();
        result.map_err(|why| Stop::usage(format!("--result is not valid JSON: {why}")))
    }

    fn plan(&self, mut instances: Vec<UndecidedInstance>, result: Option<&JsonText>) -> anyhow::Result<Plan> {
        let defaults = [(Verdict::Succeed, Reported::Succeeded), (Verdict::Fail, Reported::Failed)];
        let default = defaults.iter().find(|(of, _)| *of == self.verdict).map_or(Reported::None, |(_, it)| *it);
        let wanted = if self.reported.is_empty() { &[default][..] } else { &self.reported };
        let (in_scope, succeeds) = (instances.len(), self.verdict == Verdict::Succeed);
        instances.retain(|one| wanted.contains(&one.reported) && !(succeeds && one.list_unknown));
        for one in &mut instances {
            one.result = result.cloned().or(one.result.take()).filter(|_| succeeds);
        }
        let digest = Sha256::digest(serde_json::to_vec(&(self.verdict, &instances))?);
        let code = format!("{:08x}", u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]));
        Ok(Plan { verdict: self.verdict, not_selected: in_scope - instances.len(), instances, code, decided: 0 })
    }

    /// Returns how many decisions were accepted. Each names its fence, so none can hit a later attempt.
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
                let Self { verdict, assume_ended, .. } = *self;
                let request =
                    DecideRequest { verdict, fence, assume_ended, result, by: self.by.clone(), why: self.why.clone() };
                let (client, body) = (client.clone(), serde_json::to_value(request)?);
                in_flight.spawn(async move { (client.decide(&graph, &node, &body).await, format!("{graph}/{node}")) });
            }
            match in_flight.join_next().await.transpose()? {
                None => return Ok(decided),
                Some((Ok(_), _)) => decided += 1,
                Some((Err(ClientError::Refused(problem)), path)) if matches!(problem.status, 404 | 409) => {
                    console.tell(&format!("{path}: {problem}"));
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
