"""Tests heartbeats with short intervals, and the retries of an unavailable peer."""

from __future__ import annotations

import ssl
import subprocess
import time
from typing import Any
from unittest.mock import patch

from hap_sdk import HAPError
from hap_sdk._async import io
from hap_sdk._http import Silence

from . import clients
from .fake_peer import TOKEN, error, in_sequence, lost, result


def beat(count: int, ending: bytes) -> Any:
    """Send heartbeats, and then the ending. Without one, stay silent until the client leaves."""

    def respond(_: Any, handler: Any) -> None:
        for index in range(count):
            if index == 0:
                handler.begin_lines()
            handler.wfile.write(b" ")
            time.sleep(Silence.INTERVAL)
        handler.hang_up()
        if ending:
            handler.wfile.write(ending)
        else:
            handler.rfile.read(1)

    return respond


@patch.multiple(Silence, INTERVAL=0.125, LIMIT=1.0)
class AsyncSilenceTests(clients.WithAsyncClient):
    def connect_remotely(self) -> Any:
        pem = str(self.peer.directory / "peer.pem")
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", pem, "-out", pem]
        subprocess.run(["openssl", "req", "-x509", *key, "-subj", "/CN=peer", "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
        self.peer.use_tls(pem)
        trust = patch("hap_sdk._http._default_tls", return_value=ssl.create_default_context(cafile=pem))
        trust.start()
        self.addCleanup(trust.stop)
        return type(self.client)(url=self.peer.url.replace("http", "https"), token=TOKEN, timeout=30)

    def test_call_is_repeated_after_silence_and_outlasts_a_long_wait_with_heartbeats(self) -> None:
        self.peer.responses["node.info"] = in_sequence(beat(0, b""), beat(1, b""), beat(12, b'{"result":{"peerId":"p"}}'))
        self.assertEqual("p", self.wait_for(self.connect_remotely().node.info()).peer_id)
        self.assertEqual(3, len(self.peer.calls))

    def test_silent_call_that_cannot_be_repeated_is_lost(self) -> None:
        self.peer.responses["recursive.plan"] = beat(0, b"")
        with self.assertRaisesRegex(HAPError, "CONNECTION_LOST.*sent nothing"):
            self.wait_for(self.connect_remotely().recursive.plan("a"))
        self.assertEqual(1, len(self.peer.calls))

    def test_call_is_repeated_if_its_connection_ends_right_after_the_handshake(self) -> None:
        open_connection, opened = io._open_streams, []

        async def open_and_lose_the_second(*args: Any, **options: Any) -> Any:
            reader, writer = await open_connection(*args, **options)
            opened.append(writer)
            if len(opened) == 2:
                writer.transport.abort()
                await reader.read()
            return reader, writer

        self.peer.responses["node.info"] = beat(1, b'{"result":{"peerId":"p"}}')
        client = self.connect_remotely()
        with patch.object(io, "_open_streams", open_and_lose_the_second):
            self.assertEqual(["p", "p"], [self.wait_for(client.node.info()).peer_id for _ in range(2)])

    def test_large_request_has_more_time(self) -> None:
        self.peer.responses["recursive.plan"] = lambda call, handler: time.sleep(1.5 * Silence.LIMIT) or handler.reply(call, result={"steps": []})
        self.assertEqual([], self.wait_for(self.connect_remotely().recursive.plan("a" * 100_000)).steps)

    def test_unavailable_database_is_retried_but_a_full_disk_is_not(self) -> None:
        away = error(-32024, "No database.", code="JOURNAL_FAILED", unavailable=True, unstarted=True)
        self.peer.responses["recursive.plan"] = in_sequence(away, error(-32024, "Full disk.", code="JOURNAL_FAILED"))
        with self.assertRaisesRegex(HAPError, "JOURNAL_FAILED.*Full disk"):
            self.wait_for(self.client.recursive.plan("a"))

    @patch("hap_sdk._async.calls._CONNECT_TIMEOUT", 0)
    @patch("hap_sdk._sync.calls._CONNECT_TIMEOUT", 0)
    def test_upload_outlasts_attempts_at_a_frozen_process_unless_the_client_has_a_timeout(self) -> None:
        statuses = [504, 503, 200, 504]

        def upload(handler: Any) -> None:
            handler.rfile.read(4)
            handler.send(statuses.pop(0), b'{"$file":"a","size":4}')

        with patch("tests.fake_peer._Handler.do_PUT", upload, create=True):
            self.assertEqual(4, self.wait_for(self.client.files.upload(b"abcd")).size)
            with self.assertRaisesRegex(HAPError, "CONNECTION_LOST"):
                self.wait_for(self.new_client(connect_timeout=0).files.upload(b"abcd"))

    def test_answer_names_its_question_and_is_repeated(self) -> None:
        self.peer.responses["recursive.get"] = {"questions": [{"stepId": "s", "round": 2}]}
        self.peer.responses["recursive.answer"] = in_sequence(lost, result({"taskId": "t"}))
        self.wait_for(self.client.recursive.answer("t", "Oslo", wait=False))
        self.assertEqual([("s", 2)] * 2, [(sent["stepId"], sent["round"]) for sent in self.peer.params("recursive.answer")])


class SyncSilenceTests(AsyncSilenceTests, clients.WithSyncClient):
    pass
