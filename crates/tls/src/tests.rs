//! Tests TLS handshakes between daemons with real certificates, over loopback.

mod versions;

use std::fs;
use std::io;
use std::time::Duration;

use antfarm_env::{Env, Identity, Net, Peer, Stream, SystemEnvironment, TcpNetwork};
use rustls::pki_types::UnixTime;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::{Authority, AuthorityError, Certificate, Files, Subject, Tls, Trust, is_refusal};

const DAY: Duration = Duration::from_hours(24);
const QUEEN: Identity = Identity::Queen(1);

fn now() -> i64 {
    UnixTime::now().as_secs().cast_signed()
}

fn forager() -> Identity {
    Identity::Forager("f".to_owned())
}

fn authority() -> Authority {
    let ca = Authority::generate("c", now() - 10 * 86_400).expect("a CA");
    Authority::load(&ca.cert, &ca.key).expect("it was just generated")
}

/// The PEM files and identity of one test daemon.
struct Host {
    files: Files,
    subject: Subject,
    _directory: TempDir,
}

impl Host {
    fn new(ca: &Authority, cluster: &str, identity: Identity) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let [ca_file, cert, key] = ["ca", "cert", "key"].map(|name| directory.path().join(name));
        let subject = Subject { cluster: cluster.to_owned(), identity };
        let host = Self { files: Files { ca: ca_file, cert, key }, subject, _directory: directory };
        host.trust(&[ca]);
        host.renew(ca, now(), DAY);
        host
    }

    fn trust(&self, cas: &[&Authority]) {
        fs::write(&self.files.ca, cas.iter().map(|ca| ca.root()).collect::<String>()).expect("it is writable");
    }

    fn renew(&self, ca: &Authority, at: i64, lifetime: Duration) {
        let issued = ca.issue(&self.subject, &["127.0.0.1".to_owned()], at, lifetime).expect("a certificate");
        fs::write(&self.files.cert, issued.cert).expect("it is writable");
        fs::write(&self.files.key, issued.key).expect("it is writable");
    }

    fn start(&self) -> Tls {
        let env = Env::new(SystemEnvironment::current());
        Tls::start(&env, self.files.clone(), None, &self.subject.identity).expect("valid files")
    }

    fn net(&self) -> Net {
        self.start().network(tcp(), false)
    }
}

fn tcp() -> Net {
    Net::new(TcpNetwork)
}

/// Connects, exchanges a few bytes, and returns both ends' results. A listener without TLS closes the connection on a
/// TLS handshake, as a queen does.
async fn connect(from: &Net, to: &Net) -> (io::Result<Stream>, io::Result<(Stream, Peer)>) {
    let mut listener = to.listen("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_address();
    let dial = async {
        let mut stream = from.connect(&address).await?;
        stream.write_all(b"hi").await?;
        stream.flush().await?;
        stream.read_u8().await?;
        Ok(stream)
    };
    let accept = async {
        loop {
            let (mut stream, peer) = listener.accept_peer().await?.await?;
            if stream.read_u16().await? == u16::from_be_bytes(*b"hi") {
                stream.write_u8(1).await?;
                stream.flush().await?;
                return Ok((stream, peer));
            }
        }
    };
    tokio::join!(dial, accept)
}

async fn peer(from: &Net, to: &Net) -> (Option<Identity>, bool) {
    let (_, peer) = connect(from, to).await.1.expect("it is accepted");
    (peer.identity, peer.encrypted)
}

fn cause<T>(result: io::Result<T>) -> String {
    let error = result.err().expect("it is refused");
    assert!(is_refusal(&error), "{error:?}");
    error.to_string()
}

async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let wait = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_mins(1), wait).await.expect(what);
}

#[tokio::test]
async fn a_queen_reads_its_peers_role_and_name_from_the_certificate() {
    let ca = authority();
    let (queen, worker) = (Host::new(&ca, "c", QUEEN), Host::new(&ca, "c", forager()));
    assert_eq!(peer(&worker.net(), &queen.net()).await, (Some(forager()), true));
    assert_eq!(peer(&queen.net(), &queen.net()).await, (Some(QUEEN), true));
    let client = Trust::load(Some(&queen.files.ca)).expect("a CA file").network(tcp());
    assert_eq!(peer(&client, &queen.net()).await, (None, true));
}

#[tokio::test]
async fn both_ends_report_why_a_certificate_is_refused() {
    let (ca, other) = (authority(), authority());
    let (queen, stranger) = (Host::new(&ca, "c", QUEEN), Host::new(&other, "c", forager()));
    let (dialed, accepted) = connect(&stranger.net(), &queen.net()).await;
    assert_eq!(cause(dialed), "TLS: the certificate is not signed by a trusted CA");
    assert!(cause(accepted).contains("does not trust the CA"));

    stranger.trust(&[&ca, &other]);
    let (dialed, accepted) = connect(&stranger.net(), &queen.net()).await;
    assert!(cause(dialed).contains("does not trust the CA"));
    assert_eq!(cause(accepted), "TLS: the certificate is not signed by a trusted CA");

    let neighbour = Host::new(&ca, "d", QUEEN);
    assert!(cause(connect(&neighbour.net(), &queen.net()).await.0).contains("queen 1 of cluster c, which is another"));
    let worker = Host::new(&ca, "c", forager());
    assert!(cause(connect(&queen.net(), &worker.net()).await.0).contains("server authentication"));
}

#[tokio::test]
async fn plaintext_connections_are_accepted_and_opened_only_when_plaintext_is_allowed() {
    let queen = Host::new(&authority(), "c", QUEEN);
    let (strict, lenient) = (queen.net(), queen.start().network(tcp(), true));
    assert!(cause(connect(&tcp(), &strict).await.1).contains("requires TLS"));
    assert_eq!(peer(&tcp(), &lenient).await, (None, false));
    assert_eq!(peer(&lenient, &tcp()).await, (None, false));
    assert_eq!(peer(&lenient, &strict).await, (Some(QUEEN), true));
    assert_eq!(peer(&strict, &lenient).await, (Some(QUEEN), true));
}

#[tokio::test]
async fn ca_rotation_keeps_connections_open_until_their_ca_is_no_longer_trusted() {
    let (old, new) = (authority(), authority());
    let (queen, worker) = (Host::new(&old, "c", QUEEN), Host::new(&old, "c", forager()));
    let (tls, worker_net) = (queen.start(), worker.net());
    let (dialed, accepted) = connect(&worker_net, &tls.network(tcp(), false)).await;
    let (mut near, mut far) = (dialed.expect("connected"), accepted.expect("accepted").0);

    assert_eq!(tls.expiry().forager.map(|(name, _)| name).as_deref(), Some("f"));
    queen.trust(&[&old, &new]);
    queen.renew(&new, now(), 2 * DAY);
    until("the new certificate", || tls.expiry().own.not_after > now() + 100_000).await;
    near.write_all(b"12").await.expect("it is open");
    assert_eq!(far.read_u8().await.expect("the connection outlives the renewal"), b'1');

    let revision = tls.revision();
    queen.trust(&[&new]);
    until("the new CA file", || tls.revision() > revision).await;
    assert!(cause(far.read_u8().await).contains("not signed by a trusted CA"));
    drop(far);
    assert_eq!(tls.expiry().forager, None);
}

#[tokio::test]
async fn an_expired_certificate_closes_existing_connections_and_prevents_new_ones() {
    let ca = authority();
    let (queen, worker) = (Host::new(&ca, "c", QUEEN), Host::new(&ca, "c", forager()));
    let tls = queen.start();
    let listening = tls.network(tcp(), false);
    // On a busy machine the certificate may expire before it is used, so each retry issues a certificate with a longer
    // lifetime.
    for seconds in 2.. {
        worker.renew(&ca, now(), Duration::from_secs(seconds));
        let env = Env::new(SystemEnvironment::current());
        let Ok(expiring) = Tls::start(&env, worker.files.clone(), None, &forager()) else { continue };
        let net = expiring.network(tcp(), false);
        let (_near, Ok((mut far, _))) = connect(&net, &listening).await else { continue };
        until("the expiry", || tls.checked_at() > expiring.expiry().own.not_after).await;
        assert!(cause(far.read_u8().await).contains("expired at"));
        drop(far);
        assert!(tls.expiry().forager.is_some(), "the alarm must outlast the connection");
        let (dialed, accepted) = connect(&net, &listening).await;
        assert!(cause(dialed).contains("as expired") && cause(accepted).contains("expired at"));
        return;
    }
}

#[test]
fn errors_for_unusable_tls_files_name_the_file_and_the_cause() {
    type Damage<'a> = &'a dyn Fn(&Host);
    let (ca, other) = (authority(), authority());
    let error = |damage: Damage| {
        let host = Host::new(&ca, "c", QUEEN);
        damage(&host);
        host.files.check(Some("c"), &QUEEN).expect_err("it is refused").to_string()
    };
    let copy = |from: &std::path::Path, to: &std::path::Path| fs::copy(from, to).map(drop).expect("it is copied");
    let (second, worker) = (Host::new(&ca, "c", QUEEN), Host::new(&ca, "c", forager()));
    let cases: [(Damage, &str); 8] = [
        (&|host| fs::remove_file(&host.files.key).expect("it exists"), "cannot read"),
        (&|host| copy(&host.files.key, &host.files.ca), "ca is not a PEM file of X.509"),
        (&|host| copy(&host.files.cert, &host.files.key), "key is not a PEM file with"),
        (&|host| copy(&second.files.key, &host.files.key), "does not belong to the certificate"),
        (&|host| copy(&worker.files.cert, &host.files.cert), "belongs to forager f of cluster c, but"),
        (&|host| copy(&host.files.ca, &host.files.cert), "needs one subject alternative name"),
        (&|host| host.trust(&[&other]), "not signed by a trusted CA"),
        (&|host| host.renew(&ca, now() - 2 * 86_400, DAY), "expired at"),
    ];
    for (damage, expected) in cases {
        let error = error(damage);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_ca_loads_only_with_its_own_key_and_caps_certificate_expiry_at_its_own_expiry() {
    let (one, other) = (Authority::generate("c", now()).expect("a CA"), Authority::generate("c", now()).expect("a CA"));
    assert!(matches!(Authority::load(&one.cert, &other.key), Err(AuthorityError::KeyMismatch)));
    let both = format!("{}{}", one.key, one.cert);
    let ca = Authority::load(&both, &both).expect("one file may hold both");
    assert_eq!((ca.root(), ca.chain()), (one.cert.as_str(), one.cert.clone()), "the key must not be passed on");
    let (subject, hosts) = (Subject { cluster: "c".into(), identity: QUEEN }, ["q.example".into(), "::1".into()]);
    let issued = ca.issue(&subject, &hosts, now(), 9_999 * DAY).expect("a certificate");
    let read = Certificate::from_pem(issued.cert.as_bytes()).expect("it is PEM");
    assert_eq!((read.subject, read.hosts), (Some(subject.clone()), hosts.to_vec()));
    assert_eq!(read.validity.not_after, one.validity.not_after);
    assert!(matches!(Authority::load(&issued.cert, &issued.key), Err(AuthorityError::NotACa)));
    assert!(matches!(ca.issue(&subject, &[], one.validity.not_after + 1, DAY), Err(AuthorityError::Expired)));
}

#[test]
fn a_ca_with_a_repeated_attribute_in_its_distinguished_name_issues_valid_certificates() {
    let (key, mut params) = (rcgen::KeyPair::generate().expect("a key"), rcgen::CertificateParams::default());
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    params.distinguished_name.push(rcgen::DnType::OrganizationalUnitName, "one");
    params.distinguished_name.push(rcgen::DnType::CustomDnType(vec![2, 5, 4, 11]), "two");
    let ca =
        Authority::load(&params.self_signed(&key).expect("a CA").pem(), &key.serialize_pem()).expect("it is valid");
    Host::new(&ca, "c", QUEEN).files.check(Some("c"), &QUEEN).expect("the certificate names its issuer exactly");
}
