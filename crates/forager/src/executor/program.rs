//! Prepares the command line, environment and input of a program.

use std::path::PathBuf;

use antfarm_model::{EffectClass, OutputFormat, Span};
use antfarm_protocol::FailureKind;
use antfarm_protocol::session::{Acceptance, Assignment, Command, Failure};

use crate::attempt::{ExitRules, Start, WorkerCall, failure};
use crate::config::{SecretError, read_secret};
use crate::executor::arguments::{ArgumentError, fill, variables};
use crate::executor::{Job, Program};
use crate::process::MARK_VARIABLE;

/// The shell command line. With `-e`, a multi-line script fails at the first command that fails.
const SHELL: [&str; 4] = ["/bin/sh", "-e", "-c", "--"];

const INSTALL_VARIABLE: &str = "ANTFARM_INSTALL_DIR";

/// Why a program cannot be started.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PrepareError {
    #[error(transparent)]
    Arguments(#[from] ArgumentError),
    /// A secret cannot be read. The attempt is retried, because the file may appear later or exist on another forager.
    #[error(transparent)]
    Secret(#[from] SecretError),
}

impl From<PrepareError> for Failure {
    fn from(error: PrepareError) -> Self {
        let permanent = matches!(error, PrepareError::Arguments(_));
        Self { permanent, ..failure(FailureKind::NotStarted, error.to_string()) }
    }
}

/// Builds the keeper's start request. Secrets are read for each attempt, so that a changed file takes effect.
pub(crate) fn prepare(program: &Program, job: &Job, result_bytes: usize) -> Result<Start, PrepareError> {
    let Job { assign, mark, .. } = job;
    let (task, json) = (&assign.task, assign.task.command.args().as_str());
    let is_persistent = program.is_persistent(&task.command);
    let mut start = Start {
        attempt: assign.attempt,
        mark: *mark,
        guarded: task.effects == EffectClass::Guarded,
        grace: Span(task.options.grace_ms),
        output_bytes: result_bytes as u64,
        allocation: job.allocation.clone(),
        slot_wait: job.slot_wait,
        reports_start: task.options.accept == Acceptance::OnceStarted,
        ..Start::default()
    };
    // A worker has a mark of its own, which the processes of its attempts inherit.
    if !is_persistent {
        start.environment = environment(assign);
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
                add_secret(&mut start, name, read_secret(name, file)?);
            }
            let no_retry_exit_codes = options.no_retry_exit_codes.clone();
            start.rules = ExitRules { output: options.output, no_retry_exit_codes, is_shell: false };
            start.on_masked = options.on_masked;
            start.cwd = options.cwd.as_ref().map(absolute);
        }
        Program::Shell { cwd, install_dir, secrets } => {
            let output = prepare_shell(&mut start, &task.command)?;
            start
                .environment
                .extend(install_dir.iter().map(|dir| (INSTALL_VARIABLE.to_owned(), dir.display().to_string())));
            for name in task.options.launch.secrets.as_slice() {
                add_secret(&mut start, name, secrets.read(name)?);
            }
            start.rules = ExitRules { output, no_retry_exit_codes: Vec::new(), is_shell: true };
            start.cwd = cwd.as_ref().map(absolute);
        }
    }
    if is_persistent {
        // Files enter the cache only after a look at what the worker still holds, which needs its pid.
        let launch = &task.options.launch;
        start.reports_start |=
            job.directory.is_some() && (task.options.cache_outputs || launch.read_only_inputs || launch.attachments);
        start.cwd.take_if(|_| job.bundle.is_some());
        start.worker = Some(Box::new(WorkerCall {
            tool: matches!(program, Program::Configured { .. }).then(|| task.tool.clone()),
            bundle: job.bundle.clone(),
            variables: environment(assign),
            dir: job.directory.clone(),
            // The next attempt could complete what a failed one left half done, such as an open transaction.
            kills_on_failure: task.effects != EffectClass::Pure,
            outputs: task.options.files.as_ref().map_or_default(|files| files.outputs.clone()),
            attach_in: job.attach_in.clone(),
            only_for: launch.fresh_workers.then_some(assign.attempt.graph),
        }));
    } else if let Some(directory) = &job.directory {
        start.environment.extend(directory.to_str().map(|path| ("PWD".to_owned(), path.to_owned())));
        start.cwd = Some(directory.clone());
    }
    Ok(start)
}

/// Adds a variable whose value the keeper masks.
fn add_secret(start: &mut Start, name: &str, value: String) {
    start.environment.push((name.to_owned(), value));
    start.secret_variables.push(name.to_owned());
}

/// Sets the command and the arguments of a node with `run`, and returns the format of its result.
fn prepare_shell(start: &mut Start, command: &Command) -> Result<OutputFormat, ArgumentError> {
    let (script, output) = match command {
        Command::Worker(worker) => {
            let call = worker.call().ok_or(ArgumentError::NotShell)?;
            call.args.get().clone_into(&mut start.input);
            (call.worker, OutputFormat::Json)
        }
        Command::Script(script) => {
            let call = script.call().ok_or(ArgumentError::NotShell)?;
            start.environment.extend(variables(&call.env)?);
            (call.run, call.output.unwrap_or(OutputFormat::Log))
        }
        Command::Tool(_) => return Err(ArgumentError::NotShell),
    };
    start.command = SHELL.map(str::to_owned).into_iter().chain([script]).collect();
    Ok(output)
}

fn environment(assign @ Assignment { task, .. }: &Assignment) -> Vec<(String, String)> {
    let mut variables = vec![
        ("ANTFARM_GRAPH", task.graph_id.to_string()),
        ("ANTFARM_NODE", task.node_id.to_string()),
        ("ANTFARM_ATTEMPT", assign.attempt_number.to_string()),
        ("ANTFARM_FENCE", assign.attempt.fence.to_string()),
        ("ANTFARM_EPOCH", assign.epoch.to_string()),
        ("ANTFARM_IDEMPOTENCY_KEY", assign.idempotency_key()),
    ];
    variables.extend(assign.deadline_ms.map(|remaining| ("ANTFARM_DEADLINE_MS", remaining.to_string())));
    variables.extend(task.array.then(|| ("ANTFARM_ARRAY_INDEX", assign.attempt.index.to_string())));
    variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

#[cfg(test)]
mod tests;
