"""Tests how a tool's parameters bind to its function."""

import unittest
from typing import Optional

from hap_sdk import TaskError
from hap_sdk._functions import binder_of, schema_of


def read(text: str, language: Optional[str], size: Optional[int] = 4) -> None:
    """Reads a page."""


class FunctionTests(unittest.TestCase):
    def test_optional_parameter_may_be_omitted(self) -> None:
        self.assertEqual(["text"], schema_of(read)["required"])
        self.assertEqual({"text": "a", "language": None}, binder_of(read)({"text": "a"}))

    def test_parameter_of_a_later_version_is_dropped_unless_the_function_takes_any(self) -> None:
        given = {"text": "a", "language": "en", "color": "red"}
        self.assertEqual({"text": "a", "language": "en"}, binder_of(read)(given))
        self.assertEqual(given, binder_of(lambda **rest: rest)(given))

    def test_missing_parameter_is_rejected_by_name(self) -> None:
        with self.assertRaisesRegex(TaskError, r"\$\.text is missing"):
            binder_of(read)({"language": "en"})
