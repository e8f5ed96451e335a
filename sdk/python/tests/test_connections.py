"""Tests the connections that calls share."""

from __future__ import annotations

import asyncio
import os
import threading
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest.mock import patch

from hap_sdk import HAPClient, HAPError
from hap_sdk._http import Address, CallResponse

from .clients import WithAsyncClient, WithSyncClient
from .fake_peer import in_sequence, lost, result

# No SDK knows this method, so it is not safe to repeat.
METHOD = "test.echo"


class ConnectionTests(WithAsyncClient):
    def setUp(self) -> None:
        super().setUp()
        self.peer.responses[METHOD] = lambda call, handler: handler.reply(call, result=call["params"]["value"])

    def echo(self, value: int) -> Any:
        return self.wait_for(self.client.call(METHOD, {"value": value}))

    def test_calls_in_a_row_share_one_proven_connection(self) -> None:
        self.assertEqual([self.echo(value) for value in range(3)], [0, 1, 2])
        self.assertEqual((len(self.peer.connections), self.peer.proofs), (1, 1))

    def test_connection_that_the_peer_closed_is_replaced_before_sending(self) -> None:
        self.echo(1)
        self.peer.disconnect()
        self.assertEqual((self.echo(2), len(self.peer.calls), self.peer.proofs), (2, 2, 2))

    def test_connection_that_was_idle_for_long_is_replaced(self) -> None:
        self.echo(1)
        with patch("hap_sdk._pool._MAX_IDLE_SECONDS", -1):
            self.assertEqual((self.echo(2), self.peer.proofs), (2, 2))

    def test_changed_token_is_not_sent_on_a_connection_that_proved_another(self) -> None:
        self.echo(1)
        (self.peer.directory / "api-token").write_text("another")
        self.client = self.new_client(connect_timeout=0)
        with self.assertRaisesRegex(HAPError, "the token was not sent"):
            self.echo(2)

    def test_unsafe_request_that_is_lost_on_a_kept_connection_runs_once(self) -> None:
        self.peer.responses[METHOD] = in_sequence(result(1), lost, result(3))
        self.echo(1)
        with self.assertRaises(HAPError) as raised:
            self.echo(2)
        self.assertEqual((raised.exception.code, len(self.peer.calls)), ("CONNECTION_LOST", 2))

    def test_response_that_arrives_after_its_timeout_reaches_no_later_call(self) -> None:
        released = threading.Event()
        self.addCleanup(released.set)
        self.peer.responses["test.slow"] = lambda call, handler: released.wait()
        self.echo(1)
        with self.assertRaisesRegex(HAPError, "timed out"):
            self.wait_for(self.new_client(timeout=0.05).call("test.slow"))
        self.assertEqual(self.echo(2), 2)

    def test_closed_client_leaves_no_connection(self) -> None:
        self.echo(1)
        self.wait_for(self.client.close())
        self.assertEqual((self.echo(2), self.peer.proofs), (2, 2))

    @unittest.skipUnless(hasattr(os, "fork"), "The system has no fork.")
    def test_forked_child_neither_uses_nor_closes_the_connection_of_its_parent(self) -> None:
        self.echo(1)
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            if (child := os.fork()) == 0:
                self.run_child()
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assertEqual((self.echo(3), self.peer.proofs), (3, 2))

    def run_child(self) -> None:
        status = 1
        try:
            inherited, self.loop = self.loop, asyncio.new_event_loop()
            value = self.echo(2)
            self.wait_for(self.client.close())
            status = int(value != 2 or inherited.is_closed())
        finally:
            os._exit(status)

    def test_concurrent_calls_receive_their_own_results(self) -> None:
        def run(value: int) -> Any:
            async def echo_twice() -> Any:
                return await asyncio.gather(*(client.call(METHOD, {"value": value}) for _ in range(2)))

            return asyncio.run(echo_twice()) if isinstance(client, HAPClient) else [self.echo(value), self.echo(value)]

        client = self.client
        with ThreadPoolExecutor(2) as threads:
            self.assertEqual(list(threads.map(run, range(12))), [[value, value] for value in range(12)])


class SyncConnectionTests(ConnectionTests, WithSyncClient):
    pass


class CallResponseTests(unittest.TestCase):
    def test_response_in_single_bytes_ends_with_its_last_byte(self) -> None:
        for text, is_kept in (
            (b"HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\n {}", True),
            (b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n {}", True),
            (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n \r\n2;a=b\r\n{}\r\n0\r\n\r\n", True),
            (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n {}\r\n0\r\nTrailer: 1\r\n\r\n", True),
            (b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 3\r\n\r\n {}", False),
            (b"HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\n {}", False),
        ):
            with self.subTest(text):
                response = CallResponse()
                self.assertEqual([response.add(bytes([byte])) for byte in text], [False] * (len(text) - 1) + [True])
                self.assertEqual((response.read(Address("localhost", 1, "")), response.keeps_connection), (b" {}", is_kept))
