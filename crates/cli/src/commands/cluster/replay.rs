//! Replays a stopped queen's log up to an entry, and describes the entries that this leaves out.

use std::collections::BTreeMap;
use std::sync::mpsc;

use antfarm_model::{GraphNo, LogIndex, Span};
use antfarm_replication::bad_entry::BadEntry;
use antfarm_replication::offline::{OfflineError, Store, Stored};
use antfarm_scheduler::{AccessCommand, Command, GraphSource, State, decode_graph};
use serde::Serialize;

use crate::exit::Stop;
use crate::table::Table;

/// Applies the entries before `until`, or all. A panic in `apply` becomes [`OfflineError::BadEntry`]; do not call this
/// again after that, because the hook is then still in use.
pub(super) fn replay(store: &Store, until: Option<LogIndex>) -> Result<Stored, OfflineError> {
    let (results, result) = mpsc::channel();
    let (panics, report) = (results.clone(), std::panic::take_hook());
    std::panic::set_hook(Box::new(move |panic| {
        let Some(bad) = BadEntry::of_panic(panic) else {
            report(panic);
            std::process::abort(); // the caller would wait forever
        };
        let _ = panics.send(Err(bad.into())); // the receiver waits until a result arrives
        // An optimized build aborts when this hook returns, so the thread stays here until the process exits.
        loop {
            std::thread::park();
        }
    }));
    let store = store.clone();
    std::thread::spawn(move || {
        let stored = store.read_until(until.unwrap_or(LogIndex(u64::MAX)));
        drop(store); // the caller may replace the files next
        let _ = results.send(stored);
    });
    result.recv().expect("the hook keeps a sender")
}

/// The end of a log that a recovery leaves out.
#[derive(Debug, Default, Serialize)]
pub(super) struct Dropped {
    first_index: u64,
    last_index: u64,
    /// What the entries would have done, and how often.
    changes: BTreeMap<String, u64>,
    /// An upper bound on the entries' epochs and fences.
    #[serde(skip)]
    pub(super) highest_fence: u64,
    /// The longest `lease.ttl` that the entries set.
    #[serde(skip)]
    pub(super) longest_lease: Span,
}

impl Dropped {
    /// Describes the entries after the last one that `kept` has applied.
    pub(super) fn after(kept: &State, store: &Store, until: LogIndex) -> anyhow::Result<Self> {
        let (mut dropped, mut has_activation) = (Self { first_index: until.0, ..Self::default() }, false);
        store.visit_from(until, |position, commands| {
            dropped.last_index = position.index.0;
            dropped.highest_fence =
                dropped.highest_fence.max(kept.fence(position.index).0).max(kept.epoch(position.term).0);
            if commands.is_none() {
                *dropped.changes.entry("unknown: the entry cannot be decoded".to_owned()).or_default() += 1;
            }
            for command in commands.into_iter().flatten() {
                has_activation |= matches!(command, Command::Activate(_));
                if let Command::Configure(settings) = command {
                    dropped.longest_lease = dropped.longest_lease.max(settings.policy.lease_ttl);
                }
                for change in describe(&command.upgraded(), kept) {
                    *dropped.changes.entry(change).or_default() += 1;
                }
            }
        })?;
        if dropped.last_index == 0 {
            return Err(Stop::refused(format!("the log has no entry {until}: it ends at {}", kept.applied().index)));
        }
        if has_activation {
            return Err(Stop::refused(
                "that would drop the first entry of a restored cluster, from which its fences derive; repeat the \
                 restore instead",
            ));
        }
        Ok(dropped)
    }

    pub(super) fn render(&self) -> String {
        let mut table = Table::new(&["count", "change"]);
        self.changes.iter().for_each(|(change, count)| table.row([count.to_string(), change.clone()]));
        format!("\nlog entries {} to {} are left out:\n{}", self.first_index, self.last_index, table.render())
    }
}

/// Names the subject of the changes that an operator may have to repeat.
#[expect(clippy::wildcard_enum_match_arm, reason = "every other command is counted under its topic")]
fn describe(command: &Command, kept: &State) -> Vec<String> {
    let submit =
        |bytes: &[u8]| decode_graph(bytes).map_or_else(|_| "submit".to_owned(), |it| format!("submit {}", it.id));
    let on_graph = |verb: &str, graph: &GraphNo| {
        let id = kept.graph(*graph).map(|graph| graph.shape().graph().id.to_string());
        format!("{verb} {}", id.as_deref().unwrap_or("a graph that is left out"))
    };
    vec![match command {
        Command::Request(_) | Command::Access(AccessCommand::Author(_)) => return Vec::new(),
        Command::SubmitBatch(graphs) => return graphs.iter().map(|bytes| submit(bytes)).collect(),
        Command::Submit(GraphSource::Inline(bytes)) => submit(bytes),
        Command::Submit(GraphSource::Uploaded { .. }) => "submit a large graph".to_owned(),
        Command::Cancel { graph, .. } => on_graph("cancel", graph),
        Command::PauseGraph { graph } => on_graph("pause", graph),
        Command::Assign { instances, .. } => on_graph("assign work of", &instances.graph),
        Command::Access(AccessCommand::CreateToken { name, .. }) => format!("create token {name}"),
        Command::Access(AccessCommand::RevokeToken(name)) => format!("revoke token {name}"),
        Command::Access(AccessCommand::RevokeBootstrapToken(_)) => "revoke the bootstrap token".to_owned(),
        Command::Access(AccessCommand::RevokeForager(name)) => format!("revoke forager {name}"),
        Command::Resume { graph, .. } => on_graph("resume", graph),
        Command::RemoveGraph { graph, .. } => on_graph("delete", graph),
        other => topic(other).to_owned(),
    }]
}

#[expect(clippy::wildcard_enum_match_arm, reason = "the cluster repeats the other commands by itself")]
fn topic(command: &Command) -> &'static str {
    match command {
        Command::DefineTool(_) => "define a tool",
        Command::DeleteTool { .. } => "delete a tool",
        Command::Decide(_) => "decide the outcome of an attempt",
        Command::Retry(_) => "retry a graph",
        Command::Started { .. } => "start an attempt",
        Command::End { .. } => "end an attempt",
        Command::Drain { .. } => "drain a forager",
        Command::Undrain { .. } => "undrain a forager",
        Command::RemoveForager { .. } => "remove a forager",
        Command::RaiseFeatureLevel { .. } => "upgrade the cluster",
        Command::Configure(_) => "change the settings",
        Command::Access(_) => "change access rights",
        Command::Schedule(_) => "change or run a schedule",
        Command::Flow(_) => "settle an approval, a condition or a sub-graph",
        Command::Files(_) | Command::Backup(_) | Command::Archive(_) => "record bundles, outputs or backups",
        Command::Restore(_) => "review an earlier restore",
        _ => "other bookkeeping",
    }
}
