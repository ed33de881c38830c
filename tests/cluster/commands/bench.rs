//! `antfarm bench` measures clusters of real processes, and reports only work that was really done.

use antfarm_testkit::{Command, Turn};

#[test]
#[ignore = "needs an optimized build"]
fn bench_schedule_runs_each_instance_once_for_every_graph_shape() {
    let _turn = Turn::exclusive();
    for (shape, nodes, graphs) in [
        ("array", 300, 1),
        ("listed", 300, 3),
        ("chains", 60, 2),
        ("program", 20, 1),
        ("guarded", 20, 1),
        ("requests", 100, 100),
        ("batches", 100, 100),
    ] {
        let (number, parts) = (nodes.to_string(), graphs.to_string());
        let options = ["--shape", shape, "--nodes", &number, "--graphs", &parts, "--foragers", "2", "--runs", "1"];
        let variant = if shape == "chains" { ["--round-trip", "2"] } else { ["--prefetch", "8"] };
        let call = [&["bench", "schedule", "--json"][..], &variant].concat();
        let report = Command::antfarm(call.iter().chain(&options)).run().exits(0).json();
        assert_eq!(report["instances_run"], nodes, "{report}");
        assert_eq!(report["runs"].as_array().map(Vec::len), Some(1), "{report}");
        for figure in ["nodes_per_second", "fsyncs_per_node", "bytes_per_node"] {
            let value = report[figure].as_f64();
            assert!(value.is_some_and(|value| value > 0.0), "{figure}: {report}");
        }
    }
}

#[test]
#[ignore = "needs an optimized build"]
fn bench_latency_reports_plausible_percentiles_and_rates() {
    let _turn = Turn::exclusive();
    let call = ["bench", "latency", "--json", "--rate", "100", "--seconds", "1", "--trips", "5", "--runs", "1"];
    let report = Command::antfarm(call).run().exits(0).json();
    for what in ["round_trip", "back_to_back", "ready_to_start"] {
        let [p50, p99] = ["p50_ms", "p99_ms"].map(|figure| report[what][figure].as_f64().expect("a number"));
        assert!(0.0 < p50 && p50 <= p99, "{what}: {report}");
    }
    let started = report["started_per_second"].as_f64();
    assert!(started.is_some_and(|rate| (10.0..=200.0).contains(&rate)), "{report}");
}

#[test]
#[ignore = "needs an optimized build"]
fn bench_growth_compares_a_chain_a_restart_and_a_paged_list_at_two_sizes() {
    let _turn = Turn::exclusive();
    let call = [
        "bench",
        "growth",
        "labels",
        "forager-restart",
        "pending",
        "pending-decisions",
        "--json",
        "--size",
        "11",
        "--runs",
        "1",
    ];
    let report = Command::antfarm(call).run().exits(0).json();
    for (case, unit) in
        [("labels", "step"), ("forager-restart", "restart"), ("pending", "item"), ("pending-decisions", "item")]
    {
        let case = &report["cases"][case];
        assert!(case["unit"] == unit && case["small"]["size"] == 11 && case["large"]["size"] == 110, "{report}");
        assert!(case["ratio"]["median"].as_f64() > Some(0.0), "{report}");
    }
}

#[test]
fn bench_idle_reports_each_queens_role_and_memory() {
    let _turn = Turn::exclusive();
    let call = ["bench", "idle", "--json", "--foragers", "2", "--seconds", "1"];
    let report = Command::antfarm(call).run().exits(0).json();
    let queens = report["queens"].as_array().expect("a list");
    let leaders: Vec<_> = queens.iter().map(|queen| queen["leads"] == true).collect();
    assert_eq!(leaders, [true, false, false], "{report}");
    assert!(queens.iter().all(|queen| queen["resident_mib"].as_f64().is_some_and(|mib| mib > 1.0)), "{report}");
}

#[test]
#[ignore = "needs an optimized build"]
fn bench_scale_reports_memory_per_node_and_apply_and_restart_times() {
    let _turn = Turn::exclusive();
    let report = Command::antfarm(["bench", "scale", "--json", "--open", "2000"]).run().exits(0).json();
    let least = |figure: &str| report[figure]["min"].as_f64().expect("a number");
    assert!(least("resident_bytes_per_node") > least("counted_bytes_per_node"), "{report}");
    assert!(report["counted_bytes_per_node"]["max"].as_f64() > Some(120.0), "a name and arguments: {report}");
    assert!(least("longest_apply_ms") > 0.0 && least("restart_seconds") > 0.0, "{report}");
}

#[test]
#[ignore = "needs an optimized build"]
fn bench_soak_reports_resource_use_per_round_and_counts_failovers() {
    let _turn = Turn::exclusive();
    let report = Command::antfarm(["bench", "soak", "--json", "--rounds", "2", "--seconds", "1"]).run().exits(0).json();
    assert!(report["terms"].as_u64() >= Some(2), "{report}");
    for figure in ["queen_kib", "forager_kib", "disk_kib", "descriptors"] {
        assert!(report["rounds"][1][figure].as_u64() > Some(0), "{figure}: {report}");
    }
}

#[test]
fn bench_refuses_a_binary_that_is_not_antfarm() {
    for (binary, cause) in [("/no/such/file", "No such file"), ("/bin/true", "not an antfarm executable")] {
        let refused = Command::antfarm(["bench", "idle", "--binary", binary]).run().exits(2);
        assert!(refused.stderr.contains(binary) && refused.stderr.contains(cause), "{}", refused.stderr);
    }
}

#[test]
fn bench_refuses_a_prefetch_above_twice_the_slots() {
    let finished = Command::antfarm(["bench", "schedule", "--slots", "4", "--prefetch", "9"]).run().exits(2);
    assert!(finished.stderr.contains("--prefetch 9 with --slots 4"), "{}", finished.stderr);
}
