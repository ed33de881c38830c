//! Automatic backups pin the files of their open graphs, and the newest is never forgotten.

use antfarm_model::{LogIndex, WallTime};
use antfarm_scheduler::{BackupCommand, Backups, Command};

use super::{pipeline, reload, restore, with_store};
use crate::cluster::Cluster;
use crate::pipeline::GRAPH;

fn apply(cluster: &mut Cluster, command: BackupCommand) {
    cluster.apply_one(Command::Backup(command)).expect("the level allows it");
    reload(cluster);
}

fn begin(cluster: &mut Cluster) -> LogIndex {
    apply(cluster, BackupCommand::Begin { taken_at: WallTime(1) });
    cluster.state.applied().index
}

fn take(cluster: &mut Cluster) -> LogIndex {
    let index = begin(cluster);
    apply(cluster, BackupCommand::Keep { index });
    index
}

#[test]
fn a_graph_is_pinned_from_the_beginning_of_a_backup_until_the_last_one_in_which_it_is_open_is_forgotten() {
    let mut pipeline = pipeline("nodes: {a: {tool: work, outputs: x}}");
    begin(&mut pipeline.cluster);
    assert!(pipeline.cluster.state.backups().pins(GRAPH));
    let [_, open] = [(); 2].map(|()| take(&mut pipeline.cluster));
    pipeline.store("a", "1");
    let cluster = &mut pipeline.cluster;
    for (before, is_pinned) in [(open, true), (take(cluster), false)] {
        apply(cluster, BackupCommand::Forget { before });
        assert_eq!(cluster.state.backups().pins(GRAPH), is_pinned);
    }
}

#[test]
fn an_overtaken_backup_is_never_kept_and_the_newest_kept_one_is_never_obsolete() {
    let cluster = &mut with_store();
    let (good, overtaken, pending) = (take(cluster), begin(cluster), begin(cluster));
    apply(cluster, BackupCommand::Keep { index: overtaken });
    apply(cluster, BackupCommand::Forget { before: LogIndex(u64::MAX) });
    let all = [good, overtaken, pending, LogIndex(pending.0 + 100)];
    assert_eq!(all.map(|index| cluster.state.backups().is_obsolete(index)), [false, true, false, false]);
    restore(cluster);
    assert_eq!(*cluster.state.backups(), Backups::default());
}
