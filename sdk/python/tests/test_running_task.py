"""Tests how a middleware's runs join a worker's task. AdapterConformanceTests runs workers with real peers."""

import unittest
from unittest.mock import Mock

from hap_sdk._conversations import Message, Transcript
from hap_sdk._meter import Meter
from hap_sdk._running_task import RunningTask, handling
from hap_sdk._runs import Reply, RunTracker, Turn
from hap_sdk.records import Record


def create_task(lesson):
    return RunningTask(None, Mock(task_type="mail", lessons=[lesson], caller={"relation": "member"}))


class RunningTaskTests(unittest.TestCase):
    def setUp(self):
        self.steps = []
        self.tracker = self.create_tracker(reflect=True)

    def create_tracker(self, reflect):
        def call(method, params, **_):
            if method == "agent.step":
                self.steps.append(params)
            return Record({"instructions": "", "warnings": [], "exposure": {"lessons": [], "share": 0.1}})

        tracker = RunTracker(Mock(**{"_caller.call": call}), Meter(None, None, None, None), "triage", reflect, 600)
        self.addCleanup(tracker.stop_polling)
        return tracker

    def begin(self, tracker=None):
        return (tracker or self.tracker).begin_call(Turn("scripted", Transcript("", [Message("user", "Find it.")]), {}, [], self.fail), 1, None)

    def test_task_lists_its_last_16_runs_unless_reflection_is_off_and_ends_with_its_handler(self):
        task = create_task("Be brief.")
        with handling(task):
            ids = [self.tracker.finish(self.begin(), Reply("Done.")).run_id for _ in range(17)]
            self.begin(self.create_tracker(reflect=False))
        self.tracker.flush()
        self.assertEqual([step["assignment"] for step in self.steps if "run" in step], [{"taskType": "mail", "caller": {"relation": "member"}}] * 17)
        self.begin()
        self.assertIsNone(self.steps[-1]["assignment"])
        self.assertEqual(list(task.runs), [{"id": run_id, "taskType": "triage"} for run_id in ids[1:]])

    def test_task_does_not_retry_the_failed_run_of_another_task_with_the_same_text(self):
        with handling(create_task("First.")):
            failed = self.begin()
            self.tracker.fail(failed, RuntimeError("Overloaded."))
        with handling(create_task("Second.")):
            self.assertIsNot(self.begin().run, failed.run)
        self.assertEqual([step["assignment"]["lessons"] for step in self.steps], [["First."], ["Second."]])
        self.tracker.end_suspended()
