"""An isolated peer for your tests."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Optional, Sequence

from ._sync.client import SyncHAPClient
from .errors import HAPError

_STOP_TIMEOUT = 60.0


class TestPeer:
    """A child process with a temporary data directory. It joins no network, and ends with the test's process. ``with`` closes it."""

    __test__ = False

    def __init__(self, args: Sequence[str] = (), *, command: Optional[str] = None) -> None:
        """Start a peer, and return when it is ready. Raises HAPError if the program is missing or fails to start.

        args: Further options of ``hyperspace start``.
        command: The executable. Default: HYPERSPACE_PROGRAM, or hyperspace on the PATH.
        """
        command = command or os.environ.get("HYPERSPACE_PROGRAM") or "hyperspace"
        self.data = Path(tempfile.mkdtemp(prefix="hyperspace-test-"))
        """The peer's data directory. Pass it to ``HAPClient``, or set HYPERSPACE_DATA."""
        self.client = SyncHAPClient(self.data)
        """A blocking client with the owner's rights."""
        # The developer's settings could name a production database or circle.
        env = {name: value for name, value in os.environ.items() if not name.startswith("HYPERSPACE_")}
        env.update(HYPERSPACE_NETWORK="off", HYPERSPACE_API_PORT="0", HYPERSPACE_LISTEN="/ip4/127.0.0.1/tcp/0")
        start = [command, "start", "--json", "--stop-with-stdin", "--data", str(self.data), *args]
        try:
            with (self.data / "start.log").open("wb") as log:
                self._process = subprocess.Popen(start, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, encoding="utf-8")
        except OSError as error:
            shutil.rmtree(self.data)
            raise HAPError("NO_PEER", f"Failed to start '{command}' ({error.strerror}). Install it, or set HYPERSPACE_PROGRAM to its path.") from error
        status = self._process.stdout.readline() if self._process.stdout else ""
        if not status.startswith("{") or json.loads(status).get("event") != "ready":
            failure = HAPError("NO_PEER", f"The test peer failed to start: {status} {self.log}")
            self.close()
            raise failure

    @property
    def log(self) -> str:
        """The peer's log."""
        return (self.data / "start.log").read_text("utf-8", "replace")

    def close(self) -> None:
        """Close the client, stop the peer, and delete its data."""
        if not self.data.exists():
            return
        try:
            self.client.close()
            self._process.communicate(timeout=_STOP_TIMEOUT)
        finally:
            self._process.kill()
            self._process.wait()
            shutil.rmtree(self.data)

    def __enter__(self) -> TestPeer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
