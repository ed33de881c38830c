//! Tests the object store recipe in `docs/fencing.md` against a mock with atomic conditional writes, and against moto's
//! S3 server.

use std::path::PathBuf;
use std::time::Duration;

use antfarm_testkit::{Ports, Random, Scratch};
use anyhow::ensure;

use crate::fence::fixtures::text;
use crate::fence::recipe::{program, recipe, with_time_limit};
use crate::fence::store::Store;
use crate::support::server::Server;

const POINTER: &str = "/reports/daily";

/// moto needs several seconds of CPU time to start, and shares the CPU with all other tests.
const MOTO_START_TIMEOUT: Duration = Duration::from_mins(10);

/// A curl configuration that signs requests. The servers do not check the secret.
const SIGNED: &str = "aws-sigv4 = \"aws:amz:us-east-1:s3\"\nuser = \"somebody:secret\"\n";

/// The `publish` script from `docs/fencing.md`, with a scratch directory and a curl configuration to run it.
struct Publisher {
    script: String,
    scratch: Scratch,
    config: PathBuf,
}

impl Publisher {
    fn new(config: &str) -> Self {
        program("curl");
        let scratch = Scratch::new();
        let script = text(scratch.write("publish", &recipe("publish")));
        let config = scratch.write("curl-config", config);
        Self { script, scratch, config }
    }

    /// Publishes a text that contains `fence`, and returns the exit status and standard error.
    fn publish(&self, url: &str, fence: u64) -> (Option<i32>, String) {
        let file = self.scratch.write(&format!("report-{fence}"), &format!("report of {fence}"));
        let mut command = with_time_limit("sh".as_ref());
        command.arg(&self.script).arg(url).arg(file).env("STORE_CONFIG", &self.config);
        let output = command.env("ANTFARM_FENCE", fence.to_string()).output().expect("there is a shell");
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    }

    fn assert_exit_status(&self, url: &str, fence: u64, code: i32) {
        let (found, message) = self.publish(url, fence);
        assert_eq!(found, Some(code), "{fence}: {message}");
    }
}

#[test]
#[ignore = "needs curl"]
fn a_lower_fence_publishes_nothing_and_an_equal_fence_may_publish_again() {
    let publisher = Publisher::new("");
    let store = Store::start();
    let url = store.url(POINTER);
    for (fence, code, pointer) in [(5, 0, "5"), (5, 0, "5"), (9, 0, "9"), (8, 76, "9"), (9, 0, "9"), (10, 0, "10")] {
        publisher.assert_exit_status(&url, fence, code);
        let objects = store.objects();
        assert_eq!(objects.text(POINTER).as_deref(), Some(pointer), "after {fence}");
        assert_eq!(objects.text(&format!("{POINTER}.{pointer}")), Some(format!("report of {pointer}")));
    }
}

#[test]
#[ignore = "needs curl"]
fn a_publisher_rereads_the_stored_fence_if_another_write_precedes_its_conditional_write() {
    let publisher = Publisher::new("");
    let store = Store::start();
    store.objects().put(POINTER, b"3");
    for (other, fence, code, pointer) in [("4", 5, 0, "5"), ("7", 6, 76, "7"), ("8", 8, 0, "8")] {
        store.objects().competing_write = Some((POINTER.to_owned(), other.to_owned()));
        publisher.assert_exit_status(&store.url(POINTER), fence, code);
        assert_eq!(store.objects().text(POINTER).as_deref(), Some(pointer));
    }
    assert_eq!(store.objects().refused, 3, "each was overtaken");
}

#[test]
#[ignore = "needs curl"]
fn a_publisher_that_loses_the_race_to_store_the_first_fence_rereads_it() {
    let publisher = Publisher::new("");
    let store = Store::start();
    store.objects().competing_write = Some((POINTER.to_owned(), "7".to_owned()));
    publisher.assert_exit_status(&store.url(POINTER), 6, 76);
    assert_eq!(store.objects().refused, 1);
}

#[test]
#[ignore = "needs curl"]
fn publishing_again_with_the_same_fence_succeeds_after_a_lost_response() {
    let publisher = Publisher::new("");
    let store = Store::start();
    store.objects().drop_response_for = Some(POINTER.to_owned());
    publisher.assert_exit_status(&store.url(POINTER), 5, 75);
    assert_eq!(store.objects().text(POINTER).as_deref(), Some("5"), "the write was taken");
    publisher.assert_exit_status(&store.url(POINTER), 5, 0);
    publisher.assert_exit_status(&store.url(POINTER), 4, 76);
}

#[test]
#[ignore = "needs curl"]
fn publishing_fails_and_changes_nothing_if_the_stored_fence_is_not_a_number() {
    let publisher = Publisher::new("");
    let store = Store::start();
    for foreign in ["", "five", "-5", "<html></html>"] {
        store.objects().put(POINTER, foreign.as_bytes());
        publisher.assert_exit_status(&store.url(POINTER), 5, 1);
        assert_eq!(store.objects().text(POINTER).as_deref(), Some(foreign));
    }
}

#[test]
#[ignore = "needs curl"]
fn concurrent_publishers_never_lower_the_stored_fence() {
    const PROCESSES: usize = 4;
    const EACH: usize = 10;
    let publisher = Publisher::new("");
    let store = Store::start();
    std::thread::scope(|scope| {
        for process in 0..PROCESSES {
            let (publisher, store) = (&publisher, &store);
            scope.spawn(move || {
                let mut random = Random::named(&format!("fences of publisher {process}"));
                for round in 0..EACH {
                    let fence = u64::try_from(1 + 4 * round + random.in_range(0..20)).expect("it is small");
                    let (code, message) = publisher.publish(&store.url(POINTER), fence);
                    assert!(matches!(code, Some(0 | 76)), "{fence}: {code:?}: {message}");
                }
            });
        }
    });
    let objects = store.objects();
    let pointers = objects.written.iter().filter(|(path, _)| path == POINTER);
    let pointers: Vec<u64> = pointers.map(|(_, fence)| fence.parse().expect("a fence")).collect();
    assert!(pointers.windows(2).all(|pair| pair[0] < pair[1]), "the pointer went back: {pointers:?}");
    println!("{} published, {} were overtaken", pointers.len(), objects.refused);
}

/// A moto server (a mock of S3), which is killed on drop.
struct Moto {
    process: Option<Server>,
    url: String,
    scratch: Scratch,
    _ports: Ports,
}

impl Moto {
    fn start() -> Self {
        program("curl");
        let program = std::env::var_os("ANTFARM_MOTO").expect("set ANTFARM_MOTO to the path of moto_server");
        let ports = Ports::take();
        let address = ports.http(1);
        let mut command = Server::command(program);
        command.args(["--host", "127.0.0.1", "--port", &address.port().to_string()]);
        let scratch = Scratch::new();
        scratch.write("curl-config", SIGNED);
        let mut moto = Self { process: None, url: format!("http://{address}"), scratch, _ports: ports };
        let process = Server::start(command, &moto.scratch.path("moto.log"), MOTO_START_TIMEOUT, || {
            let made = moto.curl("/reports", &["--request", "PUT"]);
            ensure!(made.starts_with("HTTP/1.1 200"), "it said {made:?}");
            Ok(())
        });
        moto.process = Some(process);
        moto
    }

    /// Sends a request, and returns the response with its headers.
    fn curl(&self, path: &str, arguments: &[&str]) -> String {
        let mut command = with_time_limit("curl".as_ref());
        command.args(["--silent", "--include", "--config"]).arg(self.scratch.path("curl-config"));
        command.args(arguments).arg(format!("{}{path}", self.url));
        let output = command.output().expect("there is curl");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}

#[test]
#[ignore = "needs curl, and moto_server at ANTFARM_MOTO"]
fn the_object_store_recipe_works_against_the_moto_s3_server() {
    let publisher = Publisher::new(SIGNED);
    let moto = Moto::start();
    let url = format!("{}{POINTER}", moto.url);
    for (fence, code, pointer) in [(5, 0, "5"), (5, 0, "5"), (9, 0, "9"), (8, 76, "9"), (9, 0, "9"), (10, 0, "10")] {
        publisher.assert_exit_status(&url, fence, code);
        let found = moto.curl(POINTER, &[]);
        assert!(found.ends_with(&format!("\r\n\r\n{pointer}")), "after {fence}: {found}");
        let found = moto.curl(&format!("{POINTER}.{pointer}"), &[]);
        assert!(found.ends_with(&format!("\r\n\r\nreport of {pointer}")), "after {fence}: {found}");
    }
    for condition in ["If-None-Match: *", "If-Match: \"0123456789abcdef0123456789abcdef\""] {
        let refused = moto.curl(POINTER, &["--request", "PUT", "--data", "11", "--header", condition]);
        assert!(refused.starts_with("HTTP/1.1 412"), "{condition}: {refused}");
    }
}

#[test]
#[ignore = "needs curl, and moto_server at ANTFARM_MOTO"]
fn changing_only_the_fence_in_s3_metadata_does_not_change_the_etag() {
    let moto = Moto::start();
    let etag = |fence: &str| {
        let fence = format!("x-amz-meta-fence: {fence}");
        let _ = moto.curl("/reports/same", &["--request", "PUT", "--data", "the same bytes", "--header", &fence]);
        let head = moto.curl("/reports/same", &["--head"]).to_ascii_lowercase();
        assert!(head.contains(&fence), "{head}");
        head.lines().find(|line| line.starts_with("etag:")).expect("it has one").to_owned()
    };
    assert_eq!(etag("5"), etag("7"), "then metadata could carry the fence, and the page is wrong");
}
