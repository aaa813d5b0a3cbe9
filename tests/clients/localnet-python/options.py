"""Every option either has its effect, or is named in a warning."""

import json
import os
import signal
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

from sundog_localnet import Account, Localnet, LocalnetError, NodeStatus, Program

FIXED, UPGRADEABLE, WALLET = (digit + "aE476sH92Vz7DMPyq5WLPkrKWivxeuTKEFKd2sZZcde" for digit in "234")
# An SBPF v3 program that returns 0, as in ../noop.mjs.
NOOP = bytes.fromhex(
    "7f454c46020101000000000000000000 0300f700010000000000000001000000 40000000000000000000000000000000"
    "03000000400038000100400000000000 01000000010000007800000000000000 00000000010000000000000001000000"
    "10000000000000001000000000000000 0800000000000000 b7000000000000009500000000000000"
)
PYTEST_SUITE = f"""
import pytest

@pytest.fixture(scope="session")
def localnet_options():
    return dict(validators=1, instant=True)

def test_shared(localnet):
    assert len(localnet.nodes) == 1 and localnet.fund("{WALLET}")

def test_own(localnet, start_localnet):
    assert start_localnet(validators=1, fast=True).rpc_url != localnet.rpc_url
"""


def call(node, method, *params):
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
    request = urllib.request.Request(node.rpc, body, {"content-type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
        return json.load(response)["result"]


class Options(unittest.TestCase):
    def test_alpenglow_is_applied_and_an_option_that_is_not_is_named_in_a_warning(self):
        with tempfile.TemporaryDirectory() as directory:
            with Localnet(directory=directory, validators=1, fast=True, alpenglow=True) as localnet:
                self.assertTrue(call(localnet.nodes[0], "getAgGenesisCert"))
            words = "original settings; ignored: `instant=True`; pass `reset=True`"
            with self.assertWarnsRegex(UserWarning, words) as caught:
                Localnet(directory=directory, instant=True).stop()
            self.assertEqual((caught.warning.code, caught.warning.remedy), ("flag-ignored", "reset=True"))

    def test_programs_and_accounts_are_in_the_genesis_and_status_explain_and_errors_speak_for_the_package(self):
        with tempfile.NamedTemporaryFile() as file:
            Path(file.name).write_bytes(NOOP)
            programs = {FIXED: Path(file.name), UPGRADEABLE: Program(file.name, WALLET)}
            accounts = {WALLET: Account(5 * 10**9, b"\1\2\3", FIXED)}
            localnet = Localnet(validators=1, instant=True, programs=programs, accounts=accounts)
        self.addCleanup(localnet.stop)

        def account(address):
            return call(localnet.nodes[0], "getAccountInfo", address, {"encoding": "jsonParsed"})["value"]

        self.assertTrue(account(FIXED)["executable"])
        program_data = account(account(UPGRADEABLE)["data"]["parsed"]["info"]["programData"])
        self.assertEqual(program_data["data"]["parsed"]["info"]["authority"], WALLET)
        wallet = account(WALLET)
        self.assertEqual((wallet["lamports"], wallet["data"][0], wallet["owner"]), (5 * 10**9, "AQID", FIXED))
        self.assertEqual((localnet.rpc_url, localnet.ws_url), (localnet.nodes[0].rpc, localnet.nodes[0].websocket))
        self.assertRegex(localnet.dashboard_url, "^http://127")
        self.assertIn("transfer", localnet.explain(localnet.fund(WALLET)))

        localnet.kill(0)
        status = localnet.status()
        self.assertNotEqual(status.state, "healthy")
        self.assertEqual(status.nodes, [NodeStatus("node-0", "down", None, None, None)])
        for action, words in [
            (lambda: localnet.fund("nope"), '"nope", which is not an address'),
            (lambda: localnet.partition([0]), "start it with `faults=True`$"),
            (lambda: localnet.link(0, 1, delay_ms="x"), "^.*for `delay_ms`.*$"),
            (lambda: localnet.kill(0), r"`restart\(0\)` starts it"),
            (lambda: Localnet(validators=99), "for `validators`"),
            (lambda: Localnet(programs={FIXED: "absent.so"}), "`programs` .*absent.so"),
            (lambda: Localnet(programs=["vault.so"]), "`programs` must be a dict"),
            (lambda: Localnet(accounts={WALLET: 5}), "`accounts` has no account"),
        ]:
            with self.assertRaisesRegex(LocalnetError, words):
                action()
        for action, code, remedy in [
            (lambda: localnet.kill(0), "node-down", "restart(0)"),
            (lambda: localnet.skip(0), "faults-off", "faults=True"),
            (lambda: localnet.restore("one"), "no-such-save", 'save("one")'),
            (lambda: Localnet(directory=localnet.directory), "already-running", "stop()"),
        ]:
            with self.assertRaises(LocalnetError) as caught:
                action()
            self.assertEqual((caught.exception.code, caught.exception.remedy), (code, remedy))

    def test_pytest_finds_the_fixtures_in_each_parallel_worker(self):
        with tempfile.TemporaryDirectory() as project:
            Path(project, "test_app.py").write_text(PYTEST_SUITE)
            command = [sys.executable, "-m", "pytest", "--numprocesses=2"]
            done = subprocess.run(command, cwd=project, capture_output=True, text=True)
        self.assertTrue(done.returncode == 0 and "2 passed" in done.stdout, done.stdout + done.stderr)

    def test_with_conditions_the_urls_for_apps_are_those_of_the_gateway(self):
        with Localnet(validators=1, fast=True, flags=["--conditions", "production"]) as localnet:
            gateway = json.loads(Path(localnet.directory, "cluster.json").read_bytes())["gateway"]
            self.assertEqual((localnet.rpc_url, localnet.ws_url), (gateway["rpc"], gateway["websocket"]))
            self.assertTrue(localnet.fund(WALLET))

    def test_a_localnet_that_was_killed_is_reported_as_not_running_although_its_files_are_there(self):
        with tempfile.TemporaryDirectory() as directory:
            localnet = Localnet(directory=directory, validators=1, instant=True)
            cluster = Path(directory, "cluster.json")
            pid = json.loads(cluster.read_bytes())["nodes"][0]["pid"]
            supervisor = int(subprocess.check_output(["ps", "-o", "ppid=", "-p", str(pid)]))
            os.kill(supervisor, signal.SIGSTOP)
            os.kill(pid, signal.SIGKILL)
            os.kill(supervisor, signal.SIGKILL)
            localnet.stop()

            self.assertTrue(cluster.exists())
            for action in [lambda: localnet.rpc_url, lambda: localnet.fund(WALLET)]:
                with self.assertRaisesRegex(LocalnetError, "not running any more"):
                    action()
