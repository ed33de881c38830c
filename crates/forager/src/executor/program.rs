//! Prepares the command line, environment and input of a program.

use std::path::PathBuf;

use antfarm_model::{EffectClass, OutputFormat, PERMANENT_FAILURE};

use crate::attempt::{ExitRules, Start, WorkerCall};
use crate::config::{SecretError, read_secret};
use crate::executor::arguments::{ArgumentError, ShellCall, ShellWorkerCall, fill};
use crate::executor::{Job, Program};
use crate::process::MARK_VARIABLE;

/// The shell command line. With `-e`, a multi-line script fails at the first command that fails.
const SHELL: [&str; 4] = ["/bin/sh", "-e", "-c", "--"];

const INSTALL_VARIABLE: &str = "ANTFARM_INSTALL_DIR";

/// Why a program cannot be started.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PrepareError {
    #[error("{PERMANENT_FAILURE}{0}")]
    Arguments(#[from] ArgumentError),
    /// A secret cannot be read. The attempt is retried, because the file may appear later or exist on another forager.
    #[error(transparent)]
    Secret(#[from] SecretError),
}

/// Builds the keeper's start request. Secrets are read for each attempt, so that a changed file takes effect.
pub(crate) fn prepare(program: &Program, job: &Job, result_bytes: usize) -> Result<Start, PrepareError> {
    let Job { assign, mark, .. } = job;
    let json = assign.work.args.as_str();
    let is_persistent = program.is_persistent(json);
    let mut start = Start {
        attempt: assign.attempt,
        mark: *mark,
        guarded: assign.work.effects == EffectClass::Guarded,
        grace: job.grace,
        output_bytes: result_bytes as u64,
        allocation: job.allocation.clone(),
        slot_wait: job.slot_wait,
        reports_start: job.has_rate,
        ..Start::default()
    };
    // A worker has a mark of its own, which the processes of its attempts inherit.
    if !is_persistent {
        start.environment = environment(job);
        start.environment.push((MARK_VARIABLE.to_owned(), format!("{mark:016x}")));
    }
    // Make the path absolute, because the keeper may have been started in another directory.
    let absolute = |cwd: &PathBuf| std::path::absolute(cwd).unwrap_or_else(|_| cwd.clone());
    match program {
        Program::Configured { command, options } => {
            start.command = command.iter().cloned().chain(fill(&options.argv, json)?).collect();
            start.environment.extend(options.env.clone());
            json.clone_into(&mut start.input);
            for (name, file) in &options.secret_env {
                start.environment.push((name.clone(), read_secret(name, file)?));
            }
            let no_retry_exit_codes = options.no_retry_exit_codes.clone();
            start.rules = ExitRules { output: options.output, no_retry_exit_codes, is_shell: false };
            start.secret_variables = options.secret_env.keys().cloned().collect();
            start.on_masked = options.on_masked;
            start.cwd = options.cwd.as_ref().map(absolute);
        }
        Program::Shell { cwd, install_dir } => {
            let output = prepare_shell(&mut start, json)?;
            start
                .environment
                .extend(install_dir.iter().map(|dir| (INSTALL_VARIABLE.to_owned(), dir.display().to_string())));
            start.rules = ExitRules { output, no_retry_exit_codes: Vec::new(), is_shell: true };
            start.cwd = cwd.as_ref().map(absolute);
        }
    }
    if is_persistent {
        start.cwd.take_if(|_| job.bundle.is_some());
        start.worker = Some(Box::new(WorkerCall {
            tool: matches!(program, Program::Configured { .. }).then(|| assign.work.tool.clone()),
            bundle: job.bundle.clone(),
            variables: environment(job),
            dir: job.directory.clone(),
            // The next attempt could complete what a failed one left half done, such as an open transaction.
            kills_on_failure: assign.work.effects != EffectClass::Pure,
            outputs: job.outputs.clone(),
        }));
    } else if let Some(directory) = &job.directory {
        start.environment.extend(directory.to_str().map(|path| ("PWD".to_owned(), path.to_owned())));
        start.cwd = Some(directory.clone());
    }
    Ok(start)
}

/// Sets the command and the arguments of a node with `run`, and returns the format of its result.
fn prepare_shell(start: &mut Start, json: &str) -> Result<OutputFormat, ArgumentError> {
    let (script, output) = if ShellWorkerCall::matches(json) {
        let call = ShellWorkerCall::parse(json)?;
        call.args.get().clone_into(&mut start.input);
        (call.worker, OutputFormat::Json)
    } else {
        let call = ShellCall::parse(json)?;
        start.environment.extend(call.variables()?);
        (call.run, call.output.unwrap_or(OutputFormat::Log))
    };
    start.command = SHELL.map(str::to_owned).into_iter().chain([script]).collect();
    Ok(output)
}

fn environment(Job { assign, key, .. }: &Job) -> Vec<(String, String)> {
    let mut variables = vec![
        ("ANTFARM_GRAPH", assign.work.graph_id.to_string()),
        ("ANTFARM_NODE", assign.work.node_id.to_string()),
        ("ANTFARM_ATTEMPT", assign.attempt_number.to_string()),
        ("ANTFARM_FENCE", assign.attempt.fence.to_string()),
        ("ANTFARM_EPOCH", assign.epoch.to_string()),
        ("ANTFARM_IDEMPOTENCY_KEY", key.clone().unwrap_or_else(|| assign.idempotency_key())),
    ];
    variables.extend(assign.deadline_ms.map(|remaining| ("ANTFARM_DEADLINE_MS", remaining.to_string())));
    variables.extend(assign.work.array.then(|| ("ANTFARM_ARRAY_INDEX", assign.attempt.index.to_string())));
    variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

#[cfg(test)]
mod tests;
