//! The conditions in which a service starts: a wrong clock and a system user's environment.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use antfarm_env::Identity;
use antfarm_testkit::{Cluster, Command, Ports, Scratch, keeper_of};
use antfarm_tls::{Authority, Subject};
use serde_json::json;

use super::{configure_queen, daemon, forager_config, read, signal};
use crate::support::fixtures::{GRAPH_TIMEOUT, single};

const DAY: i64 = 86_400;

#[test]
fn tls_errors_that_time_can_heal_do_not_give_the_status_that_prevents_restarts() {
    let (scratch, ports) = (Scratch::new(), Ports::take());
    configure_queen(&scratch, &ports);
    scratch.write("forager.toml", &format!("name = 'f'\ndata_dir = 'data'\nqueens = ['{}']", ports.http(1)));
    let now = UNIX_EPOCH.elapsed().expect("the clock is set").as_secs().cast_signed();
    let ca = Authority::generate("c", now - 9 * DAY).expect("a CA");
    scratch.write("ca.pem", &ca.cert);
    let authority = Authority::load(&ca.cert, &ca.key).expect("a CA");
    let issue = |identity: &Identity, at| {
        let subject = Subject { cluster: "c".to_owned(), identity: identity.clone() };
        let issued = authority.issue(&subject, &["127.0.0.1".to_owned()], at, Duration::from_hours(24));
        let issued = issued.expect("a certificate");
        scratch.write("cert.pem", &issued.cert);
        scratch.write("key.pem", &issued.key);
    };
    for (role, identity) in [("queen", Identity::Queen(1)), ("forager", Identity::Forager("f".to_owned()))] {
        let file = format!("{role}.toml");
        scratch
            .write(&file, &(read(scratch.path(&file)) + "\n[tls]\nca = 'ca.pem'\ncert = 'cert.pem'\nkey = 'key.pem'"));
        let exits = |status, cause| {
            let log = daemon(&scratch, role).run().exits(status).stderr;
            assert_eq!(log.matches(cause).count(), 1, "{log}");
            let _ = Command::antfarm(["config", "check", role, &file]).in_folder(scratch.folder()).run().exits(2);
        };
        issue(&identity, now + 2 * DAY);
        exits(1, "not valid before");
        issue(&identity, now - 2 * DAY);
        exits(1, "expired");
        scratch.write("key.pem", &ca.key);
        exits(2, "does not belong");
        fs::remove_file(scratch.path("key.pem")).expect("it exists");
        exits(2, "cannot read");
        issue(&Identity::Queen(9), now);
        exits(2, "but the configuration is for");
    }
}

#[test]
fn programs_get_a_harmless_home_named_parents_and_nothing_of_the_service_manager() {
    let (cluster, scratch) = (Cluster::spec().foragers(0).start(), Scratch::new());
    let script = "env > env; touch ~/written; cat /proc/$PPID/status > sentry";
    scratch.write("forager.toml", &forager_config(&cluster, script));
    cluster.put_tool("script", &json!({"cost_class": "cpu", "effects": "pure"}).to_string());
    let [data, own, real] = ["data", "data/home", ""].map(|name| scratch.path(name).display().to_string());
    fs::create_dir_all(scratch.path("data/venv")).expect("the directory is writable");
    scratch.write("data/.netrc", "kept");
    for (graph, inherited, expected) in [("user", &*real, &real), ("package", &data, &own), ("container", "/", &own)] {
        let forager = daemon(&scratch, "forager").env("HOME", inherited).env("JOURNAL_STREAM", "1:1");
        let forager = forager.env("NOTIFY_SOCKET", &format!("{data}/none")).env("WATCHDOG_USEC", "9000000").start();
        cluster.submit(&single(graph, "script", &json!({})));
        cluster.wait_for_success(graph, GRAPH_TIMEOUT);
        let env = read(scratch.path("env"));
        assert_eq!(env.lines().find_map(|line| line.strip_prefix("HOME=")), Some(expected.as_str()));
        for name in ["NOTIFY_SOCKET", "WATCHDOG_USEC", "JOURNAL_STREAM"] {
            assert!(!env.contains(name), "{name}");
        }
        let keeper = keeper_of(&scratch.path("data")).expect("it runs");
        assert_eq!(read(format!("/proc/{keeper}/comm")), "antfarm-keeper\n");
        assert!(read(scratch.path("sentry")).starts_with("Name:\tantfarm-sentry\n"));
        if graph == "package" {
            let mut names: Vec<_> = fs::read_dir(&own).expect("it exists").flatten().map(|it| it.file_name()).collect();
            names.sort();
            assert_eq!(names, [".netrc", "venv", "written"]);
            assert_eq!(read(format!("{own}/.netrc")), "kept");
        }
        signal(&forager, "TERM");
        let _ = forager.finish().exits(0);
    }
}
