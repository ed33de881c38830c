//! A test program that forks, ignores SIGTERM and records its own starts. One of its children cannot be found by
//! process group, session, name or environment.

use std::path::PathBuf;

use antfarm_testkit::{Cluster, ClusterSpec, is_alive, sentries_of, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{SHORT_TIMEOUT, single};

/// The script records its start and any surviving processes of earlier attempts. It starts one child in its process
/// group and one detached child, records all three pids, and exits when the file `go` exists.
const SCRIPT: &str = r#"
    trap '' TERM
    dir=$(cat | tr -d '"'); mine=$dir/$ANTFARM_GRAPH
    for pid in $(cat $mine.pids 2>/dev/null); do
        case "$(cut -d ' ' -f 3 /proc/$pid/stat 2>/dev/null)" in ''|Z|X) ;; *) echo $pid >> $mine.overlaps ;; esac
    done
    echo $$ >> $mine.starts
    (setsid env -i /bin/sh -c 'trap "" TERM; printf "cut\320" > /proc/self/comm; echo $$ >> $0; sleep 613; sleep 613' $mine.pids &)
    sleep 613 & echo $! >> $mine.pids
    echo $$ >> $mine.pids
    echo "about to wait" >&2
    until [ -e $dir/go ]; do sleep 0.05; done
    echo '"done"'
"#;

/// The number of pids that each attempt records.
const PROCESSES: usize = 3;

/// The names of the tools that run the script. Each name is also that tool's effect class.
pub(crate) const EFFECTS: [&str; 3] = ["guarded", "pure", "irrevocable"];

/// Starts a cluster in which every forager runs the script as a guarded, a pure and an irrevocable tool.
pub(crate) fn with_forking_program(spec: ClusterSpec) -> Cluster {
    with_script(spec, SCRIPT)
}

/// Like `with_forking_program`, but with ASCII process names, because a 0.1.0 keeper cannot kill a process whose name
/// is not UTF-8.
pub(crate) fn with_ascii_forking_program(spec: ClusterSpec) -> Cluster {
    with_script(spec, &SCRIPT.replace(r"\320", ""))
}

fn with_script(spec: ClusterSpec, script: &str) -> Cluster {
    let cluster = EFFECTS.iter().fold(spec, |spec, name| spec.script(name, script)).start();
    for name in EFFECTS {
        let manifest = json!({"cost_class": "io", "effects": name, "retries": 2, "backoff": {"initial": "10ms"}});
        cluster.put_tool(name, &manifest.to_string());
    }
    cluster
}

/// Submits a graph that runs `tool` and is named after it.
pub(crate) fn submit(cluster: &Cluster, tool: &str) {
    cluster.submit(&single(tool, tool, &json!(cluster.scratch().folder())));
}

/// Waits until a tool's program has started both children, and returns all three pids, the program's first.
pub(crate) fn processes(cluster: &Cluster, tool: &str) -> Vec<i32> {
    wait_until(&format!("the processes of {tool}"), SHORT_TIMEOUT, || {
        let pids = lines(cluster, &format!("{tool}.pids"));
        ensure!(pids.len() == PROCESSES, "they are {pids:?}");
        let program = lines(cluster, &format!("{tool}.starts"));
        Ok(program.iter().chain(pids.iter().filter(|pid| !program.contains(pid))).copied().collect())
    })
}

/// The pid of the sentry that supervises the process `program`.
pub(crate) fn sentry(cluster: &Cluster, program: i32) -> i32 {
    let sentries = sentries_of(cluster.forager(1).data());
    let is_its = |sentry: &i32| antfarm_testkit::child_processes(*sentry).iter().any(|(pid, _)| *pid == program);
    sentries.into_iter().find(is_its).expect("every program has a sentry")
}

/// How many times a tool's program was started.
pub(crate) fn starts(cluster: &Cluster, tool: &str) -> usize {
    lines(cluster, &format!("{tool}.starts")).len()
}

/// Creates the file `go`, which lets all programs exit.
pub(crate) fn release_programs(cluster: &Cluster) {
    cluster.scratch().write("go", "");
}

/// Asserts that no guarded or irrevocable attempt began while a process of an earlier attempt ran. Pure attempts may
/// overlap.
pub(crate) fn assert_no_overlap(cluster: &Cluster) {
    for tool in EFFECTS.iter().filter(|tool| **tool != "pure") {
        assert_eq!(
            lines(cluster, &format!("{tool}.overlaps")),
            Vec::<i32>::new(),
            "of {tool}, these ran when the next began"
        );
    }
}

pub(crate) fn all_alive(pids: &[i32]) -> bool {
    pids.iter().all(|pid| is_alive(*pid))
}

pub(crate) fn ensure_all_exited(pids: &[i32]) -> anyhow::Result<()> {
    let alive: Vec<i32> = pids.iter().copied().filter(|pid| is_alive(*pid)).collect();
    ensure!(alive.is_empty(), "{alive:?} run");
    Ok(())
}

fn lines(cluster: &Cluster, file: &str) -> Vec<i32> {
    let path: PathBuf = cluster.scratch().path(file);
    let text = std::fs::read_to_string(path).unwrap_or_default(); // the file is missing until the first write
    text.lines().filter_map(|line| line.parse().ok()).collect()
}
