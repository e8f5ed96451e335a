"""Checks that the generated files are up to date."""

from __future__ import annotations

import runpy
import unittest
from pathlib import Path

GENERATOR = Path(__file__).resolve().parent.parent / "generate.py"


class Generated(unittest.TestCase):
    def test_generated_files_are_up_to_date(self) -> None:
        stale = runpy.run_path(str(GENERATOR))["stale"]()
        self.assertEqual([], stale, "run python3 sdk/python/generate.py")
