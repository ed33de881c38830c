//! Names that earlier releases exported.

use crate::{ConfirmedLeadership, NotLeading, Replica};

/// The former name of [`ConfirmedLeadership`].
#[deprecated(note = "use `ConfirmedLeadership`")]
pub type Office = ConfirmedLeadership;

impl Replica {
    /// The former name of [`Replica::confirm_leadership`].
    #[deprecated(note = "use `confirm_leadership`")]
    pub async fn open_office(&self) -> Result<ConfirmedLeadership, NotLeading> {
        self.confirm_leadership().await
    }
}
