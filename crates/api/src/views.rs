//! Response bodies. Deserialization ignores unknown fields.
//!
//! Each resource has one view, such as [`Node`], which every route returns. Lists omit the fields that are large or
//! costly. A view is `#[non_exhaustive]`, because later versions add fields; other crates build one with
//! [`view!`](crate::view).
//!
//! A field with a fixed set of values is a `String`, which preserves values added by newer queens. The method of the
//! same name returns it as an enum, for example [`Graph::state()`].

mod archive;
mod attempt;
mod backup;
mod cluster;
mod diagnostics;
mod drawing;
mod drill;
mod files;
mod flow;
mod forager;
mod graph;
mod health;
mod json_text;
mod log;
mod node;
mod notification;
mod overview;
mod redundancy;
mod resources;
mod restore;
mod retry;
mod schedule;
mod store;
mod token;
mod tool;

pub use archive::*;
pub use attempt::*;
pub use backup::*;
pub use cluster::*;
pub use diagnostics::*;
pub use drawing::*;
pub use drill::*;
pub use files::*;
pub use flow::*;
pub use forager::*;
pub use graph::*;
pub use health::*;
pub use json_text::*;
pub use log::*;
pub use node::*;
pub use notification::*;
pub use overview::*;
pub use redundancy::*;
pub use resources::*;
pub use restore::*;
pub use retry::*;
pub use schedule::*;
pub use store::*;
pub use token::*;
pub use tool::*;

pub use crate::compat::*;

/// Builds a view with the syntax of a struct expression, which Rust forbids for a `#[non_exhaustive]` type of another
/// crate. Fields that are not listed get their default values.
///
/// For example, `view!(Node { id, attempts: 2 })` is a [`Node`] with those two fields set.
#[macro_export]
macro_rules! view {
    ($type:path { $($field:ident $(: $value:expr)?),* $(,)? }) => {{
        let mut view = <$type>::default();
        $(view.$field = $crate::view!(@value $field $($value)?);)*
        view
    }};
    (@value $field:ident) => { $field };
    (@value $field:ident $value:expr) => { $value };
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
