"""TLS, tokens and failovers on a real cluster."""

import itertools

import pytest
from clusters import PATIENCE_SECONDS, kill_leader

from antfarm import errors
from antfarm.client import Client


def test_wrong_credentials_have_their_own_errors(secure_cluster, monkeypatch):
    with pytest.raises(errors.ForbiddenError):
        Client(timeout=PATIENCE_SECONDS).request("GET", "/v1/tokens")
    with pytest.raises(errors.UnauthorizedError):
        next(Client(token="wrong", timeout=PATIENCE_SECONDS).events(since=1))
    monkeypatch.delenv("ANTFARM_CA")
    with pytest.raises(errors.ConfigurationError, match="ANTFARM_CA"):
        Client(timeout=PATIENCE_SECONDS).overview()


def test_a_wait_its_events_and_a_log_continue_when_the_leader_is_killed(secure_cluster, name, tmp_path):
    client, go, reports = Client(timeout=PATIENCE_SECONDS), tmp_path / "go", []
    script = 'echo before; until [ -e "$GO" ]; do sleep 0.1; done; echo after'
    nodes = {
        "logs": {"run": script, "args": {"GO": str(go)}},
        "first": {"approval": {"prompt": "Start?"}},
        "echo": {"tool": "echo", "after": ["first"]},
        "second": {"approval": {"prompt": "Finish?"}},
    }
    events, log = client.events(name), client.follow_log(name, "logs")
    client.submit({"id": name, "nodes": nodes})
    seen, text = [next(events)], next(log)

    def progress(report):
        reports.append(report)
        if len(reports) == 1:
            client.approve(name, "first")
        elif report["nodes"]["succeeded"] == 2 and not go.exists():
            kill_leader(secure_cluster)
            client.approve(name, "second")
            go.touch()

    assert client.wait(name, progress=progress, timeout=PATIENCE_SECONDS)["state"] == "succeeded"
    succeeded = [report["nodes"]["succeeded"] for report in reports]
    assert succeeded == sorted(succeeded) and (succeeded[0], succeeded[-1]) == (0, 4)
    assert text + "".join(log) == "before\nafter\n"
    seen += itertools.takewhile(lambda event: not event.get("finished"), events)
    assert sorted(event["node"] for event in seen if event.get("state") == "succeeded") == sorted(nodes)
