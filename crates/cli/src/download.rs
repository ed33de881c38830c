//! Downloads a node's outputs into a directory.
//!
//! ```text
//!  FileStream ──► Body (blocking reader, progress) ──► archive::unpack, or one file ──► Target ──► DIR
//! ```
//!
//! Programs choose the names and link targets, so nothing that a queen sends is trusted.

pub(crate) mod archive;
mod body;
pub(crate) mod producers;
pub(crate) mod target;

use std::collections::BTreeSet;
use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use antfarm_client::api::FileKind;
use antfarm_client::views::{FilePage, FileView, OutputsView};
use antfarm_client::{Client, FileStream, Page};
use antfarm_model::FilePath;
use anyhow::{Context, bail};

use crate::console::Console;
use crate::exit::Stop;
use crate::interrupts::Interrupts;
use crate::output::words;
use crate::{escape, pages};
use body::{Body, Broken, Meter};
use target::{Expected, Target};

/// How often one file or archive is requested, each time from another queen.
const MAX_TRIES: u32 = 3;

/// Up to this many selected files are always requested one by one.
const FEW_FILES: u64 = 16;

/// The cost of one request, as the number of bytes that could be downloaded instead.
const REQUEST_BYTES: u64 = 256 << 10;

/// How long a queen may take to respond before a notice is printed.
const NOTICE_AFTER: Duration = Duration::from_secs(3);

/// The download of one node's outputs. It needs a multi-threaded runtime, because it blocks on the disk.
pub(crate) struct Download<'a> {
    pub(crate) client: &'a Client,
    pub(crate) console: &'a Console,
    pub(crate) interrupts: &'a Interrupts,
    pub(crate) graph: &'a str,
    pub(crate) node: &'a str,
}

impl Download<'_> {
    /// Writes the outputs at or below `paths`, or all if there are none, to the same paths below `dir`. Returns the number
    /// and size of the regular files. After an error, each file is either complete or unchanged.
    pub(crate) async fn run(&self, paths: &[FilePath], dir: &Path) -> anyhow::Result<OutputsView> {
        let downloaded = tokio::select! {
            biased;
            downloaded = self.download(paths, dir) => downloaded,
            () = self.interrupts.reach(1) => Err(anyhow::anyhow!(body::INTERRUPTED)),
        };
        self.console.end_progress();
        downloaded
    }

    async fn download(&self, paths: &[FilePath], dir: &Path) -> anyhow::Result<OutputsView> {
        let first = Page { limit: Some(1), ..Page::default() };
        let totals = with_delay_notice(self.console, self.client.files(self.graph, self.node, &first)).await?;
        warn_of_missing_instances(&totals, self.console);
        if paths.is_empty() {
            return self.fetch_archive(totals.total_bytes, paths, &mut Target::create(dir)?).await;
        }
        let selected = self.select(paths).await?;
        let files = selected.iter().filter(|entry| entry.kind() == FileKind::File).count() as u64;
        let bytes = selected.iter().fold(0, |sum, entry| entry.bytes.saturating_add(sum));
        let mut target = Target::create(dir)?;
        if files > FEW_FILES && totals.total_bytes.saturating_sub(bytes) < files * REQUEST_BYTES {
            return self.fetch_archive(totals.total_bytes, paths, &mut target).await;
        }
        let mut meter = Meter::new(self.console, self.name(), bytes);
        for entry in &selected {
            self.fetch_entry(entry, &mut meter, &mut target).await?;
        }
        Ok(OutputsView { files, bytes })
    }

    /// The listed entries at or below `paths`. Each path must match one.
    async fn select(&self, paths: &[FilePath]) -> anyhow::Result<Vec<FileView>> {
        let fetch = async |page: &Page| {
            let FilePage { mut files, next, .. } = self.client.files(self.graph, self.node, page).await?;
            files.retain(|entry| paths.iter().any(|path| contains(path, &entry.path)));
            Ok((files, next))
        };
        let selected = pages::all(Page { limit: Some(Page::MAX_LIMIT), ..Page::default() }, fetch).await?;
        let is_missing = |path: &&FilePath| !selected.iter().any(|entry| contains(path, &entry.path));
        let missing: BTreeSet<String> =
            paths.iter().filter(is_missing).map(|path| escape::line(path.as_str())).collect();
        if missing.is_empty() {
            return Ok(selected);
        }
        Err(Stop::refused(format!(
            "{} has no output named {}; `antfarm node files` lists them",
            self.name(),
            Vec::from_iter(missing).join(", ")
        )))
    }

    async fn fetch_archive(&self, bytes: u64, paths: &[FilePath], target: &mut Target) -> anyhow::Result<OutputsView> {
        let is_wanted = |entry: &FilePath| paths.is_empty() || paths.iter().any(|path| entry.below(path).is_some());
        let open = async || self.client.read_files(self.graph, self.node).await.map_err(Into::into);
        let mut meter = Meter::new(self.console, self.name(), bytes);
        self.retrying(open, &mut meter, |body| archive::unpack(body, is_wanted, target)).await
    }

    async fn fetch_entry(&self, entry: &FileView, meter: &mut Meter<'_>, target: &mut Target) -> anyhow::Result<()> {
        let path = target::safe_path(entry.path.as_bytes())?;
        match entry.kind() {
            FileKind::Directory => target.directory(&path, entry.mode),
            FileKind::Link => target.link(&path, entry.target.as_deref().context("a listed link has no target")?),
            FileKind::File => {
                let digest = entry.digest.as_deref().map(str::parse).transpose().context("the listing is invalid")?;
                let expected = Expected { mode: entry.mode, bytes: entry.bytes, digest };
                let open = async || self.client.read_file(self.graph, self.node, &entry.path).await.map_err(Into::into);
                self.retrying(open, meter, |body| target.file(&path, expected, body)).await
            }
            FileKind::Unrecognized | _ => bail!("{:?} has the unknown kind {:?}", entry.path, entry.kind),
        }
    }

    /// Passes a response to `write`. If the response breaks off, starts again with the next queen.
    async fn retrying<T>(
        &self,
        open: impl AsyncFn() -> anyhow::Result<FileStream>,
        meter: &mut Meter<'_>,
        mut write: impl FnMut(&mut Body<'_, '_>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let (done_before, mut tries) = (meter.done, 1);
        loop {
            let mut body = Body::new(with_delay_notice(self.console, open()).await?, meter, self.interrupts);
            let written = tokio::task::block_in_place(|| write(&mut body));
            match body.into_broken() {
                None => return written,
                Some(Broken::Interrupted) => bail!(body::INTERRUPTED),
                Some(Broken::Stream(why)) if tries < MAX_TRIES => {
                    self.console.info(&format!("the download broke off ({why}); starting again"));
                }
                Some(Broken::Stream(why)) => {
                    return Err(Stop::unknown(format!(
                        "the download of {} broke off {MAX_TRIES} times ({why}). The store may be down, or a stored file \
                         may be missing or damaged: see `antfarm store status` and that queen's log",
                        self.name()
                    )));
                }
            }
            (meter.done, tries) = (done_before, tries + 1);
        }
    }

    fn name(&self) -> String {
        format!("{}/{}", self.graph, self.node)
    }
}

/// Awaits a request for outputs, and prints a notice if it is slow. With a hung store, each queen times out in turn.
pub(crate) async fn with_delay_notice<T>(console: &Console, request: impl Future<Output = T>) -> T {
    let mut request = pin!(request);
    if let Ok(response) = tokio::time::timeout(NOTICE_AFTER, &mut request).await {
        return response;
    }
    console.info("waiting for a queen to read the object store");
    request.await
}

/// Prints a warning if the list of a whole array node leaves out instances.
pub(crate) fn warn_of_missing_instances(page: &FilePage, console: &Console) {
    if page.instances_without_files > 0 {
        let instances = words::count(page.instances_without_files.into(), "instance");
        console.notice(&format!("antfarm: warning: {instances} stored no files, and only the others are included"));
    }
}

/// Whether `entry` is `path`, or lies below it.
fn contains(path: &FilePath, entry: &str) -> bool {
    entry.strip_prefix(path.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
