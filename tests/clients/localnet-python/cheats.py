"""The cheatcodes, snapshots, saves and forks of the Python package."""

import base64
import json
import shutil
import struct
import tempfile
import time
import unittest
import urllib.request
from pathlib import Path
from typing import Any

from sundog_localnet import Account, Localnet, LocalnetError

SOL = 1_000_000_000
U64_MAX = 2**64 - 1
# The smallest integer that a float cannot hold.
INEXACT = 2**53 + 1
YEAR_S = 365 * 24 * 3600
CLOCK = "SysvarC1ock11111111111111111111111111111111"
TOKEN_2022 = "TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb"
ALICE, BOB, MINT, PROGRAM = (letter + "2" * 43 for letter in "ABDE")


def call(localnet: Localnet, method: str, *params: object) -> Any:
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
    request = urllib.request.Request(localnet.nodes[0].rpc, body, {"content-type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as response:
        reply = json.load(response)
    assert "error" not in reply, reply
    return reply["result"]["value"]


def parsed(localnet: Localnet, address: str) -> Any:
    return call(localnet, "getAccountInfo", address, {"encoding": "jsonParsed"})["data"]["parsed"]["info"]


class Cheats(unittest.TestCase):
    def setUp(self) -> None:
        self.file = Path(tempfile.mkdtemp(prefix="sundog-cheats-"), "accounts.json")
        self.addCleanup(shutil.rmtree, self.file.parent)
        self.localnet = self.start(cheatcodes=True)

    def start(self, **options: Any) -> Localnet:
        # Every cheat waits for 32 slots, so they are short.
        localnet = Localnet(validators=1, flags=["--slot-ms", "50"], **options)
        self.addCleanup(localnet.stop)
        return localnet

    def test_an_account_keeps_its_bytes_and_every_digit_also_through_a_snapshot_file(self) -> None:
        account = Account(lamports=INEXACT, data=b"\x00\xff", owner=BOB, executable=False, rent_epoch=U64_MAX)
        self.localnet.set_account(ALICE, **vars(account))
        self.assertEqual(self.localnet.export_snapshot(file=self.file)[ALICE], account)
        self.assertNotIn(ALICE, self.localnet.export_snapshot(exclude_accounts=[ALICE]))
        self.assertEqual(self.start(cheatcodes=True, snapshot=self.file).export_snapshot()[ALICE], account)
        self.localnet.reset_account(BOB, include_owned_accounts=True)
        self.assertEqual(call(self.localnet, "getBalance", ALICE), 0)

    def test_a_token_account_takes_the_largest_amount_and_none_removes_its_delegate(self) -> None:
        def change(**fields: Any) -> tuple[int, ...]:
            """Returns the amount, whether there is a delegate, the state, and the delegated amount."""
            self.localnet.set_token_account(ALICE, MINT, token_program=TOKEN_2022, **fields)
            query = (ALICE, {"programId": TOKEN_2022}, {"encoding": "base64"})
            [found] = call(self.localnet, "getTokenAccountsByOwner", *query)
            return struct.unpack_from("<64xQI32xB12xQ", base64.b64decode(found["account"]["data"][0]))

        self.assertEqual(change(amount=U64_MAX, delegate=BOB, delegated_amount=INEXACT), (U64_MAX, 1, 1, INEXACT))
        self.assertEqual(change(state="frozen"), (U64_MAX, 1, 2, INEXACT))
        self.assertEqual(change(delegate=None, delegated_amount=0), (U64_MAX, 0, 2, 0))

    def test_a_program_is_written_in_parts_and_made_immutable(self) -> None:
        self.localnet.write_program(PROGRAM, b"\x7fELF", authority=BOB)
        program_data = parsed(self.localnet, PROGRAM)["programData"]
        self.localnet.write_program(PROGRAM, bytearray(b"\x02\x01"), offset=4, authority=BOB)
        info = parsed(self.localnet, program_data)
        self.assertEqual((info["authority"], base64.b64decode(info["data"][0])), (BOB, b"\x7fELF\x02\x01"))
        self.localnet.set_program_authority(PROGRAM, None)
        self.assertIsNone(parsed(self.localnet, program_data)["authority"])

    def test_the_clock_pauses_and_moves_only_forward(self) -> None:
        timestamp = int(time.time()) + YEAR_S
        self.localnet.pause_clock()
        epoch = self.localnet.time_travel(timestamp_ms=timestamp * 1000).epoch
        self.assertEqual(parsed(self.localnet, CLOCK)["unixTimestamp"], timestamp)
        self.localnet.resume_clock()
        self.assertEqual(self.localnet.time_travel(epoch=epoch + 9).epoch, epoch + 9)
        with self.assertRaisesRegex(LocalnetError, "Cannot travel to past slot"):
            self.localnet.time_travel(slot=5)

    def test_bad_arguments_and_a_missing_option_are_refused_with_the_reason(self) -> None:
        with self.assertRaisesRegex(LocalnetError, "Invalid pubkey 'x'"):
            self.localnet.set_account("x", lamports=1)
        with self.assertRaisesRegex(LocalnetError, "Invalid params"):
            self.localnet.set_account(ALICE, lamports=1e9)
        with self.assertRaisesRegex(TypeError, "bytes-like"):
            self.localnet.set_account(ALICE, data="00ff")
        with self.assertRaisesRegex(LocalnetError, "cheatcodes"):
            self.start().pause_clock()

    def test_restore_undoes_what_happened_since_save_on_the_same_ports(self) -> None:
        nodes = self.localnet.nodes
        self.localnet.set_account(ALICE, lamports=SOL)
        self.localnet.save("funded")
        self.localnet.set_account(ALICE, lamports=2 * SOL)
        self.localnet.restore("funded")
        self.assertEqual(self.localnet.nodes, nodes)
        self.assertEqual(call(self.localnet, "getBalance", ALICE), SOL)

    def test_a_fork_reads_the_accounts_of_its_source_and_of_its_cache_once_the_source_is_gone(self) -> None:
        self.localnet.set_account(ALICE, lamports=SOL)
        options = {"fork": self.localnet.nodes[0].rpc, "fork_cache": self.file}
        with self.start(**options) as online:
            self.assertEqual(call(online, "getBalance", ALICE), SOL)
        # A killed node's ports stay reserved, so no other localnet can answer in its place.
        self.localnet.kill(0)
        self.assertEqual(call(self.start(**options), "getBalance", ALICE), SOL)
