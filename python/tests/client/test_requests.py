"""How the client chooses a queen, and when it repeats a request."""

import subprocess
import sys
import time

import pytest
from scripted import DROP, HANG, closed_port, ok, problem, queens

from antfarm import errors
from antfarm.client import Client, _search, _transport

NO_LEADER = problem(503, "no-leader")


@pytest.fixture(autouse=True)
def without_hedging(monkeypatch):
    """On a loaded machine, hedging would change which queen gets a request."""
    monkeypatch.setattr(_search, "HEDGE_SECONDS", 60)


def test_addresses_follow_the_rules_of_the_command_line(monkeypatch):
    assert Client("https://a/antfarm/, [::1]:2").servers == ("https://a:443/antfarm", "https://[::1]:2")
    monkeypatch.setenv("ANTFARM_SERVER", "a:1,http://b")
    assert Client().servers == ("http://a:1", "http://b:80")
    monkeypatch.delenv("ANTFARM_SERVER")
    assert Client().servers[2] == "http://127.0.0.1:7103"


@pytest.mark.parametrize("servers", ["", [], "a", "a:70000", "a:1/v1", "a:1/..", "http://u@a:1", "http://a,https://b"])
def test_an_invalid_address_is_refused(servers):
    with pytest.raises(errors.ConfigurationError, match="address"):
        Client(servers)


@pytest.mark.parametrize("setting", [{"ca": ""}, {"ca": __file__}, {"token": "secret\nx"}, {"timeout": 0}])
def test_an_invalid_setting_is_named_without_the_token(setting):
    with pytest.raises(errors.ConfigurationError, match=f"(?i){next(iter(setting))} ") as raised:
        Client("a:1", **setting)
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize("method", ["graph", "cancel", "wait", "events"])
def test_without_a_cluster_the_error_explains_how_to_start_one(method):
    with closed_port() as address, pytest.raises(errors.UnavailableError, match=rf"(?s){address}.*antfarm\.dev\(\)"):
        getattr(Client(address, timeout=0.05), method)("g")


def test_a_named_leader_is_preferred_only_if_it_is_configured():
    with closed_port() as unknown, queens([], [ok("leader")]) as (client, follower, leader):
        follower.script = [ok("follower", antfarm_leader=address) for address in (unknown, leader.address)]
        assert [client.graph("g") for _ in range(3)] == ["follower", "follower", "leader"]


def test_a_fork_opens_its_own_connection():
    script = "c = Client(sys.argv[1], timeout=60); c.graph('g'); os.fork() and os.wait(); c.graph('g')"
    with queens([ok({})]) as (_, queen):
        imports = "import os, sys; from antfarm.client import Client; "
        subprocess.run([sys.executable, "-c", imports + script, queen.address], check=True)
    before, fork, after = queen.requests
    assert fork.peer not in (before.peer, after.peer)


def test_a_silent_queen_is_overtaken(monkeypatch):
    monkeypatch.setattr(_search, "HEDGE_SECONDS", 0.01)
    with queens([HANG], [ok("second")]) as (client, *_):
        assert client.graph("g") == "second"


def test_a_silent_queen_does_not_keep_the_others_from_being_asked_again(monkeypatch):
    monkeypatch.setattr(_search, "HEDGE_SECONDS", 0.01)
    with queens([HANG], [NO_LEADER, NO_LEADER, ok("second")]) as (client, *_):
        assert client.graph("g") == "second"


def test_an_upload_leaves_a_queen_that_fails_its_probe(monkeypatch):
    monkeypatch.setattr(_transport, "PROBE_TIMEOUT_SECONDS", 0.2)
    with queens([HANG], [ok("second")]) as (client, *_):
        assert client.put_bundle(bytes(100_000)) == "second"


def test_a_load_balancer_gets_a_new_connection_only_after_status_503():
    with queens([NO_LEADER, ok({})]) as (_, queen), Client(f"{queen.address}/antfarm", timeout=60) as client:
        client.graph("g")
        client.graph("g")
        first, second, third = queen.requests
        assert first.peer != second.peer == third.peer and first.path == "/antfarm/v1/graphs/g"


@pytest.mark.parametrize("failure", [DROP, NO_LEADER, problem(503, "outcome-unknown"), (500, b"<html>", {})])
def test_all_copies_of_a_write_share_a_key(failure):
    with queens([failure], [ok({})]) as (client, first, second):
        client.pause("g")
        client.pause("g")
        assert first.requests[0].key == second.requests[0].key != second.requests[1].key
        assert first.requests[0].key.startswith("antfarm.7.")


@pytest.mark.parametrize("failure", [DROP, problem(503, "no-quorum", "it may or may not take effect")])
def test_without_keys_only_a_harmless_write_is_repeated(failure):
    with queens([failure], [ok("second")], position=None) as (client, _, second):
        with pytest.raises(errors.OutcomeUnknownError):
            client.pause("g")
        assert second.requests == []
        assert client.submit({}) == "second"


@pytest.mark.parametrize(
    ("script", "error"),
    [
        ([DROP, problem(409, "conflict")], errors.ConflictError),
        ([DROP, problem(401, "unauthorized")], errors.OutcomeUnknownError),
        ([DROP, problem(429, "overloaded")], errors.OutcomeUnknownError),
        ([NO_LEADER, problem(429, "overloaded")], errors.OverloadedError),
        ([problem(410, "request-expired"), ok({})], errors.OutcomeUnknownError),
        ([ok(b"<html>")], errors.ProtocolError),
    ],
)
def test_a_write_is_reported_as_refused_only_if_no_copy_can_take_effect(script, error):
    with queens(script) as (client, _), pytest.raises(error):
        client.pause("g")


def test_a_lost_quorum_ends_the_retries_before_the_timeout(monkeypatch):
    monkeypatch.setattr(_search, "AFTER_NO_QUORUM_SECONDS", 0)
    script = [problem(503, "no-quorum", "1 of 3")]
    with queens(script, timeout=3600) as (client, _), pytest.raises(errors.UnavailableError, match="1 of 3"):
        client.graph("g")


def test_a_submission_outlives_its_key_and_its_bundle():
    bundle = ok({"digest": "d"})
    script = [bundle, problem(410, "request-expired"), problem(409, "unknown-bundle"), bundle, ok("submitted")]
    with queens(script) as (client, queen):
        assert client.submit({}, files={"a": b""}) == "submitted"
        assert len({request.key for request in queen.requests if request.path == "/v1/graphs?bundle=d"}) == 3


def test_an_error_message_cannot_control_the_terminal():
    with queens([problem(418, "new", "a\x1b[2Jb")]) as (client, _), pytest.raises(errors.ApiError) as raised:
        client.graph("g")
    assert (raised.value.kind, str(raised.value)) == ("new", r"a\x1b[2Jb")


def test_a_wrong_ca_is_reported_although_slow_handshakes_overlap(monkeypatch):
    tried = []

    def refuse(_self, server, *_):
        tried.append(server)
        time.sleep(0.05 * len(tried))
        raise _transport.NoResponse(server, "untrusted", may_have_arrived=False, is_untrusted=True)

    monkeypatch.setattr(_search, "HEDGE_SECONDS", 0.01)
    monkeypatch.setattr(_transport.Transport, "send", refuse)
    with Client("127.0.0.1:1, 127.0.0.1:2", timeout=20) as client, pytest.raises(errors.ConfigurationError):
        client.graph("g")
    assert len(tried) == 2


def test_an_upload_says_once_why_it_waits_for_the_store(tmp_path, capsys):
    refused = problem(503, "store-unavailable", "the store is read-only")
    (tmp_path / "big").write_bytes(b"x")
    with queens([ok({"limit_bytes": 1}), refused, refused, ok({"missing": []})]) as (client, _):
        client.put_dataset(tmp_path / "big")
    assert capsys.readouterr().err == "antfarm: the store is read-only; retrying for up to 120 s\n"
