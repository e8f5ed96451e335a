"""Base classes that run the same tests with the async and sync clients."""

from __future__ import annotations

import asyncio
import unittest
from typing import Any

from hap_sdk import HAPClient, SyncHAPClient

from .fake_peer import FakePeer


class WithAsyncClient(unittest.TestCase):
    """Provides a fake peer and a client. wait_for returns a call's result."""

    def setUp(self) -> None:
        self.loop = asyncio.new_event_loop()
        self.addCleanup(self.loop.close)
        self.addCleanup(lambda: self.loop.run_until_complete(self.loop.shutdown_asyncgens()))
        self.peer = FakePeer()
        self.addCleanup(self.peer.close)
        self.client = self.new_client()

    def new_client(self, **options: Any) -> Any:
        return HAPClient(self.peer.directory, **options)

    def wait_for(self, call: Any) -> Any:
        return self.loop.run_until_complete(call)

    def next_of(self, stream: Any) -> Any:
        return self.loop.run_until_complete(stream.__anext__())

    def rest_of(self, stream: Any) -> Any:
        async def read() -> Any:
            return [part async for part in stream]

        return self.loop.run_until_complete(read())


class WithSyncClient(WithAsyncClient):
    def new_client(self, **options: Any) -> Any:
        return SyncHAPClient(self.peer.directory, **options)

    def wait_for(self, call: Any) -> Any:
        return call

    def next_of(self, stream: Any) -> Any:
        return next(stream)

    def rest_of(self, stream: Any) -> Any:
        return list(stream)
