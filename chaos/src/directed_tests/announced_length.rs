//! L8: an unknown peer announces a frame above the size limit, and the queen must not allocate memory for it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{MemberId, Name};
use antfarm_replication::{Member, Replica, ReplicaConfig, SystemRuntime};
use antfarm_storage::{MemoryDisk, MemoryEngine};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::environment::env;
use super::network::single_connection;
use crate::checkers::Violation;
use crate::random::Random;

/// The queen's Raft address.
const RAFT: &str = "queen:1";

/// The smallest announced frame length, in bytes.
const ANNOUNCED: u32 = 1 << 30;

/// The most memory that refusing the frame may allocate, in bytes.
const MAX_BYTES: u64 = 16 << 20;

/// How long to wait for the queen to close the connection.
const TIMEOUT: Duration = Duration::from_secs(1);

const PAGE_BYTES: u64 = 4 << 10;

pub(super) fn run(seed: u64) -> Result<(), Violation> {
    let runtime = Builder::new_current_thread().enable_time().build().expect("a runtime without sockets");
    let length = ANNOUNCED + u32::try_from(Random::new(seed).below(u64::from(ANNOUNCED))).unwrap_or(0);
    let grown = runtime.block_on(announce(seed, length));
    if grown > MAX_BYTES {
        let what = format!("{length} bytes were announced, and {grown} allocated for them");
        return Err(Violation::new("L8 bounds", what));
    }
    Ok(())
}

/// Sends a frame header with this length, and returns by how many bytes this process's address space grew.
async fn announce(seed: u64, length: u32) -> u64 {
    let (net, mut peer) = single_connection(RAFT);
    let (id, address) = (MemberId(1), RAFT.to_owned());
    let member = Member { raft: address.clone(), http: "queen:2".to_owned() };
    let config = ReplicaConfig::new(Name::new("ants").expect("a good name"), id, address, [(id, member)].into());
    let (engine, disk) = (Arc::new(MemoryEngine::new()), Arc::new(MemoryDisk::new()));
    let replica = Replica::start::<SystemRuntime>(config, env(seed), net, engine, disk, Path::new("/snapshots"));
    let replica = replica.await.expect("a replica starts on an empty disk");
    let before = size();
    let header = [length.to_le_bytes(), [0; 4]].concat();
    let answered = async {
        let _ = peer.write_all(&header).await; // the queen may close the connection at once
        let _ = peer.read_to_end(&mut Vec::new()).await; // only the end of the stream matters
    };
    let _ = timeout(TIMEOUT, answered).await; // a queen that awaits the body has allocated its buffer by now
    let grown = size().saturating_sub(before);
    replica.shutdown().await;
    grown
}

/// The address space of this process, in bytes.
fn size() -> u64 {
    let text = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    text.split(' ').next().and_then(|pages| pages.parse::<u64>().ok()).unwrap_or(0) * PAGE_BYTES
}
