//! Captures panics of simulated daemons. Otherwise the runtime would discard them, or the process would abort without
//! printing the seed.

use std::cell::{Cell, RefCell};
use std::sync::Once;

thread_local! {
    /// The seed that this thread runs.
    static RUNNING: Cell<Option<u64>> = const { Cell::new(None) };
    static PANICS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Starts collecting this thread's panics, and attributes them to `seed`.
pub(super) fn start_collecting(seed: u64) {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if let Some(seed) = RUNNING.get() {
                PANICS.with_borrow_mut(|panics| panics.push(panic.to_string()));
                eprintln!("seed {seed} panics; replay: cargo run --release -p chaos -- sim --from {seed} --seeds 1");
            }
            before(panic);
        }));
    });
    RUNNING.set(Some(seed));
    PANICS.take();
}

/// Stops collecting, and returns the panics since `start_collecting`.
pub(super) fn take() -> Vec<String> {
    RUNNING.set(None);
    PANICS.take()
}
