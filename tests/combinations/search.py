"""Runs seeded plans on real localnets, and shrinks those that fail."""

import argparse
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from disk import Disk, can_cut_power
from failure import Failure
from plan import Plan
from session import Session
from shrink import shrink
from source import Source


@dataclass
class Finding:
    failure: Failure
    # The plan up to the step that failed.
    plan: Plan


def run(plan, has_power_cuts, keep=None):
    """Returns the plan's first finding, if any. The localnet's directory is then copied to `keep`."""
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="sundog-combinations-")))
        disk = stack.enter_context(Disk(folder)) if has_power_cuts else None
        session = Session(plan.features, folder, disk, stack.enter_context(Source()))
        stack.callback(session.close)

        try:
            session.start()
            for step in plan.steps:
                session.take(step)
            session.finish()
        except Failure as failure:
            print(f"  after {session.steps_taken} steps, this does not hold: {failure}")
            if keep and session.localnet.directory.exists():
                print(session.localnet.run("status")[1])
                session.close()
                shutil.copytree(session.localnet.directory, keep, dirs_exist_ok=True)
                # Only their owner can read the keypairs, and CI uploads the copy without sudo.
                if owner := os.environ.get("SUDO_UID"):
                    subprocess.run(["chown", "-R", owner, keep], check=True)
            return Finding(failure, Plan(plan.features, plan.steps[: session.steps_taken]))
    return None


def shortest(finding, has_power_cuts, minutes):
    deadline = time.monotonic() + 60 * minutes

    def fails(plan):
        if time.monotonic() >= deadline:
            return False
        print(f"  trying {plan}")
        found = run(plan, has_power_cuts)
        return found is not None and found.failure.rule == finding.failure.rule

    return shrink(finding.plan, fails)


def plans(wanted):
    """Turns one argument into plans, each with its name."""
    try:
        if not wanted[:1].isdigit():
            return [("plan", Plan.parse(wanted))]
        first, _, end = wanted.partition("..")
        return ((f"seed-{seed}", Plan.generate(seed)) for seed in range(int(first), int(end or int(first) + 1)))
    except ValueError as error:
        raise argparse.ArgumentTypeError(error) from None


def main():
    parser = argparse.ArgumentParser(prog="tests/combinations/run", description=__doc__)
    parser.add_argument("plans", nargs="+", type=plans, metavar="PLAN", help="a seed, FIRST..END, or a printed plan")
    parser.add_argument("--minutes", type=float, default=60, help="start no plan after this time (default: 60)")
    parser.add_argument("--shrink-minutes", type=float, default=10, help="for each failure (default: 10)")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="copy the logs and ledgers of failed plans here")
    parser.add_argument("--require-power-cuts", action="store_true", help="fail without them; CI=true implies it")
    arguments = parser.parse_args()

    has_power_cuts = can_cut_power()
    if not has_power_cuts:
        if arguments.require_power_cuts:
            sys.exit("this run requires power cuts; give it Linux, root, mkfs.ext4 and loop devices")
        print("SKIPPED: power cuts need Linux, root and loop devices, so they only kill the processes")

    deadline = time.monotonic() + 60 * arguments.minutes
    passed = failed = 0
    for name, plan in (named for group in arguments.plans for named in group):
        began = time.monotonic()
        if began >= deadline:
            break

        print(f"{name}: {plan}")
        if finding := run(plan, has_power_cuts, arguments.keep and arguments.keep / name):
            failed += 1
            plan = shortest(finding, has_power_cuts, arguments.shrink_minutes)
            print(f"  FAILED; repeat it with: tests/combinations/run '{plan}'")
        else:
            passed += 1
            print(f"  passed in {time.monotonic() - began:.0f} s")

    print(f"combinations: {passed} passed, {failed} failed")
    return int(failed > 0 or passed == 0)


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    # Exiting through an exception stops the localnet and unmounts its disk.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit("terminated"))
    sys.exit(main())
