"""Tests the bounds of the cache and the outbox. AdapterConformanceTests runs outages with real peers."""

import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock, patch

from hap_sdk import HAPError
from hap_sdk._outbox import Outbox, OutboxItem
from hap_sdk._reporter import PeerReporter
from hap_sdk.records import Record


class OutageTests(unittest.TestCase):
    def test_cached_lessons_last_an_hour_and_spare_a_control(self):
        down = HAPError("CONNECTION_LOST", "Down.")
        replies = [Record({"instructions": text, "warnings": [], "exposure": {"heldOut": not text}}) for text in ("A lesson.", "")]
        client = Mock(**{"_caller.call.side_effect": [down, *replies, *[down] * 5]})
        with ThreadPoolExecutor() as threads, self.assertLogs("hap_sdk") as logs:
            peer = PeerReporter(client, Mock(), 600, self.fail, threads.submit)

            def ask(conversation, lessons=None):
                return peer.step_briefly({"tools": [], "conversation": conversation, "lessons": lessons}).get("instructions")

            self.assertEqual([*map(ask, ["first", "control", "cached", "control"]), ask("test", False)], ["A lesson.", "", "A lesson.", "", None])
            with patch("time.time", return_value=time.time() + 3601):
                self.assertIsNone(ask("expired"))
        self.assertEqual(len(logs.output), 2)

    @patch("hap_sdk._reporter.time")
    def test_hanging_process_warns_once_and_a_later_outage_warns_again(self, clock):
        def call(method, params, **_):
            if params["task"] == "+":
                return Record({"warnings": []})
            clock.monotonic.return_value += 10 if params["task"] == "-" else 0
            raise HAPError("CONNECTION_LOST", "No answer.")

        def send(requests):
            """A request succeeds (+), times out (-) or is refused (x)."""
            for task in requests:
                peer.step({"task": task})
            return len(logs.output)

        clock.monotonic.return_value = 0
        peer = PeerReporter(Mock(**{"_caller.call": call}), Mock(), 0.8, self.fail, self.fail)
        with self.assertLogs("hap_sdk") as logs:
            self.assertEqual([send("-++" * 40), send("----+"), send("xx+")], [1, 2, 3])
            clock.monotonic.return_value += 60
            self.assertEqual(send("-"), 4)

    @patch("hap_sdk._outbox._INITIAL_BACKOFF", 0.001)
    def test_waiting_run_is_sent_without_a_flush(self):
        sent = threading.Event()
        attempts = [lambda: False, lambda: sent.set() or True]
        Outbox(self.fail).add("run", OutboxItem(1, False, lambda: attempts.pop(0)()))
        self.assertTrue(sent.wait(60))

    @patch("hap_sdk._outbox._INITIAL_BACKOFF", 600)
    def test_full_outbox_drops_the_oldest_unrated_run(self):
        warnings = []
        outbox = Outbox(warnings.append)
        runs = {name: Mock(side_effect=[False, True]) for name in ("rated", "old", "new")}
        for name, try_send in runs.items():
            outbox.add(name, OutboxItem(15_000_000, name == "rated", try_send)).result()
        outbox.flush()
        self.assertEqual(([try_send.call_count for try_send in runs.values()], len(warnings)), ([2, 1, 2], 1))
