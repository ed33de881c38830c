//! Runs the fuzz target of every decoder for a given time. The targets are tests in the other crates.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use anyhow::{Context, bail, ensure};
use clap::Args;

/// The options of `chaos fuzz`.
#[derive(Debug, Args)]
pub(crate) struct FuzzArguments {
    /// How many seconds each target runs.
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// Run only the targets whose test name contains this text.
    #[arg(long)]
    target: Option<String>,
    /// The seed for mutating inputs.
    #[arg(long)]
    seed: Option<u64>,
}

/// The prefix of the line that a target prints when it passes.
const PASSED: &str = "fuzzed ";

/// Runs the targets, and prints a line for each.
pub(crate) fn fuzz(arguments: &FuzzArguments) -> anyhow::Result<()> {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(["test", "--release", "--workspace", "--exclude", "chaos", "--exclude", "antfarm-tests"]);
    command.args(["--tests", "--no-fail-fast"]);
    command.args([arguments.target.as_deref().unwrap_or("fuzz"), "--", "--nocapture"]);
    command.env("ANTFARM_FUZZ_SECONDS", arguments.seconds.to_string());
    command.envs(arguments.seed.map(|seed| ("ANTFARM_SEED", seed.to_string())));
    let mut tests = command.stdout(Stdio::piped()).spawn().context("cannot start cargo")?;
    let output = tests.stdout.take().context("cargo has no standard output")?;
    let mut passed = 0;
    for line in BufReader::new(output).lines() {
        let line = line.context("cannot read the output of the tests")?;
        if let Some(summary) = line.strip_prefix(PASSED) {
            println!("{summary}");
            passed += 1;
        }
    }
    if !tests.wait()?.success() {
        bail!("a target failed; its output above has the input and the seed");
    }
    ensure!(passed > 0, "no fuzz target matches --target");
    println!("{passed} targets, {} s each", arguments.seconds);
    Ok(())
}
