"""Reads confirmed blocks during each step, as an indexer does: what a node has once confirmed, it never denies."""

import contextlib
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

from failure import require
from localnet import CONFIRMED

RULE = "confirmed stays confirmed"
# A node can change forks within milliseconds.
POLL_S = 0.02
# How many of each node's newest blocks are remembered. They reach below its root.
BLOCKS_MAX = 40


class Indexer:
    def __init__(self):
        self.blockhashes = defaultdict(dict)

    def forget(self):
        self.blockhashes.clear()

    def read(self, node):
        seen = self.blockhashes[node.name]
        tip = node.slot()
        newest = max(seen, default=tip)
        require(tip >= newest, RULE, f"{node.name} went back from slot {newest} to {tip}")

        listed = node.call("getBlocks", min(seen, default=tip), tip, CONFIRMED)
        if missing := {tip, *seen} - set(listed):
            first = node.call("getFirstAvailableBlock")
            require(max(missing) < first <= tip, RULE, f"getBlocks of {node.name} lacks {sorted(missing)}")
            seen.clear()

        if tip not in seen:
            if seen:
                require(node.blockhash(newest) == seen[newest], RULE, f"{node.name} replaced block {newest}")
            seen[tip] = node.blockhash(tip)
        if len(seen) > BLOCKS_MAX:
            del seen[min(seen)]

    @contextlib.contextmanager
    def watching(self, nodes):
        done = threading.Event()

        def poll():
            while not done.wait(POLL_S):
                for node in nodes:
                    self.read(node)

        with ThreadPoolExecutor(1) as pool:
            polling = pool.submit(poll)
            try:
                yield
            finally:
                done.set()
            polling.result()
