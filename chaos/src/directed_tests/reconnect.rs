//! L7: foragers must spread out their attempts to reconnect, so that they do not overload a queen when it returns.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_env::{Listener, Net, Network, Stream};
use antfarm_forager::{Forager, ForagerConfig};
use antfarm_model::Name;
use antfarm_storage::MemoryDisk;
use tokio::runtime::Builder;
use tokio::time::{Instant, sleep};

use super::environment::{env, host};
use crate::checkers::Violation;

const FORAGERS: usize = 200;

/// How long the queen is down before counting starts. By then, every forager has reached its maximum backoff.
const DOWNTIME: Duration = Duration::from_secs(10);

/// How long connection attempts are counted.
const COUNTED: Duration = Duration::from_secs(10);

/// The window over which the rate of attempts is measured.
const WINDOW: Duration = Duration::from_millis(250);

/// The peak rate may be at most this multiple of the average.
const MAX_PEAK_FACTOR: usize = 2;

pub(super) fn run(seed: u64) -> Result<(), Violation> {
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
    let tries = runtime.expect("a runtime without sockets").block_on(tries(seed));
    let windows = usize::try_from(COUNTED.as_millis() / WINDOW.as_millis()).unwrap_or(1);
    let mut counts = vec![0; windows];
    for at in &tries {
        let window = at.checked_sub(DOWNTIME).map(|at| at.as_millis() / WINDOW.as_millis());
        if let Some(count) = window.and_then(|window| counts.get_mut(usize::try_from(window).ok()?)) {
            *count += 1;
        }
    }
    let (usual, highest) = (counts.iter().sum::<usize>() / windows, counts.into_iter().max().unwrap_or(0));
    if highest > MAX_PEAK_FACTOR * usual {
        let what = format!(
            "{highest} of {FORAGERS} foragers tried to reconnect within {WINDOW:?}; the usual number is {usual}"
        );
        return Err(Violation::new("L7 registrations are spread", what));
    }
    Ok(())
}

/// Starts the foragers and returns the times of their connection attempts.
async fn tries(seed: u64) -> Vec<Duration> {
    let env = env(seed);
    let network = RefusingNetwork { began: Instant::now(), tries: Arc::default() };
    for number in 0..FORAGERS {
        let name = Name::new(&format!("f{number}")).expect("a good name");
        let queen = "queen:7101".parse().expect("a good address");
        let config = ForagerConfig::new(name, vec![queen], "/data");
        let disk = Arc::new(MemoryDisk::new());
        let forager = Forager::start(env.clone(), disk, Net::new(network.clone()), host(&env), config);
        forager.await.expect("a forager starts on an empty disk");
    }
    sleep(DOWNTIME + COUNTED).await;
    network.tries.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// A network that refuses every connection and records when each was attempted.
#[derive(Clone)]
struct RefusingNetwork {
    began: Instant,
    tries: Arc<Mutex<Vec<Duration>>>,
}

impl Network for RefusingNetwork {
    fn connect<'a>(&'a self, _: &'a str) -> Pin<Box<dyn Future<Output = io::Result<Stream>> + Send + 'a>> {
        self.tries.lock().unwrap_or_else(PoisonError::into_inner).push(self.began.elapsed());
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }

    fn listen<'a>(&'a self, _: &'a str) -> Pin<Box<dyn Future<Output = io::Result<Box<dyn Listener>>> + Send + 'a>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}
