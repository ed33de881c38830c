//! Makes the same large read from several clients at once.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use super::cluster::QUEENS;
use super::supervisor::Supervisor;
use crate::random::Random;

/// A client hangs up after this time. An event stream would never end.
const READ_TIME: Duration = Duration::from_secs(2);

const PAUSE: Duration = Duration::from_millis(250);

/// `GRAPH` stands for a graph's id, and `INDEX` for a recent log index.
pub(super) const PATHS: &[&str] = &[
    "/v1/graphs/GRAPH",
    "/v1/graphs/GRAPH/results?limit=1000",
    "/v1/graphs/GRAPH/results?limit=1000&consistency=stale",
    "/v1/graphs/GRAPH/nodes?limit=1000",
    "/v1/graphs/GRAPH/nodes?limit=1000&state=failed",
    "/v1/graphs/GRAPH/nodes?limit=1000&parent=main",
    "/v1/graphs/GRAPH/nodes/main",
    "/v1/graphs/GRAPH/nodes/main/result",
    "/v1/graphs/GRAPH/nodes/main/explain",
    "/v1/graphs/GRAPH/nodes/main/files/archive",
    "/v1/graphs/GRAPH/nodes/main%5B0%5D/attempts",
    "/v1/graphs/GRAPH/structure",
    "/v1/graphs/GRAPH/progress",
    "/v1/graphs/GRAPH/timeline",
    "/v1/graphs?limit=1000",
    "/v1/archive/graphs?limit=1000",
    "/v1/pending?limit=1000",
    "/v1/foragers/forager-1",
    "/v1/events?since=INDEX",
    "/v1/cluster/backup",
    "/v1/cluster/diagnostics",
];

/// The routes that return the most results at once.
pub(super) const RESULTS: &[&str] = &["/v1/graphs/GRAPH/results?limit=1000", "/v1/graphs/GRAPH/nodes/main/result"];

/// Reads one of `paths` from a random queen. The queen may refuse, so only the effect on the cluster is checked.
pub(super) fn read_at_once(
    supervisor: &Supervisor,
    paths: &[&str],
    graph: &str,
    readers: u16,
    random: &mut Random,
) -> anyhow::Result<()> {
    if readers == 0 {
        return supervisor.pause(PAUSE);
    }
    let queen = QUEENS[random.in_range(0..QUEENS.len())];
    let index =
        supervisor.read("/v1/cluster")?["applied_index"].as_u64().unwrap_or(0).saturating_sub(random.below(1_000));
    let path = paths[random.in_range(0..paths.len())].replace("GRAPH", graph).replace("INDEX", &index.to_string());
    let is_stalled = random.percent(10);
    supervisor.during(&format!("{readers} reads of {path} from queen-{queen}"), || {
        supervisor.in_parallel(0..readers, |_| {
            let _ = discard(supervisor.cluster.address(queen), &path, is_stalled); // the queen may have been killed
            Ok(())
        })?;
        // The reads stay listed until the supervisor has noticed a death that they caused.
        supervisor.pause(PAUSE)
    })
}

/// Requests `path` and drops the response as it arrives. A stalled client leaves it with the queen.
fn discard(address: SocketAddr, path: &str, is_stalled: bool) -> std::io::Result<()> {
    let (mut stream, began) = (TcpStream::connect_timeout(&address, READ_TIME)?, Instant::now());
    stream.set_read_timeout(Some(READ_TIME))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nhost: {address}\r\n\r\n").as_bytes())?;
    if is_stalled {
        std::thread::sleep(READ_TIME);
    }
    let mut buffer = vec![0; 64 << 10];
    while began.elapsed() < READ_TIME && stream.read(&mut buffer)? > 0 {}
    Ok(())
}
