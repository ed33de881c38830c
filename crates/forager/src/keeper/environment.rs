//! Selects the environment that programs inherit from the forager.

use std::ffi::{CString, OsStr, OsString};
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};

use crate::config::INSTALL_DIR;
use crate::files::FILES_DIR;
use crate::keeper::protocol::Environment;
use crate::keeper::{KEEPER_DIR, WORK_DIR};

/// The variables that a service manager sets for the forager's process alone. With them, a program such as a database
/// server would report its own state as the forager's.
const SERVICE_VARIABLES: [&str; 8] = [
    "JOURNAL_STREAM",
    "LISTEN_FDNAMES",
    "LISTEN_FDS",
    "LISTEN_PID",
    "NOTIFY_SOCKET",
    "SYSTEMD_EXEC_PID",
    "WATCHDOG_PID",
    "WATCHDOG_USEC",
];

/// The programs' home in the data directory, if the forager's `HOME` is unsuitable.
const HOME_DIR: &str = "home";

/// The values of `HOME` for a user without a home. The last one holds the data directories in the container image.
const NO_HOMES: [&str; 4] = ["", "/", "/nonexistent", "/var/lib/antfarm"];

/// The forager's own entries in its data directory, without extensions.
const OWN_ENTRIES: [&str; 11] =
    ["cluster", "epoch", "history", "journal", "lock", "logs", FILES_DIR, HOME_DIR, INSTALL_DIR, KEEPER_DIR, WORK_DIR];

/// The base environment of programs: that of this process, without withheld and `ANTFARM_` variables, and with a `HOME`
/// that they can write to without harm.
pub(super) fn for_programs(data: &Path, withheld: &[&str]) -> Environment {
    let is_inherited =
        |name: &OsStr| name != "HOME" && !name.as_bytes().starts_with(b"ANTFARM_") && !is_withheld(name, withheld);
    let all = std::env::vars_os().filter(|(name, _)| is_inherited(name)).chain([("HOME".into(), home(data).into())]);
    // No variable is dropped here, because a process environment cannot contain a NUL.
    let text = |text: OsString| CString::new(text.into_vec()).ok();
    all.filter_map(|(name, value)| text(name).zip(text(value))).collect()
}

/// Whether neither the keeper nor programs may inherit this variable.
pub(super) fn is_withheld(name: &OsStr, withheld: &[&str]) -> bool {
    name.to_str().is_some_and(|name| SERVICE_VARIABLES.contains(&name) || withheld.contains(&name))
}

fn home(data: &Path) -> PathBuf {
    let inherited = PathBuf::from(std::env::var_os("HOME").unwrap_or_default());
    let is_data = inherited.canonicalize().is_ok_and(|home| data.canonicalize().is_ok_and(|data| home == data));
    if !is_data && !NO_HOMES.iter().any(|none| inherited == Path::new(none)) {
        return inherited;
    }
    let home = data.join(HOME_DIR);
    // A full disk must not keep the forager from adopting its programs. The next attach tries again.
    if let Err(error) = create_home(&home, &inherited, is_data) {
        tracing::warn!(%error, path = %home.display(), "cannot prepare the programs' home directory");
    }
    home
}

/// Programs of earlier versions had the `inherited` home, so links keep what users put there, such as `.aws`, in reach.
fn create_home(home: &Path, inherited: &Path, is_data: bool) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(home)?;
    for entry in inherited.canonicalize().and_then(fs::read_dir).into_iter().flatten() {
        let entry = entry?;
        let name = entry.file_name();
        let stem = name.as_bytes().split(|byte| *byte == b'.').next().unwrap_or_default();
        let is_users = stem.is_empty() || is_data && !OWN_ENTRIES.iter().any(|own| own.as_bytes() == stem);
        if is_users && home.join(&name).symlink_metadata().is_err() {
            symlink(entry.path(), home.join(name))?;
        }
    }
    Ok(())
}
