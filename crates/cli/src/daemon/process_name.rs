//! Sets the name that `top` and the kernel's log show, which is `exe` for a process started from `/proc/self/exe`.

use std::ffi::CStr;

/// Names this process. Must be called on the main thread. The kernel keeps 15 bytes.
pub(crate) fn set(name: &CStr) {
    let _ = rustix::thread::set_name(name); // a sandbox may forbid it, and nothing depends on the name
}

/// Gives a daemon its name back after it has restarted from a replaced binary.
pub(crate) fn restore() {
    if rustix::thread::name().is_ok_and(|name| name.as_c_str() == c"exe") {
        set(c"antfarm");
    }
}
