//! Names that earlier releases exported.

/// The former name of [`Random`](crate::Random).
#[deprecated(note = "use `Random`")]
pub type Dice = crate::Random;
