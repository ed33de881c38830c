//! An organisation's CA, as OpenSSL creates it: its key formats, its constraints, and its other certificates.

use antfarm_testkit::{Command, Ports, Scratch, binary, wait_until};
use anyhow::ensure;

use crate::support::fixtures::GRAPH_TIMEOUT;

/// Shell functions. `sign NAME ISSUER EXTENSION...` and `ca NAME EXTENSION...` write `NAME.pem`, `NAME.chain`, and
/// `NAME.key` unless it exists. `using NAME` prints the options for signing with that CA.
const FUNCTIONS: &str = r#"
sign() {
  local name=$1 issuer=$2; shift 2
  [ -e $name.key ] || openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out $name.key
  openssl req -x509 -config /dev/null -key $name.key -subj /CN=${CN:-$name} -out $name.pem \
    ${issuer:+-CA $issuer.pem -CAkey $issuer.key} "${@/#/-addext=}"
  cat $name.pem ${issuer:+$issuer.chain} > $name.chain
}
ca() { sign $1 root basicConstraints=critical,CA:true keyUsage=keyCertSign "${@:2}"; }
using() { echo --ca-cert $1.chain --ca-key $1.key; }
antfarm() { "$BINARY" "$@"; }
[ -e root.pem ] || sign root '' basicConstraints=critical,CA:true keyUsage=keyCertSign
"#;

/// Runs a script, and returns its status and all its output.
fn run(scratch: &Scratch, script: &str) -> (Option<i32>, String) {
    let mut bash = std::process::Command::new("bash");
    bash.args(["-ec", &format!("exec 2>&1\n{FUNCTIONS}{script}")]).env("BINARY", binary());
    let output = bash.current_dir(scratch.folder()).output().expect("bash can be run");
    (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[track_caller]
fn check(scratch: &Scratch, script: &str, status: i32, text: &str) {
    let (code, output) = run(scratch, script);
    assert!(code == Some(status) && output.contains(text), "{script}\n{code:?}\n{output}");
}

#[test]
#[ignore = "needs openssl"]
fn a_ca_key_is_accepted_in_the_usual_formats_and_an_encrypted_one_through_a_pipe() {
    let scratch = Scratch::new();
    let script = "openssl genrsa -traditional -out rsa.key 2048; openssl genpkey -algorithm ed25519 -out ed.key
        for curve in prime256v1 secp384r1 secp521r1; do openssl ecparam -genkey -name $curve -out $curve.key; done
        for name in rsa ed prime256v1 secp384r1 secp521r1; do ca $name; done";
    check(&scratch, script, 0, "");
    let init = |cert: &str, key: &str| {
        format!(
            "rm -rf c; antfarm cluster init --queen q --out c --ca-cert {cert} --ca-key <({key})
            antfarm config check queen c/q/queen.toml
            openssl verify -partial_chain -CAfile c/ca.pem -untrusted c/q/queen/cert.pem c/q/queen/cert.pem"
        )
    };
    for name in ["rsa", "ed", "prime256v1", "secp384r1"] {
        for convert in
            ["cat", "openssl pkey", "openssl pkey -outform DER", "openssl pkcs8 -topk8 -nocrypt -outform DER"]
        {
            check(&scratch, &init(&format!("{name}.chain"), &format!("{convert} < {name}.key")), 0, "cert.pem: OK");
        }
    }
    let (encrypt, export) =
        ("openssl pkey -in rsa.key -aes256 -passout pass:word", "openssl pkcs12 -export -inkey rsa.key -in rsa.pem");
    for (cert, key, status, text) in [
        ("<(openssl x509 -in rsa.pem -outform DER)", r"printf '\xef\xbb\xbf'; sed 's/$/\r/' rsa.key", 0, ": OK"),
        ("rsa.pem", "cat rsa.key", 0, "does not end with a root"),
        ("rsa.chain", "cat rsa.key", 0, "the CA expires before"),
        ("rsa.chain", "false", 2, "is empty"),
        ("rsa.chain", encrypt, 2, "is encrypted"),
        ("rsa.chain", &format!("{encrypt} -traditional"), 2, "is encrypted"),
        ("rsa.chain", &format!("{encrypt} | openssl pkey -passin pass:word"), 0, ": OK"),
        ("rsa.chain", &format!("{export} -passout pass:"), 2, "for PKCS #12"),
        ("rsa.chain", &format!("{export} -passout pass: | openssl pkcs12 -nocerts -nodes -passin pass:"), 0, ": OK"),
        ("rsa.chain", "cat prime256v1.key", 2, "does not belong"),
        ("secp521r1.chain", "cat secp521r1.key", 2, "P-384"),
        ("rsa.chain", "cat /dev/zero", 2, "larger than 1 MiB"),
    ] {
        check(&scratch, &init(cert, key), status, text);
    }
}

#[test]
#[ignore = "needs openssl"]
fn a_constrained_ca_issues_only_usable_certificates_and_a_refusal_changes_no_file() {
    let scratch = Scratch::new();
    let script = "ca corp 'nameConstraints=critical,permitted;DNS:corp.example,permitted;IP:10.0.0.0/255.0.0.0'
        ca other 'nameConstraints=critical,permitted;DNS:other.example'; ca web extendedKeyUsage=serverAuth
        ca uri 'nameConstraints=critical,permitted;URI:.corp.example'; ca people extendedKeyUsage=clientAuth
        ca broken; cat broken.pem web.pem > broken.chain
        antfarm cluster init --queen q.corp.example 10.0.0.2 --forager f --out c $(using corp)
        antfarm config check queen c/q.corp.example/queen.toml; antfarm config check forager c/f/forager.toml
        openssl verify -CAfile c/ca.pem -untrusted corp.pem c/*/*/cert.pem; cp -r c before";
    check(&scratch, script, 0, "do not permit 127.0.0.1 or localhost");
    for (command, cause) in [
        ("cluster init --out new --queen q.corp.example q2 $(using corp)", "do not permit q2;"),
        ("cluster init --out new --queen q.corp.example --san localhost $(using corp)", "do not permit localhost;"),
        ("cluster init --out new --queen q $(using uri)", "name constraints on URIs"),
        ("cluster init --out new --queen q $(using web)", "serverAuth and clientAuth"),
        ("cluster init --out new --queen q $(using people)", "serverAuth and clientAuth"),
        ("cluster init --out new --queen q $(using broken)", "do not form a chain"),
        ("pki issue --dir c --queen q.corp.example 192.0.2.1 --ca-key corp.key", "do not permit 192.0.2.1;"),
        ("pki rotate-ca --dir c $(using other)", "do not permit q.corp.example;"),
    ] {
        check(&scratch, &format!("antfarm {command}"), 2, cause);
        check(&scratch, "diff -r before c; test ! -e new", 0, "");
    }
}

#[test]
#[ignore = "needs openssl"]
fn a_rotation_to_another_ca_under_the_same_root_withdraws_the_old_one() {
    let scratch = Scratch::new();
    let start = "ca old; CN=old ca new; antfarm cluster init --queen q --out c $(using old); cp -r c/q stolen
        antfarm pki rotate-ca --dir c $(using new); antfarm config check queen c/q/queen.toml";
    check(&scratch, start, 0, "choose a unique --name");
    check(&scratch, "antfarm pki rotate-ca --dir c", 4, "in progress");
    check(&scratch, "antfarm pki rotate-ca --dir c --finish", 4, "no certificate from the new CA");
    let finish = "antfarm pki issue --dir c --all --ca-key new.key; antfarm pki rotate-ca --dir c --finish
        antfarm config check queen c/q/queen.toml; cmp c/ca.pem root.pem; cp c/q/queen/ca.pem stolen/queen";
    check(&scratch, finish, 0, "");
    check(&scratch, "antfarm config check queen stolen/queen.toml", 2, "not signed by a trusted CA");
}

#[test]
#[ignore = "needs openssl and curl"]
fn under_a_shared_root_other_certificates_grant_nothing_and_obstruct_nothing() {
    let (scratch, ports) = (Scratch::new(), Ports::take());
    let (http, raft) = (ports.http(1).port(), ports.raft(1).port());
    let script = format!(
        "ca ours; ca sibling; sign laptop ours subjectAltName=email:a@corp.example
        sign web sibling extendedKeyUsage=serverAuth subjectAltName=DNS:localhost; sign self ''
        sign forged sibling subjectAltName=URI:antfarm://antfarm/queen/1
        sign real ours subjectAltName=URI:antfarm://antfarm/queen/1
        cp self.key expired.key; cp laptop.key appended.key; cat laptop.pem real.chain > appended.chain
        openssl x509 -in self.pem -CA ours.pem -CAkey ours.key -days 0 -out expired.chain
        antfarm cluster init --queen 127.0.0.1 --http-port {http} --raft-port {raft} --out c $(using ours)"
    );
    check(&scratch, &script, 0, "");
    let arguments = "queen run --config c/127.0.0.1/queen.toml --set data_dir=data".split(' ');
    let queen = Command::antfarm(arguments).in_folder(scratch.folder()).start();
    let get = |name: &str, rest: &str| {
        let curl = "curl -s -m 20 --noproxy '*' -w ' =%{http_code}' --cacert $ANTFARM_CA";
        run(&scratch, &format!(". c/client.env; {curl} --cert {name}.chain --key {name}.key $ANTFARM_SERVER{rest}")).1
    };
    let (peer_status, with_token) = ("/v1/cluster?scope=member", "/v1/graphs --oauth2-bearer $ANTFARM_TOKEN");
    let session = "/v1/forager -H connection:upgrade -H upgrade:websocket -H sec-websocket-version:13 \
                   -H sec-websocket-key:AAAAAAAAAAAAAAAAAAAAAA==";
    wait_until("a leader", GRAPH_TIMEOUT, || {
        ensure!(get("real", with_token).ends_with("=200"), "{}", queen.stderr());
        Ok(())
    });
    assert!(get("real", peer_status).ends_with("=200"));
    assert_eq!(get("forged", peer_status), " =000");
    for name in ["laptop", "web", "self", "appended", "expired"] {
        for (request, status) in [(with_token, "=200"), (peer_status, "=401"), (session, "=403")] {
            let response = get(name, request);
            assert!(response.ends_with(status), "{name}, {request}: {response}");
        }
    }
    run(&scratch, &format!("openssl s_client -connect 127.0.0.1:{raft} -cert laptop.pem -key laptop.key < /dev/null"));
    wait_until("the Raft port's refusal", GRAPH_TIMEOUT, || {
        ensure!(queen.stderr().contains("no certificate with an antfarm:// name"), "{}", queen.stderr());
        Ok(())
    });
}
