"""Generated pipelines give the same values on a cluster as with direct calls."""

import os

import pytest
from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis import strategies as st
from steps import Point, same

from antfarm import Graph, subgraph, task

SEED = int(os.environ.get("ANTFARM_SEED", "1"))

KEYS = st.sampled_from(["a", "@py", "@state", "@python", "$ref", "{{ x }}", "0", "a/~"]) | st.text(max_size=2)
SCALARS = st.one_of(
    *(st.none(), st.booleans(), st.integers(), st.floats(), KEYS, st.sampled_from(["pickle", "file", "\udc80"])),
    *(st.binary(max_size=4), st.dates(), st.decimals(allow_nan=False), st.frozensets(st.booleans())),
)
# A tuple keeps its type only inside a pickle, or with an annotation.
VALUES = st.recursive(
    SCALARS,
    lambda inner: st.one_of(
        st.lists(inner, max_size=3),
        st.dictionaries(KEYS, inner, max_size=3),
        st.dictionaries(st.integers(), st.tuples(inner), min_size=1, max_size=2),
        st.builds(Point, inner),
    ),
    max_leaves=8,
)


@task
def wrap(value, other=None) -> tuple:
    return value, other


@subgraph
def both(value, other):
    return {"passed": same(value), "other": other, "literal": {1: 2}}


def capture(literal):
    return task(lambda value: [value, literal])


# Each takes two earlier values, which are handles inside a graph, and a literal one.
STEPS = {
    "pass": lambda a, b, literal: same(value=[a, {"k": b}, Point(literal)]),
    "select": lambda a, b, literal: same(wrap(a, other=b)[1]),
    "map": lambda a, b, literal: same.map(same([a, literal, b])),
    "map literals": lambda a, b, literal: [same(one[0]) for one in wrap.map([literal, literal], a)],
    "zip": lambda a, b, literal: same(wrap.map_zip(same([a, b]), [literal, a])[1][0]),
    "sub-graph": lambda a, b, literal: both(a, b),
    "mapped sub-graph": lambda a, b, literal: both.map(same([a, literal]), b),
    "closure": lambda a, b, literal: capture(literal)(a),
}
PIPELINES = st.lists(st.tuples(st.sampled_from(sorted(STEPS)), st.integers(0), st.integers(0), VALUES), max_size=4)


def build(first, pipeline):
    values = [same(first)]
    for step, a, b, literal in pipeline:
        values.append(STEPS[step](values[a % len(values)], values[b % len(values)], literal))
    return values


@pytest.mark.filterwarnings("error::antfarm.GraphWarning")
@seed(SEED)  # Shrinking would run hundreds of graphs, so the assertion names the pipeline instead.
@settings(
    max_examples=5, deadline=None, database=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck)
)
@given(st.lists(st.tuples(VALUES, PIPELINES), min_size=12, max_size=12))
def test_a_cluster_gives_the_same_values_as_direct_calls(cluster, pipelines):
    print("ANTFARM_SEED", SEED)
    with Graph("generated") as graph:
        handles = [build(*one) for one in pipelines]
    for found, pipeline in zip(graph.run().result(handles), pipelines, strict=True):
        assert repr(found) == repr(build(*pipeline)), pipeline
