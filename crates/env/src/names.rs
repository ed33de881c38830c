//! Resolves host names, so that a slow or failing name server does not prevent connections.
//!
//! A lookup runs on a thread of its own and outlives its caller. Its result therefore serves the next try of a caller
//! whose timeout is shorter than the lookup.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// The time limit of a lookup. glibc waits 5 s for each of up to three silent name servers.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(20);

/// After this long, callers use the last good addresses. It is well below their shortest timeout, 300 ms.
const FALLBACK_AFTER: Duration = Duration::from_millis(100);

/// A lookup that takes longer than this is reported as a problem.
const SLOW_LOOKUP: Duration = Duration::from_secs(1);

/// How long a problem is reported if the name is not looked up again.
const PROBLEM_LIFETIME: Duration = Duration::from_mins(1);

/// The number of names that are remembered. The one with the oldest lookup makes room.
const MAX_NAMES: usize = 1_024;

/// The latest lookup of each `host:port`.
#[derive(Debug, Default)]
pub struct Names(Mutex<BTreeMap<String, watch::Sender<Lookup>>>);

/// A lookup that has begun.
#[derive(Debug)]
pub struct Query {
    entry: watch::Sender<Lookup>,
    began: Instant,
}

#[derive(Debug)]
struct Lookup {
    began: Instant,
    is_running: bool,
    /// The result of the last successful lookup.
    addresses: Vec<SocketAddr>,
    /// The error of the last finished lookup, or a note that it was slow.
    problem: Option<String>,
}

impl Names {
    pub(crate) const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// The current addresses of `name`, or the last good ones if `look_up` fails or is slow. Concurrent callers share
    /// one lookup.
    pub(crate) async fn resolve(
        &self,
        name: &str,
        look_up: impl FnOnce(&str) -> io::Result<Vec<SocketAddr>> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let start = |query: Query| {
            let (entry, name) = (query.entry.clone(), name.to_owned());
            let thread = std::thread::Builder::new().name("name-lookup".to_owned());
            if let Err(error) = thread.spawn(move || query.finish(look_up(&name))) {
                entry.send_modify(|lookup| lookup.finish(Err(error), Duration::ZERO));
            }
        };
        self.resolve_with(name, start).await
    }

    /// The same without a thread, for the simulator. `start` must see to it that the query is finished.
    pub async fn resolve_with(&self, name: &str, start: impl FnOnce(Query)) -> io::Result<Vec<SocketAddr>> {
        let entry = self.entry(name);
        if entry.send_if_modified(Lookup::begin) {
            start(Query { entry: entry.clone(), began: Instant::now() });
        }
        let (mut changes, deadline) = (entry.subscribe(), entry.borrow().deadline());
        let has_finished = timeout_at(deadline, changes.wait_for(|lookup| !lookup.is_running)).await.is_ok();
        let Lookup { addresses, problem, .. } = &*entry.borrow();
        match problem {
            _ if !addresses.is_empty() => Ok(addresses.clone()),
            Some(problem) if has_finished => Err(io::Error::other(problem.clone())),
            Some(_) | None => Err(io::Error::new(io::ErrorKind::TimedOut, "the name lookup timed out")),
        }
    }

    /// Why the latest lookup of `name` failed or was slow, if it is recent.
    pub fn problem(&self, name: &str) -> Option<String> {
        let entry = self.all().get(name)?.clone();
        let lookup = entry.borrow();
        lookup.problem.clone().filter(|_| lookup.began.elapsed() < PROBLEM_LIFETIME)
    }

    fn entry(&self, name: &str) -> watch::Sender<Lookup> {
        let mut all = self.all();
        if all.len() >= MAX_NAMES
            && !all.contains_key(name)
            && let Some(oldest) = all.keys().min_by_key(|name| all[*name].borrow().began).cloned()
        {
            all.remove(&oldest);
        }
        let unknown = Lookup { began: Instant::now(), is_running: false, addresses: Vec::new(), problem: None };
        all.entry(name.to_owned()).or_insert_with(|| watch::Sender::new(unknown)).clone()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<String, watch::Sender<Lookup>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Query {
    /// Gives the result to the waiting callers, and keeps it for later ones.
    pub fn finish(self, result: io::Result<Vec<SocketAddr>>) {
        self.entry.send_modify(|lookup| lookup.finish(result, self.began.elapsed()));
    }
}

impl Lookup {
    /// Returns whether the caller must start a lookup.
    fn begin(&mut self) -> bool {
        let is_due = !self.is_running || self.began.elapsed() >= LOOKUP_TIMEOUT;
        if is_due {
            (self.began, self.is_running) = (Instant::now(), true);
        }
        is_due
    }

    fn deadline(&self) -> Instant {
        self.began + if self.addresses.is_empty() { LOOKUP_TIMEOUT } else { FALLBACK_AFTER }
    }

    fn finish(&mut self, result: io::Result<Vec<SocketAddr>>, took: Duration) {
        self.is_running = false;
        self.problem = match result {
            Err(error) => Some(error.to_string()),
            Ok(addresses) if addresses.is_empty() => Some("the name has no address".to_owned()),
            Ok(addresses) => {
                self.addresses = addresses;
                (took > SLOW_LOOKUP).then(|| format!("the lookup took {took:.1?}"))
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures_util::FutureExt;

    use super::*;

    fn at(port: u16) -> Vec<SocketAddr> {
        vec![([127, 0, 0, 1], port).into()]
    }

    async fn finished(names: &Names) {
        names.entry("q").subscribe().wait_for(|lookup| !lookup.is_running).await.expect("the entry stays");
    }

    #[tokio::test]
    async fn a_failed_lookup_uses_the_last_good_address_and_is_reported() {
        let (names, fail) = (Names::new(), |_: &str| Err(io::Error::other("no name server")));
        assert_eq!(names.resolve("q", fail).await.expect_err("nothing is known").to_string(), "no name server");
        assert_eq!(names.resolve("q", |_| Ok(at(1))).await.ok(), Some(at(1)));
        assert_eq!(names.resolve("q", fail).await.ok(), Some(at(1)));
        finished(&names).await;
        assert_eq!(names.problem("q").as_deref(), Some("no name server"));
    }

    #[tokio::test]
    async fn a_slow_lookup_outlives_its_caller_and_serves_later_ones() {
        let names = Names::new();
        let held = || {
            let (reply, replies) = mpsc::channel();
            (reply, move |_: &str| replies.recv().map_err(io::Error::other))
        };
        let (reply, look_up) = held();
        assert!(names.resolve("q", look_up).now_or_never().is_none());
        reply.send(at(1)).expect("the lookup still runs");
        finished(&names).await;

        let (reply, look_up) = held();
        assert_eq!(names.resolve("q", look_up).await.ok(), Some(at(1)));
        assert_eq!(names.resolve("q", |_| Ok(at(3))).await.ok(), Some(at(1)), "one lookup runs at a time");
        reply.send(at(2)).expect("the lookup still runs");
        finished(&names).await;
        assert_eq!(names.resolve("q", held().1).await.ok(), Some(at(2)));
    }
}
