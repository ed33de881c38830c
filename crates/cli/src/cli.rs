//! The top-level command line: global options and dispatch to subcommands.

use antfarm_bench::Bench;
pub(crate) use antfarm_cli_support::Global;
use antfarm_drill::Drill;
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::chaos::{Chaos, Gate};
use crate::commands::{
    check::Check, cluster::Cluster, completions::Completions, config::Config, debug::DebugArgs, events::Events,
    fence::Fence, forager::Forager, graph::Graph, keeper::Keeper, keeper::Sentry, man::Man, node::Node, notify::Notify,
    queen::Queen, schedule::Schedule, schema::Schema, store::Store, submit::Submit, token::Token, tool::Tool,
    version::Version,
};
use crate::console::Console;
use crate::dev::Dev;
use crate::exit::Exit;
use crate::help;
use crate::pki::Pki;

/// A replicated, highly available scheduler for task graphs
///
/// Queens replicate the scheduler with Raft and assign the nodes of each graph to foragers, which run them. Submit
/// graphs with `antfarm submit`; start a local cluster with `antfarm dev`.
///
/// Results go to standard output, progress and messages to standard error.
#[derive(Debug, Parser)]
#[command(name = "antfarm", version, max_term_width = 120)]
#[command(after_long_help = include_str!("help/antfarm.txt"))]
pub(crate) struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Dev(Dev),
    Chaos(Chaos),
    Check(Check),
    Submit(Submit),
    Graph(Graph),
    Node(Node),
    Schedule(Schedule),
    Events(Events),
    Tool(Tool),
    Fence(Fence),
    Queen(Queen),
    Forager(Forager),
    Cluster(Cluster),
    Store(Store),
    Notify(Notify),
    Token(Token),
    Pki(Pki),
    Drill(Drill),
    Debug(DebugArgs),
    Bench(Bench),
    Config(Config),
    Schema(Schema),
    Completions(Completions),
    Man(Man),
    Version(Version),
    #[command(hide = true)]
    Keeper(Keeper),
    #[command(hide = true)]
    Sentry(Sentry),
    #[command(hide = true)]
    Gate(Gate),
}

impl Cli {
    /// Parses this process's arguments. Exits on a usage error or a request for help.
    pub(crate) fn read() -> Self {
        let matches = help::grouped(Self::command()).get_matches();
        Self::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
    }

    /// The console that the global options select.
    pub(crate) fn console(&self) -> Console {
        Console::new(self.global.json, self.global.quiet)
    }

    /// Runs the selected command.
    pub(crate) fn run(&self, console: &Console) -> anyhow::Result<Exit> {
        let global = &self.global;
        match &self.command {
            Command::Dev(dev) => dev.run(global, console),
            Command::Chaos(chaos) => chaos.run(global, console),
            Command::Gate(gate) => gate.run(),
            Command::Queen(queen) => queen.run(),
            Command::Check(check) => check.run(console),
            Command::Submit(submit) => submit.run(global, console),
            Command::Graph(graph) => graph.run(global, console),
            Command::Node(node) => node.run(global, console),
            Command::Schedule(schedule) => schedule.run(global, console),
            Command::Forager(forager) => forager.run(global, console),
            Command::Tool(tool) => tool.run(global, console),
            Command::Cluster(cluster) => cluster.run(global, console),
            Command::Notify(notify) => notify.run(global, console),
            Command::Store(store) => store.run(global, console),
            Command::Token(token) => token.run(global, console),
            Command::Pki(pki) => pki.run(console),
            Command::Fence(fence) => fence.run(console),
            Command::Events(events) => events.run(global, console),
            Command::Drill(drill) => drill.run(global, console),
            Command::Debug(debug) => debug.run(global, console),
            Command::Bench(bench) => bench.run(global, console),
            Command::Config(config) => config.run(console),
            Command::Schema(schema) => schema.run(console),
            Command::Completions(completions) => completions.run(console),
            Command::Man(man) => man.run(console),
            Command::Version(version) => version.run(console),
            Command::Keeper(keeper) => keeper.run(),
            Command::Sentry(_) => Ok(Sentry::run()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cli_definition_passes_the_debug_assertions_of_the_clap_crate() {
        Cli::command().debug_assert();
    }

    #[test]
    fn debug_output_hides_the_token() {
        let cli = Cli::try_parse_from(["antfarm", "version", "--token", "aft_secret"]).expect("a command line");
        let exit = crate::connection::with(&cli.global, async |client| {
            assert!(!format!("{cli:?} {client:?}").contains("aft_secret"));
            Ok(Exit::Done)
        });
        assert_eq!(exit.expect("nothing is sent"), Exit::Done);
    }

    #[test]
    fn an_empty_ca_option_is_refused_with_a_hint_to_unset_antfarm_ca() {
        let error = Cli::try_parse_from(["antfarm", "version", "--ca", ""]).expect_err("an empty path");
        assert!(error.to_string().contains("unset ANTFARM_CA"), "{error}");
    }

    #[test]
    fn the_server_option_accepts_a_comma_separated_list() {
        let cli =
            Cli::try_parse_from(["antfarm", "version", "--server", "http://a:1,http://b:2"]).expect("a command line");
        assert_eq!(cli.global.server, ["http://a:1", "http://b:2"]);
    }
}
