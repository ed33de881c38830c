//! Statistics and HTML reports, shared by drills, benchmarks and chaos tests. It is internal and has no stable API.

mod distribution;
mod gap;
mod junit;
mod markup;
mod page;
mod spread;
mod timeline;

pub use distribution::Distribution;
pub use gap::{Write, longest_gap};
#[doc(hidden)]
pub use junit::{TestCase, TestOutcome, TestSuite};
pub use page::{Block, Page, Table};
pub use spread::{Spread, format_ms, millis};
pub use timeline::{Lane, Mark, Timeline, Tone};
