"""Clusters that all tests share. They run the binary that ANTFARM_BIN names, or else the one on PATH."""

import dataclasses
import secrets
from contextlib import contextmanager
from pathlib import Path

import pytest
from clusters import PATIENCE_SECONDS, create_token

import antfarm
from antfarm.client import Client
from antfarm.client._settings import VARIABLES
from antfarm.local import dev


@pytest.fixture(autouse=True)
def environment(monkeypatch):
    """Keeps tests away from the user's cluster, and lets their subprocesses import the package."""
    for name in VARIABLES:
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("ANTFARM_SERVER", "this test uses no cluster fixture")
    monkeypatch.setenv("PYTHONPATH", str(Path(antfarm.__path__[0]).parent))


@contextmanager
def shared(**options):
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("PYTHONPATH", raising=False)  # foragers must not depend on the package
        with dev(foragers=2, slots=4, default=False, **options) as cluster:
            patch.undo()
            server, token, ca = (cluster.env.get(name) for name in VARIABLES)
            with Client(server, token=token or "", ca=ca, timeout=PATIENCE_SECONDS) as client:
                yield dataclasses.replace(cluster, client=client)


@pytest.fixture(scope="session")
def shared_cluster():
    with shared(queens=1) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def shared_secure_cluster():
    with shared(queens=3, secure=True) as cluster:
        yield dataclasses.replace(cluster, env=cluster.env | {"ANTFARM_TOKEN": create_token(cluster, "submit")})


@pytest.fixture
def cluster(shared_cluster, monkeypatch):
    """One queen and two foragers, which `Client()` and subprocesses find through the environment."""
    monkeypatch.setenv("ANTFARM_SERVER", shared_cluster.env["ANTFARM_SERVER"])
    return shared_cluster


@pytest.fixture
def secure_cluster(shared_secure_cluster, monkeypatch):
    """Three queens and two foragers with TLS. The environment has a `submit` token, and `.client` an `operate` one."""
    for name, value in shared_secure_cluster.env.items():
        monkeypatch.setenv(name, value)
    return shared_secure_cluster


@pytest.fixture
def client(cluster):
    return cluster.client


@pytest.fixture
def name():
    """An unused id for a graph or schedule."""
    return f"test-{secrets.token_hex(6)}"
