"""A package comes from its declared index. Two directories stand for a public and a private one."""

import os
import shutil
import sysconfig
import threading
import zipfile
from base64 import b64encode
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from scripts import command, python, worker

from antfarm import GraphError, GraphWarning
from antfarm.tasks.submit.dependencies import resolve

CODE = {
    "main.py": """
import ast, sys, jobs
from antfarm import Graph
with Graph("g", dependencies=ast.literal_eval(sys.argv[1])) as graph:
    jobs.origin()
graph.save("g.yaml")
""",
    "jobs.py": "import shared\nfrom antfarm import task\n@task\ndef origin():\n    import leaf\n    return leaf.INDEX\n",
    "shared.py": "",
}
LEAF, TWIG = "dependencies = ['leaf']\n", "dependencies = ['twig']\n"
EXTRA = "[[tool.uv.index]]\nname = 'corp'\nurl = 'ROOT/private'\n"
DEFAULT = f"{EXTRA}default = true\n"
PINNED = f"{EXTRA}explicit = true\n[tool.uv.sources]\nleaf = {{index = 'corp'}}\n"
PUBLIC = "[[tool.uv.index]]\nname = 'open'\nurl = 'ROOT/public'\n"


@pytest.fixture(autouse=True)
def indexes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in [name for name in os.environ if name.startswith("UV_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PATH", sysconfig.get_path("scripts"), prepend=os.pathsep)
    monkeypatch.setenv("UV_OFFLINE", "1")
    monkeypatch.setenv("UV_DEFAULT_INDEX", expand("ROOT/public"))
    for name in ("UV_CACHE_DIR", "XDG_CONFIG_HOME", "XDG_CONFIG_DIRS"):
        monkeypatch.setenv(name, str(tmp_path / name))
    publish("public", "leaf"), publish("private", "leaf"), publish("public", "twig", "Requires-Dist: leaf\n")
    declare(dict.fromkeys(CODE, ""))


@pytest.fixture
def origin(tmp_path_factory):
    """Returns a function that gives the index of `leaf`, or the error. The worker sees no project file."""
    forager = tmp_path_factory.mktemp("forager")

    def run(dependencies=None, **variables):
        python("-B", "main.py", repr(dependencies))
        bundle = Path(shutil.move("g.files", tmp_path_factory.mktemp("worker")))
        variables = {name: expand(value) for name, value in variables.items()}
        with worker(bundle, ANTFARM_INSTALL_DIR=str(forager), **variables) as call:
            reply = call("jobs:origin")
        return reply.get("result") or reply["error"]

    return run


def publish(index, name, metadata=""):
    wheel, info = Path(index, name, f"{name}-1-py3-none-any.whl"), f"{name}-1.dist-info"
    wheel.parent.mkdir(parents=True)
    wheel.with_name("index.html").write_text(f'<a href="{wheel.name}">{wheel.name}</a>')
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr(f"{name}.py", f"INDEX = {index!r}")
        archive.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n{metadata}")
        archive.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        archive.writestr(f"{info}/RECORD", "")


def expand(text):
    return text.replace("ROOT", Path.cwd().as_uri())


def declare(files):
    for name, text in files.items():
        if name in CODE and text:
            text = "".join(f"# {line}\n" for line in ["/// script", *text.splitlines(), "///"])
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(expand(text) + CODE.get(name, ""))


def resolved(dependencies=None):
    return resolve(dependencies, [Path("main.py"), Path("jobs.py")])


@pytest.mark.parametrize(
    ("files", "dependencies"),
    [
        ({"main.py": "dependencies = ['antfarm-scheduler']", "jobs.py": LEAF + PINNED}, None),
        ({"main.py": TWIG + PUBLIC, "jobs.py": LEAF + PINNED}, None),
        ({"main.py": LEAF + PINNED, "jobs.py": LEAF + PINNED}, None),
        ({"main.py": LEAF, "shared.py": LEAF + PINNED}, None),
        ({"main.py": TWIG + PINNED}, None),
        ({"main.py": LEAF + EXTRA.replace("ROOT", ".")}, None),
        ({"main.py": LEAF, "uv.toml": "index-url = 'ROOT/private'\ncache-dir = 'x'"}, None),
        ({"main.py": LEAF + DEFAULT, "pyproject.toml": PUBLIC + "default = true"}, None),
        ({"jobs.py": LEAF + PINNED}, ["leaf==1"]),
        ({"pyproject.toml": PINNED + "unused = {git = 'ROOT/absent'}\nown = {workspace = true}"}, ["leaf"]),
        ({"r.txt": "leaf", "pyproject.toml": EXTRA}, "r.txt"),
        ({"r.txt": "leaf", "uv.toml": "[pip]\nindex-url = 'ROOT/private'"}, "r.txt"),
    ],
)
def test_an_index_holds_wherever_it_is_declared(origin, files, dependencies):
    declare(files)
    assert origin(dependencies) == "private"


@pytest.mark.parametrize(
    ("files", "variables"),
    [
        ({"main.py": LEAF + DEFAULT}, {"UV_INDEX_URL": "ROOT/public"}),
        ({"main.py": LEAF + EXTRA}, {"UV_INDEX": "ROOT/public"}),
        ({"main.py": LEAF + PINNED}, {"UV_NO_SOURCES": "1"}),
        ({"main.py": LEAF + EXTRA}, {"UV_NO_CONFIG": "1"}),
        ({"r.txt": "leaf", "pyproject.toml": EXTRA}, {"UV_NO_CONFIG": "1"}),
        ({"r.txt": "--extra-index-url ROOT/private\nleaf"}, {"UV_EXTRA_INDEX_URL": "ROOT/public"}),
        ({"r.txt": "-i ${CORP}\nleaf", "uv/uv.toml": "index-url = 'ROOT/public'"}, {"CORP": "ROOT/private"}),
        ({"r.txt": "-i ROOT/private\nleaf", "uv/uv.toml": "[[index]]\nurl = 'ROOT/public'\ndefault = true"}, {}),
        ({"r.txt": "--extra-index-url ROOT/private\nleaf", "pyproject.toml": PUBLIC}, {}),
    ],
)
def test_a_foragers_settings_do_not_replace_the_index(origin, tmp_path, files, variables):
    declare(files)
    assert origin("r.txt" if "r.txt" in files else None, XDG_CONFIG_HOME=str(tmp_path), **variables) == "private"


def test_a_forager_can_redirect_an_index_by_name(origin):
    declare({"main.py": LEAF + PINNED.replace("private", "public")})
    assert origin(UV_INDEX="corp=ROOT/private") == "private"


def test_a_forager_supplies_the_credentials_of_an_index(origin):
    class Index(SimpleHTTPRequestHandler):
        def send_head(self):
            is_allowed = self.headers["Authorization"] == f"Basic {b64encode(b'me:secret').decode()}"
            return super().send_head() if is_allowed else self.send_error(404)

    with ThreadingHTTPServer(("127.0.0.1", 0), Index) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            host, online = f"127.0.0.1:{server.server_port}", {"UV_OFFLINE": "0", "UV_NO_CACHE": "1"}
            login = online | {"UV_INDEX_CORP_USERNAME": "me", "UV_INDEX_CORP_PASSWORD": "secret"}
            declare({"pyproject.toml": EXTRA.replace("ROOT", f"http://me:secret@{host}")})
            assert "cannot install" in origin(["leaf"], **online)
            assert "would precede" in origin(["leaf"], UV_INDEX="ROOT/public", **online)
            assert origin(["leaf"], **login) == "private"
            declare({"pyproject.toml": EXTRA.replace("ROOT", f"http://{host}")})
            assert origin(["leaf"], UV_INDEX="ROOT/public", **login) == "private"
        finally:
            server.shutdown()


def test_another_index_gives_another_environment(origin):
    declare({"r.txt": "leaf"})
    assert origin("r.txt") == "public"
    assert origin("r.txt", UV_INDEX="ROOT/private") == "private"
    declare({"pyproject.toml": EXTRA})
    assert origin("r.txt") == "private"


def test_an_index_that_the_forager_cannot_use_fails_the_installation(origin):
    declare({"main.py": LEAF + EXTRA.replace("private", "absent"), "r.txt": "leaf"})
    assert "absent does not exist on this forager" in origin()
    assert "UV_CONFIG_FILE hides" in origin("r.txt", UV_CONFIG_FILE="other.toml")


@pytest.mark.parametrize(
    ("main", "jobs", "key"),
    [
        (PINNED.replace("private", "public"), PINNED, "index.corp"),
        (PUBLIC + "[tool.uv.sources]\nLeaf = {index = 'open'}", PINNED, "sources.leaf"),
        (PUBLIC, EXTRA, "index"),
        ("tool.uv.extra-index-url = ['ROOT/public']", DEFAULT, "index"),
        ("tool.uv.no-sources = true", PINNED, "no-sources"),
        ("tool.uv.index-strategy = 'unsafe-best-match'", EXTRA, "index-strategy"),
        ("tool.uv.resolution = 'lowest'", "tool.uv.resolution = 'highest'", "resolution"),
    ],
)
def test_conflicting_blocks_are_refused(main, jobs, key):
    declare({"main.py": LEAF + main, "jobs.py": LEAF + jobs})
    with pytest.raises(GraphError, match=f"main.py and jobs.py disagree on tool.uv.{key},"):
        resolved()


@pytest.mark.parametrize(
    ("files", "dependencies", "message"),
    [
        ({"r.txt": "leaf==1", "pyproject.toml": PINNED}, "r.txt", "cannot keep the source"),
        ({"pyproject.toml": "tool.uv.sources.leaf.path = 'leaf'"}, ["leaf"], "source of leaf is local"),
        ({"main.py": f"{LEAF}///\n/// script\n{PINNED}"}, None, "second PEP 723 block"),
        ({"main.py": LEAF + "[tool.uv.index]\nurl = 'x'"}, None, "malformed"),
    ],
)
def test_a_source_that_cannot_travel_is_refused(files, dependencies, message):
    declare(files)
    with pytest.raises(GraphError, match=message):
        resolved(dependencies)


def test_every_block_limits_the_versions():
    block = LEAF + "requires-python = '{0}'\ntool.uv.constraint-dependencies = ['leaf{0}']"
    declare({"main.py": block.format("<4"), "jobs.py": block.format(">=3.11")})
    assert resolved().python == "<4,>=3.11,>=3.10"
    assert '["leaf<4", "leaf>=3.11"]' in resolved().text


def test_a_workspaces_index_travels_without_its_password():
    root = "tool.uv.workspace.members = ['a']\n" + EXTRA.replace("ROOT", "http://me:secret@127.0.0.1")
    declare({"pyproject.toml": root, "a/pyproject.toml": "[tool.uv]", "a/b.py": ""})
    found = resolve(["leaf"], [Path("a/b.py")])
    assert "secret" not in repr(found) and '"http://127.0.0.1/private", "authenticate" = "always"' in found.text


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("settings", ["", PINNED, EXTRA.replace("ROOT", ".")])
def test_the_lock_file_of_a_second_block_is_used(origin, monkeypatch, settings):
    declare({"main.py": "dependencies = ['antfarm-scheduler']", "jobs.py": LEAF + settings})
    monkeypatch.setenv("UV_DEFAULT_INDEX", expand("ROOT/public" if settings else "ROOT/private"))
    command("uv", "lock", "--script", "jobs.py")
    assert resolved().file == "pylock.toml"
    assert origin(UV_DEFAULT_INDEX="ROOT/public") == "private"


@pytest.mark.parametrize(
    ("files", "expected", "message"),
    [
        ({"main.py": LEAF + PINNED}, GraphError, "has leaf from .*public"),
        ({"jobs.py": LEAF + PINNED}, GraphError, "has leaf from .*public"),
        ({"jobs.py": TWIG}, GraphError, "lacks twig"),
        ({"jobs.py": LEAF + EXTRA}, GraphWarning, "locked without the PEP 723 block of jobs.py"),
        ({"main.py": "dependencies = ['leaf>1']"}, GraphWarning, "out of date"),
        ({"main.py": LEAF + EXTRA}, GraphWarning, "no package from .*private"),
    ],
)
def test_a_lock_file_does_not_hide_a_declaration(files, expected, message):
    declare({"main.py": LEAF})
    command("uv", "lock", "--script", "main.py")
    declare(files)
    with (pytest.raises if expected is GraphError else pytest.warns)(expected, match=message):
        resolved()
