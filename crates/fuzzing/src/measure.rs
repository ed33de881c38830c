//! Measures a call's peak memory and catches its panics.

use std::any::Any;
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook};
use std::sync::Once;

thread_local! {
    /// Whether panics on this thread are being caught, and so should not be printed.
    static QUIET: Cell<bool> = const { Cell::new(false) };
}

/// Runs `call`, and returns its result or panic message with the peak bytes that it allocated on this thread. The peak
/// includes the result.
///
/// A reallocation counts both the old and the new buffer, because both may exist at once.
pub(crate) fn peak_bytes<T>(call: impl FnOnce() -> T) -> (Result<T, String>, usize) {
    install_hook(); // called first, so that the hook's own allocations are not measured
    let mut result = None;
    let counted = allocation_counter::measure(|| result = Some(catch_panic(call)));
    let result = result.expect("the call was made");
    (result, usize::try_from(counted.bytes_max).unwrap_or(usize::MAX))
}

/// Runs `call`, and returns its result or its panic message.
pub(crate) fn catch_panic<T>(call: impl FnOnce() -> T) -> Result<T, String> {
    install_hook();
    QUIET.set(true);
    let result = catch_unwind(AssertUnwindSafe(call));
    QUIET.set(false);
    result.map_err(|payload| panic_message(payload.as_ref()))
}

fn install_hook() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let default_hook = take_hook();
        set_hook(Box::new(move |panic| {
            if !QUIET.get() {
                default_hook(panic);
            }
        }));
    });
}

fn panic_message(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| payload.downcast_ref::<&str>().copied()).unwrap_or("it said nothing").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_measured_peak_is_the_most_memory_held_at_once() {
        let (held, peak) = peak_bytes(|| {
            drop(vec![0_u8; 5_000]);
            vec![0_u8; 3_000]
        });
        assert_eq!((held.map(|held| held.len()), peak), (Ok(3_000), 5_000));
        let (_, peak) = peak_bytes(|| (vec![0_u8; 5_000], vec![0_u8; 3_000]));
        assert_eq!(peak, 8_000);
    }

    #[test]
    fn the_measured_peak_includes_both_the_old_and_the_new_buffer_of_a_reallocation() {
        let (_, peak) = peak_bytes(|| {
            let mut growing = vec![0_u8; 1_000];
            growing.reserve_exact(1_000);
            growing
        });
        assert!((3_000..3_100).contains(&peak), "{peak} bytes: the old ones, the new ones, and a little beside");
    }

    #[test]
    fn allocations_on_other_threads_are_not_counted() {
        let (_, peak) = peak_bytes(|| {
            let other = std::thread::spawn(|| vec![0_u8; 1 << 20].len());
            other.join().expect("it only allocates")
        });
        assert!(peak < 64 << 10, "{peak}");
    }

    #[test]
    fn a_panic_in_the_measured_call_is_caught_and_its_message_returned() {
        let (result, _) = peak_bytes(|| assert_eq!(1, 2, "numbers differ"));
        assert!(result.expect_err("it panicked").contains("numbers differ"));
    }
}
