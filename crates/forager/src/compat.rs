//! Keeps the old names of renamed public items working. They are re-exports, because a type alias can neither name a
//! trait nor import an enum's variants.

pub use crate::keeper::{KeeperKind as Keeping, ProgramSimulator as Workshop};
