"""Tests which exits cancel a program's task, against a real peer. Set HYPERSPACE_PROGRAM to the hyperspace executable."""

from __future__ import annotations

import signal
import subprocess
import sys
import unittest
from pathlib import Path
from signal import SIGINT, SIGTERM

from hap_sdk.testing import TestPeer

from .test_real_peers import PROGRAM, eventually

PRELUDE = """
import asyncio, gc, signal, sys, threading, time
from concurrent.futures import ThreadPoolExecutor
from hap_sdk import HAPClient, SyncHAPClient

signal.signal(signal.SIGINT, signal.default_int_handler)
directory, session = sys.argv[1:]

def on(name, handler):
    signal.signal(getattr(signal, name), lambda *_: handler())

def survive():
    print("handled", flush=True)

def run(client, **options):
    client.recursive.run("x", "triage", session_id=session, **options)

async def main():
    await asyncio.gather(HAPClient(directory).recursive.run("x", "triage", session_id=session))

def prepare_and_run(client, item):
    time.sleep(1.5 * item)
    run(client)
"""

LOOP = "asyncio.new_event_loop().run_until_complete(main())"
SYNC = "run(SyncHAPClient(directory))"
ASYNC = "asyncio.run(main())"
EXIT_AT_BOTH = "on('SIGINT', lambda: sys.exit(3)); on('SIGTERM', lambda: sys.exit(3))\n"
POOL = "client, pool = SyncHAPClient(directory), ThreadPoolExecutor(1)\n"
JOBS = "[job.result() for job in [pool.submit(prepare_and_run, client, item) for item in range(2)]]"


@unittest.skipUnless(PROGRAM and sys.platform != "win32", "HYPERSPACE_PROGRAM is not set, or the system has no signals.")
class Exits(unittest.TestCase):
    peer: TestPeer

    @classmethod
    def setUpClass(cls) -> None:
        cls.peer = TestPeer(["--embedder", "none"])
        cls.addClassCleanup(cls.peer.close)

    def check(self, program: str, signals: list[signal.Signals], *, code: int, canceled: int, waiting: int) -> None:
        """Run a program until its task waits, send the signals, and check its exit code and its tasks."""
        client = self.peer.client
        session = client.state.begin(budget=1).id
        command = [sys.executable, "-c", PRELUDE + program, str(self.peer.data), session]
        with self.subTest(program), subprocess.Popen(command, cwd=Path(__file__).parent.parent, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            assert process.stdout
            try:
                eventually(lambda: client.state.get(session).tasks.waiting == 1, "a waiting task")
                for number in signals[:-1]:
                    process.send_signal(number)
                    self.assertEqual(b"handled\n", process.stdout.readline())
                process.send_signal(signals[-1])
                log = process.communicate(timeout=30)[1]
            finally:
                process.kill()
            statuses = [task.status for task in client.recursive.list(session_id=session)]
            self.assertEqual((code, canceled, waiting), (process.returncode, statuses.count("canceled"), statuses.count("working")), log)

    def test_ctrl_c_that_leaves_an_event_loop_cancels_its_task(self) -> None:
        self.check(LOOP, [SIGINT], code=-SIGINT, canceled=1, waiting=0)
        closing = "loop = asyncio.new_event_loop()\ntry: loop.run_until_complete(main())\nexcept KeyboardInterrupt: loop.close()\ndel loop; gc.collect()"
        self.check(closing, [SIGINT], code=0, canceled=1, waiting=0)

    def test_handler_that_exits_at_ctrl_c_cancels_its_task(self) -> None:
        for program in (SYNC, ASYNC, LOOP):
            self.check(EXIT_AT_BOTH + program, [SIGINT], code=3, canceled=1, waiting=0)

    def test_handler_that_exits_at_sigterm_cancels_nothing(self) -> None:
        for program in (SYNC, ASYNC, LOOP):
            self.check(EXIT_AT_BOTH + program, [SIGTERM], code=3, canceled=0, waiting=1)

    def test_sigterm_or_a_crash_after_a_handled_ctrl_c_cancels_nothing(self) -> None:
        for program in (SYNC, ASYNC, LOOP):
            self.check(f"{EXIT_AT_BOTH}on('SIGINT', survive)\n{program}", [SIGINT, SIGTERM], code=3, canceled=0, waiting=1)
        self.check(f"on('SIGINT', survive); on('SIGUSR1', lambda: 1 / 0)\n{SYNC}", [SIGINT, signal.SIGUSR1], code=1, canceled=0, waiting=1)

    def test_queued_job_starts_no_task_while_ctrl_c_ends_its_pool(self) -> None:
        for program in (f"with pool: {JOBS}", JOBS):
            self.check(POOL + program, [SIGINT], code=-SIGINT, canceled=1, waiting=0)

    def test_program_that_catches_ctrl_c_can_use_another_pool(self) -> None:
        later = "with ThreadPoolExecutor(1) as pool: job = pool.submit(lambda: time.sleep(1.5) or run(client, timeout_ms=1000))"
        program = f"{POOL}try:\n  with pool: {JOBS}\nexcept KeyboardInterrupt:\n  {later}\n  sys.exit(job.exception() and 1)"
        self.check(program, [SIGINT], code=0, canceled=1, waiting=0)
