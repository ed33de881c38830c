"""The functions of the array workloads. Antfarm's tasks wrap them, and pass each array as a `.npy` file."""

from pathlib import Path
from typing import Any

import numpy as np

Array = Any


def generate(seed: int, length: int) -> Array:
    return np.random.default_rng(seed).random(length)


def add_one(array: Array) -> Array:
    return array + 1


def element(array: Array, index: int) -> float:
    return float(array[index])


def generate_file(seed: int, length: int) -> Path:
    return stored(generate(seed, length))


def add_one_to_file(file: Path) -> Path:
    return stored(add_one(mapped(file)))


def element_of_file(file: Path, index: int) -> float:
    return element(mapped(file), index)


def generate_list(seed: int, length: int) -> list[float]:
    return [float(value) for value in generate(seed, length)]


def add_one_to_list(values: list[float]) -> list[float]:
    return [value + 1 for value in values]


def element_of_list(values: list[float], index: int) -> float:
    return values[index]


def mapped(file: Path) -> Array:
    return np.load(file, mmap_mode="r")


def stored(array: Array) -> Path:
    file = Path("array.npy")
    np.save(file, array)
    return file
