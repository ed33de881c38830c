//! Copy-on-write and packed containers, and estimates of their memory use.

mod chunked;
mod garbage;
mod graph_map;
mod heap;
mod memo;
mod rows;
mod shared_map;
mod zone_map;

pub(crate) use chunked::CHUNK;
pub use chunked::Chunked;
pub use garbage::Garbage;
pub(crate) use graph_map::GraphMap;
pub(crate) use heap::{COUNTERS, allocated, of_entries, of_map, of_set, of_shared, of_text};
pub(crate) use memo::Memo;
pub(crate) use rows::{Rows, Texts};
pub(crate) use shared_map::SharedMap;
pub(crate) use zone_map::ZoneMap;
