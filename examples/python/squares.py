from antfarm import Graph, task


@task(effects="pure")
def square(x: int) -> int:
    return x * x


@task(effects="pure")
def total(values: list[int]) -> int:
    return sum(values)


if __name__ == "__main__":
    with Graph("squares") as graph:
        answer = total(square.map(range(1000)))
    print(graph.run().result(answer))
