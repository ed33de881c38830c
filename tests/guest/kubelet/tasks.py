"""Uses a dependency, more shared memory than a container has by default, and a value that needs the store."""

from antfarm import Graph, task

MIB = 1 << 20


@task(effects="pure", pin="antfarm-forager-0-0")
def produce() -> bytes:
    from multiprocessing.shared_memory import SharedMemory

    memory = SharedMemory(create=True, size=100 * MIB)
    try:
        for start in range(0, memory.size, MIB):
            memory.buf[start : start + MIB] = b"a" * MIB
        return bytes(memory.buf[-8 * MIB :])
    finally:
        memory.unlink()


@task(effects="pure", pin="antfarm-forager-1-0")
def consume(value: bytes) -> list[object]:
    import six

    return [value.count(b"a"), six.__version__]


if __name__ == "__main__":
    with Graph("python", dependencies=["six"]) as graph:
        answer = consume(produce())
    result = graph.run().result(answer)
    print(result)
    assert result == [8 * MIB, "1.16.0"]
