//! `antfarm schedule trigger` and `backfill`: runs that a user requests.

use antfarm_client::api::requests::BackfillRequest;
use antfarm_client::{Client, ClientError};
use clap::Args;

use crate::console::Console;
use crate::exit::Stop;
use crate::input::run_args::ParamArgs;
use crate::output::words;
use crate::table;

/// Run a schedule's graph now
///
/// Prints the id of the graph. This works while the schedule is paused. Unless `overlap`
/// is `allow`, the run waits for the schedule's unfinished graphs. Each --param applies to
/// this run only.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/schedule-trigger.txt"))]
pub(super) struct Trigger {
    /// The schedule
    id: String,
    /// Repeating the command with the same number starts no second run [default: random]
    #[arg(long, value_name = "N")]
    request_id: Option<u64>,
    #[command(flatten)]
    params: ParamArgs,
}

/// Run the past times of a schedule
///
/// Queues each scheduled time from --from to --to, inclusive, that has no graph. The runs start in order, one at a time
/// unless `overlap` is `allow`. A date or a time without an offset is in the schedule's time zone.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/schedule-backfill.txt"))]
pub(super) struct Backfill {
    /// The schedule
    id: String,
    /// The start of the range, such as 2026-12-01 or 2026-12-01T06:00Z
    #[arg(long, value_name = "TIME")]
    from: String,
    /// The end of the range; a date includes its whole day
    #[arg(long, value_name = "TIME")]
    to: String,
    /// Print the times in the range, and queue nothing
    #[arg(long)]
    dry_run: bool,
}

impl Trigger {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<()> {
        let request_id = self.request_id.unwrap_or_else(rand::random);
        let params = self.params.values()?;
        let has_params = !params.is_empty();
        let triggered = match client.trigger_schedule_with(&self.id, request_id, params).await {
            Err(error @ ClientError::OutcomeUnknown(_)) => {
                return Err(Stop::unknown(format!("{error}\n  to avoid a second run, add --request-id {request_id}")));
            }
            triggered => triggered?,
        };
        let run = &triggered.run;
        let Some(graph) = &run.graph else {
            let reason = run.reason.as_deref().unwrap_or_default();
            return Err(Stop::refused(format!("the run of {} was {}: {reason}", self.id, run.state)));
        };
        console.result(&triggered, || format!("{graph}\n"))?;
        if has_params && !triggered.new && self.request_id.is_some() {
            console.info("an earlier request with this --request-id made the run, which keeps that request's values");
        }
        if run.state == "queued" {
            console.info(&format!("the run is queued and has no graph yet; see `antfarm schedule show {}`", self.id));
        }
        console.hint(&format!("  wait for it: antfarm graph wait {graph}"));
        Ok(())
    }
}

impl Backfill {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<()> {
        let request = BackfillRequest { from: self.from.clone(), to: self.to.clone(), dry_run: self.dry_run };
        let done = client.backfill_schedule(&self.id, &request).await?;
        console.result(&done, || match (done.times.first(), done.times.last()) {
            _ if self.dry_run => table::lines(done.times.iter().cloned()),
            (Some(first), Some(last)) => {
                let (id, times) = (&self.id, words::count(done.times.len() as u64, "time"));
                format!("{id}: {times} from {first} to {last}; {} queued, {} existing\n", done.queued, done.existing)
            }
            _ => format!("{} has no past time in that range\n", self.id),
        })
    }
}
