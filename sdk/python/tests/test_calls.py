"""Tests for calls, retries and error handling."""

from __future__ import annotations

import asyncio
import copy
import datetime
import json
import os
import pickle
import socket
import sys
import uuid
from decimal import Decimal
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Event, Timer
from typing import Any, Dict
from unittest import mock

from hap_sdk import HAPError, Record

from .clients import WithAsyncClient, WithSyncClient
from .fake_peer import TOKEN, error, half, in_sequence, lost, result, status

SESSION = {"id": "ses_1", "status": "active", "budget": {"max": 5, "spent": 0}, "trace": [], "steps": 0}
CHANNEL = {"channelId": "0x1", "phase": "open", "accepted": 0}


class Calls(WithAsyncClient):
    def fails(self, call: Any) -> HAPError:
        with self.assertRaises(HAPError) as raised:
            self.wait_for(call())
        return raised.exception

    def test_unpaired_surrogate_is_sent_as_a_replacement_character(self) -> None:
        self.peer.responses["memory.store"] = result({"id": "1"})
        self.wait_for(self.client.memory.store(content="\ud83d\ude00 \\ud83d \ud83d"))
        self.assertEqual("\U0001f600 \\ud83d \ufffd", self.peer.calls[0]["params"]["content"])

    def test_error_exposes_code_advice_request_id_and_data(self) -> None:
        self.peer.responses["tool.invoke"] = error(-32031, "It costs more now.", code="PRICE_CHANGED", price=0.5)
        failed = self.fails(lambda: self.client.tool.invoke(tool_id="p/t", session_id="ses_1"))
        self.assertEqual(("PRICE_CHANGED", -32031, "It costs more now."), (failed.code, failed.number, failed.advice))
        self.assertEqual(0.5, failed.data.price)
        self.assertEqual(self.peer.calls[0]["id"], failed.request_id)
        self.assertEqual(self.peer.calls[0]["params"]["idempotencyKey"], failed.idempotency_key)
        self.assertIn(f"PRICE_CHANGED: It costs more now. (tool.invoke, request {failed.request_id})", str(failed))
        self.assertEqual(1, len(self.peer.calls))

    def test_paid_call_is_retried_with_the_same_key_after_a_lost_response(self) -> None:
        self.peer.responses["tool.invoke"] = in_sequence(lost, half, result({"ok": True, "score": 1}))
        response = self.wait_for(self.client.tool.invoke(tool_id="p/t", session_id="ses_1", params={"tool_id": None}))
        self.assertEqual(1, response.score)
        first, *others = self.peer.params("tool.invoke")
        self.assertEqual([first, first], others)
        self.assertEqual({"toolId": "p/t", "sessionId": "ses_1", "params": {"tool_id": None}}, {k: v for k, v in first.items() if k not in ("idempotencyKey", "folder")})
        self.assertRegex(first["idempotencyKey"], "^sdk-auto-.{32}$")

    def test_deleted_default_session_is_begun_again_with_the_same_keys(self) -> None:
        deleted = error(-32001, "Deleted.", code="SESSION_NOT_FOUND")
        self.peer.responses.update({"state.begin": SESSION, "state.get": SESSION, "state.end": deleted})
        self.peer.responses["tool.invoke"] = in_sequence(deleted, result({"ok": True}), deleted)
        self.assertTrue(self.wait_for(self.client.tool.call("p/t")).ok)
        self.assertRegex(self.peer.params("tool.invoke")[0]["idempotencyKey"], "^sdk-auto-")
        for method in ("state.begin", "tool.invoke"):
            first, second = self.peer.params(method)
            self.assertEqual(first, second)
        self.assertEqual("SESSION_NOT_FOUND", self.fails(lambda: self.client.tool.call("p/t", session_id="mine")).code)
        self.assertEqual(2, len(self.peer.params("state.begin")))
        self.wait_for(self.client.close())

    def test_proxy_variables_are_ignored(self) -> None:
        self.peer.responses["tool.invoke"] = {"ok": True}
        with socket.create_server(("127.0.0.1", 0)) as proxy:
            url = f"http://127.0.0.1:{proxy.getsockname()[1]}"
            with mock.patch.dict(os.environ, {"http_proxy": url, "HTTP_PROXY": url, "ALL_PROXY": url, "no_proxy": "", "NO_PROXY": ""}):
                self.assertTrue(self.wait_for(self.new_client().tool.invoke("p/t", "ses_1")).ok)
            proxy.setblocking(False)
            self.assertRaises(BlockingIOError, proxy.accept)

    def test_explicit_idempotency_key_is_preserved(self) -> None:
        self.peer.responses["tool.invoke"] = {"ok": True}
        self.wait_for(self.client.tool.invoke("p/t", "ses_1", idempotency_key="mine"))
        self.assertEqual("mine", self.peer.params("tool.invoke")[0]["idempotencyKey"])

    def test_non_idempotent_payment_is_never_retried(self) -> None:
        for how in (lost, half):
            self.peer.calls.clear()
            self.peer.responses["micropayments.channel.topUp"] = how
            failed = self.fails(lambda: self.client.micropayments.channel.top_up(channel_id="c", amount=5))
            self.assertEqual("CONNECTION_LOST", failed.code)
            self.assertIn("Check its outcome before you retry", failed.advice)
            self.assertEqual(1, len(self.peer.calls))

    def test_timeout_error_includes_the_idempotency_key(self) -> None:
        done = Event()
        self.addCleanup(done.set)
        self.peer.responses["tool.invoke"] = lambda call, handler: done.wait(30)
        # On a busy machine, a short timeout can end the call before the peer has read it.
        for timeout in (0.2, 2, 20):
            self.client = self.new_client(timeout=timeout)
            failed = self.fails(lambda: self.client.tool.invoke("p/t", "ses_1"))
            keys = [params["idempotencyKey"] for params in self.peer.params("tool.invoke")]
            if failed.idempotency_key in keys:
                break
        self.assertEqual("CONNECTION_LOST", failed.code)
        self.assertEqual(1, keys.count(failed.idempotency_key))

    def test_task_outlasts_the_timeout_and_the_retries_of_its_client(self) -> None:
        self.peer.responses["recursive.run"] = in_sequence(lost, lost, result({"status": "completed"}))
        self.client = self.new_client(timeout=1e-9, connect_timeout=0.05)
        with mock.patch("hap_sdk._async.calls._MIN_STABLE_CONNECTION", 0), mock.patch("hap_sdk._sync.calls._MIN_STABLE_CONNECTION", 0):
            self.assertEqual("completed", self.wait_for(self.client.recursive.run("x")).status)
        self.assertEqual(1, len({params["idempotencyKey"] for params in self.peer.params("recursive.run")}))

    def test_task_without_a_worker_logs_one_warning(self) -> None:
        waiting = result({"taskId": "task_1", "progress": {"waitReason": "no worker is known for task type 'typo'"}})
        checked = Event()
        self.peer.responses["recursive.run"] = lambda call, handler: (call["params"].get("wait") is False or checked.wait(10), waiting(call, handler))
        self.peer.responses["recursive.get"] = in_sequence(waiting, lambda call, handler: (waiting(call, handler), checked.set()))
        with mock.patch("hap_sdk._async.waits._INTERVAL", 0.01), mock.patch("hap_sdk._sync.waits._INTERVAL", 0.01):
            with self.assertLogs("hap_sdk", "WARNING") as logs:
                self.wait_for(self.client.recursive.run("x", plan={"steps": [{"id": "a", "taskType": "typo"}]}))
        self.assertEqual(["WARNING:hap_sdk:Task task_1 is blocked: no worker is known for task type 'typo'"], logs.output)
        self.assertEqual(1, len({params["idempotencyKey"] for params in self.peer.params("recursive.run")}))

    def test_client_waits_for_a_starting_peer(self) -> None:
        self.peer.responses["micropayments.channel.open"] = in_sequence(status(503), status(503), result(CHANNEL))
        self.assertEqual("0x1", self.wait_for(self.client.micropayments.channel.open("p", 5)).channel_id)

    def test_client_waits_while_the_address_file_is_empty(self) -> None:
        self.peer.responses["node.info"] = {"peerId": "p"}
        (self.peer.directory / "api-url").write_text("")
        writing = Timer(0.05, (self.peer.directory / "api-url").write_text, [self.peer.url])
        writing.start()
        self.assertEqual("p", self.wait_for(self.client.node.info()).peer_id)
        writing.join()

    def test_client_reconnects_to_a_peer_that_restarts_on_another_port(self) -> None:
        self.peer.responses["node.info"] = {"peerId": "p"}
        self.wait_for(self.client.node.info())
        old = self.peer.url
        self.peer.stop()
        self.peer.start()
        self.assertNotEqual(old, self.peer.url)
        self.assertEqual("p", self.wait_for(self.client.node.info()).peer_id)

    def test_no_peer_error_explains_how_to_start_a_peer(self) -> None:
        with TemporaryDirectory() as empty:
            client = type(self.client)(empty)
            failed = self.fails(client.node.info)
            self.assertEqual("NO_PEER", failed.code)
            self.assertIn(empty, failed.advice)
            self.assertIn("hyperspace start", failed.advice)

    def test_killed_peer_is_reported_as_unreachable(self) -> None:
        self.peer.stop()
        self.client = self.new_client(connect_timeout=0.05)
        self.assertIn("Cannot connect to the peer", self.fails(self.client.node.info).advice)
        self.peer.start()

    def test_invalid_token_and_non_peer_server_are_reported(self) -> None:
        client = type(self.client)(url=self.peer.url, token="wrong")
        self.assertEqual("UNAUTHORIZED", self.fails(client.node.info).code)
        for refusal in (404, 413):
            self.peer.calls.clear()
            self.peer.responses["node.info"] = status(refusal)
            self.assertEqual("REFUSED", self.fails(self.client.node.info).code)
            self.assertEqual(1, len(self.peer.calls))
        with self.assertRaises(HAPError):
            type(self.client)(url="ftp://example.org", token="t")

    def test_session_is_refreshed_after_successful_and_failed_calls(self) -> None:
        steps = [{"index": 0, "name": "p/t"}, {"index": 1, "name": "p/t"}]
        self.peer.responses["state.begin"] = SESSION
        self.peer.responses["state.get"] = in_sequence(result({**SESSION, "trace": steps[:1], "steps": 1}), result({**SESSION, "trace": steps[1:], "steps": 2}))
        self.peer.responses["tool.invoke"] = in_sequence(result({"ok": True}), error(-32009, "It is broken.", code="TOOL_FAILED"))
        session = self.wait_for(self.client.state.begin(budget={"max": 5.0}))
        self.assertEqual([], session.trace)
        self.wait_for(self.client.tool.invoke("p/t", session.id))
        self.assertEqual(steps[:1], session.trace)
        self.fails(lambda: self.client.tool.invoke("p/t", session.id))
        self.assertEqual(steps, session.trace)
        self.assertIs(session, self.wait_for(self.client.state.get(session.id)))

    def test_trace_is_built_from_responses_and_fetched_only_when_a_step_is_missing(self) -> None:
        steps = [{"index": index, "name": "p/t"} for index in range(3)]
        responses = [result({"ok": True, "step": step, "budget": {"max": 5, "spent": step["index"] + 1}}) for step in steps]
        self.peer.responses["state.begin"] = SESSION
        self.peer.responses["state.get"] = {**SESSION, "budget": {"max": 5, "spent": 3}, "trace": steps[1:], "steps": 3}
        self.peer.responses["tool.invoke"] = in_sequence(responses[0], responses[2], responses[1])
        session = self.wait_for(self.client.state.begin({"max": 5}))
        self.wait_for(self.client.tool.invoke("p/t", session.id))
        self.assertEqual((steps[:1], 1, []), (session.trace, session.budget.spent, self.peer.params("state.get")))
        self.assertEqual("p/t", session.trace[0].name)
        self.wait_for(self.client.tool.invoke("p/t", session.id))
        self.wait_for(self.client.tool.invoke("p/t", session.id))
        self.assertEqual((steps, 3, [1]), (session.trace, session.budget.spent, [params["from"] for params in self.peer.params("state.get")]))

    def test_full_trace_drops_its_oldest_steps_and_text(self) -> None:
        self.peer.responses["state.begin"] = SESSION
        session = self.wait_for(self.client.state.begin({"max": 5}))
        for index in range(10_002):
            session.add({"step": {"index": index ^ 1, "output": "x" * 500}, "budget": {"spent": (index ^ 1) + 1}})
        self.assertEqual(list(range(2, 10_002)), [step["index"] for step in session.trace])
        self.assertEqual((10_002, 10_002, 500), (session.steps, session.budget.spent, len(session.trace[-1].output)))
        self.assertIn("trace is full", session.trace[0].output)

    def test_invoke_sends_the_working_directory_unless_a_folder_or_url_is_specified(self) -> None:
        self.peer.responses["tool.invoke"] = {"ok": True}
        self.wait_for(self.client.tool.invoke("p/t", "ses_1"))
        self.wait_for(self.client.tool.invoke("p/t", "ses_1", folder="/own"))
        self.wait_for(self.new_client(folder="/srv").tool.invoke("p/t", "ses_1"))
        self.wait_for(type(self.client)(url=self.peer.url, token=TOKEN).tool.invoke("p/t", "ses_1"))
        self.assertEqual([os.getcwd(), "/own", "/srv", None], [params.get("folder") for params in self.peer.params("tool.invoke")])

    def test_result_is_returned_when_the_session_refresh_fails(self) -> None:
        self.peer.responses.update({"state.begin": SESSION, "tool.invoke": {"ok": True}, "state.get": error(-32603, "No.", code="INTERNAL")})
        session = self.wait_for(self.client.state.begin({"max": 5}))
        with self.assertLogs("hap_sdk", "WARNING"):
            self.assertTrue(self.wait_for(self.client.tool.invoke("p/t", session.id)).ok)

    def test_results_can_be_passed_back_as_parameters(self) -> None:
        hit = {"id": "p/t", "query": "words", "type": "tool", "score": 0.5}
        run = {"taskType": "t", "steps": [{"name": "x", "durationMs": 1}], "reward": 1}
        self.peer.responses.update(
            {"matrix.search": [hit], "matrix.feedback": {"outcomes": 1}, "selfImproving.recordTrajectory": {"preview": {"run": run}}}
        )
        results = self.wait_for(self.client.matrix.search("words"))
        self.wait_for(self.client.matrix.feedback(results[0], +1))
        self.assertEqual([{"result": hit, "vote": 1}], self.peer.params("matrix.feedback"))
        preview = self.wait_for(self.client.self_improving.record_trajectory(task_type="t", steps=[{"name": "x"}], reward=1, preview=True)).preview
        self.wait_for(self.client.call("selfImproving.recordTrajectory", preview.run))
        self.assertEqual([run], self.peer.params("selfImproving.recordTrajectory")[1:])

    def test_channel_pays_and_closes(self) -> None:
        self.peer.responses.update(
            {
                "micropayments.channel.open": CHANNEL,
                "micropayments.channel.pay": in_sequence(lost, result({"outcome": "accepted", "cost": 0.003})),
                "micropayments.channel.close": {**CHANNEL, "phase": "closed", "refunded": 4.997},
            }
        )
        channel = self.wait_for(self.client.micropayments.channel.open(payee="p", budget=Decimal("5.000001"), currency="USDC"))
        self.assertEqual("5.000001", self.peer.params("micropayments.channel.open")[0]["budget"])
        self.assertEqual(0.003, self.wait_for(channel.pay(0.003, "42 tokens generated")).cost)
        first, again = self.peer.params("micropayments.channel.pay")
        self.assertEqual(first, again)
        self.assertEqual(("0x1", 0.003, "42 tokens generated"), (first["channelId"], first["amount"], first["memo"]))
        self.wait_for(channel.close())
        self.assertEqual(("closed", 4.997), (channel.phase, channel.refunded))

    def test_paying_client_uses_one_session(self) -> None:
        self.peer.responses.update({"state.begin": SESSION, "state.get": SESSION, "state.end": SESSION, "micropayments.fetch": {"status": 200}})
        self.peer.responses["node.info"] = {"walletAddress": "0xAB"}
        self.assertIn("0xAB", self.fails(lambda: self.client.micropayments.Client(wallet="0xCD").fetch("https://example.org/")).advice)
        paying = self.client.micropayments.Client(wallet="0xab")
        for _ in range(2):
            self.assertEqual(200, self.wait_for(paying.fetch("https://example.org/")).status)
        self.wait_for(paying.close())
        self.assertEqual([{"max": 1, "currency": "USDC"}], [params["budget"] for params in self.peer.params("state.begin")])
        self.assertEqual({("ses_1", 0.1)}, {(params["sessionId"], params["maxPrice"]) for params in self.peer.params("micropayments.fetch")})

    def test_autostart_reports_a_missing_or_failing_executable(self) -> None:
        with TemporaryDirectory() as empty:
            client = type(self.client)(empty, autostart=True, command="no-such-program")
            failed = self.fails(client.node.info)
            self.assertEqual("NO_PEER", failed.code)
            self.assertIn("no-such-program", failed.advice)
            broken = Path(empty, "broken")
            broken.write_text(f"#!{sys.executable}\nimport sys\nsys.exit('The port is taken.')\n")
            broken.chmod(0o700)
            client = type(self.client)(empty, autostart=True, command=str(broken))
            failed = self.fails(client.node.info)
            self.assertEqual("NO_PEER", failed.code)
            self.assertIn("The port is taken.", failed.advice)
            self.wait_for(client.close())

    def test_autostart_runs_when_another_process_owns_the_port(self) -> None:
        self.peer.responses["node.info"] = status(404)
        self.client = self.new_client(autostart=True, command="no-such-program")
        self.assertIn("no-such-program", self.fails(self.client.node.info).advice)


class SyncCalls(WithSyncClient, Calls):
    pass


class Cancelling(WithAsyncClient):
    def test_cancelled_call_closes_its_connection(self) -> None:
        arrived, gone = Event(), Event()

        def wait(_: Dict[str, Any], handler: Any) -> None:
            arrived.set()
            if handler.rfile.read(1) == b"":
                gone.set()
            handler.hang_up()

        async def cancel() -> None:
            call = asyncio.ensure_future(self.client.tool.invoke("p/t", "ses_1"))
            await asyncio.get_running_loop().run_in_executor(None, arrived.wait, 10)
            call.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await call
            self.assertTrue(await asyncio.get_running_loop().run_in_executor(None, gone.wait, 10))

        self.peer.responses["tool.invoke"] = wait
        self.peer.responses["tool.cancel"] = {"found": True}
        self.wait_for(cancel())
        (invoked,) = self.peer.params("tool.invoke")
        self.assertEqual([{"sessionId": "ses_1", "idempotencyKey": invoked["idempotencyKey"]}], self.peer.params("tool.cancel"))

    def test_calls_run_concurrently(self) -> None:
        both = Event()

        def meet(call: Dict[str, Any], handler: Any) -> None:
            if len(self.peer.calls) == 2:
                both.set()
            handler.reply(call, result={"met": both.wait(10)})

        async def call_twice() -> Any:
            return await asyncio.gather(self.client.node.info(), self.client.node.info())

        self.peer.responses["node.info"] = meet
        self.assertEqual([{"met": True}, {"met": True}], self.wait_for(call_twice()))


class Records(WithAsyncClient):
    def test_record_is_a_dict_with_attribute_access(self) -> None:
        self.peer.responses["reputation.explain"] = {"peerId": "p", "reasons": [{"for": 2, "text": "It served."}], "new": {"fieldName": 1}}
        known = self.wait_for(self.client.reputation.explain("p"))
        self.assertEqual(("p", 2, 1), (known.peer_id, known.reasons[0].for_, known.new.field_name))
        self.assertIsNone(known.quarantined)
        self.assertEqual(self.peer.responses["reputation.explain"], json.loads(json.dumps(known)))
        with self.assertRaisesRegex(AttributeError, "no attribute 'peerid'. Available fields: new, peer_id, reasons"):
            known.peerid
        for twin in (copy.deepcopy(known), pickle.loads(pickle.dumps(known))):
            self.assertEqual((known, type(known)), (twin, type(twin)))
        free = Record(peerId="p")
        free.peer_id = "q"
        self.assertEqual({"peerId": "q"}, free)

    def test_positional_arguments_work_or_show_the_correct_call(self) -> None:
        self.peer.responses["tool.invoke"] = {"ok": True}
        self.wait_for(self.client.tool.invoke("p/t", "ses_1", {"x": 1}))
        self.assertEqual({"x": 1}, self.peer.params("tool.invoke")[0]["params"])
        for call, message in (
            (lambda: self.client.tool.invoke("p/t", {"x": 1}), r"'session_id' must be a str, not dict\. Call it as invoke\(tool_id, session_id, params, max_"),
            (lambda: self.client.tool.discover({"query": "a"}), r"'query' must be a str, not dict"),
            (lambda: self.client.memory.store("ses_1", "text"), r"too many positional arguments\. Call it as store\(content, .*session_id=\.\.\."),
            (lambda: self.client.recursive.serve("a", lambda a, b: a), r"has one input, but the handler has: a, b"),
            (lambda: self.client.tool.offer(lambda a: a), r"needs a name and a description"),
            (lambda: self.client.tool.offer(lambda *a: a, name="a", description="A."), r"'a' is positional-only"),
        ):
            with self.assertRaisesRegex(TypeError, message):
                self.wait_for(call())
        self.assertEqual(1, len(self.peer.calls))

    def test_name_does_not_select_the_tool_of_a_stranger(self) -> None:
        self.peer.responses["tool.discover"] = [{"id": "p/add", "name": "add", "trust": "stranger"}]
        with self.assertRaisesRegex(HAPError, "TOOL_NOT_FOUND"):
            self.wait_for(self.client.tool.call("add"))

    def test_non_json_parameters_are_rejected_before_sending(self) -> None:
        for wrong, expected in ((float("nan"), ValueError), (object(), TypeError)):
            with self.assertRaises(expected):
                self.wait_for(self.client.tool.invoke("p/t", "ses_1", params={"x": wrong}))
        self.assertEqual([], self.peer.calls)

    def test_recorded_run_accepts_any_value(self) -> None:
        self.peer.responses["selfImproving.recordTrajectory"] = {}
        output = [datetime.date(2026, 1, 2), {uuid.UUID(int=0): {1}}, float("nan"), 1j]
        output.append(output)
        with self.assertLogs("hap_sdk", "WARNING"):
            self.wait_for(self.client.self_improving.record_trajectory(steps=[{"name": "a"}], reward=1, output=output))
        self.assertEqual(["2026-01-02", {str(uuid.UUID(int=0)): [1]}, "nan", "1j", "[nested too deeply]"], self.peer.calls[0]["params"]["output"])

    def test_recorded_run_is_truncated_to_fit_a_request(self) -> None:
        self.peer.responses["selfImproving.recordTrajectory"] = {}
        output = {"rows": "日本語 " * 5000}
        self.wait_for(self.client.self_improving.record_trajectory(steps=[{"name": "a", "output": output}] * 100, reward=1, input={"id": 1}))
        sent = self.peer.calls[0]["params"]
        self.assertLess(len(json.dumps(sent, ensure_ascii=False).encode()), 4 * 1024 * 1024)
        self.assertTrue(sent["steps"][99]["output"].endswith("日本語 [truncated]"))
        self.assertEqual({"id": 1}, sent["input"])
