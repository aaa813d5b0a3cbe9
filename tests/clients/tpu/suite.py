"""A stock QUIC client against both sets of TPU rules, and a stock shred reader against the feed."""

import asyncio
import base64
import contextlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

import probes
from probes import rpc
from shredstream import ShredListener
from solders.keypair import Keypair

SUNDOG = os.environ.get("SUNDOG_PROGRAM", "sundog")


class Localnet:
    def __init__(self, folder):
        self.folder = folder

    def run(self, line):
        return subprocess.check_output([SUNDOG, *line.split(), "--dir", self.folder], text=True)

    def node(self, number):
        return json.loads(Path(self.folder, "cluster.json").read_text())["nodes"][number]


@contextlib.contextmanager
def localnet(flags, staked=None):
    with tempfile.TemporaryDirectory() as folder:
        if staked:
            Path(folder, "stakes.yaml").write_text(f"staked_map_id:\n  {staked.pubkey()}: 100000000000\n")
            flags += f" --staked-nodes-overrides {folder}/stakes.yaml"
        net = Localnet(f"{folder}/net")
        net.run(f"localnet start --rpc-port 0 {flags}")
        try:
            yield net
        finally:
            net.run("localnet stop")


class Test(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        # Debug mode would report every command that blocks the loop.
        asyncio.get_running_loop().set_debug(False)


class Rules(Test):
    async def landed(self, net, staked):
        """What an unstaked and a staked sender land through a validator that is not about to lead."""
        url, address = net.node(0)["rpc"], net.node(2)["tpu"]
        payers = [Keypair(), Keypair()]
        await asyncio.gather(*(probes.fund(url, payer) for payer in payers))
        await probes.wait_until_far(url, net.node(2)["identity"])
        senders = zip([Keypair(), staked], payers, strict=True)
        return await asyncio.gather(*(probes.landed_through(url, address, *sender) for sender in senders))

    async def test_open_rules_relay_for_everybody(self):
        staked = Keypair()
        with localnet("--stakes 100,100,1", staked) as net:
            self.assertEqual(await self.landed(net, staked), [80, 80])

    async def test_agaves_rules_relay_only_for_stake_and_limit_the_others(self):
        staked = Keypair()
        with localnet("--stakes 100,100,1 --tpu-rules agave", staked) as net:
            self.assertEqual(await self.landed(net, staked), [0, 80])

            rows = json.loads(net.run("gulfstream --json"))["senders"]["rows"]
            losses = [(loss["reason"], loss["transactions"]) for row in rows for loss in row["losses"]]
            self.assertEqual(losses, [("not_leading_soon", 80)])
            self.assertEqual([row["landed"] for row in rows if row["address"] == str(staked.pubkey())], [80])

            # A busy machine can only make this slower. 128 streams are granted in advance, and 40 in each window.
            self.assertGreater(await probes.seconds_to_send(net.node(2)["tpu"], Keypair(), 1_000), 2)
            self.assertLess(await probes.connections_accepted(net.node(2)["tpu"], Keypair, 120), 100)


class Feed(Test):
    async def read_200(self, flags):
        decoded = set()
        with socket.socket(type=socket.SOCK_DGRAM) as feed:
            feed.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 << 20)
            feed.bind(("127.0.0.1", 0))
            port = feed.getsockname()[1]
            listener = ShredListener.from_fd(feed.detach())

        def read():
            for _, transactions in listener:
                decoded.update(transactions)

        threading.Thread(target=read, daemon=True).start()
        with localnet(f"{flags} --shred-receiver-address 127.0.0.1:{port}") as net:
            url, payer = net.node(0)["rpc"], Keypair()
            await probes.fund(url, payer)
            sent = [bytes(transaction) for transaction in await probes.transfers(url, payer, 200)]
            for transaction in sent:
                encoded = base64.b64encode(transaction).decode()
                await rpc(url, "sendTransaction", encoded, {"encoding": "base64", "skipPreflight": True})
                await asyncio.sleep(0.03)

            async def all_decoded():
                return decoded.issuperset(sent)

            await probes.until(all_decoded)

    async def test_a_reader_decodes_every_transaction_under_tower_bft(self):
        await self.read_200("")

    async def test_a_reader_decodes_every_transaction_under_alpenglow(self):
        await self.read_200("--alpenglow")


if __name__ == "__main__":
    result = unittest.main(exit=False, verbosity=2).result
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - failed} passed, {failed} failed")
    sys.exit(failed > 0)
