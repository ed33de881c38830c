//! With TLS, a certificate authorizes only the role (queen or forager) and the name that it was issued for.

use antfarm_env::{Env, Identity, Net, SystemEnvironment, TcpNetwork};
use antfarm_testkit::{Command, Http, wait_until};
use antfarm_tls::{Files, Tls, Trust};
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{self, Message};

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::{GRAPH_TIMEOUT, single};

/// A framed Raft hello from member 3 of cluster `x` to member 1.
const RAFT_HELLO: &[u8] = b"\x10\x01\x00ANTFQUEN\x01\x01x\x03\x01\x07\x02";

/// A client network that connects with the CA, certificate and key in the directory `host`.
fn network_of(dev: &Dev, host: &str, identity: &Identity) -> Net {
    let role = if matches!(identity, Identity::Queen(_)) { "queen" } else { "forager" };
    let [ca, cert, key] = ["ca.pem", "cert.pem", "key.pem"].map(|file| dev.scratch.path(host).join(role).join(file));
    let tls = Tls::start(&Env::new(SystemEnvironment::current()), Files { ca, cert, key }, None, identity);
    tls.expect("the files are valid").network(Net::new(TcpNetwork), false)
}

/// Sends a Raft hello to queen 1, and asserts that the queen closes the connection without a response and logs `cause`.
async fn assert_raft_refuses(dev: &Dev, net: &Net, cause: &str) {
    let mut stream = net.connect(&dev.ports.raft(1).to_string()).await.expect("it connects");
    let length = u32::try_from(RAFT_HELLO.len()).expect("it is short");
    let frame = [&length.to_le_bytes()[..], &crc32c::crc32c(RAFT_HELLO).to_le_bytes(), RAFT_HELLO].concat();
    let _ = stream.write_all(&frame).await; // the queen may have closed the connection already
    assert!(stream.read_u8().await.is_err(), "{cause}");
    dev.wait_for_log("queen-1", cause, 1);
}

/// Opens a forager session at queen 1, sends a message, and returns the first response.
async fn session(dev: &Dev, net: &Net, message: &Value) -> Result<Option<Message>, tungstenite::Error> {
    let address = dev.ports.http(1).to_string();
    let mut request = format!("ws://{address}/v1/forager").into_client_request()?;
    request.headers_mut().insert("antfarm-level", 2.into());
    let (mut socket, _) = tokio_tungstenite::client_async(request, net.connect(&address).await?).await?;
    socket.send(Message::text(message.to_string())).await?;
    Ok(socket.next().await.and_then(Result::ok).filter(Message::is_text))
}

fn hello(name: &str) -> Value {
    json!({"type": "forager.hello", "name": name, "epoch_seen": 0, "slots": 1, "tools": ["nothing"]})
}

async fn certificates_grant_only_their_own_role(dev: &Dev) {
    let _ = dev.command(&["pki", "issue", "--dir", &dev.folder(), "--forager", "extra"]).run().exits(0);
    let forager = network_of(dev, "extra", &Identity::Forager("extra".to_owned()));
    let queen = network_of(dev, "queen-2", &Identity::Queen(2));
    let client = Trust::load(Some(&dev.scratch.path("ca.pem"))).expect("a CA").network(Net::new(TcpNetwork));

    assert_raft_refuses(dev, &forager, "its certificate belongs to forager extra, not to a queen").await;
    assert_raft_refuses(dev, &client, "it presented no certificate").await;
    assert_raft_refuses(dev, &queen, "it claims to be queen 3, but has the certificate of queen 2").await;
    assert_raft_refuses(dev, &Net::new(TcpNetwork), "this queen requires TLS").await;

    for (net, cause) in [(&queen, "belongs to queen 2, not to a forager"), (&client, "a forager needs a certificate")] {
        let refused = session(dev, net, &hello("extra")).await;
        assert!(matches!(&refused, Err(tungstenite::Error::Http(response)) if response.status() == 403), "{refused:?}");
        dev.wait_for_log("queen-1", cause, 1);
    }
    let goodbye = json!({"type": "forager.goodbye", "name": "forager-1", "process": 1, "ended": []});
    for (forged, times) in [hello("forager-1"), goodbye].iter().zip(1..) {
        assert_eq!(session(dev, &forager, forged).await.expect("the session opens"), None);
        dev.wait_for_log("queen-1", "forager=forager-1 cause=\"its certificate belongs to forager extra", times);
    }
    assert!(session(dev, &forager, &hello("extra")).await.expect("the session opens").is_some());

    let _ = dev.command(&["forager", "revoke", "forager-3"]).run().exits(0);
    dev.wait_for_log("forager-3", "revoked", 1);
    dev.wait_for_log("queen-1", "revoked", 1);
}

#[test]
fn a_secure_cluster_refuses_plaintext_and_any_certificate_whose_role_or_name_or_ca_is_wrong() {
    let dev = Dev::start_secure();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let checks = async { tokio::time::timeout(GRAPH_TIMEOUT, certificates_grant_only_their_own_role(&dev)).await };
    runtime.block_on(checks).expect("the queen responds");

    let plaintext = Http::at(dev.ports.http(1)).get("/v1/graphs").expect("it explains itself");
    assert_eq!((plaintext.status, plaintext.problem().as_deref()), (400, Some("bad-request")));
    assert!(plaintext.body.contains("https://"), "{}", plaintext.body);

    // Start a forager whose certificate comes from another CA, but which trusts this cluster's CA.
    let (out, port) = (format!("{}/other", dev.folder()), dev.ports.http(1).port().to_string());
    let init = ["cluster", "init", "--queen", "127.0.0.1", "--forager", "f", "--http-port", &port, "--out", &out];
    let cluster = std::fs::read_to_string(dev.scratch.path("cluster-id")).expect("a name");
    let _ = Command::antfarm(init.iter().chain(&["--name", cluster.trim()])).run().exits(0);
    let roots = ["ca.pem", "other/ca.pem"].map(|file| std::fs::read_to_string(dev.scratch.path(file)).expect("a CA"));
    dev.scratch.write("other/f/forager/ca.pem", &roots.concat());
    let (config, data) = (format!("{out}/f/forager.toml"), format!("data_dir={out}/data"));
    let _stranger = Command::antfarm(["forager", "run", "--config", &config, "--set", &data]).start();
    dev.wait_for_log("queen-1", "TLS: the certificate is not signed by a trusted CA", 1);

    // With `[proxy]`, the queen stands for a proxy whose CA the forager does not know.
    let (data, ca) = (format!("data_dir={out}/proxied"), format!("proxy.ca={out}/ca.pem"));
    let proxied = Command::antfarm(["forager", "run", "--config", &config, "--set", &data, "--set", &ca]).start();
    wait_until("the forager to name the setting", GRAPH_TIMEOUT, || {
        let log = proxied.stderr();
        anyhow::ensure!(log.contains("trusted CA; check the proxy's certificate and `proxy.ca`"), "{log}");
        Ok(())
    });

    for (id, directory, status) in [("inside", "ledgers", 0), ("outside", "queen-1", 1)] {
        let path = dev.scratch.path(directory).join("appended");
        let graph = single(id, "append", &json!({"path": path})).to_string();
        let _ = dev.command(&["submit", "--wait", "-"]).stdin(&graph).run().exits(status);
        assert_eq!(path.exists(), status == 0);
    }
}
