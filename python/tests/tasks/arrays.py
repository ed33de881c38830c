"""Tasks that pass numpy values."""

import mmap

import numpy as np

from antfarm import task


@task(effects="pure")
def ones(count: int) -> np.ndarray:  # The annotation changes nothing about how it travels.
    return np.ones(count)


@task(effects="pure")
def chunks(count):
    return [np.full(20_000, number) for number in range(count)]


@task(effects="pure")
def doubled_sum(array):
    """Changes its argument, and says whether that is a mapping of a file."""
    array *= 2
    owner = array
    while (base := getattr(owner, "base", getattr(owner, "obj", None))) is not None:
        owner = base
    return [int(array.sum()), isinstance(owner, mmap.mmap)]


@task(effects="pure")
def smallest(array) -> np.float32:
    return np.float32(array.min())
