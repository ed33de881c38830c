"""The one event loop of a worker, so that `async` tasks can share a cached connection."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from concurrent.futures import ThreadPoolExecutor
from typing import Any

LOOP = asyncio.new_event_loop()


def run(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Like `asyncio.run`, it ends the tasks and threads that the coroutine leaves, before they reach another attempt."""
    if asyncio._get_running_loop():  # A notebook has called `run(local=True)`.
        with ThreadPoolExecutor() as thread:
            return thread.submit(run, coroutine).result()
    asyncio.set_event_loop(LOOP)
    LOOP.set_default_executor(executor := ThreadPoolExecutor(thread_name_prefix="asyncio"))
    try:
        return LOOP.run_until_complete(coroutine)
    finally:
        if left := asyncio.all_tasks(LOOP):
            for task in left:
                task.cancel()
            LOOP.run_until_complete(asyncio.gather(*left, return_exceptions=True))
        executor.shutdown()
