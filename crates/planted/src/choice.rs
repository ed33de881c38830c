//! Selects the planted bug that is active in this process. A normal build has none.

#[cfg(not(planted_bugs))]
use crate::Bug;

/// Does nothing and returns false, because a normal build has no planted bugs to enable.
#[cfg(not(planted_bugs))]
pub const fn plant(_: Bug) -> bool {
    false
}

/// Enables the bug whose number is in `ANTFARM_PLANTED_BUG`. Does nothing in a normal build.
#[cfg(not(planted_bugs))]
pub const fn plant_from_environment() {}

/// Whether the bug is enabled. Always false in a normal build.
#[cfg(not(planted_bugs))]
pub const fn planted(_: Bug) -> bool {
    false
}

/// A value that differs between replicas, to simulate nondeterminism. Always 0 in a normal build.
#[cfg(not(planted_bugs))]
pub const fn noise() -> u64 {
    0
}

/// Asserts at compile time that no bug can be enabled in a normal build, so the compiler can remove their code.
#[cfg(not(planted_bugs))]
const _: () = {
    let mut rest: &[Bug] = &Bug::ALL;
    while let [bug, behind @ ..] = rest {
        assert!(!plant(*bug) && !planted(*bug) && noise() == 0);
        rest = behind;
    }
};

#[cfg(planted_bugs)]
pub use chosen::{noise, plant, plant_from_environment, planted};

#[cfg(planted_bugs)]
mod chosen {
    use std::sync::OnceLock;
    use std::sync::atomic::{AtomicU64, Ordering};

    use crate::Bug;

    static CHOICE: OnceLock<Bug> = OnceLock::new();

    /// Enables a bug for the rest of this process, and returns true.
    ///
    /// # Panics
    /// If a different bug is already enabled.
    pub fn plant(bug: Bug) -> bool {
        let chosen = *CHOICE.get_or_init(|| bug);
        assert_eq!(chosen, bug, "a process makes one mistake");
        eprintln!("{}: {bug}, {}", crate::MARK, bug.wrong());
        true
    }

    /// Enables the bug whose number is in `ANTFARM_PLANTED_BUG`, if that variable is set.
    pub fn plant_from_environment() {
        if let Ok(number) = std::env::var("ANTFARM_PLANTED_BUG") {
            plant(number.parse().ok().and_then(Bug::of_number).expect("ANTFARM_PLANTED_BUG is the number of a bug"));
        }
    }

    /// Whether the bug is enabled.
    pub fn planted(bug: Bug) -> bool {
        CHOICE.get() == Some(&bug)
    }

    /// A value that differs between replicas, like a clock or hash map order. It increases with every call.
    pub fn noise() -> u64 {
        static CALLS: AtomicU64 = AtomicU64::new(1);
        CALLS.fetch_add(1, Ordering::Relaxed)
    }
}
