//! A backend that a test or the simulator puts in place of a daemon's `[store]`.

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

use antfarm_env::Env;

use super::Backend;
use crate::Store;

/// A backend as a field of a daemon's options. Two are equal if they are the same allocation.
#[derive(Clone)]
pub struct InjectedBackend(pub Arc<dyn Backend>);

impl InjectedBackend {
    /// The store on this backend.
    pub fn open(&self, env: &Env) -> Store {
        Store::with_backend(Arc::clone(&self.0), "memory://store", env.clone())
    }
}

impl PartialEq for InjectedBackend {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for InjectedBackend {}

impl fmt::Debug for InjectedBackend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("InjectedBackend")
    }
}

// `QueenOptions` and `ForagerOptions` were released with these traits.
impl UnwindSafe for InjectedBackend {}
impl RefUnwindSafe for InjectedBackend {}
