"""Compares what a start script sees of Sundog, under each of its other names, with recordings of the real programs.

`tests/fixtures/agave/record DIR surface` renews the recordings. Surfpool was built from source, without Studio's pages.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from differences import ABSENT, EITHER, SURFPOOL, TEST_VALIDATOR

HERE = Path(__file__).resolve().parent


def mismatches(recorded, seen, differences):
    """The observations that are neither as recorded nor as listed, and the entries of the list that apply to none."""
    found = []
    for pattern, _, _ in differences:
        if not any(re.fullmatch(pattern, key) for key in recorded):
            found.append(f"nothing matches {pattern}")

    for key, theirs in recorded.items():
        listed = [ours for pattern, ours, _ in differences if re.fullmatch(pattern, key)]
        expected, actual = listed[0] if listed else theirs, seen.get(key, ABSENT)
        if expected not in (actual, EITHER):
            found.append(f"{key}: expected {expected!r}, but saw {actual!r}")
    return found


class Surface(unittest.TestCase):
    maxDiff = None

    def compare(self, name, differences):
        [recording] = HERE.glob(f"{name}-*.json")
        with tempfile.TemporaryDirectory() as directory:
            link = Path(directory) / name
            link.symlink_to(os.environ["SUNDOG_PROGRAM"])
            seen = json.loads(subprocess.check_output([sys.executable, "-B", HERE / "observe.py", link]))
        self.assertEqual(mismatches(json.loads(recording.read_text()), seen, differences), [])

    def test_the_test_validator_differs_only_as_listed(self):
        self.compare("solana-test-validator", TEST_VALIDATOR)

    def test_surfpool_differs_only_as_listed(self):
        self.compare("surfpool", SURFPOOL)

    def test_a_new_a_changed_and_a_vanished_difference_are_all_reported(self):
        recorded, listed = {"status": 405, "line": True}, [("status", 426, "")]
        self.assertEqual(mismatches(recorded, {"status": 426, "line": True, "extra": True}, listed), [])
        for seen in ({"status": 426}, {"status": 404, "line": True}, recorded):
            self.assertEqual(len(mismatches(recorded, seen, listed)), 1, seen)
        self.assertEqual(len(mismatches(recorded, recorded, [("gone", 1, "")])), 1)


if __name__ == "__main__":
    result = unittest.main(exit=False, testRunner=unittest.TextTestRunner(stream=sys.stdout, verbosity=2)).result
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)
