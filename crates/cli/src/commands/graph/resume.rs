//! `antfarm graph resume`: resumes paused graphs, including those that a restore paused.

use antfarm_client::api::requests::RestoreQuery;
use antfarm_client::api::{Deadlines, ProblemType};
use antfarm_client::{Client, ClientError};
use anyhow::Context as _;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};

use super::change::{each, print};
use crate::console::Console;
use crate::exit::{Exit, Stop};

/// Resume paused graphs
///
/// Nodes that became ready during the pause can start immediately. After a restore, a graph that has nodes with `when` and
/// a deadline that has passed meanwhile needs --deadlines, because the old cluster may have met that deadline.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/graph-resume.txt"))]
pub(super) struct Resume {
    /// Graph ids
    #[arg(required_unless_present = "restored", conflicts_with = "restored", value_name = "ID")]
    ids: Vec<String>,
    /// Resume all graphs that were paused by a restore or a recovery
    #[arg(long)]
    restored: bool,
    /// Lift the deadlines that passed during a restore's pause, or expire their nodes and run the nodes with `when`
    #[arg(long, value_parser = PossibleValuesParser::new(["waive", "expire"]).map(|word| Deadlines::from_name(&word)))]
    deadlines: Option<Deadlines>,
}

impl Resume {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        if !self.restored {
            return each(&self.ids, console, async |id| client.resume_graph(id, self.deadlines).await).await;
        }
        let review = client.restore_review(&RestoreQuery { graph: None, foragers: Some(false) }).await?;
        let (mut resumed, mut overdue) = (Vec::new(), 0);
        for graph in &review.paused_graphs {
            if !graph.paused_by_restore {
                console.info(&format!("{} stays paused, because it was paused on request", graph.id));
                continue;
            }
            match client.resume_graph(&graph.id, self.deadlines).await {
                Err(ClientError::Refused(problem)) if problem.problem_type() == ProblemType::ConfirmationRequired => {
                    console.notice(&format!("{} stays paused: {problem}", graph.id));
                    overdue += 1;
                }
                Err(ClientError::Refused(problem)) if matches!(problem.status, 404 | 409) => {} // the graph has ended
                view => resumed.push(view.with_context(|| {
                    format!("cannot resume {} (resumed so far: {}; repeat the command)", graph.id, resumed.len())
                })?),
            }
        }
        print(&resumed, console)?;
        if review.truncated && review.paused_graphs.len() == antfarm_client::views::RestoreReview::MAX_ITEMS {
            console.notice("more graphs are paused by the restore; repeat the command");
        } else if overdue == 0 && resumed.is_empty() {
            console.info("no graph is paused by a restore");
        }
        if overdue > 0 {
            Err(Stop::refused(format!("graphs that need --deadlines: {overdue}")))
        } else {
            Ok(Exit::Done)
        }
    }
}
