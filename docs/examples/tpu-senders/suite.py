"""Follows the senders' guide: with regions and a dead leader, the report tells the two senders apart."""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

SUNDOG = os.environ.get("SUNDOG_PROGRAM", "sundog")
# A transaction is decided within about 20 slots, unless the machine is busy.
SETTLE_SECONDS = 120


def sundog(directory: str, line: str) -> str:
    return subprocess.check_output([SUNDOG, *line.split(), "--dir", directory], text=True)


def settled_rows(directory: str, senders: list[str]) -> list[Any]:
    """Each sender's row, once none of its transactions is pending. A sender that reached no node has none."""
    deadline = time.monotonic() + SETTLE_SECONDS
    while True:
        report = json.loads(sundog(directory, "gulfstream --json"))["senders"]
        by_address = {row["address"]: row for row in report["rows"]}
        rows = [by_address.get(sender) for sender in senders]
        if all(row is None or row["pending"] == 0 for row in rows):
            return rows
        assert time.monotonic() < deadline, f"transactions are still pending: {rows}"
        time.sleep(1)


def check(directory: str) -> None:
    sundog(directory, "localnet start --rpc-port 0 --tpu-rules agave --stakes 4,3,2,1 --regions")
    sundog(directory, "localnet client bot --region london")
    sundog(directory, "localnet kill 2")

    url = json.loads(Path(directory, "cluster.json").read_text())["clients"][0]["nodes"][0]["rpc"]
    output = subprocess.check_output([sys.executable, "-B", "senders.py", url], text=True, timeout=300)
    sent = {name: (int(count), address) for name, count, address in re.findall(r"(\w+) sent (\d+) as (\w+)", output)}
    stale, tracking = settled_rows(directory, [sent["stale"][1], sent["tracking"][1]])
    print(output, sundog(directory, "gulfstream"), sep="\n")

    assert tracking["landed"] >= 0.8 * sent["tracking"][0], tracking
    for row in filter(None, [stale, tracking]):
        assert row["received"] == row["landed"] + sum(loss["transactions"] for loss in row["losses"]), row
    has_landed_fewer = stale is None or stale["landed"] < tracking["landed"]
    assert has_landed_fewer or stale["latency_slots"]["mean"] > tracking["latency_slots"]["mean"]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        try:
            check(folder)
        finally:
            subprocess.run([SUNDOG, "localnet", "stop", "--dir", folder], check=False)
    print("1 passed, 0 failed")
