#!/usr/bin/env python3
"""Runs the simulator's searches on seeds that no earlier day has used, and checks that together they hit every mark.

    .ci/searches.py [YYYYMMDD]

The date selects the seeds, and defaults to today in UTC. Each command is printed first, so that it can be repeated.
"""

import json
import os
import shlex
import subprocess
import sys
from collections import Counter
from datetime import UTC, datetime
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PROGRAM = os.environ.get("SUNDOG_PROGRAM", "target/release/sundog")
# No search takes more seeds than this in a day.
SEEDS_PER_DAY = 10_000
CHAOS = "--chaos --out target/shrunk.toml"
# The words after `sundog sim`, and the number of seeds.
SEARCHES = [
    (f"{CHAOS} --whole", 100),
    (CHAOS, 2_000),
    (f"{CHAOS} --alpenglow --whole", 50),
    (f"{CHAOS} --alpenglow", 2_000),
    (f"{CHAOS} --instant --whole", 50),
    (f"{CHAOS} --instant", 500),
    (f"{CHAOS} --instant --alpenglow --whole", 50),
    (f"{CHAOS} --instant --alpenglow", 500),
    ("execution", 500),
    ("answers", 200),
    ("stress", 100),
    ("stress --alpenglow", 100),
    ("stress --all-faults", 100),
    ("stress --all-faults --alpenglow", 100),
    ("stress --instant", 25),
    ("stress --instant --alpenglow", 25),
]
# The network seeds of each regression plan. Some marks are too rare for a search, and only their plan hits them.
PLAN_SEEDS = 4


def search(words: str, seeds: range, marks: Counter[str]) -> bool:
    """Runs one search, counts its marks, and returns whether it passed."""
    command = [PROGRAM, "sim", *words.split(), "--seeds", f"{seeds.start}..{seeds.stop}"]
    print(shlex.join(command), flush=True)
    ran = subprocess.run([*command, "--json"], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if ran.returncode != 0:
        print(ran.stdout, flush=True)
    if ran.stdout:
        marks.update(json.loads(ran.stdout).get("marks", {}))
    return ran.returncode == 0


def main() -> None:
    day = sys.argv[1] if len(sys.argv) == 2 else datetime.now(UTC).strftime("%Y%m%d")
    if len(sys.argv) > 2 or not day.isdecimal():
        sys.exit(__doc__)
    first = int(day) * SEEDS_PER_DAY
    plans = sorted(path.relative_to(ROOT) for path in ROOT.glob("tests/fixtures/plans/*.toml"))

    marks: Counter[str] = Counter()
    problems = []
    for words, count in SEARCHES + [(f"stress --plan {plan}", PLAN_SEEDS) for plan in plans]:
        if not search(words, range(first, first + count), marks):
            problems.append(f"`sundog sim {words}` failed")

    print("runs that hit each mark:", ", ".join(f"{mark} {runs}" for mark, runs in sorted(marks.items())))
    problems += [f"no run hit the mark {mark}" for mark, runs in sorted(marks.items()) if runs == 0]
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
