//! Warns about a build that is not optimized.

use crate::console::Console;

/// The warning, if it applies to this build.
pub fn warning() -> Option<&'static str> {
    cfg!(dev_profile)
        .then_some("this build is not optimized; to measure or deploy, use `cargo install --locked --path crates/cli`")
}

/// Prints the warning to standard error, unless `--quiet` is set.
pub fn warn(console: &Console) {
    if let Some(warning) = warning() {
        console.info(&format!("antfarm: warning: {warning}"));
    }
}
