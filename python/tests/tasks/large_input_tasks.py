"""The tasks of test_large_inputs.py."""

import hashlib
from pathlib import Path

from antfarm import subgraph, task

MIB = 1 << 20


@task(effects="pure")
def inspect(value):
    """The digest of a value, the number of datasets that its attempt got, and whether the bundle has data."""
    if isinstance(value, Path):
        value = b"".join(path.read_bytes() for path in sorted([value, *value.rglob("*")]) if path.is_file())
    in_bundle = [path.stat().st_size for path in Path(__file__).parents[1].glob("data/*/*")]
    return [hashlib.sha256(value).hexdigest(), len(list(Path().glob(".dataset-*"))), sum(in_bundle) > MIB]


@task(effects="pure")
def append(file: Path) -> int:
    with file.open("ab") as opened:
        return opened.write(b"x") + opened.tell()


@task(effects="pure")
def check(found, is_ok):
    assert is_ok
    return found


@subgraph
def with_input(file):
    return {"found": inspect(file), "input": file}
