//! Tests the SQL recipes in `docs/fencing.md` with the `sqlite3` command.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use antfarm_testkit::{Random, Scratch};

use crate::fence::recipe::{program, recipe, with_time_limit};

/// How long a statement waits for another process's lock.
const BUSY_MS: u32 = 30_000;

const PROCESSES: usize = 4;

/// A SQLite database with the tables from `docs/fencing.md`, and sample rows to update.
struct Database {
    sqlite: PathBuf,
    file: PathBuf,
    _scratch: Scratch,
}

impl Database {
    fn new() -> Self {
        let sqlite = program("sqlite3");
        let scratch = Scratch::new();
        let database = Self { sqlite, file: scratch.path("database"), _scratch: scratch };
        database.run(&recipe("sql-tables"));
        database.run(
            "CREATE TABLE report (name TEXT PRIMARY KEY, body TEXT);
             INSERT INTO report VALUES ('daily', 'nothing');
             CREATE TABLE history (place INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT);
             CREATE TRIGGER keep AFTER UPDATE ON report BEGIN INSERT INTO history (body) VALUES (new.body); END;
             CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER);
             INSERT INTO account VALUES (1, 0);",
        );
        database
    }

    /// Runs SQL in `sqlite3`, and returns the output lines.
    fn run(&self, text: &str) -> Vec<String> {
        session(&self.sqlite, &self.file, text)
    }
}

fn session(sqlite: &Path, file: &Path, text: &str) -> Vec<String> {
    let mut command = with_time_limit(sqlite);
    command.args(["-batch", "-bail"]).arg(file).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("it can be run");
    let input = format!(".timeout {BUSY_MS}\n.parameter init\n{text}\n");
    let mut stdin = child.stdin.take().expect("it is piped");
    stdin.write_all(input.as_bytes()).expect("it reads");
    drop(stdin);
    let output = child.wait_with_output().expect("it ends");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && errors.is_empty(), "{}: {errors}\n{text}", output.status);
    String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect()
}

/// The SQL by which an attempt with `fence` overwrites the report. The new body is the fence, so that tests can see
/// which attempt wrote it.
fn overwrite(fence: u64) -> String {
    format!(
        ".parameter set :key \"'nightly/report'\"\n.parameter set :fence {fence}\n.parameter set :name \"'daily'\"\n\
         .parameter set :body \"'{fence}'\"\n{}",
        recipe("sql-fenced")
    )
}

fn addition(idempotency_key: &str, result: &str) -> String {
    format!(
        ".parameter set :idempotency_key \"'{idempotency_key}'\"\n.parameter set :result \"'{result}'\"\n\
         .parameter set :amount 10\n.parameter set :account 1\n{}",
        recipe("sql-once")
    )
}

#[test]
#[ignore = "needs sqlite3"]
fn an_overwrite_with_a_lower_fence_changes_nothing_and_an_equal_fence_is_accepted() {
    let database = Database::new();
    for (fence, seen, body) in
        [(5, "5", "5"), (5, "5", "5"), (9, "9", "9"), (8, "9", "9"), (9, "9", "9"), (10, "10", "10")]
    {
        assert_eq!(database.run(&overwrite(fence)), [seen], "the fence that came back to {fence}");
        assert_eq!(database.run("SELECT body FROM report;"), [body], "after {fence}");
    }
    let most = u64::MAX >> 1;
    assert_eq!(database.run(&overwrite(most)), [most.to_string()]);
}

#[test]
#[ignore = "needs sqlite3"]
fn concurrent_overwrites_never_lower_the_fence() {
    const EACH: usize = 40;
    let database = Database::new();
    let admitted: usize = std::thread::scope(|scope| {
        let processes: Vec<_> = (0..PROCESSES)
            .map(|process| {
                let database = &database;
                scope.spawn(move || {
                    let mut random = Random::named(&format!("fences of SQL process {process}"));
                    let draw =
                        |round: usize| u64::try_from(1 + 4 * round + random.in_range(0..40)).expect("it is small");
                    let fences: Vec<u64> = (0..EACH).map(draw).collect();
                    let text: String = fences.iter().map(|fence| overwrite(*fence)).collect();
                    let seen = database.run(&text);
                    assert_eq!(seen.len(), EACH);
                    seen.iter().zip(fences).filter(|(seen, fence)| **seen == fence.to_string()).count()
                })
            })
            .collect();
        processes.into_iter().map(|process| process.join().expect("it ends")).sum()
    });
    let history = database.run("SELECT body FROM history ORDER BY place;");
    let history: Vec<u64> = history.iter().map(|body| body.parse().expect("a fence")).collect();
    assert!(history.is_sorted(), "an overwrite came after one of a newer attempt: {history:?}");
    assert_eq!(history.len(), admitted, "who was told that it is the newest had its effect, and nobody else");
    println!("{admitted} of {} were admitted", PROCESSES * EACH);
}

#[test]
#[ignore = "needs sqlite3"]
fn concurrent_attempts_with_one_idempotency_key_increment_the_balance_once() {
    const INSTANCES: usize = 10;
    let database = Database::new();
    std::thread::scope(|scope| {
        for process in 0..PROCESSES {
            let database = &database;
            scope.spawn(move || {
                let attempt = |instance| addition(&format!("bill@7/pay/{instance}"), &format!("by {process}"));
                let text: String = (0..INSTANCES).map(attempt).collect();
                database.run(&text)
            });
        }
    });
    assert_eq!(database.run("SELECT balance FROM account;"), [(10 * INSTANCES).to_string()]);
    let first = database.run("SELECT result FROM antfarm_done WHERE idempotency_key = 'bill@7/pay/0';");
    assert_eq!(database.run(&addition("bill@7/pay/0", "by somebody late")), first, "the result is the first one's");
}
