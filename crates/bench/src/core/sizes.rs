//! Measures the cost of placing by resources, as a ratio to the same work without requests.

use std::fmt::Write;

use antfarm_model::{Enforcement, FeatureLevel, Resources};
use antfarm_scheduler::{Command, ForagerCapacity, ResourceCommand};

use super::features::Comparison;
use super::fixture::{Fixture, independent, name};

/// The slots of a forager. With requests, about this many attempts fill its CPUs or its memory.
const SLOTS: u32 = 12;
const CAPACITY: &str = "cpus=32, memory=64GiB";
const NODES_PER_FORAGER: u32 = 3 * SLOTS;

/// Which nodes have requests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Requests {
    None,
    /// The measured nodes.
    Measured,
    /// Other nodes, which fit nowhere.
    Blocked,
}

/// Compares with `count` foragers and `count` distinct sizes.
pub(super) fn compare(count: u32, runs: u32) -> [(String, Comparison); 3] {
    let ratio = |requests, measure: fn(Fixture) -> f64| {
        Comparison::of(runs, || (measure(build(count, Requests::None)), measure(build(count, requests))))
    };
    let what = format!("{count} foragers and {count} sizes");
    [
        (
            format!("{what}, from idle"),
            ratio(Requests::Measured, |fixture| super::fixture::measure_in(fixture).total_ns()),
        ),
        (format!("{what}, full"), ratio(Requests::Measured, Fixture::turn_over)),
        (format!("{what} that wait beside plain nodes"), ratio(Requests::Blocked, Fixture::turn_over)),
    ]
}

fn build(count: u32, requests: Requests) -> Fixture {
    let mut fixture = Fixture::empty();
    fixture.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::LATEST }]);
    let slots = if requests == Requests::Measured { 4 * SLOTS } else { SLOTS };
    (0..count).for_each(|forager| fixture.register_with_slots(forager, slots, vec![name("noop")]));
    if requests != Requests::None {
        let resources: Resources = CAPACITY.parse().expect("valid amounts");
        let capacity = ForagerCapacity { resources, enforcement: Enforcement::None };
        let offers = fixture.state.foragers().map(|it| {
            let capacity = Some(capacity.clone().into());
            ResourceCommand::SetCapacity { forager: it.no, incarnation: it.incarnation, capacity }.into()
        });
        fixture.apply(offers.collect());
    }
    let nodes = (count * NODES_PER_FORAGER).max(2_000);
    if requests == Requests::Blocked {
        fixture.submit(&sized("blocked", count, count, 65 << 10));
    }
    if requests == Requests::Measured {
        fixture.submit(&sized("measured", nodes, count, 1 << 10));
    } else {
        fixture.submit(&independent("measured", nodes, &["noop".to_owned()]));
    }
    while fixture.state.is_due(fixture.state.wall(), fixture.state.elapsed()) {
        fixture.apply(Vec::new());
    }
    fixture
}

/// An NDJSON graph whose nodes cycle through distinct sizes: 0.5 to 4.5 CPUs, and up to 8 GiB more than `least_mib`.
fn sized(id: &str, nodes: u32, sizes: u32, least_mib: u32) -> String {
    let mut text = format!("{{\"id\":\"{id}\"}}\n");
    for node in 0..nodes {
        let size = node % sizes;
        let (cpus, mib) = (f64::from(500 + size * 1_543 % 4_001) / 1e3, least_mib + size * 5_867 % 8_191);
        let resources = format!(r#"{{"cpus":{cpus},"memory":"{mib}MiB"}}"#);
        writeln!(text, r#"{{"id":"node-{node}","tool":"noop","args":[],"resources":{resources}}}"#)
            .expect("a String takes all");
    }
    text
}
