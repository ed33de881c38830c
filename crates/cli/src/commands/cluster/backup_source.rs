//! Finds and loads the backup that a restore names: a file, a directory, a URL or `latest`.

use std::fs::File;
use std::io::{BufReader, Seek as _, Write as _};
use std::path::Path;

use antfarm_client::views::Backup;
use antfarm_env::{Env, SystemEnvironment};
use antfarm_model::{LogIndex, Namespace, WallTime};
use antfarm_queen::{QueenOptions, list_backups};
use antfarm_replication::backup::{self, Verified};
use antfarm_scheduler::State;
use antfarm_store::{BackupId, Store, StoreConfig};
use anyhow::Context as _;

use super::{backups, offline};
use crate::console::Console;
use crate::exit::Stop;

const SOURCES: &str = "give a backup file, `latest`, or a store as a directory, file:///PATH or s3://BUCKET/PREFIX; \
                       `antfarm cluster backups --config FILE` lists the configured store";

/// A backup in a store is downloaded in ranges of this size.
const RANGE_BYTES: u64 = 32 << 20;

/// What a URL names, with the URL of the store to open for it.
#[derive(Debug, PartialEq, Eq)]
enum Target<'a> {
    Object { store: &'a str, key: &'a str },
    Newest { store: &'a str, of: Option<Namespace> },
}

/// Returns the backup, and its path or URL. An existing file takes precedence over the other meanings of its name.
pub(super) async fn load(
    source: &Path,
    options: &QueenOptions,
    data_dir: &Path,
    console: &Console,
) -> anyhow::Result<(String, (Verified, State))> {
    let text = source.to_string_lossy();
    let file = text.strip_prefix("file://").map_or(source, Path::new);
    let is_path = text != "latest" && (text.starts_with("file://") || !text.contains("://"));
    let text = match file.metadata() {
        Ok(found) if !found.is_dir() => return Ok((text.to_string(), offline::load_backup(file)?)),
        Ok(_) if is_path => format!("file://{}", file.canonicalize()?.display()).into(),
        Err(error) if is_path => {
            return Err(Stop::usage(format!("cannot read {}: {error}; {SOURCES}", file.display())));
        }
        Ok(_) | Err(_) => text,
    };
    let (store, key) = match Target::parse(&text) {
        _ if text == "latest" => newest(open_configured(options)?, None, console).await?,
        Target::Newest { store, of } => newest(open_url(store, options)?, of, console).await?,
        Target::Object { store, key } => (open_url(store, options)?, key.to_owned()),
    };
    let url = format!("{}/{key}", store.url().trim_end_matches('/'));
    let others = "`antfarm cluster backups --config FILE` lists the backups; give the same URL on every queen";
    let file = download(&store, &key, data_dir).await?;
    let file = file.ok_or_else(|| Stop::usage(format!("{url} does not exist. {others}")))?;
    // Never fall back to an older backup: another queen may have read this one intact.
    let loaded = backup::unpack_and_load(BufReader::new(file));
    let loaded = loaded.map_err(|error| Stop::refused(format!("{url}: {error}. {others}")))?;
    Ok((url, loaded))
}

/// Copies a backup to a file without a name, because it is read twice. `TMPDIR` may be in memory, so it prefers the disk
/// that must hold the restored state anyway.
async fn download(store: &Store, key: &str, data_dir: &Path) -> anyhow::Result<Option<File>> {
    let dir = data_dir.ancestors().find(|dir| dir.is_dir()).unwrap_or(Path::new("."));
    let cannot_write = || format!("cannot write a temporary copy of the backup for {}", data_dir.display());
    let mut file = tempfile::tempfile_in(dir).or_else(|_| tempfile::tempfile()).with_context(cannot_write)?;
    let mut start = 0;
    loop {
        let part = store.read_backup(key, Some(start..start + RANGE_BYTES)).await;
        let Some(part) = part.map_err(|error| Stop::unknown(error.to_string()))? else { return Ok(None) };
        file.write_all(&part).with_context(cannot_write)?;
        if (part.len() as u64) < RANGE_BYTES {
            return file.rewind().map(|()| Some(file)).with_context(cannot_write);
        }
        start += RANGE_BYTES;
    }
}

/// Opens the store in which a queen keeps its backups.
pub(super) fn open_configured(options: &QueenOptions) -> anyhow::Result<Store> {
    let missing = || Stop::usage("the configuration has neither backup.url nor store.url, so it names no backups");
    open(&options.backup_store().ok_or_else(missing)?)
}

pub(super) async fn list(store: &Store) -> anyhow::Result<Vec<Backup>> {
    let now = WallTime(Env::new(SystemEnvironment::current()).wall_ms());
    list_backups(store, now).await.map_err(|error| Stop::unknown(error.to_string()))
}

/// Opens any store. A bucket is reached with the queen's endpoint and credentials.
fn open_url(url: &str, options: &QueenOptions) -> anyhow::Result<Store> {
    let (plain, mut options) = (StoreConfig::new(url), options.clone());
    plain.check().map_err(|error| Stop::usage(format!("the URL is not valid: {error}; {SOURCES}")))?;
    options.backup_url = Some(url.to_owned());
    open(&options.backup_store().filter(StoreConfig::is_s3).unwrap_or(plain))
}

fn open(config: &StoreConfig) -> anyhow::Result<Store> {
    Store::open(config, Env::new(SystemEnvironment::current()))
        .map_err(|error| Stop::usage(format!("invalid URL: {}", error.in_section("backup"))))
}

/// Returns the store with the key of the newest backup, which depends only on the store's content.
async fn newest(store: Store, of: Option<Namespace>, console: &Console) -> anyhow::Result<(Store, String)> {
    let url = store.url();
    let mut found = list(&store).await.map_err(|error| Stop::unknown(format!("{error}; {SOURCES}")))?;
    found.retain(|it| of.is_none_or(|uid| uid.to_string() == it.cluster_uid));
    let last_confirmed = found.iter().find(|it| it.confirmed).map(|it| it.url.clone());
    found.dedup_by(|older, newest| older.cluster_uid == newest.cluster_uid);
    match found.as_slice() {
        [] => {
            let of = of.map_or_default(|uid| format!(" of the cluster {uid}"));
            Err(Stop::refused(format!("{url} has no verified backup{of}; {SOURCES}")))
        }
        [backup] => {
            if let Some(url) = last_confirmed.filter(|_| !backup.confirmed) {
                console.notice(&format!(
                    "warning: no second queen confirmed the newest backup. If the cluster had the alarm `digests_differ`, \
                     restore the last confirmed one instead: {url}"
                ));
            }
            Ok((store, BackupId { namespace: backup.cluster_uid.parse()?, index: LogIndex(backup.index) }.key()))
        }
        several => Err(Stop::refused(format!(
            "{url} has backups of {} clusters. Give one of these URLs, the \
             same on every queen. If a restored cluster already runs, give the URL that its restore printed.\n\n{}",
            several.len(),
            backups::render(several).trim_end()
        ))),
    }
}

impl<'a> Target<'a> {
    fn parse(url: &'a str) -> Self {
        let split = |url: &'a str| url.rsplit_once('/').filter(|(parent, _)| parent.contains("://"));
        let url = url.trim_end_matches('/');
        let is_object = |name: &str| matches!(name.rsplit_once('.'), Some((_, "backup" | "gz")));
        if let Some((store, key)) = split(url).filter(|(_, name)| is_object(name)) {
            return Self::Object { store, key };
        }
        match split(url.strip_suffix("/backups").unwrap_or(url)).map(|(store, name)| (store, name.parse())) {
            Some((store, Ok(uid))) => Self::Newest { store, of: Some(uid) },
            Some(_) | None => Self::Newest { store: url, of: None },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_a_backup_a_cluster_or_a_store() {
        let uid = Namespace([1, 2]);
        for (url, target) in [
            ("s3://b/p/7.backup.gz", Target::Object { store: "s3://b/p", key: "7.backup.gz" }),
            ("s3://b/mine.backup", Target::Object { store: "s3://b", key: "mine.backup" }),
            (&format!("s3://b/{uid}"), Target::Newest { store: "s3://b", of: Some(uid) }),
            (&format!("file:///d/{uid}/backups/"), Target::Newest { store: "file:///d", of: Some(uid) }),
            ("s3://my.backup", Target::Newest { store: "s3://my.backup", of: None }),
            ("file:///var/backups", Target::Newest { store: "file:///var/backups", of: None }),
        ] {
            assert_eq!(Target::parse(url), target);
        }
    }
}
