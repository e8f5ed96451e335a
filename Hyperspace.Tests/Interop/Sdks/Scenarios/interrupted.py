"""The Python versions of interrupted.mjs, with asyncio or with threads."""

from __future__ import annotations

import asyncio
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

from hap_sdk import HAPClient, SyncHAPClient

MODE, TASK_TYPE, STYLE = sys.argv[1:]
KEYS = [f"{TASK_TYPE} {item}" if MODE == "keys" else None for item in range(20)]


async def run_with_asyncio() -> None:
    async with HAPClient() as client:
        session = (await client.state.begin(budget=1)).id if MODE == "session" else None
        await asyncio.gather(*(client.recursive.run("x", TASK_TYPE, session_id=session, idempotency_key=key) for key in KEYS))


def run_with_threads() -> None:
    with SyncHAPClient() as client, ThreadPoolExecutor(len(KEYS)) as pool:
        session = client.state.begin(budget=1).id if MODE == "session" else None
        # The second half waits in the pool's queue, which the pool still runs after Ctrl-C.
        for future in [pool.submit(client.recursive.run, "x", TASK_TYPE, session_id=session, idempotency_key=key) for key in KEYS * 2]:
            future.result()


if MODE == "handler":
    signal.signal(signal.SIGINT, lambda *_: print("handled", flush=True))
if STYLE == "python-async":
    asyncio.run(run_with_asyncio())
else:
    run_with_threads()
