"""Tests typed functions, and the warnings about mistakes, against a real peer. The gate runs these tests with and without pydantic."""

from __future__ import annotations

import asyncio
import os
import time
import unittest
from dataclasses import dataclass
from datetime import date
from typing import Dict, List, Optional, Union

from hap_sdk import File, HAPClient, HAPError, Plan, Question, StoredFile, SyncHAPClient, Task, TaskError
from hap_sdk.testing import TestPeer

from .test_functions import Color, Line, Order, Tree
from .test_real_peers import TwoPeers, eventually


@dataclass
class Receipt:
    items: int
    colors: Dict[Color, date]


def place(order: Order) -> Receipt:
    """Places an order."""
    return Receipt(sum(line.count for line in order.lines), {Color.RED: date(2027, 3, 1)})


class PaidFunctions(TwoPeers):
    def test_typed_worker_and_tool_are_paid_and_bad_input_is_refunded_without_a_retry(self) -> None:
        order, bad = Order([Line("a", 2), Line("b")], None), {"lines": [{"sku": "secret", "count": -1}]}
        with self.provider.recursive.serve("place", place, price=0.01), self.provider.tool.offer(place, price=0.01) as tool:
            eventually(lambda: self.peer.tool.discover(capabilities=["task.place"]), "worker")
            with self.peer.state.begin(1) as session:
                self.assertEqual(place(order), self.peer.recursive.run(order, "place", session_id=session.id).get_output(Receipt))
                self.assertEqual(place(order), self.peer.tool.call(tool, order, max_price=0.01, session_id=session.id).get_output(Receipt))
                with self.assertLogs("hap_sdk") as logs:
                    failed = self.peer.recursive.run(bad, "place", session_id=session.id)
                    with self.assertRaisesRegex(HAPError, r"\$\.lines\[0\] is invalid: -1 is negative"):
                        self.peer.tool.call(tool, bad, max_price=0.01, session_id=session.id)
                self.assertIn("$.lines[0] is invalid: -1 is negative.", failed.error)
                self.assertEqual((1, 0, 0.02), (failed.steps[0].attempts, failed.spent, self.peer.state.get(session.id).budget.spent))
                self.assertEqual([True, True], [line.endswith("$.lines[0] is invalid.") for line in logs.output])


@unittest.skipUnless(os.environ.get("HYPERSPACE_PROGRAM"), "HYPERSPACE_PROGRAM is not set.")
class OnePeer(unittest.IsolatedAsyncioTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.peer = TestPeer(["--local-tools", "none"])
        cls.addClassCleanup(cls.peer.close)

    async def asyncSetUp(self) -> None:
        self.client = HAPClient(self.peer.data)
        self.addAsyncCleanup(self.client.close)

    async def wait_for_log(self, logs, text: str) -> None:
        # The deadline only guards against a hang. BatchTests checks on virtual time how soon the peer names a wait's cause.
        deadline = time.monotonic() + 60
        while not any(text in line for line in logs.output):
            self.assertLess(time.monotonic(), deadline, logs.output)
            await asyncio.sleep(0.05)


class TypedFunctions(OnePeer):
    async def test_exception_is_logged_without_the_callers_control_characters(self) -> None:
        def quote(text: str) -> str:
            raise ValueError(text)

        tool = await self.client.tool.offer(quote, description="Fails with its input.")
        with self.assertLogs("hap_sdk", "ERROR") as logs:
            for text in ("a\x1b[31m\x07\x9b\rb\n\tc", "plain\n\ttext"):
                with self.assertRaises(HAPError):
                    await self.client.tool.call(tool, {"text": text})
        self.assertTrue(logs.output[0].endswith("ValueError: a\\x1b[31m\\x07\\x9b\\x0db\n\tc"), ascii(logs.output[0]))
        self.assertEqual("plain\n\ttext", str(logs.records[-1].exc_info[1]))

    async def test_invalid_answer_repeats_its_question_and_keeps_the_other_answers(self) -> None:
        def order(task: Task) -> Union[str, Question]:
            if len(task.answers or ()) < 2:
                return task.ask("How many?" if task.answers else "Which color?")
            return f"{task.answers[1].get_answer(int)} {task.answers[0].get_answer(Color).name}"

        await self.client.recursive.serve("order", order)
        task = await self.client.recursive.run("Order.", "order")
        for answer in ("purple", 3, "mauve"):
            task = await self.client.recursive.answer(task.task_id, answer)
        self.assertRegex(task.questions[0].text, r"^Which color\?\n\nThe last answer was invalid: [^\n]+$")
        self.assertEqual("3 RED", (await self.client.recursive.answer(task.task_id, Color.RED)).output)

    async def test_forgotten_return_fails_the_work_unless_the_hint_allows_none(self) -> None:
        def forgetful() -> Union[Receipt, Question]:
            """Forgets."""

        def optional() -> Optional[Receipt]:
            """Finds nothing."""

        await self.client.tool.call(await self.client.tool.offer(optional))
        await self.client.recursive.serve("forget", forgetful)
        with self.assertLogs("hap_sdk"), self.assertRaisesRegex(HAPError, "missing 'return'"):
            await self.client.tool.call(await self.client.tool.offer(forgetful))
        with self.assertLogs("hap_sdk"):
            failed = await self.client.recursive.run("x", plan=Plan([{"id": "a", "task_type": "forget", "tries": 1}]))
        self.assertIn("missing 'return'", failed.error)

    async def test_waiting_for_a_worker_starts_it(self) -> None:
        worker = self.client.recursive.serve("late", lambda: "started")
        waiting = asyncio.ensure_future(worker.wait())
        self.assertEqual("started", (await self.client.recursive.run("x", "late", timeout_ms=30_000)).output)
        await worker.close()
        await waiting

    async def test_worker_asks_again_until_the_answer_matches_its_type(self) -> None:
        async def paint(line: Line, task: Task) -> Union[List[Color], Question]:
            await task.progress("Painting.")
            if task.answers:
                try:
                    return [task.answers[-1].get_answer(Color)] * task.answers[-1].get_data(Line).count
                except TaskError:
                    pass
            return task.ask("Which color?", line)

        await self.client.recursive.serve("paint", paint)
        asked = await self.client.recursive.run(Line("a", 2), "paint")
        self.assertEqual(Line("a", 2), asked.questions[0].get_data(Line))
        self.assertEqual("input-required", (await self.client.recursive.answer(asked.task_id, "plaid")).status)
        self.assertEqual([Color.RED] * 2, (await self.client.recursive.answer(asked.task_id, Color.RED)).get_output(List[Color]))

    async def test_plans_of_a_caller_and_of_a_worker_are_in_snake_case(self) -> None:
        def split(words: List[str]) -> Plan:
            return Plan([{"id": word, "task_type": "echo", "timeout_ms": 60_000, "input": {"task_type": word}} for word in words])

        await self.client.recursive.serve("split", split)
        await self.client.recursive.serve("echo", lambda task: task.data)
        done = await self.client.recursive.run(["a", "b"], plan={"steps": [{"id": "split", "task_type": "split"}, {"id": "map", "plan": {"$from": "split"}}]})
        self.assertEqual({"a": {"task_type": "a"}, "b": {"task_type": "b"}}, done.get_output(dict))

    async def test_peer_enforces_the_schema_of_a_type_that_contains_itself(self) -> None:
        def measure(tree: Tree) -> int:
            """Measures a tree."""
            return 1 + sum(map(measure, tree.children))

        tool = await self.client.tool.offer(measure)
        self.assertEqual(3, (await self.client.tool.call(tool, {"children": [{"children": [{"children": []}]}]})).get_output(int))
        with self.assertRaisesRegex(HAPError, "INVALID_PARAMS.*children"):
            await self.client.tool.call(tool, {"children": [{"children": [{}]}]})

    async def test_none_passes_to_the_next_step_and_to_the_caller(self) -> None:
        def forward(line: Optional[Line]) -> Optional[Line]:
            return line

        await self.client.recursive.serve("find", lambda: None)
        await self.client.recursive.serve("forward", forward)
        plan = Plan([{"id": "a", "task_type": "find"}, {"id": "b", "task_type": "forward", "input": {"$from": "a"}}])
        self.assertIsNone((await self.client.recursive.run("unused", plan=plan)).get_output(Optional[Line]))

    async def test_worker_receives_and_returns_a_file(self) -> None:
        def shout(file: StoredFile) -> File:
            return File(file.read().upper())

        await self.client.recursive.serve("shout", shout)
        self.assertEqual(b"ABC", await (await self.client.recursive.run(File(b"abc"), "shout")).get_output(StoredFile).read())


class Mistakes(OnePeer):
    async def test_worker_that_is_not_awaited_is_logged_once_whether_it_is_dropped_or_kept(self) -> None:
        with self.assertLogs("hap_sdk") as logs:
            started = await self.client.recursive.serve("started", place)
            self.client.recursive.serve("dropped", place)
            kept = self.client.recursive.serve("kept", place)
            await self.wait_for_log(logs, "'kept' has not started")
            await started.close()
            del kept, started
        self.assertEqual(["'dropped'", "'kept'"], [line.split()[3] for line in logs.output])

    async def test_result_that_is_not_json_is_logged(self) -> None:
        forgotten = asyncio.sleep(0)
        self.addCleanup(forgotten.close)
        for index, (result, reason) in enumerate(((object(), "Type object is not JSON"), (float("nan"), "not JSON compliant"), (forgotten, "missing 'await'"))):
            await self.client.recursive.serve(f"odd-{index}", lambda task, result=result: {"value": result})
            with self.assertLogs("hap_sdk") as logs:
                failed = await self.client.recursive.run("a", plan=Plan([{"id": "a", "task_type": f"odd-{index}", "tries": 1}]))
            self.assertRegex(logs.output[0], f"^WARNING.*odd-{index} in .* cannot be sent.*{reason}")
            self.assertIn(reason, failed.error)

    async def test_type_that_the_process_serves_is_logged_until_it_is_closed(self) -> None:
        with self.assertLogs("hap_sdk") as logs, SyncHAPClient(self.peer.data) as other:
            other.recursive.serve("twice", place).close()
            earlier = other.recursive.serve("twice", place)
            self.assertEqual([], logs.output)
            await self.client.recursive.serve("twice", place)
            earlier.close()
            await self.client.recursive.serve("twice", place)
        self.assertEqual(2, len(logs.output))
        self.assertRegex(logs.output[0], "already serves .*twice with another client")
        self.assertRegex(logs.output[1], "already serves .*twice. The new handler replaces")

    async def test_handler_that_keeps_throwing_is_logged_at_the_caller(self) -> None:
        with self.assertLogs("hap_sdk") as logs:
            await self.client.recursive.serve("divide", lambda task: 1 / 0)
            async with await self.client.state.begin(1) as session:
                running = asyncio.ensure_future(self.client.recursive.run("a", "divide", session_id=session.id))
                await self.wait_for_log(logs, "is blocked")
                await session.cancel()
                await running
        self.assertIn("ZeroDivisionError", next(line for line in logs.output if "is blocked" in line))
