"""etcd: three members, written to through the JSON gateway."""

import ssl
import sys
from argparse import Namespace
from base64 import b64encode
from subprocess import Popen

from .failover import MEMBERS, failover
from .rest import Server
from .sandbox import output, start
from .stability import stability
from .timing import Result

CLIENT_PORT, PEER_PORT = 2370, 2380
# All members share one self-signed certificate, with the key type of `antfarm cluster init`.
ISSUE_CERTIFICATE = (
    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem"
    " -subj /CN=etcd -addext subjectAltName=IP:127.0.0.1"
)
TLS_FLAGS = {
    "cert-file": "cert.pem",
    "key-file": "key.pem",
    "peer-cert-file": "cert.pem",
    "peer-key-file": "key.pem",
    "peer-trusted-ca-file": "cert.pem",
    "peer-client-cert-auth": "true",
}


def measure(options: Namespace) -> Result:
    if options.election < 5 * options.heartbeat:
        sys.exit("--election must be at least five times --heartbeat")
    etcd = Etcd(options)
    result = stability(etcd, etcd.term, options) if options.measurement == "stability" else failover(etcd, options)
    settings = {"secure": options.secure, "heartbeat_ms": options.heartbeat, "election_ms": options.election}
    return {"version": output("etcd", "--version").split()[2], **settings, **result}


class Etcd:
    retry_s = 0.005

    def __init__(self, options: Namespace) -> None:
        self.options, tls = options, None
        if options.secure:
            output(*ISSUE_CERTIFICATE.split())
            tls = ssl.create_default_context(cafile="cert.pem")
        self.servers = [Server(CLIENT_PORT + member, tls=tls) for member in MEMBERS]
        self.processes = [self.start(member) for member in MEMBERS]

    def start(self, member: int) -> Popen[bytes]:
        base = "https://127.0.0.1" if self.options.secure else "http://127.0.0.1"
        client, peer = (f"{base}:{port + member}" for port in (CLIENT_PORT, PEER_PORT))
        flags = {
            "name": member,
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": peer,
            "initial-advertise-peer-urls": peer,
            "initial-cluster": ",".join(f"{other}={base}:{PEER_PORT + other}" for other in MEMBERS),
            "heartbeat-interval": self.options.heartbeat,
            "election-timeout": self.options.election,
            **(TLS_FLAGS if self.options.secure else {}),
        }
        return start(f"etcd{member}", ["etcd", *(f"--{flag}={value}" for flag, value in flags.items())])

    def leader(self) -> list[int]:
        states = [server.request("/v3/maintenance/status", {}) for server in self.servers]
        leaders = {state.get("leader") for state in states}
        return [member for member in MEMBERS if leaders == {states[member]["header"]["member_id"]}]

    def term(self) -> int:
        return max(int(server.request("/v3/maintenance/status", {})["raftTerm"]) for server in self.servers)

    def write_request(self, key: str) -> tuple[str, object]:
        return "/v3/kv/put", {"key": b64encode(key.encode()).decode()}
