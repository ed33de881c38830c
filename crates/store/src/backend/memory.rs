//! A backend in memory, for tests and simulations.

use std::collections::BTreeMap;
use std::future::ready;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::future::BoxFuture;

use super::{Backend, BackendError, Children};
use crate::{keys, lock};

type Objects = BTreeMap<String, Bytes>;

/// Objects in memory. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct MemoryBackend(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    objects: Objects,
    is_down: bool,
}

impl MemoryBackend {
    /// Starts or ends an outage, during which every request fails at once.
    pub fn set_available(&self, is_available: bool) {
        lock(&self.0).is_down = !is_available;
    }

    /// The keys of all objects in order, also during an outage.
    pub fn keys(&self) -> Vec<String> {
        lock(&self.0).objects.keys().cloned().collect()
    }

    fn request<T: Send + 'static>(
        &self,
        serve: impl FnOnce(&mut Objects) -> T,
    ) -> BoxFuture<'static, Result<T, BackendError>> {
        let mut state = lock(&self.0);
        let result =
            if state.is_down { Err(BackendError::new("it is unavailable")) } else { Ok(serve(&mut state.objects)) };
        Box::pin(ready(result))
    }
}

impl Backend for MemoryBackend {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        // Keeping `bytes` itself would keep the uploader's share of the store's memory.
        self.request(|objects| drop(objects.insert(key.to_owned(), Bytes::copy_from_slice(&bytes))))
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>> {
        let Range { start, end } = range.unwrap_or(0..u64::MAX);
        self.request(|objects| {
            let object = objects.get(key)?;
            let cut = |at: u64| usize::try_from(at).unwrap_or(usize::MAX).min(object.len());
            Some(object.slice(cut(start)..cut(end.clamp(start, start.saturating_add(max_bytes)))))
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>> {
        let prefix = keys::child(prefix, "");
        self.request(|objects| {
            let mut children = Children::default();
            for (key, object) in objects.range(prefix.clone()..) {
                let Some(rest) = key.strip_prefix(&prefix) else { break };
                match rest.split_once('/') {
                    Some((name, _)) => children.prefixes.push(name.to_owned()),
                    None => children.objects.push((rest.to_owned(), object.len() as u64)),
                }
            }
            children.prefixes.dedup();
            children
        })
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>> {
        self.request(|objects| {
            for key in keys {
                objects.remove(key);
            }
        })
    }
}
