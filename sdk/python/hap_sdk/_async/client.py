"""The client entry point."""

from __future__ import annotations

import os
import secrets
from dataclasses import replace
from typing import Any, Mapping, Optional, Sequence, Union

from .._http import Address
from .._interrupts import listen_for_interrupts
from .._peer import DataDirectory, PeerProcess, working_folder
from .calls import Budget, Caller
from .io import get_pool, sleep
from .methods import Api

_STOP_TIMEOUT = 30.0


class HAPClient(Api):
    """A client for the Hyperspace peer on this machine, or for a remote one.

    By default, the client uses the peer at HYPERSPACE_URL, or else the one whose data directory is HYPERSPACE_DATA or ~/.hyperspace. The
    client reconnects if the peer restarts.
    """

    def __init__(
        self,
        data: Union[str, "os.PathLike[str]", None] = None,
        *,
        url: Optional[str] = None,
        token: Optional[str] = None,
        autostart: Union[bool, Sequence[str]] = False,
        command: Union[str, Sequence[str]] = "hyperspace",
        connect_timeout: Optional[float] = None,
        timeout: float = 660.0,
        folder: Union[str, "os.PathLike[str]", None] = None,
        budget: Budget = 1,
    ) -> None:
        """Create a client.

        data: The peer's data directory.
        url, token: The https URL of a remote peer or the http URL of a local API, and its token. Pass both or neither. Default:
            HYPERSPACE_URL and HYPERSPACE_TOKEN, unless data is set.
        autostart: Whether to start a peer if none is running. Pass a list to add options to ``hyperspace start``, such as ["--mdns"].
            The peer outlives this process unless the client is closed.
        command: The command that starts the peer, with any leading arguments.
        connect_timeout: The time in seconds for which a request waits for an unreachable peer. Default: 60. Without this option, a
            client that has never reached the peer of its data directory waits only for an offer.
        timeout: The response timeout in seconds. A tool call can take up to ten minutes. Waiting for a task has no timeout.
        folder: The folder that the peer's own tools may read when a call specifies none. Default: the working directory, unless it is
            the home directory or one of its ancestors, or url is set.
        budget: The budget of the default session, which ``tool.call`` charges.
        """
        if url is None and data is None:
            url = os.environ.get("HYPERSPACE_URL") or None
        if url is not None:
            token = token or os.environ.get("HYPERSPACE_TOKEN") or None
        if (url is None) != (token is None):
            raise TypeError("Pass both url and token (HYPERSPACE_URL and HYPERSPACE_TOKEN), or neither.")
        directory = DataDirectory(data)
        address = None if url is None or token is None else Address.of(url, token)
        options = () if isinstance(autostart, bool) else autostart
        command = [command] if isinstance(command, str) else command
        self._program = None if autostart is False or (address and address.is_remote) else PeerProcess(directory, command, options)
        default_folder = (lambda: os.fspath(folder)) if folder is not None else working_folder if address is None else lambda: None
        listen_for_interrupts()
        client = secrets.token_hex(16)

        def find() -> Address:
            if address and address.is_remote:
                return address
            return replace(address or directory.address(), project=os.path.abspath(folder or "."), client=client)

        super().__init__(Caller(find, self._program, connect_timeout, timeout, default_folder, budget))
        self._caller.expects_peer = address is not None
        self._caller.is_remote = address is not None and address.is_remote

    async def call(self, method: str, params: Optional[Mapping[str, Any]] = None) -> Any:
        """Call a method by its API name, with the API's camelCase parameter names. Results can be passed back as parameters unchanged."""
        return await self._caller.call(method, params or {})

    async def close(self) -> None:
        """Close the offers and workers, end the default session, close idle connections, and stop the peer if this client started it."""
        try:
            await self._caller.close()
        finally:
            (await get_pool()).clear()
            await self._stop_peer()

    async def _stop_peer(self) -> None:
        if self._program is None:
            return
        self._program.stop()
        remaining = _STOP_TIMEOUT
        while self._program.is_running() and remaining > 0:
            await sleep(0.05)
            remaining -= 0.05
        if self._program.is_running():
            self._program.kill()

    async def __aenter__(self) -> HAPClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
