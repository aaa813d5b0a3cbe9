"""Every option either has its effect, or is named in a warning."""

import json
import tempfile
import unittest
import urllib.request

from sundog_localnet import Localnet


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
            with self.assertWarnsRegex(UserWarning, "original settings; ignored: .*instant"):
                Localnet(directory=directory, instant=True).stop()
