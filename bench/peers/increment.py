"""The function that the workers of Antfarm and Ray import."""


def increment(number: int) -> int:
    return number + 1
