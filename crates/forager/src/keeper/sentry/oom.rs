//! Makes the kernel's OOM killer pick a program before its sentry, keeper and forager.

use std::fs::{File, OpenOptions};
use std::io::Read;
use std::os::unix::fs::FileExt;

/// The amount added to a program's `oom_score_adj`. The OOM killer then treats the program as if it also used half of
/// the machine's memory.
const SCORE_INCREASE: i32 = 500;

const MAX_SCORE: i32 = 1_000;

/// The sentry's `oom_score_adj`. Changing it is best effort: if the file cannot be written, programs inherit the
/// forager's score.
pub(super) struct OomScore(Option<(File, i32)>);

impl OomScore {
    pub(super) fn open() -> Self {
        let open = || {
            let mut file = OpenOptions::new().read(true).write(true).open("/proc/self/oom_score_adj").ok()?;
            let mut text = String::new();
            file.read_to_string(&mut text).ok()?;
            Some((file, text.trim().parse().ok()?))
        };
        Self(open())
    }

    /// Raises the sentry's OOM score while `spawn` runs, so that the program inherits the score before it can allocate
    /// or fork.
    pub(super) fn raised<T>(&self, spawn: impl FnOnce() -> T) -> T {
        let Some((file, own)) = &self.0 else { return spawn() };
        let set = |score: i32| drop(file.write_at(score.to_string().as_bytes(), 0));
        set(((*own).max(0) + SCORE_INCREASE).min(MAX_SCORE));
        let spawned = spawn();
        set(*own);
        spawned
    }
}
