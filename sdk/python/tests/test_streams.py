"""Tests for streaming calls."""

from __future__ import annotations

from threading import Event
from typing import Any, Dict

from hap_sdk import HAPError

from .clients import WithAsyncClient, WithSyncClient
from .fake_peer import lost, status

TOKENS = {"streamId": None, "texts": ["Hyper", "space"], "total": 2, "cost": 0.002}


class Streams(WithAsyncClient):
    def test_stream_yields_tokens_as_they_arrive_and_then_sets_the_result(self) -> None:
        was_read = Event()

        def serve(call: Dict[str, Any], handler: Any) -> None:
            self.assertEqual("application/x-ndjson", handler.headers["Accept"])
            handler.begin_lines()
            handler.send_line({"method": "tool.tokens", "params": TOKENS})
            text = "!" if was_read.wait(10) else "late"
            handler.send_line({"method": "tool.tokens", "params": {"texts": [text], "total": 3, "cost": 0.003}})
            handler.send_line({"id": call["id"], "result": {"ok": True, "tokens": 3, "cost": 0.003}})

        self.peer.responses["tool.stream"] = serve
        stream = self.client.tool.stream("p/t", "ses_1", 0.01, params={"words": 3})
        self.assertEqual("Hyperspace", self.next_of(stream))
        was_read.set()
        self.assertEqual((2, 0.002, None), (stream.total, stream.cost, stream.result))
        self.assertEqual(["!"], self.rest_of(stream))
        self.assertEqual((3, 0.003, True), (stream.total, stream.cost, stream.result.ok))
        self.assertEqual([{"toolId": "p/t", "sessionId": "ses_1", "maxCost": 0.01, "params": {"words": 3}}], self.peer.params("tool.stream"))
        self.assertEqual([], self.rest_of(stream))

    def test_failed_stream_is_not_retried(self) -> None:
        def refuse(call: Dict[str, Any], handler: Any) -> None:
            handler.begin_lines()
            handler.send_line({"id": call["id"], "error": {"code": -32001, "message": "Too expensive.", "data": {"code": "BUDGET_EXCEEDED"}}})

        def truncate(call: Dict[str, Any], handler: Any) -> None:
            handler.begin_lines()
            handler.send_line({"method": "tool.tokens", "params": TOKENS})
            handler.wfile.write(b'{"jsonrpc":')

        for response, code in ((refuse, "BUDGET_EXCEEDED"), (truncate, "CONNECTION_LOST"), (lost, "CONNECTION_LOST"), (status(404), "REFUSED")):
            with self.subTest(code):
                self.peer.calls.clear()
                self.peer.responses["tool.stream"] = response
                with self.assertRaises(HAPError) as failed:
                    self.rest_of(self.client.tool.stream("p/t", "ses_1", 0.01))
                self.assertEqual((code, self.peer.calls[0]["id"]), (failed.exception.code, failed.exception.request_id))
                self.assertEqual(1, len(self.peer.calls))


class SyncStreams(WithSyncClient, Streams):
    pass
