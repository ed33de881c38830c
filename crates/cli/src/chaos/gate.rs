//! `antfarm gate`: stands before each program of a chaos test, and asks the test before an attempt starts.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Seek as _, Write as _};
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use antfarm_forager::AS_WORKER;
use anyhow::Context as _;
use clap::Args;
use rustix::fs::{MemfdFlags, memfd_create};

use super::launch::{Answer, Launch};
use crate::exit::Exit;

/// Moves a worker's requests and replies to the gate's standard streams.
const AS_PROXY: [&str; 4] = ["/bin/sh", "-c", r#"exec "$@" <&3 >&4 3<&- 4>&-"#, "antfarm"];

/// Run a program when a chaos test allows it (started by `antfarm chaos`)
#[derive(Debug, Args)]
#[command(after_long_help = "\
Example:
  antfarm gate --socket /tmp/antfarm-chaos/gate -- ./load.sh")]
pub(crate) struct Gate {
    /// Where the test listens
    #[arg(long, value_name = "FILE")]
    socket: PathBuf,
    /// The program is a worker, whose requests arrive on standard input
    #[arg(long)]
    worker: bool,
    /// The program and its arguments
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

/// Builds the commands that put the gate before a program.
pub(super) struct Prefix {
    program: String,
    socket: String,
}

impl Prefix {
    pub(super) fn new(socket: &Path) -> anyhow::Result<Self> {
        let text =
            |path: &Path| path.to_str().map(str::to_owned).with_context(|| format!("{} is not UTF-8", path.display()));
        Ok(Self { program: text(&std::env::current_exe()?)?, socket: text(socket)? })
    }

    pub(super) fn before<'a>(&'a self, command: impl IntoIterator<Item = &'a str>, is_worker: bool) -> Vec<String> {
        let proxy = AS_PROXY.into_iter().filter(|_| is_worker);
        let gate = [&self.program, "gate", "--socket", &self.socket].into_iter().chain(is_worker.then_some("--worker"));
        proxy.chain(gate).chain(["--"]).chain(command).map(str::to_owned).collect()
    }
}

impl Gate {
    pub(crate) fn run(&self) -> anyhow::Result<Exit> {
        if self.worker { self.serve_worker() } else { self.become_program() }
    }

    fn become_program(&self) -> anyhow::Result<Exit> {
        let Answer::Run(launch) = self.ask(io::read_to_string(io::stdin())?)? else {
            anyhow::bail!("only a worker takes a reply");
        };
        let mut input = File::from(memfd_create("input", MemfdFlags::CLOEXEC)?);
        input.write_all(launch.input.as_bytes())?;
        input.rewind()?;
        let mut program = Command::new(&self.command[0]);
        let error =
            program.args(&self.command[1..]).envs(launch.environment).current_dir(launch.cwd).stdin(input).exec();
        Err(error).with_context(|| format!("cannot start {}", self.command[0]))
    }

    /// Passes on the requests. The worker writes its replies directly to the keeper.
    fn serve_worker(&self) -> anyhow::Result<Exit> {
        let mut worker =
            Command::new(AS_WORKER[0]).args(&AS_WORKER[1..]).args(&self.command).stdin(Stdio::piped()).spawn()?;
        let mut requests = worker.stdin.take().expect("it is piped");
        let exit = std::thread::spawn(move || {
            let code = worker.wait().ok().and_then(|status| status.code().or_else(|| Some(128 + status.signal()?)));
            std::process::exit(code.unwrap_or(1))
        });
        for request in io::stdin().lines() {
            match self.ask(request?)? {
                Answer::Run(launch) => writeln!(requests, "{}", launch.input)?,
                Answer::Reply(reply) => writeln!(io::stdout(), "{reply}")?,
            }
        }
        drop(requests);
        exit.join().or(Ok(Exit::Failed))
    }

    fn ask(&self, input: String) -> anyhow::Result<Answer> {
        let variables = std::env::vars_os();
        let environment = variables.filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let (command, cwd) = (self.command.clone(), std::env::current_dir()?);
        let launch = Launch { command, environment: environment.collect(), cwd, input, is_worker: self.worker };
        let mut test = UnixStream::connect(&self.socket).context("the chaos test has ended")?;
        test.write_all((serde_json::to_string(&launch)? + "\n").as_bytes())?;
        let answer = BufReader::new(test).lines().next().context("the chaos test has ended this trial")??;
        Ok(serde_json::from_str(&answer)?)
    }
}
