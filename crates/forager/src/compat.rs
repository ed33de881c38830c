//! The names that released versions gave to public items. They are re-exports, because a type alias can neither name
//! a trait nor import an enum's variants.

pub use crate::keeper::{KeeperKind as Keeping, ProgramSimulator as Workshop};
