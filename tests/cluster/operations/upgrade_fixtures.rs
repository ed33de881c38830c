//! Data written by each release opens with nothing lost, and can be raised to the latest feature level.

mod level_3;

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;

use antfarm_model::FeatureLevel;
use antfarm_testkit::{Command, Finished, Http, Running, Scratch, Turn, wait_until};
use anyhow::ensure;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT};

/// The engine and member id of each queen.
const QUEENS: [(&str, u16); 2] = [("segments", 1), ("sled", 2)];

#[test]
fn data_written_by_0_1_0_opens_without_loss_on_both_storage_engines() {
    let fixture = Fixture::of_0_1_0();
    let queens = fixture.open_and_verify();
    let refused = fixture.antfarm(&["forager", "remove", "forager-1"]).exits(4);
    assert!(refused.stderr.contains("`antfarm cluster upgrade`"), "{}", refused.stderr);
    let _queens = fixture.upgrade(queens);
    let _forager = fixture.replay_journal();
}

#[test]
fn data_written_by_0_1_1_opens_without_loss_on_both_storage_engines() {
    let fixture = Fixture::of_0_1_1();
    let _queens = fixture.upgrade(fixture.open_and_verify());
    let _forager = fixture.replay_journal();
    fixture.continue_level_2_work();
}

#[test]
fn a_backup_from_0_1_1_is_restored_without_loss_on_both_storage_engines() {
    let fixture = Fixture::of_0_1_1();
    assert_contains(&fixture.offline(&["inspect", "fixture.backup"]), &fixture.expected["backup"]);
    for (engine, _) in QUEENS {
        fixture.offline(&["restore", "fixture.backup", "--force", "--config", &format!("{engine}.toml")]);
    }
    let _queens = fixture.start_queens();
    assert_eq!(fixture.get("/v1/graphs/in-journal")["state"], "paused");
    assert_eq!(fixture.get("/v1/graphs")["graphs"].as_array().map(Vec::len), Some(13));
    assert_eq!(fixture.get("/v1/schedules/active-in-log")["paused_by_restore"], true);
    let _ = fixture.antfarm(&["schedule", "resume", "--restored"]).exits(0);
    // Skip the responses that include the unfinished graph, because the restore has paused it.
    fixture.assert_responses(|path| !path.contains("in-journal") && path != "/v1/graphs");
    let _forager = fixture.start("forager", "forager");
    fixture.continue_level_2_work();
}

#[test]
fn the_recover_command_preserves_data_of_earlier_releases_on_both_storage_engines() {
    for fixture in [Fixture::of_0_1_0, Fixture::of_0_1_1, Fixture::of_0_2_0] {
        let fixture = fixture();
        for (engine, _) in QUEENS {
            let before = fixture.offline(&["inspect", engine]);
            fixture.offline(&["recover", "--config", &format!("{engine}.toml")]);
            let after = fixture.offline(&["inspect", engine]);
            assert!(before["feature_level"] == fixture.level && after["feature_level"] == 3, "{before} became {after}");
            assert!(before["graphs"].as_u64() > Some(0), "{before}");
            assert!(["graphs", "tools", "schedules"].iter().all(|key| before[key] == after[key]), "{before}: {after}");
        }
    }
}

/// A copy of one release's `cluster` directory; see `tests/fixtures/README.md`.
struct Fixture {
    scratch: Scratch,
    level: u16,
    /// Adding a queen's id to this port gives its HTTP address, which is part of the stored membership. A test binds the
    /// port itself as a lock, so that only one test at a time uses these addresses.
    base: SocketAddr,
    expected: Value,
    _addresses: TcpListener,
    _turn: Turn,
}

impl Fixture {
    fn of_0_1_0() -> Self {
        Self::copy("0.1.0", 1, "127.1.0.10:7100")
    }

    fn of_0_1_1() -> Self {
        Self::copy("0.1.1", 2, "127.1.0.11:7100")
    }

    fn of_0_2_0() -> Self {
        let fixture = Self::copy("0.2.0", 3, "127.1.0.20:17100");
        let store = fixture.scratch.path("store");
        for file in ["segments.toml", "sled.toml", "forager.toml"] {
            fixture.scratch.write(file, &format!("store.url = 'file://{}'\n{}", store.display(), fixture.read(file)));
        }
        fixture
    }

    fn copy(version: &str, level: u16, base: &str) -> Self {
        let base: SocketAddr = base.parse().expect("a socket address");
        let turn = Turn::take();
        let lock = wait_until("the fixture's addresses", GRAPH_TIMEOUT, || Ok(TcpListener::bind(base)?));
        let scratch = Scratch::new();
        copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("fixtures/{version}/cluster")), scratch.folder());
        let expected = std::fs::read(scratch.path("expected.json")).expect("it was copied");
        let expected = serde_json::from_slice(&expected).expect("it is JSON");
        Self { scratch, level, base, expected, _addresses: lock, _turn: turn }
    }

    /// Starts the queens, and checks that their state digest and API responses match those recorded from the release.
    fn open_and_verify(&self) -> [Running; 2] {
        // A queen that runs alone has no quorum, so it reports exactly the state that it read from disk.
        for (engine, id) in QUEENS {
            let _queen = self.start("queen", engine);
            assert_contains(&self.get_from(id, "/v1/cluster"), &self.expected[engine]);
        }
        let queens = self.start_queens();
        self.assert_responses(|_| true);
        for graph in self.submitted_graphs() {
            let status = wait_until("a resubmission", SHORT_TIMEOUT, || {
                let answer = self.http(QUEENS[0].1).post("/v1/graphs", graph.get())?;
                ensure!(answer.status < 500, "{}", answer.body);
                Ok(answer.status)
            });
            assert_eq!(status, 200, "the digest is unchanged, so the graph is not new: {graph}");
        }
        for id in ["removed-in-snapshot", "removed-in-log"] {
            self.scratch.write("graph.yaml", &format!("id: {id}\nnodes: {{b: {{tool: echo}}}}"));
            let refused = self.antfarm(&["submit", "graph.yaml"]);
            assert!(refused.code != Some(0) && refused.stderr.contains("removed"), "{refused:?}");
        }
        assert_eq!(self.get("/v1/cluster")["feature_level"], self.level, "new binaries alone do not raise the level");
        queens
    }

    /// Returns the graphs as raw JSON text, because the order of the nodes is part of a graph's digest.
    fn submitted_graphs(&self) -> Vec<Box<RawValue>> {
        let text = self.read("expected.json");
        let fields: BTreeMap<String, Box<RawValue>> = serde_json::from_str(&text).expect("it is JSON");
        serde_json::from_str(fields["graphs"].get()).expect("it is a list")
    }

    /// Raises the cluster's feature level and restarts the queens.
    fn upgrade(&self, queens: [Running; 2]) -> [Running; 2] {
        let latest = FeatureLevel::LATEST.0;
        assert_eq!(self.antfarm(&["cluster", "upgrade", "--json"]).exits(0).json()["feature_level"], latest);
        drop(queens);
        let queens = self.start_queens();
        self.assert_responses(|_| true);
        for (_, id) in QUEENS {
            wait_until("the latest level after a restart", SHORT_TIMEOUT, || {
                ensure!(self.get_from(id, "/v1/cluster")["feature_level"] == latest);
                Ok(())
            });
        }
        queens
    }

    fn replay_journal(&self) -> Running {
        // Make the program fail if it runs again, so that a success can come only from the forager's journal.
        let config = self.read("forager.toml");
        self.scratch.write("forager.toml", &config.replace("sleep 3", "exit 1"));
        let forager = self.start("forager", "forager");
        let _ = self.antfarm(&["graph", "wait", "in-journal"]).exits(0);
        let fence = &self.expected["responses"]["/v1/graphs/in-journal/nodes/a/attempts"]["attempts"][0]["fence"];
        assert_eq!(&self.antfarm(&["node", "show", "in-journal/a", "--json"]).exits(0).json()["result"], fence);
        forager
    }

    /// Checks that the fixture's level 2 state is still usable. Retries each graph with a failed `for_each` and checks
    /// its idempotency key, then triggers each schedule.
    fn continue_level_2_work(&self) {
        for place in ["in-snapshot", "in-log"] {
            let graph = format!("failed-{place}");
            let _ = self.antfarm(&["graph", "retry", &graph]).exits(0);
            let _ = self.antfarm(&["graph", "wait", &graph]).exits(0);
            let results = self.get(&format!("/v1/graphs/{graph}/results"));
            let result = results["results"].as_array().and_then(|all| all.last()).expect("it has results");
            assert_contains(result, &json!({"id": "each[1]", "result": self.expected["keys"][&graph]}));

            let _ = self.antfarm(&["schedule", "trigger", &format!("active-{place}")]).exits(0);
            wait_until("the triggered run", SHORT_TIMEOUT, || {
                let schedule = self.get(&format!("/v1/schedules/active-{place}"));
                ensure!(schedule["totals"]["started"] == 2 && schedule["running"] == 0, "{schedule}");
                Ok(())
            });
        }
    }

    fn assert_responses(&self, is_wanted: impl Fn(&str) -> bool) {
        let responses = self.expected["responses"].as_object().expect("a map");
        for (path, response) in responses.iter().filter(|(path, _)| is_wanted(path)) {
            // A queen treats the test's plain HTTP requests as those of a 0.1.0 client and omits a tool's limits, so
            // tools are read with the CLI.
            let actual = match path.strip_prefix("/v1/tools/") {
                Some(tool) => self.antfarm(&["tool", "show", tool, "--json"]).exits(0).json(),
                None => self.get(path),
            };
            assert_contains(&actual, response);
        }
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.scratch.path(file)).unwrap_or_else(|error| panic!("cannot read {file}: {error}"))
    }

    fn start_queens(&self) -> [Running; 2] {
        QUEENS.map(|(engine, _)| self.start("queen", engine))
    }

    fn start(&self, role: &str, name: &str) -> Running {
        Command::antfarm([role, "run", "--config", &format!("{name}.toml")]).in_folder(self.scratch.folder()).start()
    }

    fn antfarm(&self, arguments: &[&str]) -> Finished {
        let command = Command::antfarm(arguments).in_folder(self.scratch.folder());
        command.env("ANTFARM_SERVER", &self.http(QUEENS[0].1).url()).run()
    }

    fn offline(&self, arguments: &[&str]) -> Value {
        self.antfarm(&[&["cluster", "--json"], arguments].concat()).exits(0).json()
    }

    fn http(&self, id: u16) -> Http {
        Http::at(SocketAddr::new(self.base.ip(), self.base.port() + id))
    }

    fn get(&self, path: &str) -> Value {
        self.get_from(QUEENS[0].1, path)
    }

    fn get_from(&self, id: u16, path: &str) -> Value {
        wait_until(&format!("GET {path}"), SHORT_TIMEOUT, || self.http(id).get(path)?.ok())
    }
}

/// Asserts that `actual` equals `expected`, except that objects in `actual` may have additional fields.
fn assert_contains(actual: &Value, expected: &Value) {
    match (actual, expected) {
        (Value::Object(actual), Value::Object(expected)) => {
            for (key, value) in expected {
                assert_contains(actual.get(key).unwrap_or_else(|| panic!("no {key} in {actual:?}")), value);
            }
        }
        (Value::Array(actual), Value::Array(expected)) if actual.len() == expected.len() => {
            actual.iter().zip(expected).for_each(|(actual, expected)| assert_contains(actual, expected));
        }
        _ => assert_eq!(actual, expected),
    }
}

fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        return std::fs::write(to, std::fs::read(from).expect("it is readable")).expect("it is writable");
    }
    std::fs::create_dir_all(to).expect("it is writable");
    for entry in std::fs::read_dir(from).expect("the fixture exists") {
        let name = entry.expect("it is readable").file_name();
        copy(&from.join(&name), &to.join(&name));
    }
}
