//! A backend in memory, for tests and simulations.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;

use super::{Backend, BackendError, Children};
use crate::{keys, lock};

/// Objects in memory. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct MemoryBackend(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    objects: MemoryObjects,
    is_down: bool,
    delay: Duration,
}

impl MemoryBackend {
    /// Starts or ends an outage, during which every request fails.
    pub fn set_available(&self, is_available: bool) {
        lock(&self.0).is_down = !is_available;
    }

    /// Delays the responses to later requests.
    pub fn set_delay(&self, delay: Duration) {
        lock(&self.0).delay = delay;
    }

    /// The keys of all objects in order, also during an outage.
    pub fn keys(&self) -> Vec<String> {
        lock(&self.0).objects.keys()
    }

    fn request<T: Send + 'static>(
        &self,
        serve: impl FnOnce(&mut MemoryObjects) -> T,
    ) -> BoxFuture<'static, Result<T, BackendError>> {
        let mut state = lock(&self.0);
        let result =
            if state.is_down { Err(BackendError::new("it is unavailable")) } else { Ok(serve(&mut state.objects)) };
        let delay = state.delay;
        Box::pin(async move {
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            result
        })
    }
}

impl Backend for MemoryBackend {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        self.request(|objects| objects.put(key, &bytes))
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>> {
        self.request(|objects| objects.get(key, range, max_bytes))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>> {
        self.request(|objects| objects.list(prefix))
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>> {
        self.request(|objects| {
            for key in keys {
                objects.delete(key);
            }
        })
    }
}

/// The operations of a [`Backend`] on a map. The simulator adds its own delays and faults.
#[derive(Debug, Clone, Default)]
pub struct MemoryObjects(BTreeMap<String, Bytes>);

impl MemoryObjects {
    /// The keys of all objects, in order.
    pub fn keys(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }

    /// Stores a copy of `bytes`, so that the uploader's buffer returns to its pool.
    pub fn put(&mut self, key: &str, bytes: &[u8]) {
        self.0.insert(key.to_owned(), Bytes::copy_from_slice(bytes));
    }

    /// See [`Backend::get`].
    pub fn get(&self, key: &str, range: Option<Range<u64>>, max_bytes: u64) -> Option<Bytes> {
        let (object, Range { start, end }) = (self.0.get(key)?, range.unwrap_or(0..u64::MAX));
        let cut = |at: u64| usize::try_from(at).unwrap_or(usize::MAX).min(object.len());
        Some(object.slice(cut(start)..cut(end.clamp(start, start.saturating_add(max_bytes)))))
    }

    /// See [`Backend::list`].
    pub fn list(&self, prefix: &str) -> Children {
        let (prefix, mut children) = (keys::child(prefix, ""), Children::default());
        for (key, object) in self.0.range(prefix.clone()..) {
            let Some(rest) = key.strip_prefix(&prefix) else { break };
            match rest.split_once('/') {
                Some((name, _)) => children.prefixes.push(name.to_owned()),
                None => children.objects.push((rest.to_owned(), object.len() as u64)),
            }
        }
        children.prefixes.dedup();
        children
    }

    /// Deletes an object, and returns whether it existed.
    pub fn delete(&mut self, key: &str) -> bool {
        self.0.remove(key).is_some()
    }
}
