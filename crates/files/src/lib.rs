//! Selects, packs and places the files of a graph without leaving their directory.
//!
//! Every function blocks. See DESIGN.md for the rules and the archive format.

mod bundle;
mod directory;
mod entry;
mod place;
mod select;

pub use bundle::{Bundle, BundleError, InvalidDatasets, PackError, bundle_digest};
pub use directory::{is_transient, move_file, open_file};
pub use entry::{Entry, EntryKind, UnsafeEntry, check_entries};
pub use place::{PlaceError, Placer};
pub use select::{Filter, SelectError, select};
