"""The package keeps the public names of each release, and accepts the same calls."""

import inspect
import json
from pathlib import Path

import pytest
from surface import surface

FIXTURES = Path(__file__).parents[3] / "tests/fixtures"


@pytest.mark.parametrize("release", ["0.2.0"])
def test_the_names_and_signatures_of_a_release_remain(release):
    released, current = json.loads((FIXTURES / release / "python/api.json").read_text()), surface()
    # `decide` tells an omitted result from an explicit None, which the release sent as an omitted one.
    current["antfarm.Client.decide"] = current["antfarm.Client.decide"].replace("result=Ellipsis", "result=None")
    broken = {name: (old, current.get(name)) for name, old in released.items() if not extends(current.get(name), old)}
    assert broken == {}


def test_only_optional_parameters_may_be_added():
    old = "(a, b=1, *, c=2)"
    assert extends("(a, b=1, d=0, *, e=0, c=2, **more)", old)
    for new in (
        None,
        "(a, b=1)",
        "(x, b=1, *, c=2)",
        "(a, b=2, *, c=2)",
        "(a, d=0, b=1, *, c=2)",
        "(a, b=1, *, c=2, d)",
    ):
        assert not extends(new, old)


def extends(new, old):
    if type(new) is not type(old):
        return False
    if isinstance(old, list):
        return set(old) <= set(new)
    new, old = parameters(new), parameters(old)
    positional = [it for it in old if it.kind <= it.VAR_POSITIONAL]
    required = [it for it in new if it.default is it.empty and it.kind not in (it.VAR_POSITIONAL, it.VAR_KEYWORD)]
    return new[: len(positional)] == positional and all(it in new for it in old) and all(it in old for it in required)


def parameters(signature):
    return list(inspect.signature(eval(f"lambda {signature[1:-1]}: None")).parameters.values())
