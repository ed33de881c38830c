//! The contents of the workload's bundles and outputs.

use std::sync::LazyLock;

use antfarm_client::api::FileKind;
use antfarm_client::{Client, ClientError, Page};
use antfarm_files::Bundle;
use antfarm_model::{ContentDigest, DEFAULT_BUNDLE_BYTES, FilePattern};
use bytes::Bytes;

use crate::history::FileSet;

/// The size of `lib/data` in each bundle. The last bundle takes several log entries and several reads by a forager.
const DATA_BYTES: [usize; 4] = [0, 100, 3_000, 140 << 10];

/// The number of different bundles.
pub(crate) const BUNDLES: usize = DATA_BYTES.len();

/// A longer file is recorded by its length and SHA-256.
pub(crate) const MAX_RECORDED_BYTES: usize = 100;

static ARCHIVES: LazyLock<Vec<(ContentDigest, Bytes)>> =
    LazyLock::new(|| (0..BUNDLES).map(|bundle| pack(bundle).expect("a temporary directory is writable")).collect());

pub(crate) fn bundle_digest(bundle: usize) -> ContentDigest {
    ARCHIVES[bundle].0
}

/// Sends `request` once the cluster has the bundle, if there is one.
pub(crate) async fn with_bundle<T, F: Future<Output = Result<T, ClientError>>>(
    client: &Client,
    bundle: Option<usize>,
    request: impl Fn() -> F,
) -> Result<T, ClientError> {
    match bundle.map(|bundle| ARCHIVES[bundle].clone()) {
        Some((digest, archive)) => client.with_bundle(digest, archive, request).await,
        None => request().await,
    }
}

/// The files of a bundle.
pub(crate) fn bundled(bundle: usize) -> FileSet {
    bundle_contents(bundle).into_iter().map(|(path, bytes)| (path.to_owned(), summary(&bytes))).collect()
}

/// The directory in which a node's programs write their outputs.
pub(crate) fn output_directory(node: &str) -> String {
    format!("out-{}", node.rsplit('.').next().unwrap_or(node))
}

/// The files that an attempt writes. Their contents and one name identify the attempt, so any mixture shows.
pub(crate) fn outputs((graph, node, index): (&str, &str, u32), fence: u64) -> FileSet {
    let child = node.rfind('.').map_or("", |dot| &node[..=dot]);
    let file = |name: String| {
        (format!("{}/{name}", output_directory(node)), format!("{child}{name} of {graph}[{index}]#{fence}"))
    };
    ["first".to_owned(), format!("only/{fence}"), "rest".to_owned()].map(file).into()
}

/// Reads all files of an instance.
pub(crate) async fn download(client: &Client, graph: &str, instance: &str) -> Result<FileSet, ClientError> {
    let mut files = FileSet::new();
    let page = client.files(graph, instance, &Page::default()).await?;
    for file in page.files.into_iter().filter(|file| file.kind() == FileKind::File) {
        let (mut stream, mut bytes) = (client.read_file(graph, instance, &file.path).await?, Vec::new());
        while let Some(chunk) = stream.next_chunk().await? {
            bytes.extend(chunk);
        }
        files.insert(file.path, summary(&bytes));
    }
    Ok(files)
}

/// A file's value in a [`FileSet`].
pub(crate) fn summary(bytes: &[u8]) -> String {
    if bytes.len() <= MAX_RECORDED_BYTES {
        return String::from_utf8_lossy(bytes).into_owned();
    }
    format!("{} bytes with the hash {}", bytes.len(), antfarm_files::bundle_digest(bytes))
}

fn bundle_contents(bundle: usize) -> [(&'static str, Vec<u8>); 2] {
    let data = b"abcdefg".repeat(DATA_BYTES[bundle] / 7);
    [("script", format!("bundle {bundle}").into_bytes()), ("lib/data", data)]
}

fn pack(bundle: usize) -> anyhow::Result<(ContentDigest, Bytes)> {
    let directory = tempfile::tempdir()?;
    std::fs::create_dir(directory.path().join("lib"))?;
    for (path, bytes) in bundle_contents(bundle) {
        std::fs::write(directory.path().join(path), bytes)?;
    }
    let packed = Bundle::pack(directory.path(), &[FilePattern::new(".")?], DEFAULT_BUNDLE_BYTES)?;
    Ok((packed.digest(), packed.into_archive().into()))
}
