"""The Python package `sundog-localnet`, installed as users install it. It starts localnets of its own."""

import json
import os
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path
from unittest import mock

# unittest finds the test cases of the other files by these names.
from cheats import Cheats
from faults import Faults
from options import Options
from sundog_localnet import Localnet, LocalnetError

SOL = 1_000_000_000
# Nobody has its key.
ADDRESS = "9aE476sH92Vz7DMPyq5WLPkrKWivxeuTKEFKd2sZZcde"
# How long a node may take to catch up on a busy machine; it takes about a second.
CAUGHT_UP_S = 60
# How long a localnet may take to notice that its process is gone, and to stop.
STOPPED_S = 30


def until(what, seconds, probe):
    """Asks `probe` until it answers true; fails after `seconds`."""
    deadline = time.monotonic() + seconds
    while not probe():
        if time.monotonic() > deadline:
            raise AssertionError(f"{what}: not within {seconds} s")
        time.sleep(0.05)


def balance(node):
    params = [ADDRESS, {"commitment": "confirmed"}]
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "getBalance", "params": params}).encode()
    request = urllib.request.Request(node.rpc, body, {"content-type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
        return json.load(response)["result"]["value"]


def processes(directory):
    return [node["pid"] for node in json.loads(Path(directory, "cluster.json").read_text())["nodes"]]


def runs(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


class Suite(unittest.TestCase):
    def owns(self, node, lamports):
        until(f"{node.name} has caught up", CAUGHT_UP_S, lambda: balance(node) == lamports)

    def test_nodes_fail_and_come_back_while_the_others_go_on_and_nothing_is_left_at_the_end(self):
        with Localnet(fast=True, faults=True) as localnet:
            first, _, third = localnet.nodes
            self.assertRegex(first.websocket, "^ws:")
            localnet.fund(ADDRESS)
            self.assertEqual(balance(first), SOL)

            localnet.kill(2)
            with self.assertRaises(urllib.error.URLError):
                balance(third)
            localnet.fund(ADDRESS, 5)
            localnet.restart(2)
            self.owns(third, SOL + 5)

            localnet.partition([0, 1], [2])
            localnet.fund(ADDRESS, 5)
            self.assertEqual(balance(third), SOL + 5)
            localnet.heal()
            self.owns(third, SOL + 10)

            localnet.pause(2)
            localnet.fund(ADDRESS, 5)
            localnet.resume(2)
            self.owns(third, SOL + 15)

            self.assertRegex(localnet.order("link", 0, 1, "--loss", 10), "loses 10 %")
            with self.assertRaisesRegex(LocalnetError, "^there is no node 7; nodes are 0 to 2$"):
                localnet.kill(7)
            pids = processes(localnet.directory)
        self.assertEqual([pid for pid in pids if runs(pid)], [])
        self.assertFalse(localnet.directory.exists())
        with self.assertRaisesRegex(LocalnetError, "not running any more"):
            localnet.nodes
        localnet.stop()

    def test_a_localnet_ends_with_its_process_however_that_ends(self):
        for how, end in {
            "fails": "raise RuntimeError('on purpose')",
            "is interrupted": "signal.raise_signal(signal.SIGINT)",
            "is killed": "signal.raise_signal(signal.SIGKILL)",
        }.items():
            with self.subTest(how):
                program = (
                    "import signal\nfrom sundog_localnet import Localnet\n"
                    "localnet = Localnet(validators=1, fast=True)\n"
                    "print(localnet.directory, flush=True)\n"
                    "print((localnet.directory / 'cluster.json').read_text(), flush=True)\n"
                ) + end
                done = subprocess.run([sys.executable, "-c", program], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
                directory, cluster = done.stdout.decode().split("\n", 1)
                [node] = json.loads(cluster)["nodes"]
                ended = lambda: not runs(node["pid"]) and not Path(directory).exists()
                until("the localnet ends", STOPPED_S, ended)

    def test_a_start_that_fails_says_why_in_the_words_of_the_program(self):
        with self.assertRaisesRegex(LocalnetError, "(?s)did not start.*`much` is not an amount of SOL"):
            Localnet(flags=["--stakes", "much"])

    def test_a_program_that_is_missing_is_named_with_how_to_install_it(self):
        with mock.patch.dict(os.environ, SUNDOG_PROGRAM="/nowhere/sundog"):
            with self.assertRaisesRegex(LocalnetError, "/nowhere/sundog cannot be run; install it .*SUNDOG_PROGRAM"):
                Localnet()


if __name__ == "__main__":
    run = unittest.main(argv=sys.argv[:1], verbosity=2, exit=False).result
    failed = len(run.failures) + len(run.errors)
    print(f"{run.testsRun - failed} passed, {failed} failed")
    sys.exit(0 if run.testsRun and not failed else 1)
