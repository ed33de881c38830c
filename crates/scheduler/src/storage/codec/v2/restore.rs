//! The stored forms of a restore and its activation.

use crate::command::Activation;
use crate::state::{Activated, Restore};
use crate::storage::codec::frozen::{Frozen, frozen};

frozen! {
    struct RestoreV2 for Restore { seed: [u64; 2], family: u64, floor: u64, activated: Option<ActivatedV2> }
    except predecessor
}
frozen! { struct ActivatedV2 for Activated { base: u64, index: u64, leases_end: u64 } }
frozen! { struct ActivationV2 for Activation { now: u64, random: u64, lease_wait: u64 } }
