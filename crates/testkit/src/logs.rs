//! Prints the last lines of log files, to help diagnose a failed test.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The number of lines printed from each log.
const LAST_LINES: usize = 25;

/// Prints the last lines of each `*.log` file in `folder`, and of each file named `log` in its subdirectories.
pub fn print_log_tails(folder: &Path) {
    let Ok(entries) = fs::read_dir(folder) else { return };
    let entries = entries.filter_map(|entry| Some(entry.ok()?.path()));
    let log = |path: PathBuf| if path.is_dir() { path.join("log") } else { path };
    let is_log = |path: &PathBuf| path.is_file() && (path.ends_with("log") || path.extension() == Some("log".as_ref()));
    let paths: BTreeSet<PathBuf> = entries.map(log).filter(is_log).collect();
    for path in paths {
        let text = String::from_utf8_lossy(&fs::read(&path).unwrap_or_default()).into_owned();
        let lines: Vec<&str> = text.lines().collect();
        println!("--- the end of {}", path.display());
        for line in &lines[lines.len().saturating_sub(LAST_LINES)..] {
            println!("{line}");
        }
    }
}
