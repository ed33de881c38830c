//! The credentials of a running queen or forager, reloaded when its files change.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, Weak};
use std::time::Duration;

use antfarm_env::{Env, Identity, Net};
use rustls::pki_types::{CertificateDer, UnixTime};

use crate::credentials::{Contents, Credentials};
use crate::error::{Refusal, date};
use crate::network::TlsNetwork;
use crate::{Certificate, Files, LoadError, Validity};

/// The interval at which the PEM files are checked for changes.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// How long [`Tls::expiry`] includes a forager that was disconnected by the expiry of its certificate.
const REPORT_EXPIRED_SECONDS: i64 = 3_600;

/// The TLS state of a queen or forager. Clones share it.
///
/// Changed files take effect within a second. Open connections stay, unless the peer's certificate has expired or its
/// CA is no longer trusted. A forager reconnects after a renewal, so that the queens see its new certificate.
#[derive(Clone)]
pub struct Tls(Arc<Inner>);

struct Inner {
    credentials: RwLock<Arc<Credentials>>,
    /// Counts reloads, so that connections can check cheaply whether to verify their peer again.
    revision: AtomicU64,
    /// When the PEM files were last checked for changes, in Unix seconds.
    checked_at: AtomicU64,
    /// The name and certificate validity of each forager. Each entry is owned by the forager's connection.
    foragers: Mutex<Vec<Weak<(String, Validity)>>>,
    /// The foragers that were disconnected because their certificates expired. Each is kept until it reconnects, for at
    /// most `REPORT_EXPIRED_SECONDS`.
    expired: Mutex<BTreeMap<String, Arc<(String, Validity)>>>,
}

/// When a daemon's certificates expire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expiry {
    /// The validity of the daemon's own certificate.
    pub own: Validity,
    /// The validity of the CA certificate in the daemon's chain that expires first.
    pub ca: Validity,
    /// The forager whose certificate expires first, among those that are connected or were recently disconnected by an
    /// expiry.
    pub forager: Option<(String, Validity)>,
}

impl Tls {
    /// Loads the files as [`Files::check`] does, and reloads them until the last clone is dropped.
    pub fn start(env: &Env, files: Files, cluster: Option<&str>, identity: &Identity) -> Result<Self, LoadError> {
        let contents = files.read()?;
        let credentials = RwLock::new(Arc::new(Credentials::new(&files, &contents, cluster, identity)?));
        let (revision, checked_at, foragers, expired) = Default::default();
        let inner = Arc::new(Inner { credentials, revision, checked_at, foragers, expired });
        env.spawn(reload_periodically(env.clone(), Arc::downgrade(&inner), files, contents));
        Ok(Self(inner))
    }

    /// Wraps a network in TLS. The result connects only to queens of this cluster, and reports the identity of accepted
    /// peers.
    ///
    /// With `allow_plaintext`, it also accepts plaintext connections, and falls back to plaintext if a server has no
    /// TLS.
    pub fn network(&self, inner: Net, allow_plaintext: bool) -> Net {
        Net::new(TlsNetwork { tls: self.clone(), inner, allow_plaintext })
    }

    /// The validity of the certificates in use.
    pub fn expiry(&self) -> Expiry {
        self.expired().retain(|_, forager| self.checked_at() < forager.1.not_after + REPORT_EXPIRED_SECONDS);
        let first = self.foragers().iter().filter_map(Weak::upgrade).min_by_key(|forager| forager.1.not_after);
        Expiry { forager: first.as_deref().cloned(), ..self.credentials().expiry.clone() }
    }

    /// Includes a forager's certificate in [`Tls::expiry`] until the result is dropped.
    pub(crate) fn track(&self, name: String, validity: Validity) -> Arc<(String, Validity)> {
        self.expired().remove(&name);
        let (tracked, mut foragers) = (Arc::new((name, validity)), self.foragers());
        foragers.retain(|forager| forager.strong_count() > 0);
        foragers.push(Arc::downgrade(&tracked));
        tracked
    }

    pub(crate) fn keep_if_expired(&self, forager: Arc<(String, Validity)>) {
        if forager.1.not_after < self.checked_at() {
            self.expired().insert(forager.0.clone(), forager);
        }
    }

    fn expired(&self) -> MutexGuard<'_, BTreeMap<String, Arc<(String, Validity)>>> {
        self.0.expired.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn foragers(&self) -> MutexGuard<'_, Vec<Weak<(String, Validity)>>> {
        self.0.foragers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn credentials(&self) -> Arc<Credentials> {
        self.0.credentials.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The current reload count and credentials. The count is read first, so a concurrent reload cannot be missed.
    pub(crate) fn credentials_with_revision(&self) -> (u64, Arc<Credentials>) {
        (self.revision(), self.credentials())
    }

    /// How often the files have been reloaded.
    #[doc(hidden)]
    pub fn revision(&self) -> u64 {
        self.0.revision.load(Ordering::Acquire)
    }

    pub(crate) fn checked_at(&self) -> i64 {
        self.0.checked_at.load(Ordering::Relaxed).cast_signed()
    }

    /// The identity in a verified chain, which must belong to this cluster.
    pub(crate) fn identify(&self, chain: &[CertificateDer]) -> Result<Identity, Refusal> {
        let subject = chain.first().and_then(|der| Certificate::from_der(der)?.subject).ok_or(Refusal::NoSubject)?;
        if subject.cluster == self.credentials().subject.cluster {
            Ok(subject.identity)
        } else {
            Err(Refusal::OtherCluster(subject))
        }
    }
}

async fn reload_periodically(env: Env, inner: Weak<Inner>, files: Files, mut loaded: Contents) {
    // A renewal replaces the files one at a time, so they can mismatch briefly. Log an error only if it occurs twice in
    // a row.
    let (mut last_error, mut repeats) = (String::new(), 0_u64);
    loop {
        tokio::time::sleep(RELOAD_INTERVAL).await;
        let Some(tls) = inner.upgrade().map(Tls) else { return };
        let (files, current, subject) = (files.clone(), loaded.clone(), tls.credentials().subject.clone());
        let reload = move || {
            let contents = files.read()?;
            if contents == current {
                return Ok(None);
            }
            let credentials = Credentials::new(&files, &contents, Some(&subject.cluster), &subject.identity)?;
            Ok::<_, LoadError>(Some((credentials, contents)))
        };
        match env.blocking(reload).await {
            Ok(None) => last_error.clear(),
            Ok(Some((credentials, contents))) => {
                tracing::info!(expires_at = date(credentials.expiry.own.not_after), "reloaded the TLS certificates");
                *tls.0.credentials.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(credentials);
                tls.0.revision.fetch_add(1, Ordering::Release);
                loaded = contents;
                last_error.clear();
            }
            Err(error) => {
                let error = error.to_string();
                repeats = if error == last_error { repeats + 1 } else { 0 };
                if repeats == 1 {
                    tracing::warn!(error, "cannot reload the TLS certificates; keeping the previous ones");
                }
                last_error = error;
            }
        }
        tls.0.checked_at.store(UnixTime::now().as_secs(), Ordering::Relaxed);
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tls").field(&self.credentials().subject).finish()
    }
}
