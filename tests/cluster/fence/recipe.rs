//! Extracts the named code blocks of `docs/fencing.md`, and finds the programs that they need.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The exact text of the block after `<!-- recipe: NAME -->`.
pub(crate) fn recipe(name: &str) -> String {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/fencing.md");
    let page = std::fs::read_to_string(page).expect("the page is there");
    let mark = format!("<!-- recipe: {name} -->\n```");
    let (_, behind) = page.split_once(&mark).unwrap_or_else(|| panic!("the page has no recipe {name}"));
    let (_, behind) = behind.split_once('\n').expect("the block begins");
    let (block, _) = behind.split_once("\n```").expect("the block ends");
    format!("{block}\n")
}

/// Finds a program on `PATH`. Panics if it is missing.
pub(crate) fn program(name: &str) -> PathBuf {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&folders).map(|folder| folder.join(name)).find(|path| path.is_file());
    found.unwrap_or_else(|| panic!("{name} is not installed"))
}

/// A command that runs `program` with a time limit of one minute.
pub(crate) fn with_time_limit(program: &Path) -> Command {
    let mut command = Command::new("timeout");
    command.args(["--kill-after=1", "60"]).arg(program);
    command
}
