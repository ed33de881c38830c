//! `antfarm dev` starts a cluster with one command, and leaves nothing behind however it exits.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use antfarm_testkit::{Command, Http, Ports, Scratch, Turn, is_alive, processes_in, sentries_of, wait_until};
use anyhow::{Context, ensure};

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::SHORT_TIMEOUT;

fn example(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples").join(file)
}

#[test]
fn a_dev_directory_keeps_the_storage_engine_that_it_was_created_with() {
    let dev = Dev::start(&["--engine", "sled"]);
    let pids = dev.wait_until_ready();
    let engine = || {
        std::fs::read_to_string(dev.scratch.path("queen-2/queen.toml"))
            .expect("it exists")
            .contains("engine = \"sled\"")
    };
    assert!(engine());
    dev.running.interrupt();
    dev.wait_until_exited(&pids);
    let (base, folder) = (dev.ports.base().to_string(), dev.folder());
    let again = |more: &[&str]| dev.command(&[&["dev", "--base-port", &base, "--dir", &folder], more].concat());
    let refused = again(&["--engine", "segments"]).run().exits(2);
    assert!(refused.stderr.contains("the other storage engine"), "{}", refused.stderr);
    let _running = again(&[]).start();
    antfarm_testkit::wait_until("the same cluster", crate::support::fixtures::SHORT_TIMEOUT, || {
        dev.command(&["cluster", "status"])
            .run()
            .code
            .filter(|code| *code == 0)
            .ok_or_else(|| anyhow::anyhow!("no leader"))
    });
    assert!(engine());
}

#[test]
fn dev_exec_runs_the_wordcount_example_to_success_and_leaves_no_process_behind() {
    let (tools, graph) = (example("tools.toml"), example("wordcount.yaml"));
    let (tools, graph) = (tools.to_str().expect("UTF-8"), graph.to_str().expect("UTF-8"));
    let dev = Dev::start_exclusive(&["--tools", tools, "--exec", graph]);
    let Dev { running, scratch, .. } = dev;
    let finished = running.finish().exits(0);
    let output = format!("{}{}", finished.stdout, finished.stderr);
    assert!(output.contains("wordcount succeeded"), "{output}");
    assert!(output.contains(r#""agrees":true"#), "the shards add up to the whole\n{output}");
    let rows = output.lines().filter(|line| line.starts_with("queen-") || line.starts_with("forager-"));
    let children: Vec<i32> = rows.filter_map(|row| row.split_whitespace().nth(1)?.parse().ok()).collect();
    assert_eq!(children.len(), 6, "{output}");
    assert!(children.iter().all(|pid| !is_alive(*pid)), "a child outlived it");
    assert_eq!(processes_in(scratch.folder()), Vec::<i32>::new());
}

#[test]
fn dev_runs_daemons_as_direct_children_whose_command_lines_show_their_role() {
    let dev = Dev::start(&[]);
    dev.wait_until_ready();
    let lines: Vec<String> = dev.children().into_iter().map(|(_, line)| line).collect();
    assert_eq!(lines.iter().filter(|line| line.starts_with("antfarm queen run")).count(), 3, "{lines:?}");
    assert_eq!(lines.iter().filter(|line| line.starts_with("antfarm forager run")).count(), 3, "{lines:?}");
}

#[test]
fn dev_reports_and_restarts_a_killed_daemon() {
    let dev = Dev::start(&[]);
    let children = dev.wait_until_ready();
    let killed =
        dev.children().into_iter().find(|(_, line)| line.starts_with("antfarm queen run")).expect("a queen runs").0;
    antfarm_testkit::kill(killed);
    wait_until("another child in its place", SHORT_TIMEOUT, || {
        let pids: Vec<i32> = dev.children().into_iter().map(|(pid, _)| pid).collect();
        let new = pids.iter().find(|pid| !children.contains(pid)).copied().context("no new child")?;
        ensure!(pids.len() == 6, "there are {}", pids.len());
        Ok(new)
    });
    let output = format!("{}{}", dev.running.stdout(), dev.running.stderr());
    assert!(output.contains(&format!("(pid {killed}) was killed by signal 9")), "{output}");
}

#[test]
fn ctrl_c_stops_dev_and_all_its_daemons() {
    let dev = Dev::start(&[]);
    let children = dev.wait_until_ready();
    dev.running.interrupt();
    wait_until("the end of it", SHORT_TIMEOUT, || {
        ensure!(!is_alive(dev.running.pid()), "it runs");
        Ok(())
    });
    dev.wait_until_exited(&children);
}

#[test]
fn no_daemon_outlives_a_killed_dev_process() {
    let mut dev = Dev::start(&[]);
    let children = dev.wait_until_ready();
    dev.running.kill();
    dev.wait_until_exited(&children);
}

#[test]
fn killing_the_dev_command_stops_a_program_whose_forager_has_already_died() {
    let files = Scratch::new();
    let tools = "[tools.sleeper]\ncommand = [\"/bin/sleep\", \"617\"]\ncost_class = \"cpu\"\neffects = \"pure\"\n";
    let tools = files.write("tools.toml", tools);
    let graph = files.write("graph.yaml", "id: long\nnodes:\n  a: {tool: sleeper}\n");
    let mut dev = Dev::start_exclusive(&["--no-restart", "--tools", tools.to_str().expect("UTF-8")]);
    let children = dev.wait_until_ready();
    let server = Http::at(dev.ports.http(1)).url();
    wait_until("the graph to be taken", SHORT_TIMEOUT, || {
        let submit = ["submit", graph.to_str().expect("UTF-8")];
        let submitted = Command::antfarm(submit).env("ANTFARM_SERVER", &server).run();
        ensure!(submitted.code == Some(0), "{}", submitted.stderr);
        Ok(())
    });
    let name = wait_until("the program to run", SHORT_TIMEOUT, || {
        let names = ["forager-1", "forager-2", "forager-3"];
        let runs = |name: &&str| !sentries_of(&dev.scratch.path(name).join("data")).is_empty();
        names.into_iter().find(runs).context("no forager has a program")
    });
    let its_config = format!("{name}/forager.toml");
    let (forager, _) = dev.children().into_iter().find(|(_, line)| line.contains(&its_config)).expect("it runs");
    antfarm_testkit::kill(forager);
    wait_until("the end of the forager", SHORT_TIMEOUT, || {
        ensure!(!is_alive(forager), "it runs");
        Ok(())
    });
    assert!(!sentries_of(&dev.scratch.path(name).join("data")).is_empty(), "the program goes on without it");
    dev.running.kill();
    dev.wait_until_exited(&children);
}

#[test]
fn dev_refuses_an_invalid_graph_before_any_process_starts() {
    let scratch = Scratch::new();
    let graph = scratch.write("faulty.yaml", "id: faulty\nnodes:\n  a: {tool: noop, after: [b]}\n");
    let refused = Command::antfarm(["dev", "--exec", graph.to_str().expect("UTF-8")]).run().exits(4);
    assert!(refused.stderr.contains("nodes.a.after[0]"), "{}", refused.stderr);
}

#[test]
fn dev_reports_a_port_in_use_and_suggests_another_base_port() {
    let ports = Ports::take();
    let _taken = TcpListener::bind(ports.http(1)).expect("a free port");
    let refused = Command::antfarm(["dev", "--base-port", &ports.base().to_string()]).run().exits(2);
    assert!(refused.stderr.contains(&ports.http(1).to_string()), "{}", refused.stderr);
    assert!(refused.stderr.contains("--base-port "), "{}", refused.stderr);
}

#[test]
fn reusing_a_dev_directory_with_another_base_port_fails_and_names_the_original_port() {
    let dev = Dev::start(&[]);
    let children = dev.wait_until_ready();
    dev.running.interrupt();
    dev.wait_until_exited(&children);
    let (base, dir) = (dev.ports.base(), dev.folder());
    let other = (base + 10).to_string();
    let refused = Command::antfarm(["dev", "--dir", &dir, "--base-port", &other]).run().exits(2);
    assert!(refused.stderr.contains(&format!("--base-port {base}")), "{}", refused.stderr);
}

#[test]
fn dev_refuses_a_tool_whose_program_is_missing_or_not_executable() {
    let scratch = Scratch::new();
    let program = scratch.write("count", "#!/bin/sh\n");
    let tools = "[tools.a]\ncommand = [\"no-such-program\"]\ncost_class = \"io\"\n\
                 [tools.b]\ncommand = [\"./count\"]\ncost_class = \"io\"\n";
    let tools = scratch.write("tools.toml", tools);
    let refused = Command::antfarm(["dev", "--tools", tools.to_str().expect("UTF-8")]).run().exits(2);
    assert!(refused.stderr.contains("tools.a.command: no-such-program was not found in PATH"), "{}", refused.stderr);
    assert!(refused.stderr.contains(&format!("chmod +x {}", program.display())), "{}", refused.stderr);
}

#[test]
fn the_ports_of_a_dev_cluster_are_refused_even_while_its_queens_do_not_listen() {
    let (_turn, ports) = (Turn::take(), Ports::take());
    let line = format!("dev --queens 1 --foragers 0 --no-restart --base-port {}", ports.base());
    let [one, other] = [Scratch::new(), Scratch::new()];
    let dev =
        |scratch: &Scratch| Command::antfarm(line.split(' ').chain(["--dir", "farm"])).in_folder(scratch.folder());
    let first = dev(&one).start();
    let wait_for = |text: &str| {
        wait_until(text, SHORT_TIMEOUT, || first.stderr().contains(text).then_some(()).context(first.stderr()));
    };
    wait_for("ready");
    antfarm_testkit::kill(antfarm_testkit::child_processes(first.pid())[0].0);
    wait_for("signal 9");
    let refused = dev(&other).run().exits(2).stderr;
    assert!(refused.contains("another `antfarm dev`"), "{refused}");
}

#[test]
#[ignore = "needs `script` from util-linux"]
fn progress_never_wraps_on_a_narrow_terminal() {
    let (_turn, ports, scratch) = (Turn::take(), Ports::take(), Scratch::new());
    scratch.write("g.yaml", "{id: a-graph-with-a-long-name, nodes: {a: {run: sleep 1}}}");
    let line =
        format!("stty cols 40; \"$BINARY\" dev --queens 1 --allow-shell --exec g.yaml --base-port {}", ports.base());
    let mut script = std::process::Command::new("script");
    script
        .args(["--quiet", "--command", &line, "/dev/null"])
        .env("BINARY", antfarm_testkit::binary())
        .env("SHELL", "/bin/sh");
    let screen =
        String::from_utf8(script.current_dir(scratch.folder()).output().expect("it runs").stdout).expect("UTF-8");
    let overwritten = screen.split("\r\x1b[K").filter_map(|text| text.rsplit('\n').next());
    assert_eq!(overwritten.map(|line| line.chars().count()).max(), Some(39), "{screen:?}");
    assert!(screen.contains('…'), "{screen:?}");
}
