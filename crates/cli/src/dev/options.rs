//! The options that `antfarm dev` and `antfarm chaos` share for their local cluster.

use std::path::PathBuf;

use antfarm_cli_support::local_cluster::child::Spec;
use antfarm_cli_support::local_cluster::layout::{Engine, Layout};
use antfarm_env::Env;
use antfarm_forager::{Capacity, INSTALL_LABEL, Secrets};
use antfarm_model::{Name, Resources};
use antfarm_queen::QueenOptions;
use anyhow::Context;
use clap::Args;

use super::scheduling::{SchedulingArgs, check_requires};
use super::{resources, secrets};
use crate::exit::Stop;
use crate::input::graph_file::Submission;
use crate::input::programs;
use crate::input::tools_file::{self, Tool};

#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    /// Number of queens
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub(crate) queens: u16,
    /// Number of foragers
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u16).range(0..=99))]
    pub(crate) foragers: u16,
    /// Concurrent attempts per forager
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u32).range(1..))]
    slots: u32,
    /// Attempts that each forager queues beyond its slots, to start as soon as a slot is free (automatic if omitted)
    #[arg(long, value_name = "N")]
    prefetch: Option<u32>,
    /// Capacity of each forager, such as cpus=8, memory=16GiB or gpus=2; repeatable [default: all CPUs, and an equal
    /// part of the memory and GPUs]
    #[arg(long, value_name = "NAME=AMOUNT")]
    resource: Vec<Resources>,
    #[command(flatten)]
    scheduling: SchedulingArgs,
    /// Storage engine of the queens [default: that of the existing data, else segments]
    #[arg(long, value_enum)]
    engine: Option<Engine>,
    /// Use TLS and tokens, and write client.env into the cluster's directory, which then stays secure
    #[arg(long)]
    secure: bool,
    /// Tools file (TOML); manifests are applied to the cluster, and commands to all foragers
    #[arg(long, value_name = "FILE")]
    tools: Option<PathBuf>,
    /// Let nodes with `run` execute shell commands, in the current directory unless they have files, inputs or outputs
    #[arg(long)]
    pub(crate) allow_shell: bool,
    /// Let those commands install their dependencies, such as the packages of Python tasks, in the cluster's directory
    #[arg(long, requires = "allow_shell")]
    allow_install: bool,
    /// Give the foragers a secret for nodes that list NAME under `secrets`; FILE holds its value. Repeatable
    #[arg(long, value_name = "NAME=FILE", requires = "allow_shell")]
    secret: Vec<String>,
}

/// The files of the daemons.
pub(crate) struct Specs {
    pub(crate) queens: Vec<Spec>,
    pub(crate) foragers: Vec<Spec>,
}

impl ClusterArgs {
    pub(crate) fn tools(&self) -> anyhow::Result<Vec<Tool>> {
        let Some(file) = &self.tools else { return Ok(Vec::new()) };
        let tools = tools_file::read(file)?;
        programs::check_all(&file.display().to_string(), &tools)?;
        Ok(tools)
    }

    /// Refuses graphs that would wait forever. The layout still needs its directory and its ports.
    pub(crate) fn layout_for(&self, submissions: &[Submission]) -> anyhow::Result<(Layout, Secrets)> {
        let mut scheduling = self.scheduling.scheduling(self.foragers)?;
        for labels in scheduling.labels.iter_mut().filter(|_| self.allow_install) {
            labels.insert(Name::new(INSTALL_LABEL)?, true.to_string());
        }
        let secrets = secrets::parse(&self.secret)?;
        for submission in submissions {
            let with_shell = submission.graph.nodes.iter().find(|node| node.runs_shell());
            with_shell.map_or(Ok(()), |node| self.check_shell(&submission.file, node.id.as_str()))?;
            check_requires(&scheduling, submission)?;
            secrets::check_used(&secrets, submission)?;
        }
        let &Self { queens, foragers, slots, prefetch, engine, secure, .. } = self;
        Ok((Layout { queens, foragers, slots, prefetch, engine, secure, scheduling, ..Layout::default() }, secrets))
    }

    /// Refuses a node with `run` unless `--allow-shell` is set.
    pub(crate) fn check_shell(&self, file: &str, node: &str) -> anyhow::Result<()> {
        if self.allow_shell || self.foragers == 0 {
            return Ok(());
        }
        Err(Stop::usage(format!(
            "{file}: the node {node} runs a shell command; add --allow-shell, which sets `allow_shell` on the foragers"
        )))
    }

    /// Creates the store, and writes the daemons' configurations.
    pub(crate) fn write(
        &self,
        layout: &Layout,
        (tools, secrets): (&[Tool], &Secrets),
        (allow_shell, queen_options): (bool, QueenOptions),
        env: &Env,
    ) -> anyhow::Result<Specs> {
        let capacities = resources::capacities(&self.resource, &Capacity::detect(env), self.foragers)?;
        let shell_cwd = allow_shell.then(std::env::current_dir).transpose();
        let shell_cwd = shell_cwd.context("--allow-shell: cannot resolve the current directory")?;
        // A restored cluster gets this store too, so it cannot change the objects of the cluster that was backed up.
        let store = layout.create_store()?;
        let queens = layout.write_queens_from(queen_options, env, Some(&store))?;
        let programs: Vec<_> = tools.iter().map(|tool| tool.base.clone()).collect();
        let foragers =
            layout.write_foragers_with(&programs, shell_cwd.as_deref(), secrets, Some(&store), &capacities)?;
        Ok(Specs { queens, foragers })
    }
}
