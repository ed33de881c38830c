//! Locates or builds the `antfarm` binary under test.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// The path of the `antfarm` binary: `ANTFARM_BIN` if it is set. Otherwise the first call in each test process builds
/// the binary, with the same Cargo profile and target directory as the test.
pub fn binary() -> &'static Path {
    static BINARY: OnceLock<Option<PathBuf>> = OnceLock::new();
    let binary = BINARY.get_or_init(|| match std::env::var_os("ANTFARM_BIN") {
        Some(path) => Some(PathBuf::from(path)),
        None => build(),
    });
    binary.as_deref().expect("the binary does not build; fix it, or set ANTFARM_BIN to test one that does")
}

/// Builds the binary. Returns `None` if that fails; cargo has then printed the errors.
fn build() -> Option<PathBuf> {
    // Tests run from below TARGET/PROFILE/build, at a depth that is up to Cargo. Other programs run as
    // TARGET/PROFILE/NAME.
    let program = std::env::current_exe().expect("a process knows its program");
    let profile_folder = program.ancestors().find(|folder| folder.join("build").is_dir());
    let profile_folder = profile_folder.expect("an executable is in the directory of its profile");
    let profile = match profile_folder.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "dev",
        Some(profile) => profile,
    };
    let target = profile_folder.parent().expect("a profile is in the target directory");
    // Building with `--workspace` and a test target selects the same Cargo features as `cargo test`, so no dependency
    // is compiled twice. Release builds skip the test target: they abort on panic, so they share no artifacts with
    // tests.
    let test_target: &[&str] = if profile == "dev" { &["--test", "tidy"] } else { &[] };
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // Remove the variables that Cargo set for the running test. ring's build script tracks them, so inheriting them
    // would rebuild ring and all its dependents, in this build and in the next.
    let is_inherited = |name: &str| ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|prefix| name.starts_with(prefix));
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_inherited)) {
        cargo.env_remove(name);
    }
    let built = cargo
        .args(["build", "--quiet", "--workspace", "--bin", "antfarm", "--profile", profile])
        .args(test_target)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("CARGO_TARGET_DIR", target)
        .status();
    let status = built.expect("cargo can be run");
    status.success().then(|| profile_folder.join("antfarm"))
}
