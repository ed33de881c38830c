//! Random graphs with limited tools, `max_parallel` and `requires`.

use serde_json::{Value, json};

use super::LIMITED_PROGRAMS;
use crate::history::{GraphSpec, NodeSpec, Tool};
use crate::random::Random;

/// `max_concurrent` of [`Tool::Capped`].
pub(crate) const MAX_CONCURRENT: usize = 2;

/// The `rate` of [`Tool::Paced`].
pub(crate) const STARTS_PER_SECOND: usize = 4;
pub(crate) const BURST: usize = 2;

const ZONES: [&str; 2] = ["even", "odd"];

/// The manifests of the limited tools.
pub(crate) fn manifests() -> [Value; 2] {
    let [mut capped, mut paced] = LIMITED_PROGRAMS.map(|program| {
        let mut manifest = program.manifest();
        manifest["name"] = program.name.into();
        manifest
    });
    capped["max_concurrent"] = json!(MAX_CONCURRENT);
    (paced["rate"], paced["burst"]) = (json!(format!("{STARTS_PER_SECOND}/s")), json!(BURST));
    [capped, paced]
}

/// The value of a forager's `zone` label. The impostor has the zone of `forager-1`, whose name it uses.
pub(crate) fn zone_of(forager: &str) -> &'static str {
    ZONES[forager.strip_prefix("forager-").and_then(|number| number.parse::<usize>().ok()).unwrap_or(1) % ZONES.len()]
}

/// A random graph with limits. All nodes are guarded programs, so none of them runs after its attempt was closed.
pub(crate) fn graph(id: String, random: &mut Random) -> GraphSpec {
    let after: &[&str] = if random.percent(30) { &["capped"] } else { &[] };
    let mut nodes = vec![
        NodeSpec::new("capped", Tool::Capped, &[]),
        NodeSpec::new("paced", Tool::Paced, after),
        NodeSpec::new("free", Tool::Work, &[]),
    ];
    for node in &mut nodes {
        node.count = u32::try_from(1 + random.below(7)).ok();
        node.zone = random.pick(ZONES.len()).filter(|_| random.percent(30)).map(|zone| ZONES[zone].to_owned());
    }
    let max_parallel = u32::try_from(1 + random.below(3)).ok().filter(|_| random.percent(40));
    GraphSpec { max_parallel, ..GraphSpec::new(id, nodes) }
}
