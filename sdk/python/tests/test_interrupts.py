"""Tests Ctrl-C in a program with a batch, against a real peer. Set HYPERSPACE_PROGRAM to the hyperspace executable."""

from __future__ import annotations

import re
import signal
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any, Tuple

from hap_sdk.testing import TestPeer

from .test_real_peers import PROGRAM, eventually

ASYNC = """
import asyncio, sys, time
from hap_sdk import HAPClient

def wait_for_ctrl_c():
    if sys.version_info < (3, 11):
        time.sleep(60)
    while not asyncio.current_task().cancelling():
        time.sleep(0.01)

async def main(directory, key):
    async with HAPClient(directory) as hs:
        async with await hs.state.begin(budget=1, idempotency_key=key or None) as session:
            print(session.id, flush=True)
            await asyncio.gather(*(hs.recursive.run(item, "triage", session_id=session.id) for item in range(20)))

asyncio.run(main(*sys.argv[1:]))
"""

BLOCKING = ASYNC.replace("session_id=session.id) for item in range(20)))", "session_id=session.id, wait=False) for item in range(20))); wait_for_ctrl_c()")

KEYED = ASYNC.replace("session_id=session.id)", "session_id=session.id, idempotency_key=str(item))")

SYNC = """
import sys
from hap_sdk import SyncHAPClient

with SyncHAPClient(sys.argv[1]) as hs, hs.state.begin(budget=1, idempotency_key=sys.argv[2] or None) as session:
    print(session.id, flush=True)
    for item in range(20):
        hs.recursive.run(item, "triage", session_id=session.id, wait=item == 19)
"""


@unittest.skipUnless(PROGRAM, "HYPERSPACE_PROGRAM is not set.")
class Interrupts(unittest.TestCase):
    peer: TestPeer

    @classmethod
    def setUpClass(cls) -> None:
        cls.peer = TestPeer(["--embedder", "none"])
        cls.addClassCleanup(cls.peer.close)

    def interrupt(self, program: str, key: str = "") -> Tuple[Any, str]:
        """Run a program until its 20 tasks wait, send it Ctrl-C, and return its session and its log."""
        command = [sys.executable, "-c", "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)\n" + program, str(self.peer.data), key]
        with subprocess.Popen(command, cwd=Path(__file__).parent.parent, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            assert process.stdout
            session_id = process.stdout.readline().strip()
            eventually(lambda: self.peer.client.state.get(session_id).tasks.waiting == 20, "20 waiting tasks")
            process.send_signal(signal.SIGINT)
            log = process.communicate(timeout=60)[1]
        self.assertIn("KeyboardInterrupt", log)
        return self.peer.client.state.get(session_id), log

    def test_ctrl_c_ends_the_session_of_its_block_and_cancels_only_awaited_tasks(self) -> None:
        for program, continuing in ((ASYNC, 0), (KEYED, 20), (BLOCKING, 20), (SYNC, 19)):
            session, log = self.interrupt(program)
            self.assertEqual(("ended", 20 - continuing, continuing), (session.status, session.tasks.canceled, session.tasks.waiting))
            self.assertEqual([str(continuing)] if continuing else [], re.findall(r"\(tasks: (\d+)", log))

    def test_session_with_an_idempotency_key_continues_and_is_named(self) -> None:
        for key, program in enumerate((ASYNC, SYNC)):
            session, log = self.interrupt(program, f"batch-{key}")
            self.assertEqual(("active", 20), (session.status, session.tasks.waiting))
            self.assertIn(f"hyperspace session cancel {session.id}", log)

    def test_other_exits_only_end_the_session_and_log_its_tasks(self) -> None:
        client = self.peer.client
        for error, reads in ((ValueError, False), (KeyboardInterrupt, True)):
            with client.state.begin(budget=1) as session:
                client.recursive.run("x", "triage", session_id=session.id, wait=False)
                with self.assertLogs("hap_sdk", "WARNING") as logs, self.assertRaises(error), client.state.get(session.id) if reads else session:
                    raise error
            self.assertEqual(("ended", 1), (session.status, session.tasks.waiting))
            self.assertIn("(tasks: 1, calls: 0)", logs.output[0])
