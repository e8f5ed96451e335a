"""Runs the commands of SdkScenarioTests with the Python SDK. SdkDriver.cs describes them."""

import asyncio
import json
import logging.handlers
import os
import sys
from dataclasses import dataclass
from typing import Optional

from hap_sdk import File, HAPClient, TaskError, _json


@dataclass
class Page:
    text: str
    language: Optional[str]


@dataclass
class Refund:
    order: str
    dry_run: bool = False


class Driver:
    def __init__(self):
        self.client = HAPClient(connect_timeout=float(os.environ["CONNECT_TIMEOUT"]) or None)
        self.offers, self.count, self.gate = [], 0, asyncio.Event()
        self.calls = set()
        self.logged = logging.handlers.BufferingHandler(capacity=10_000)
        logging.getLogger("hap_sdk").addHandler(self.logged)

    async def serve(self, name, version, atOnce, audience=None):
        self.count, self.gate = 0, asyncio.Event()

        async def handle(step, value, file=None, task=None):
            self.count += 1
            if step == "throw":
                raise RuntimeError("broken")
            if step == "reject":
                raise TaskError("unwanted")
            if step == "shout":
                return {"file": File((await file.read()).upper(), name="loud.txt")}
            if step == "nest":
                return (await self.client.recursive.run({"step": "echo", "value": value}, name)).output
            if step == "fan":
                await asyncio.gather(*(self.client.recursive.run({"step": "wait", "value": item}, name, budget=0.001) for item in range(10)))
            if step == "lessons":
                return {"lessons": task.lessons or []}
            if step == "ask":
                if not task.answers:
                    return task.ask("Which step?")
                step = task.answers[0].answer["step"]
            if step in ("add", "book"):
                if len(task.answers) < 2:
                    return task.ask("How many?", 10)
                if step == "book" and version == 1:
                    raise TaskError("sold out")
                value += sum(asked.data * asked.answer for asked in task.answers)
            if step == "wait":
                if task:
                    await task.progress("halfway")
                await self.gate.wait()
            return {"value": value, "version": version, "conversation": task and task.conversation_id}

        async def work(task):
            return await handle(**task.data, task=task)

        self.offers.append(await self.client.tool.offer(handle, name=name, description="Follows a script.", at_once=atOnce))
        self.offers.append(await self.client.recursive.serve(name, work, at_once=atOnce, audience=audience))

    async def call(self, method, requests):
        calls = asyncio.gather(*(self.client.call(method, params) for params in requests))
        self.calls.add(calls)
        try:
            return await calls
        except asyncio.CancelledError:
            raise RuntimeError("aborted") from None
        finally:
            self.calls.remove(calls)

    async def abort(self):
        for calls in self.calls:
            calls.cancel()

    async def values(self, name):
        self.offers.append(await self.client.tool.offer(lambda value: value, name=name, description="Returns a value."))
        self.offers.append(await self.client.recursive.serve(name, lambda task: task.data["value"]))

    async def refunds(self, name):
        def refund(order: str, dry_run: bool = False):
            return "preview" if dry_run else "refund"

        def work(input: Refund):
            return refund(input.order, input.dry_run)

        self.offers.append(await self.client.tool.offer(refund, name=name, description="Refunds an order."))
        self.offers.append(await self.client.recursive.serve(name, work))

    async def started(self):
        return self.count

    async def release(self):
        self.gate.set()

    async def close(self):
        offers, self.offers = self.offers, []
        await asyncio.gather(*(offer.close() for offer in offers))

    async def pages(self, name):
        self.logged.flush()

        def read(text: str, language: Optional[str]):
            return f"{text} in {language or 'any language'}"

        def work(page: Page):
            return read(page.text, page.language)

        self.offers.append(await self.client.tool.offer(read, name=name, description="Reads a page."))
        self.offers.append(await self.client.recursive.serve(name, work))

    async def log(self):
        return [record.getMessage() for record in self.logged.buffer]

    async def record(self, name, toolId, parameters):
        session = await self.client.state.begin(budget=1)
        await self.client.tool.invoke(tool_id=toolId, params=parameters, session_id=session.id)
        return (await self.client.self_improving.record_trajectory(task_type=name, steps=session.trace, reward=0.95)).trajectory_id

    async def run(self, id, command, **args):
        try:
            print(_json.dumps({"id": id, "result": await getattr(self, command)(**args)}), flush=True)
        except Exception as error:
            print(json.dumps({"id": id, "code": getattr(error, "code", None), "error": repr(error)}), flush=True)


async def main():
    driver, running = Driver(), []
    while line := await asyncio.to_thread(sys.stdin.readline):
        running.append(asyncio.ensure_future(driver.run(**_json.loads(line))))


asyncio.run(main())
