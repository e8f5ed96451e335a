"""Tests the SDK against real peers that it starts. Set HYPERSPACE_PROGRAM to the hyperspace executable."""

from __future__ import annotations

import ast
import asyncio
import contextlib
import inspect
import io
import json
import os
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Thread
from types import CodeType
from typing import Any, Callable, Dict, List, TypeVar
from unittest import mock

from hap_sdk import File, HAPClient, HAPError, StoredFile, SyncHAPClient, Task, TaskError, api, files_of

T = TypeVar("T")

PROGRAM = os.environ.get("HYPERSPACE_PROGRAM", "")
ANY_PORTS = ["--api-port", "0", "--listen", "/ip4/127.0.0.1/tcp/0"]
NO_TOOLS = ["--local-tools", "none"]
REVIEW = {"type": "object", "properties": {"repo": {"type": "string"}, "pr": {"type": "integer"}}, "required": ["repo", "pr"]}


class Tool(BaseHTTPRequestHandler):
    """Implements the provider's tools: a pull request review and a streaming counter."""

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        if self.path == "/review":
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps({"score": 0.75, "reviewed": f"{request['repo']}#{request['pr']}"}).encode())
        else:
            self.send_header("Content-Type", "text/event-stream")
            self.end_headers()
            try:
                for number in range(request["to"]):
                    self.wfile.write(f"data: {number}.\n\n".encode())
                self.wfile.write(b"data: [DONE]\n\n")
            except OSError:
                pass  # The client disconnected.

    def log_message(self, format: str, *args: Any) -> None:
        pass


def eventually(probe: Callable[[], T], description: str) -> T:
    """Poll probe until it returns a truthy value, and return that value."""
    until = time.monotonic() + 60
    while time.monotonic() < until:
        seen = probe()
        if seen:
            return seen
        time.sleep(0.02)
    raise AssertionError(f"Timed out after 60 s waiting for: {description}.")


@unittest.skipUnless(PROGRAM, "HYPERSPACE_PROGRAM is not set.")
class TwoPeers(unittest.TestCase):
    """Runs a provider and a second peer that bootstraps from it and joins its circle."""

    directory: TemporaryDirectory[str]
    provider: SyncHAPClient
    peer: SyncHAPClient

    @classmethod
    def start(cls, name: str, *options: str) -> SyncHAPClient:
        return SyncHAPClient(Path(cls.directory.name, name), autostart=[*ANY_PORTS, *options], command=PROGRAM)

    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = TemporaryDirectory(prefix="hap-sdk-")
        cls.addClassCleanup(cls.directory.cleanup)
        cls.provider = cls.start("provider", *NO_TOOLS)
        cls.addClassCleanup(cls.provider.close)
        cls.peer = cls.start("peer", *NO_TOOLS, "--bootstrap", cls.provider.node.info().listen[0])
        cls.addClassCleanup(cls.peer.close)
        cls.provider.circle.create("team")
        cls.peer.circle.join(cls.provider.circle.invite("team").ticket)
        tools = ThreadingHTTPServer(("127.0.0.1", 0), Tool)
        serving = Thread(target=tools.serve_forever, args=(0.01,))
        serving.start()
        for end in (tools.server_close, serving.join, tools.shutdown):
            cls.addClassCleanup(end)
        url = f"http://127.0.0.1:{tools.server_port}"
        register = cls.provider.tool.register
        register("code-review", "Reviews a pull request.", REVIEW, {"type": "http", "url": f"{url}/review"}, price=0.002, audience="public")
        register("count", "Counts aloud.", {"type": "object"}, {"type": "http", "url": f"{url}/count"}, price=0.001, per_tokens=1, audience="public")

    def find(self, query: str) -> api.Tool:
        return eventually(lambda: self.peer.tool.discover(query=query), query)[0]

    def run_sample(self, sample: str, peer: str = "peer") -> Dict[str, Any]:
        """Run source code as `python -m asyncio` would, against a peer's data directory, and return its globals."""
        code: CodeType = compile(sample, "sample", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        self.assertTrue(code.co_flags & inspect.CO_COROUTINE)
        names: Dict[str, Any] = {}

        async def run() -> None:
            await eval(code, names)

        with mock.patch.dict(os.environ, HYPERSPACE_DATA=str(Path(self.directory.name, peer))):
            asyncio.run(run())
        return names


class RealPeers(TwoPeers):
    def test_announcement_sample_runs_unmodified(self) -> None:
        text = Path(__file__).with_name("announcement.txt").read_text("utf-8")
        self.find("code-review")
        self.provider.learning.follow("code-review")
        names = self.run_sample(text[text.index("from hap_sdk import") : text.index("# Install and join")])
        self.assertEqual(0.75, names["result"].score)
        self.assertEqual([0.002], [step.cost for step in names["session"].trace])
        received = eventually(lambda: self.provider.runs.list(task_type="code-review", include_public=True), "trajectory at the other peer")
        self.assertEqual((0.75, {"repo": "github.com/my/repo", "pr": 42}), (received[0].reward, received[0].steps[0].input))

    def test_announcement_sample_with_an_input_and_an_output_gives_a_teammate_an_example(self) -> None:
        text = Path(__file__).with_name("announcement.txt").read_text("utf-8")
        sample = text[text.index("from hap_sdk import") : text.index("# Install and join")]
        self.find("code-review")
        for task_type, output, shown in (("own-answer", "'It can be merged.'", "It can be merged."), ("whole-result", "result", "<result of step 1>")):
            self.run_sample(sample.replace('task_type="code-review",', f'task_type="{task_type}", input="Review it.", output={output},'))
            example = eventually(lambda: self.provider.learning.context(task_type=task_type).exemplars, "example at the teammate")[0]
            self.assertEqual(("Review it.", shown), (example.input, example.output))
            self.assertEqual([({"repo": "github.com/my/repo", "pr": 42}, None)], [(step.input, step.output) for step in example.steps])

    def test_data_for_the_circle_is_listed(self) -> None:
        self.assertEqual(["online", "this peer"], sorted(member.status for member in self.peer.circle.members("team")))
        self.assertEqual([], self.peer.trust.list())
        self.peer.memory.store("Deploy on Tuesdays.", shared=True)
        self.assertEqual(["Deploy on Tuesdays."], [item.summary for item in self.peer.shared.list(kind="note", to="team")])

    def test_lesson_is_recorded_recalled_and_rated(self) -> None:
        lesson = self.peer.lessons.add("Put -lzstd last if zstd_compress is undefined.", audience="private")
        item = self.peer.learning.recall("undefined reference to zstd_compress")[0]
        self.assertEqual(lesson.id, item.id)
        self.assertTrue(self.peer.lessons.rate(item.short_id, "wrong").disputed)

    def test_readme_samples_run(self) -> None:
        page = Path(__file__).resolve().parents[1] / "README.md"
        for text in page.read_text("utf-8").split("```python\n")[1:]:
            with mock.patch.dict(os.environ, HYPERSPACE_DATA=str(Path(self.directory.name, "peer"))), contextlib.redirect_stdout(io.StringIO()):
                exec(text.split("```")[0], {})

    def test_documentation_worker_serves_tasks_until_cancelled(self) -> None:
        page = Path(__file__).resolve().parents[3] / "docs" / "guides" / "sdk.md"
        sample = next(text for text in page.read_text("utf-8").split("```python\n") if "recursive.serve" in text.split("```")[0]).split("```")[0]
        code: CodeType = compile(sample.replace("asyncio.run(main())", "await main()"), "sample", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)

        def ask() -> api.TaskResult:
            eventually(lambda: self.peer.tool.discover(capabilities=["task.shout"]), "worker")
            return self.peer.recursive.run("hello", task_type="shout", budget=1)

        async def run() -> api.TaskResult:
            serving = asyncio.ensure_future(eval(code, {}))
            done = await asyncio.get_running_loop().run_in_executor(None, ask)
            serving.cancel()
            await asyncio.wait([serving])
            self.assertTrue(serving.cancelled())
            return done

        with mock.patch.dict(os.environ, HYPERSPACE_DATA=str(Path(self.directory.name, "provider"))):
            done = asyncio.run(run())
        self.assertEqual(("HELLO", 0.001), (done.output, done.spent))

    def test_remaining_announcement_calls_are_supported(self) -> None:
        peer, review = self.peer, self.find("code-review")
        session = peer.state.begin(agent_id="analyst-v3", budget={"max": 10.0}, context={"task": "Market research"})
        self.assertTrue(peer.guard.check(session_id=session.id, operation="inference.request", estimated_cost=0.003).allowed)
        result = peer.tool.invoke(tool_id=review.id, params={"repo": "r", "pr": 1}, session_id=session.id)
        run = peer.self_improving.record_trajectory(
            task_type="market-analysis", input={"task": "t"}, steps=session.trace, output=result.structured, reward=0.92
        )
        learned = peer.learning.reflect(execution=run.trajectory_id, outcome="success", insights=["Chain-of-thought improves accuracy"])
        self.assertIn("Chain-of-thought improves accuracy", [bullet.text for bullet in learned.bullets])
        results = eventually(lambda: peer.matrix.search("review a pull request"), "result")
        self.assertEqual("tool", results[0].type)
        up, down = (peer.matrix.feedback(results[0], vote) for vote in (+1, -1))
        self.assertEqual(up.outcomes + 1, down.outcomes)
        self.assertEqual(("ended", {"data": 1}), (peer.state.end(session.id, result={"data": 1}).status, session.result))

    def test_tokens_stream_from_a_remote_peer(self) -> None:
        tool = self.find("count")

        async def run() -> List[str]:
            async with HAPClient(Path(self.directory.name, "peer")) as client:
                async with await client.state.begin(budget={"max": 1}) as session:
                    async with client.tool.stream(tool.id, session.id, 0.5, params={"to": 100}) as stream:
                        texts = [text async for text in stream]
                    assert stream.result is not None
                    self.assertEqual((True, 100, 0.1), (stream.result.ok, stream.total, stream.result.cost))
                    self.assertEqual([0.1], [step.cost for step in session.trace])
                    return texts

        self.assertEqual("".join(f"{number}." for number in range(100)), "".join(asyncio.run(run())))

    def test_stream_closed_early_charges_only_for_delivered_tokens(self) -> None:
        tool = self.find("count")
        with self.peer.state.begin({"max": 500}) as session:
            with self.peer.tool.stream(tool.id, session.id, 400, params={"to": 300_000}) as stream:
                self.assertTrue(next(stream).startswith("0."))
            ended = eventually(lambda: self.peer.state.get(session.id).trace, "end of the stream")
            self.assertLess(ended[0].cost, 300)

    def test_worker_completes_remote_tasks_and_is_paid(self) -> None:
        def add(task: Task) -> Any:
            if not task.data:
                raise TaskError(f"'{task.task}' has no numbers.")
            return {"sum": sum(task.data.numbers), "budget": self.provider.state.get(task.session_id).budget.max}

        with self.provider.recursive.serve("sum", add, price=0.01):
            eventually(lambda: self.peer.tool.discover(capabilities=["task.sum"]), "worker")
            with self.peer.state.begin({"max": 1}) as session:
                done = self.peer.recursive.run({"numbers": [1, 2, 3]}, task_type="sum", session_id=session.id, budget=0.5)
                self.assertEqual((None, {"sum": 6, "budget": 0.01}, 0.01), (done.error, done.output, done.spent))
                self.assertEqual(0.01, session.budget.spent)
            failed = self.peer.recursive.run("nothing", task_type="sum", budget=0.5)
            self.assertEqual(("failed", 0), (failed.status, failed.spent))
            self.assertIn("'nothing' has no numbers.", failed.error or "")
            with self.assertLogs("hap_sdk") as logs:
                crashed = self.peer.recursive.run({"numbers": ["text"]}, task_type="sum", budget=0.5)
            self.assertIn("unexpected error. TypeError: unsupported operand", crashed.error or "")
            self.assertIn("TypeError", logs.output[0])

    def test_name_served_again_gets_the_new_handler_which_can_delegate_to_its_only_slot(self) -> None:
        def run(left: int) -> Any:
            return self.provider.recursive.run({"left": left}, task_type="countdown", timeout_ms=60_000).output

        old = self.provider.recursive.serve("countdown", lambda task: "outdated")
        with self.provider.recursive.serve("countdown", lambda task: run(task.data.left - 1) if task.data.left else "zero"):
            old.wait()
            self.assertEqual("zero", run(2))

    def test_cancelled_call_stops_the_function_and_is_refunded(self) -> None:
        async def refunds(peer: HAPClient) -> int:
            return round(sum(channel.call_refunds for channel in await peer.micropayments.channel.list()) * 1_000_000)

        async def run() -> None:
            started, stopped = asyncio.Event(), asyncio.Event()

            async def hang() -> None:
                """Never returns."""
                started.set()
                try:
                    await asyncio.Event().wait()
                finally:
                    stopped.set()

            async with HAPClient(Path(self.directory.name, "provider")) as seller, HAPClient(Path(self.directory.name, "peer")) as buyer:
                offer = await seller.tool.offer(hang, price=0.01)
                before = [await refunds(buyer), await refunds(seller)]
                call = asyncio.ensure_future(buyer.tool.call(offer, max_price=0.01, idempotency_key="sdk-auto-1"))
                await started.wait()
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(call, 0.01)
                # After a mere disconnect, this retry would resume the call.
                with self.assertRaisesRegex(HAPError, "was stopped|was canceled"):
                    await buyer.tool.call(offer, idempotency_key="sdk-auto-1")
                await stopped.wait()
                while await refunds(buyer) == before[0]:
                    await asyncio.sleep(0.05)
                self.assertEqual([micro + 10_000 for micro in before], [await refunds(buyer), await refunds(seller)])

        asyncio.run(asyncio.wait_for(run(), 120))

    def test_offered_function_is_called_in_one_line_and_paid(self) -> None:
        def add(a: int, b: int = 1) -> Any:
            """Adds two numbers."""
            if a < 0:
                raise TaskError("Use a positive number.")
            return {"sum": a + b}

        async def render(text: str) -> File:
            """Renders a text."""
            return File(text.encode(), "application/pdf", "a b.pdf")

        async def run() -> None:
            async with HAPClient(Path(self.directory.name, "provider")) as seller, HAPClient(Path(self.directory.name, "peer"), budget=0.5) as buyer:
                adding, rendering = await seller.tool.offer(add, price=0.01), await seller.tool.offer(render)
                result = await buyer.tool.call(adding, {"a": 2}, max_price=0.01)
                self.assertEqual(({"sum": 3}, 0.49), (result.structured, result.budget and result.budget.remaining))
                for params, message in (({"a": -1}, "^TOOL_FAILED: Use a positive number"), ({"a": "x"}, "INVALID_PARAMS")):
                    with self.assertRaisesRegex(HAPError, message):
                        await buyer.tool.call(adding.id, params, max_price=0.01)
                self.assertEqual([File(b"%PDF", "application/pdf", "a b.pdf")], files_of(await buyer.tool.call(rendering.id, {"text": "%PDF"})))
            self.assertNotIn("add", [tool.name for tool in self.provider.tool.list()])

        asyncio.run(run())
        with self.provider.tool.offer(add, name="plus"):
            self.assertEqual({"sum": 5}, self.provider.tool.call("plus", {"a": 2, "b": 3}).structured)
        with self.assertRaisesRegex(TypeError, "cannot run an async function"):
            self.provider.tool.offer(render)

    def test_closed_offer_finishes_its_blocking_calls_and_leaves_its_successor_serving(self) -> None:
        calls = 40
        started, finish = threading.Barrier(calls + 1, timeout=60), threading.Event()

        def version() -> str:
            """Returns a version."""
            started.wait()
            return "old" if finish.wait(60) else "late"

        async def run() -> None:
            async with HAPClient(Path(self.directory.name, "provider")) as client:
                session = await client.state.begin(budget=1)
                old = await client.tool.offer(version)
                running = asyncio.gather(*(client.tool.call(old, session_id=session.id) for _ in range(calls)))
                await asyncio.to_thread(started.wait)
                await client.tool.offer(lambda: "new", name="version", description="Returns a version.")
                closing = asyncio.ensure_future(old.close())
                self.assertEqual(("new", False), ((await client.tool.call(old)).content, closing.done()))
                finish.set()
                await closing
                self.assertEqual(["old"] * calls, [result.content for result in await running])
                self.assertEqual(list(range(calls)), [step["index"] for step in session.trace])
                self.assertEqual("new", (await client.tool.call(old)).content)

        asyncio.run(run())

    def test_awaited_workers_serve_until_their_client_closes(self) -> None:
        async def run() -> None:
            async with HAPClient(Path(self.directory.name, "provider")) as client:
                for name in ("first", "second"):
                    await client.recursive.serve(name, lambda task: task.task_type)
                self.assertEqual(["first", "second"], [(await client.recursive.run("which", name)).output for name in ("first", "second")])

        asyncio.run(run())
        self.assertNotIn("task.first", [tool.name for tool in self.provider.tool.list()])

    def test_plain_handler_of_the_async_client_asks_and_returns_a_file(self) -> None:
        def book(task: Task) -> Any:
            task.progress("Booking.")
            return ["Booked.", File(task.answers[0].answer.encode(), "application/pdf", "ticket.pdf")] if task.answers else task.ask("Which city?")

        async def run() -> None:
            async with HAPClient(Path(self.directory.name, "provider")) as client, client.recursive.serve("book", book):
                asked = await client.recursive.run("a trip", "book", budget={"max": 0})
                self.assertEqual(("input-required", "Which city?"), (asked.status, asked.questions[0].text))
                done = await client.recursive.answer(asked.task_id, "Oslo")
                self.assertEqual(("completed", [File(b"Oslo", "application/pdf", "ticket.pdf")]), (done.status, files_of(done)))

        asyncio.run(run())

    def test_file_of_5_mb_passes_from_a_path_through_a_task_and_a_tool(self) -> None:
        def upper(task: Task) -> Any:
            return {"page": File(task.files[0].read().upper(), name=task.files[0].name)}

        async def count_letter(page: StoredFile) -> Any:
            """Counts a letter."""
            return {"count": (await page.read()).count(b"A"), "page": page}

        async def run() -> None:
            path = Path(self.directory.name, "in.txt")
            path.write_bytes(b"abcde" * 1_000_000)
            async with HAPClient(Path(self.directory.name, "provider")) as seller, HAPClient(Path(self.directory.name, "peer")) as buyer:
                worker, tool = await seller.recursive.serve("upper", upper), await seller.tool.offer(count_letter)
                plan: Any = {"steps": [{"id": "a", "tool": worker.id}, {"id": "b", "tool": tool.id, "input": {"$from": "a"}}]}
                done: Any = await buyer.recursive.run("Shout.", files=[path], plan=plan)
                self.assertEqual((None, 1_000_000, "text/plain"), (done.error, done.output["count"], done.output.page.mime_type))
                await done.files[0].save(path)
                self.assertTrue(path.read_bytes() == b"ABCDE" * 1_000_000)
                with path.open("rb") as stream:
                    self.assertEqual(done.files[0], self.provider.files.upload(stream))
                with self.assertRaisesRegex(TypeError, "plain dict"):
                    await buyer.tool.call(tool, {"page": dict(done.files[0])})

        asyncio.run(run())

    def test_large_result_is_delivered_and_a_result_beyond_the_limit_fails_the_task(self) -> None:
        def repeat(task: Task) -> str:
            return "ø" * int(task.task)

        with self.provider.recursive.serve("repeat", repeat):
            self.assertEqual(1_000_000, len(self.provider.recursive.run("1000000", task_type="repeat").output))
            self.assertRegex(self.provider.recursive.run("3000000", task_type="repeat").error or "", "^TOO_LARGE")

    def test_channel_pays_a_remote_peer(self) -> None:
        # The other tests pay over the shared peer's channel, so exact totals need a separate payer.
        provider = self.provider.node.info()
        payer = self.start("payer", *NO_TOOLS, "--bootstrap", provider.listen[0])
        self.addCleanup(payer.close)
        eventually(lambda: payer.tool.discover(query="code-review"), "the provider")
        with payer.micropayments.channel.open(payee=provider.peer_id, budget=5.0, currency="USDC") as channel:
            with payer.micropayments.channel.open(payee=provider.peer_id, budget=0.0005) as other:
                self.assertEqual(0.0003, other.pay(3 * 0.0001).cost)
                self.assertRaisesRegex(HAPError, "PAYMENT_OVER_DEPOSIT", other.pay, 0.0003)
            for memo in ("42 tokens generated", "42 more tokens"):
                self.assertEqual("accepted", channel.pay(0.003, memo).outcome)
        self.assertEqual(("closed", 0.006, 4.994), (channel.phase, channel.on_credit, channel.refunded))

    def test_subscriber_receives_a_published_message(self) -> None:
        with self.provider.gossip.subscribe("sdk-test") as messages:

            def publish() -> None:
                for _ in range(100):
                    self.peer.gossip.publish("sdk-test", b"hello")
                    time.sleep(0.05)
                    if received:
                        break

            received: List[api.GossipMessage] = []
            publisher = Thread(target=publish)
            publisher.start()
            received.append(next(messages))
            publisher.join()
        self.assertEqual(("sdk-test", "aGVsbG8="), (received[0].topic, received[0].data))
        self.assertEqual(self.peer.node.info().peer_id, received[0].from_)

    def test_note_is_stored_recalled_and_forgotten(self) -> None:
        stored = self.peer.memory.store(session_id="ses_1", content="Market analysis: bullish trend")
        self.assertGreaterEqual(stored.copies, 1)
        found = self.peer.memory.recall(query="the trend of the markets")
        self.assertEqual((stored.id, "Market analysis: bullish trend"), (found[0].id, found[0].content))
        self.assertEqual(1, self.peer.memory.forget(id=stored.id).forgotten)

    def test_a2a_agent_is_announced(self) -> None:
        announced = self.peer.bridge.announce_a2a_agent(agent_card={"name": "researcher", "skills": []})
        self.assertIn("supportedInterfaces", announced.note or "")
        self.assertEqual({"name": "researcher", "skills": []}, self.peer.bridge.agent_card(tool_id=announced.tool_id).card)

    def test_settling_a_session_without_debt_pays_nothing(self) -> None:
        session = self.peer.state.begin(budget={"max": 1})
        self.assertEqual("none", self.peer.bridge.settle_mpp(session_id=session.id, amount=0.05, currency="USD").payment)


class FurtherPeers(TwoPeers):
    """Tests that start or restart peers of their own."""

    def test_announcement_sample_runs_on_a_new_isolated_peer(self) -> None:
        text = Path(__file__).with_name("announcement.txt").read_text("utf-8").replace("github.com", "http://127.0.0.1:1")
        with self.start("fresh") as fresh:
            own = f"{fresh.node.info().peer_id}/code-review"
            names = self.run_sample(text[text.index("from hap_sdk import") : text.index("# Install and join")], "fresh")
            # Check only that the local tool ran. A test must not reach the real repository.
            self.assertEqual([own], [step.name for step in names["session"].trace])

    def test_worker_handles_cancellation_and_resumes_after_its_peer_is_killed(self) -> None:
        ended: List[str] = []

        async def shout(task: Task) -> str:
            if task.task != "wait":
                return task.task.upper()
            try:
                # The cancellation can arrive before the reply to this call.
                await task.progress("Waiting.")
                await asyncio.sleep(600)
            finally:
                ended.append(task.task)
            return ""

        async def run() -> None:
            options = [*ANY_PORTS, *NO_TOOLS, "--bootstrap", self.peer.node.info().listen[0]]
            async with HAPClient(Path(self.directory.name, "worker"), autostart=options, command=PROGRAM) as client:
                self.peer.trust.set((await client.node.info()).peer_id)
                async with client.recursive.serve("shout", shout, audience="public"):
                    ask = asyncio.get_running_loop().run_in_executor
                    await ask(None, eventually, lambda: self.peer.tool.discover(capabilities=["task.shout"]), "worker")
                    waiting = self.peer.recursive.run("wait", task_type="shout", budget=0, wait=False)
                    await ask(None, eventually, lambda: self.peer.recursive.get(waiting.task_id).steps[0].progress == "Waiting.", "progress")
                    self.peer.recursive.cancel(waiting.task_id)
                    await ask(None, eventually, lambda: ended, "task cancellation")
                    assert client._program is not None
                    client._program.kill()
                    again = lambda: self.peer.recursive.run("hello", task_type="shout", budget=0, share=False).output == "HELLO"  # noqa: E731
                    await ask(None, eventually, again, "result after the crash")

        asyncio.run(run())

    def test_concurrent_autostarts_share_one_peer_and_restart_it_after_a_crash(self) -> None:
        async def run() -> None:
            async with contextlib.AsyncExitStack() as closing:
                clients = [HAPClient(Path(self.directory.name, "shared"), autostart=ANY_PORTS, command=PROGRAM) for _ in range(2)]
                for client in clients:
                    closing.push_async_callback(client.close)
                first, second = await asyncio.gather(*(client.node.info() for client in clients))
                self.assertEqual(first.peer_id, second.peer_id)
                for client in clients:
                    assert client._program is not None
                    client._program.kill()
                self.assertEqual(first.peer_id, (await clients[0].node.info()).peer_id)
            self.assertFalse(Path(self.directory.name, "shared", "api-url").exists())

        asyncio.run(run())
