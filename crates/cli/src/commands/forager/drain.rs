//! `antfarm forager drain`: stops assignments to foragers, and optionally waits until they are idle.

use std::time::Duration;

use antfarm_client::api::ForagerState;
use antfarm_client::views::{Forager, HeldView};
use antfarm_client::{Client, ClientError};
use antfarm_model::Span;
use clap::Args;
use tokio::time::{Instant, sleep, timeout};

use super::change::print;
use crate::console::Console;
use crate::exit::{Exit, Stop};
use crate::interrupts::unless_interrupted;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How far the last poll may overrun the deadline.
const LAST_POLL_TIMEOUT: Duration = Duration::from_secs(2);

const MAX_NAMED_ATTEMPTS: usize = 5;

/// Stop assigning work to foragers; running attempts continue
///
/// Use it before maintenance: a forager with no open attempts can be stopped without rerunning anything.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/forager-drain.txt"))]
pub(super) struct Drain {
    /// Forager names
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    /// Wait until the foragers have no open attempts
    #[arg(long)]
    wait: bool,
    /// Stop waiting after this time, such as 10m; the drain and the attempts continue [default: no limit]
    #[arg(long, value_name = "TIME", requires = "wait")]
    deadline: Option<Span>,
}

impl Drain {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let (began, mut foragers) = (Instant::now(), Vec::new());
        for name in &self.names {
            foragers.push(client.drain_forager(name).await?);
        }
        if !self.wait {
            return print(&foragers, console);
        }
        let were_busy: Vec<bool> = foragers.iter().map(|forager| open_attempts(forager) > 0).collect();
        let message = "the drain continues; end it with `antfarm forager undrain`";
        let waited = unless_interrupted(console, message, self.until_idle(began, &mut foragers, client, console)).await;
        console.end_progress();
        waited?;
        print(&foragers, console)?;
        let mut exit = Exit::Done;
        for failure in foragers.iter().zip(were_busy).filter_map(|(forager, was_busy)| failure(forager, was_busy)) {
            console.notice(&failure);
            exit = Exit::Failed;
        }
        if matches!(exit, Exit::Done) {
            console.info("drained: no attempts are open");
        }
        Ok(exit)
    }

    /// Updates `foragers` until all are idle, one is undrained, or the deadline has passed.
    async fn until_idle(
        &self,
        began: Instant,
        foragers: &mut [Forager],
        client: &Client,
        console: &Console,
    ) -> anyhow::Result<()> {
        let left = || self.deadline.map_or(Duration::MAX, |deadline| deadline.to_std().saturating_sub(began.elapsed()));
        let (mut is_current, mut progress_at) = (true, Instant::now());
        while !left().is_zero() {
            let open: u64 = foragers.iter().map(open_attempts).sum();
            if open == 0 || foragers.iter().any(|forager| !forager.draining) {
                return Ok(());
            }
            if progress_at <= Instant::now() {
                let outage = if is_current { "" } else { "; no leader responds" };
                console.progress(&format!("open attempts: {open}{outage}"));
                progress_at = Instant::now() + console.progress_every();
            }
            sleep(POLL_INTERVAL.min(left())).await;
            is_current = match timeout(left().saturating_add(LAST_POLL_TIMEOUT), refresh(foragers, client)).await {
                Ok(Ok(())) => true,
                Ok(Err(ClientError::NoLeader(_))) if self.deadline.is_some() => false,
                Ok(Err(error)) => return Err(error.into()),
                Err(_) => false,
            };
        }
        if !is_current {
            return Err(Stop::unknown("no leader responded at the deadline; the drain continues, and a retry is safe"));
        }
        Ok(())
    }
}

async fn refresh(foragers: &mut [Forager], client: &Client) -> Result<(), ClientError> {
    for forager in foragers {
        *forager = client.show_forager(&forager.name).await?;
    }
    Ok(())
}

/// Why the drain of a forager did not finish cleanly, if it did not.
fn failure(forager: &Forager, was_busy: bool) -> Option<String> {
    let (name, open) = (&forager.name, open_attempts(forager));
    if !forager.draining {
        return Some(format!("{name} was undrained during the wait"));
    }
    if open == 0 {
        let is_gone = was_busy && matches!(forager.state(), ForagerState::Lost | ForagerState::Revoked);
        return is_gone.then(|| format!("{name} is {}, so its programs may not have finished", forager.state));
    }
    let path = |HeldView { graph, node, index, .. }: &HeldView| match index {
        0 => format!("{graph}/{node}"),
        _ => format!("{graph}/{node}[{index}]"),
    };
    let mut named: Vec<String> = forager.attempts.iter().flatten().take(MAX_NAMED_ATTEMPTS).map(path).collect();
    let more = open.saturating_sub(named.len() as u64);
    named.extend((more > 0).then(|| format!("and {more} more")));
    Some(format!("{name} is still draining, with open attempts: {}", named.join(", ")))
}

fn open_attempts(Forager { open_attempts: open, .. }: &Forager) -> u64 {
    open.cpu + open.io + open.model
}
