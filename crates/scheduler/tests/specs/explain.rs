//! `explain` gives one reason for each instance's state, and describes what would change it.

mod ended;
mod open;
mod ready;
mod waiting;

use antfarm_model::{CostClass, EffectClass, ForagerNo};

use crate::cluster::Cluster;

/// Two foragers with one slot each; only the first has the tool `rare`.
fn cluster() -> (Cluster, ForagerNo, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.now.wall = antfarm_model::WallTime(1_893_455_990_000); // ten seconds before 2030
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.tool("rare", CostClass::Model, EffectClass::Pure);
    cluster.tool("pay", CostClass::Io, EffectClass::Irrevocable);
    let one = cluster.forager("one", 1, &["work", "rare", "pay"]);
    let two = cluster.forager("two", 1, &["work"]);
    (cluster, one, two)
}
