//! `antfarm cluster review`: lists the attempts that foragers ran between the backup and the restore.

use antfarm_client::Client;
use antfarm_client::api::requests::RestoreQuery;
use antfarm_client::api::{RecordState, Reported};
use antfarm_client::views::{ForagerRecord, LostAttempt, RestoreReview};
use antfarm_model::Span;
use clap::Args;

use crate::console::Console;
use crate::exit::Exit;
use crate::output::words::or_dash;
use crate::table::{self, Table};

/// The maximum number of characters of an attempt's arguments in a table row.
const ARGS_CHARS: usize = 60;

/// List what foragers ran between the backup and the restore
///
/// Asks every connected forager for its record of attempts, and lists those whose start or end the backup lacks. Also shows
/// which foragers have not reported and how far back each record goes. Run it again when more foragers have returned.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/cluster-review.txt"))]
pub(super) struct Review {
    /// Only this graph, which may be a lost one
    graph: Option<String>,
}

impl Review {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let review = client.restore_review(&RestoreQuery { graph: self.graph.clone(), foragers: None }).await?;
        console.result(&review, || {
            [summary(&review), foragers(&review.foragers), attempts(&review.attempts)].join("\n")
        })?;
        warn_of_gaps(&review, console);
        if !review.undecided.is_empty() {
            console.hint("`antfarm cluster decide succeed|retry|fail` previews decisions in bulk");
        }
        if review.paused_graphs.iter().any(|graph| graph.paused_by_restore) {
            console.hint("`antfarm graph resume --restored` resumes the graphs");
        }
        Ok(Exit::Done)
    }
}

/// Warns if the review may be incomplete, because a forager's record of attempts does not reach back to the backup or a
/// list was truncated.
pub(super) fn warn_of_gaps(review: &RestoreReview, console: &Console) {
    let gaps: Vec<&str> =
        review.foragers.iter().filter(|one| !one.covers_backup).map(|one| one.name.as_str()).collect();
    if !gaps.is_empty() {
        console.notice(&format!(
            "warning: irrevocable attempts may be missing, because these foragers reported no record that reaches back to \
             the backup: {}",
            gaps.join(", ")
        ));
    }
    if review.truncated {
        console.notice(&format!("warning: lists are cut at {} items; name a graph", RestoreReview::MAX_ITEMS));
    }
}

fn summary(review: &RestoreReview) -> String {
    let count = |reported: &Reported| {
        let count = review.undecided.iter().filter(|one| one.reported == *reported).count();
        (count > 0).then(|| format!("{count} {reported}"))
    };
    let reports: Vec<String> = Reported::ALL.iter().filter_map(count).collect();
    let reports = if reports.is_empty() { String::new() } else { format!(" (reported: {})", reports.join(", ")) };
    let mut fields = vec![
        ("backup", review.backup_at.clone().unwrap_or_else(|| "unknown".to_owned())),
        ("paused graphs", review.paused_graphs.len().to_string()),
        ("need a decision", format!("{}{reports}", review.undecided.len())),
    ];
    let overdue = review.paused_graphs.iter().filter(|graph| graph.passed_deadline.is_some());
    let overdue: Vec<&str> = overdue.map(|graph| graph.id.as_str()).collect();
    fields.extend((!overdue.is_empty()).then(|| ("past a deadline", overdue.join(", "))));
    fields.extend(review.previous_lease.clone().map(|lease| ("previous lease", lease)));
    let wait = Span(review.lease_wait_ms.next_multiple_of(1_000));
    fields.extend((wait > Span(0)).then(|| ("guarded work waits", format!("at most {wait}, plus disconnect graces"))));
    table::fields(&fields)
}

fn foragers(records: &[ForagerRecord]) -> String {
    let mut table = Table::new(&["FORAGER", "RECORD", "IRREVOCABLE SINCE", "OTHERS SINCE"]);
    for one in records {
        let record = match (one.record, one.covers_backup) {
            (RecordState::Reported, true) => "reaches the backup",
            (RecordState::Reported, false) => "may start after the backup",
            (RecordState::OnlyRunning, _) => "only running attempts (older version)",
            (_, _) => "has not reported",
        };
        let [irrevocable, others] = [one.irrevocable_since.as_ref(), one.others_since.as_ref()].map(or_dash);
        table.row([one.name.clone(), record.to_owned(), irrevocable, others]);
    }
    table.render()
}

fn attempts(attempts: &[LostAttempt]) -> String {
    if attempts.is_empty() {
        return "no forager reported an attempt that the backup lacks\n".to_owned();
    }
    let mut table =
        Table::new(&["GRAPH", "NODE", "FENCE", "OUTCOME", "EFFECTS", "FORAGER", "STARTED", "STATE NOW", "ARGUMENTS"]);
    for one in attempts {
        let unmatched = if one.graph_known { "item unknown" } else { "graph lost" };
        table.row([
            one.graph.clone(),
            one.node.clone(),
            one.fence.to_string(),
            one.outcome.to_string(),
            or_dash(one.effects.as_ref()),
            one.forager.clone(),
            or_dash(one.started_at.as_ref()),
            one.instance_state.map_or(unmatched, |state| state.as_str()).to_owned(),
            table::shortened(&or_dash(one.args.as_ref()), ARGS_CHARS),
        ]);
    }
    table.render()
}
