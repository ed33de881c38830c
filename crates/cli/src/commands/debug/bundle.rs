//! `antfarm debug bundle`: writes what the queens report into one archive.

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use antfarm_cli_support::runtime;
use antfarm_model::WallTime;
use anyhow::Context;
use clap::Args;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::collect::{self, QueenReport};
use crate::cli::Global;
use crate::console::Console;
use crate::escape;
use crate::exit::{Exit, Stop};

/// Write the status, alarms, metrics, configuration and recent events of all queens to an archive
///
/// Each queen is asked directly, so no leader or quorum is needed. The archive's manifest.json lists what is missing,
/// and why. The configuration needs an operate token.
///
/// The archive has no secrets, arguments, results, failure messages or logs. It does have addresses, paths, labels,
/// and the names of graphs, nodes, schedules, tools, foragers and tokens.
#[derive(Debug, Args)]
#[command(after_long_help = include_str!("../../help/debug-bundle.txt"))]
pub(super) struct Bundle {
    /// The file to write, which must not exist [default: antfarm-debug-TIME.tar.gz]
    file: Option<PathBuf>,
}

impl Bundle {
    pub(super) fn run(&self, global: &Global, console: &Console) -> anyhow::Result<Exit> {
        let seconds = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let created_at = WallTime(seconds * 1_000).to_string();
        let root = format!("antfarm-debug-{}", created_at.replace(".000", "").replace(['-', ':'], ""));
        let path = self.file.clone().unwrap_or_else(|| format!("{root}.tar.gz").into());
        let cannot_write = || format!("cannot write {}", path.display());
        draft(&path).map_err(|error| Stop::usage(format!("{}: {error}", cannot_write())))?;

        console.info(&format!("asking every queen; one that is down takes {}", global.timeout));
        let queens = runtime::block_on(collect::all(global))?;
        let mut manifest = json!({
            "created_at": created_at,
            "version": env!("CARGO_PKG_VERSION"),
            "complete": queens.iter().all(|queen| queen.errors.is_empty()),
            "queens": queens.iter().map(summary).collect::<Vec<_>>(),
        });
        let file = draft(&path).with_context(cannot_write)?;
        write_archive(file.as_file(), &root, seconds, &manifest, &queens).with_context(cannot_write)?;
        file.persist_noclobber(&path).map_err(|failed| failed.error).with_context(cannot_write)?;

        for queen in &queens {
            for (part, error) in &queen.errors {
                let (address, error) = (&queen.address, collect::describe(error));
                let error = error.trim_start_matches(&format!("{address}: "));
                console.notice(&escape::line(&format!("warning: no {part} from {address}: {error}")));
            }
        }
        let responded = queens.iter().filter(|queen| queen.has_responded()).count();
        manifest["file"] = json!(path.to_string_lossy());
        console.result(&manifest, || format!("{}: {responded} of {} queens\n", path.display(), queens.len()))?;
        Ok(if responded == 0 { Exit::Unknown } else { Exit::Done })
    }
}

/// Creates a private temporary file that can be renamed to `path`.
fn draft(path: &Path) -> io::Result<NamedTempFile> {
    if path.symlink_metadata().is_ok() {
        return Err(io::Error::other("it already exists"));
    }
    // `NamedTempFile::new_in` would add the temporary name to an error.
    let create = |draft: &Path| File::options().write(true).create_new(true).mode(0o600).open(draft);
    tempfile::Builder::new().make_in(path.parent().unwrap_or(path), create)
}

fn summary(queen: &QueenReport) -> Value {
    let errors: Value = queen.errors.iter().map(|(part, error)| (*part, collect::describe(error))).collect();
    let files: Vec<String> = queen.paths_and_contents().map(|(path, _)| path).collect();
    json!({"id": queen.id, "address": queen.address, "files": files, "errors": errors})
}

fn write_archive(file: &File, root: &str, seconds: u64, manifest: &Value, queens: &[QueenReport]) -> io::Result<()> {
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    let manifest = format!("{manifest:#}\n");
    let files = queens.iter().flat_map(QueenReport::paths_and_contents);
    for (path, contents) in std::iter::once(("manifest.json".to_owned(), manifest.as_str())).chain(files) {
        let mut header = tar::Header::new_gnu();
        header.set_size(contents.len() as u64);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(seconds);
        archive.append_data(&mut header, format!("{root}/{path}"), contents.as_bytes())?;
    }
    archive.into_inner()?.finish()?.sync_all()
}
