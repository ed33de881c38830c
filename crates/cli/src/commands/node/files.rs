//! `antfarm node files`: lists a node's outputs.

use antfarm_client::api::FileKind;
use antfarm_client::views::{FileView, OutputsView};
use antfarm_client::{Client, Page};
use clap::Args;

use super::NodePath;
use crate::console::Console;
use crate::download::{warn_of_missing_instances, with_delay_notice};
use crate::escape;
use crate::exit::Exit;
use crate::output::{hints, words};
use crate::table::Table;

/// List the outputs of a node
///
/// Shows the files that the node's successful attempt stored. For a whole array node, each path starts with the
/// instance's index. With --json, each file also has its BLAKE3 digest.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/node-files.txt"))]
pub(super) struct Files {
    /// The node, or one instance of an array node
    #[arg(value_name = "GRAPH/NODE")]
    node: NodePath,
    #[command(flatten)]
    attempt: FailedAttempt,
}

/// Selects the files of a failed attempt instead of the outputs.
#[derive(Debug, Args)]
pub(super) struct FailedAttempt {
    /// Take the files that the latest failed attempt kept
    #[arg(long, conflicts_with = "fence")]
    failed: bool,
    /// Take the files that the failed attempt with this fencing token kept
    #[arg(long, value_name = "TOKEN")]
    fence: Option<u64>,
}

impl FailedAttempt {
    /// The name under which the API serves the selected files of `node`.
    pub(super) fn of(&self, node: &str) -> String {
        match (self.fence, self.failed) {
            (Some(fence), _) => format!("{node}@{fence}"),
            (None, true) => format!("{node}@failed"),
            (None, false) => node.to_owned(),
        }
    }

    fn flag(&self) -> String {
        self.fence.map_or_else(|| if self.failed { " --failed" } else { "" }.to_owned(), |it| format!(" --fence {it}"))
    }
}

impl Files {
    pub(super) async fn run(&self, client: &Client, console: &Console) -> anyhow::Result<Exit> {
        let NodePath { graph, node } = &self.node;
        let selected = &self.attempt.of(node);
        let mut page = Page { limit: Some(Page::MAX_LIMIT), ..Page::default() };
        let mut all = with_delay_notice(console, client.files(graph, selected, &page)).await?;
        while let Some(next) = all.next.take() {
            page.after = Some(next);
            let more = client.files(graph, selected, &page).await?;
            all.files.extend(more.files);
            all.next = more.next;
        }
        console.result(&all, || listing(&all.files))?;
        warn_of_missing_instances(&all, console);
        let totals = words::files(OutputsView { files: all.total_files, bytes: all.total_bytes });
        let (path, flag) = (hints::path(graph, node), self.attempt.flag());
        console.hint(&format!("{totals}; to get them: antfarm node download {path}{flag} --to DIR"));
        Ok(Exit::Done)
    }
}

fn listing(files: &[FileView]) -> String {
    let mut table = Table::new(&["mode", "bytes", "path"]);
    for file in files {
        let is_file = file.kind() == FileKind::File;
        let suffix = match &file.target {
            Some(target) => format!(" -> {target}"),
            None if file.kind() == FileKind::Directory => "/".to_owned(),
            None => String::new(),
        };
        let path = escape::line(&format!("{}{suffix}", file.path)).replace('\t', "\\t");
        table.row([format!("{:04o}", file.mode), words::or_dash(is_file.then_some(file.bytes)), path]);
    }
    table.render()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_file_name_cannot_forge_a_line_or_control_the_terminal() {
        let entry = |kind: &str, path: &str, target: Option<&str>| FileView {
            path: path.to_owned(),
            kind: kind.to_owned(),
            mode: 0o755,
            bytes: 12,
            digest: None,
            target: target.map(str::to_owned),
        };
        let files =
            [entry("directory", "out", None), entry("file", "a\nb\t\x1b[2J", None), entry("link", "l", Some("\r"))];
        expect![[r"
            MODE  BYTES  PATH
            0755      -  out/
            0755     12  a\nb\t\u001b[2J
            0755      -  l -> \u000d
        "]]
        .assert_eq(&listing(&files));
    }
}
