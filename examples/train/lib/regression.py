"""Ordinary least squares."""


def fit_line(values: list[int]) -> tuple[float, float]:
    """Returns the slope and intercept of the best line through (0, values[0]), (1, values[1]) and so on."""
    count = len(values)
    sum_x, sum_y = sum(range(count)), sum(values)
    sum_xx = sum(x * x for x in range(count))
    sum_xy = sum(x * y for x, y in enumerate(values))
    slope = (count * sum_xy - sum_x * sum_y) / (count * sum_xx - sum_x * sum_x)
    return slope, (sum_y - slope * sum_x) / count
