"""shop.mjs for Python. The name 'python-sync' selects the synchronous client."""

import asyncio
import json
import sys
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

from hap_sdk import HAPClient, HAPError, SyncHAPClient

name, lanes, price = sys.argv[1], range(int(sys.argv[2])), float(sys.argv[3])
stdin = threading.Thread(target=sys.stdin.read, daemon=True)
stdin.start()


def work(task):
    time.sleep(1)
    return task.task


def buy(client, wait, lane):
    while stdin.is_alive():
        line = {"lane": lane, "startedAt": 1000 * time.time(), "answer": uuid.uuid4().hex}
        try:
            task = wait(client.recursive.run("Convert it.", "convert", budget=0.01))
            if task.status == "input-required":
                task = wait(client.recursive.answer(task.task_id, line["answer"]))
            line.update(output=task.output, spent=task.spent, error=task.error)
        except HAPError as error:
            line.update(error=str(error))
            time.sleep(1)
        sys.stdout.write(json.dumps(line) + "\n")
        sys.stdout.flush()


def shop(client, wait):
    wait(client.recursive.serve(name, work, price=price, at_once=4))
    with ThreadPoolExecutor(len(lanes)) as pool:
        list(pool.map(lambda lane: buy(client, wait, lane), lanes))
    wait(client.close())


async def main():
    loop = asyncio.get_running_loop()

    async def run(awaitable):
        return await awaitable

    await asyncio.to_thread(shop, HAPClient(), lambda awaitable: asyncio.run_coroutine_threadsafe(run(awaitable), loop).result())


if name == "python-sync":
    shop(SyncHAPClient(), lambda result: result)
else:
    asyncio.run(main())
