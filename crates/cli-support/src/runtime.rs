//! Runs a command on a tokio runtime.

use anyhow::Context;
use tokio::runtime::Builder;

/// Runs `process` on a new runtime. It does not wait for leftover tasks, such as a write to a hung disk.
pub fn block_on<T>(process: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    block_on_with(Builder::new_multi_thread(), process)
}

/// Like [`block_on`], with the threads that `builder` has been given.
pub fn block_on_with<T>(mut builder: Builder, process: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = builder.enable_all().build().context("cannot start the runtime's threads")?;
    let end = runtime.block_on(process);
    runtime.shutdown_background();
    end
}
