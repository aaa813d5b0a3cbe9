"""Checks that the localnet's tools work through `sundog console` on a distant host, and measures what it costs."""

import contextlib
import fcntl
import glob
import http.client
import json
import os
import pty
import re
import struct
import termios
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from cluster import PROGRAM, Cluster, Unanswered, call, request, require, slot
from network import address, round_trip_ms

# In America, so that every other continent and the entrypoint are far away.
HOST = 1
DASHBOARD_PORT = 8901
# Seconds by which hosts' wall clocks are ahead. Gossip drops values that are more than 15 s off.
CLOCKS = {2: 3, 3: -4, 4: 2}
# An estimated offset is wrong by half of the time that a probe waits for a core in one direction.
CLOCK_ERROR_MS = 40
# How often the dashboard's page asks for notes.
PAGE_TICK_SECONDS = 0.2
# The share of a core that a console may use to follow this many nodes.
BUDGET_CORES, BUDGET_NODES = 0.1, 20


def skew_clocks(cluster: Cluster) -> dict[int, int]:
    """Sets the wall clocks of hosts that have not started yet, and returns their offsets in seconds."""
    libraries = [path for lib in ("lib/*", "lib*") for path in glob.glob(f"/usr/{lib}/faketime/libfaketimeMT.so.1")]
    if not libraries:
        print("SKIPPED: clocks that differ, because libfaketime is not installed")
        return {}
    clocks = {host: seconds for host, seconds in CLOCKS.items() if host in cluster.hosts}
    for host, seconds in clocks.items():
        cluster.environments[host] = {
            "LD_PRELOAD": libraries[0],
            "FAKETIME": f"{seconds:+}",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        }
    return clocks


def counter(host: int, name: str) -> int:
    found = re.search(rf"^sundog_{re.escape(name)} (\d+)$", request(host, 8902, "/metrics"), re.MULTILINE)
    require(found, f"host {host} has no metric {name}")
    return int(found[1]) if found else 0


def minority(cluster: Cluster) -> list[int]:
    """As much of Asia as the others can do without."""
    return list(cluster.hosts[2::3][: (len(cluster.hosts) - 1) // 3])


class Console:
    """A console that is given one entrypoint. It is ready once it has found every host."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        began = time.monotonic()
        flags = [f"--entrypoint={address(0)}:8000", f"--dashboard-port={DASHBOARD_PORT}"]
        flags += ["--operator-key=operator.json", "--faucet=faucet.json"]
        self.process = cluster.spawn(HOST, "console", "console", *flags)
        self.wait("the console lists every host under its number", self.lists_all)
        print(f"the console finds {len(cluster.hosts)} hosts in {time.monotonic() - began:.0f} s")

    def wait(self, what: str, holds: Callable[[], object]) -> None:
        def holds_and_runs() -> object:
            if self.process.poll() is not None:
                log = (self.cluster.directory / "console.log").read_text()
                require(False, f"the console ended with {self.process.returncode}:\n{log[-1500:]}")
            return holds()

        self.cluster.wait(what, holds_and_runs)

    def nodes(self) -> list[dict[str, Any]]:
        try:
            return list(json.loads((self.cluster.directory / "localnet/cluster.json").read_text())["nodes"])
        except FileNotFoundError as error:
            raise Unanswered("the console has written no cluster.json") from error

    def lists_all(self) -> bool:
        listed = [node["identity"] for node in self.nodes() if "ended" not in node and node["stake"] > 0]
        return listed == self.cluster.identities

    def run(self, line: str) -> str:
        """Runs a command on the console's host, in its directory."""
        with self.cluster.network.on(HOST):
            return self.cluster.sundog(*line.split())

    def status(self) -> Any:
        return json.loads(self.run("status --json --measure 1"))

    def page(self, path: str, order: object = None, token: str = "") -> tuple[int, str]:
        body = None if order is None else json.dumps(order)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", DASHBOARD_PORT, timeout=20)) as connection:
            with self.cluster.network.on(HOST):
                connection.connect()
            connection.request("POST" if body else "GET", path, body, {"X-Sundog-Token": token})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def watch(self, path: str) -> Any:
        status, text = self.page(f"/watch/{path}")
        require(status == 200, f"the dashboard answers /watch/{path} with {status}: {text}")
        return json.loads(text)

    def partition(self, hosts: list[int]) -> None:
        self.run(f"localnet partition {','.join(map(str, hosts))}")


def read_notes(fetch: Callable[[int], Any], start: int) -> tuple[list[Any], Any]:
    """The notes from number `start` on, and the last batch of them."""
    notes = []
    while True:
        batch = fetch(start)
        notes += batch["notes"]
        start = batch["next"]
        if not batch["more"]:
            return notes, batch


def status_names_hosts_and_clocks(console: Console, clocks: dict[int, int]) -> None:
    def offsets_are_known() -> bool:
        errors = [node["host"]["clock_offset_ms"] - 1000 * clocks.get(n, 0) for n, node in enumerate(console.status())]
        if max(map(abs, errors)) > CLOCK_ERROR_MS / 2:
            raise Unanswered(f"the estimates are wrong by {errors} ms")
        return True

    # The first probe also opens a connection, so its way there is longer than its way back.
    console.wait("the console knows every clock", offsets_are_known)
    text = console.run("status --measure 1")
    for host in console.cluster.hosts:
        require(re.search(rf"^node-{host} \(host-{host}\) +1000 +ok ", text, re.M), f"host {host} is not ok:\n{text}")
    named = dict(re.findall(r"^node-(\d+) has a clock that is off by ([+-]\d+) ms", text, re.M))
    seconds = {int(host): round(int(ms) / 1000) for host, ms in named.items()}
    require(seconds == clocks, f"status should name the clocks {clocks}:\n{text}")
    print(f"status lists every host, and these clocks, in ms: {named}")


def a_trace_is_in_causal_order(console: Console, entry: int) -> Any:
    """No step precedes its cause, and nothing crosses an ocean faster than the network carries it."""
    began_ms = time.time() * 1000
    trace = json.loads(console.run(f"trace --node {entry} --until confirmed --json"))
    ended_ms = time.time() * 1000
    require(not trace["silent"], f"the trace lacks {trace['silent']}")

    def step(words: str) -> int:
        times = [step["at"] for step in trace["steps"] if words in step["text"]]
        require(times, f"the trace has no step with `{words}`: {trace['steps']}")
        return int(times[-1])

    def follows(what: str, effect_ms: float, cause_ms: float, delay_ms: float = 0) -> None:
        took = effect_ms - cause_ms
        require(took >= delay_ms - CLOCK_ERROR_MS, f"{what} after {took:.0f} ms, but needs {delay_ms:.0f} ms")

    for timed in (step for step in trace["steps"] if step["at"] is not None):
        follows(f"the command starts, and `{timed['text']}`", timed["at"], began_ms)
        follows(f"`{timed['text']}`, and the command ends", ended_ms, timed["at"])

    hosts = {node["node"]: int(node["name"].removeprefix("node-")) for node in trace["nodes"]}
    all_blocks = [(hosts[node["node"]], block) for node in trace["nodes"] for block in node["blocks"]]
    blocks = {host: block for host, block in all_blocks if block["slot"] == trace["slot"]}
    leader = hosts[next(iter(blocks.values()))["leader"]]

    def way_ms(a: int, b: int) -> float:
        return 0 if a == b else round_trip_ms(a, b) / 2

    received, confirmed = step("received it over RPC"), step(f"slot {trace['slot']} is confirmed")
    executed = step(f"executed it in slot {trace['slot']}")
    broadcast = step(f"of slot {trace['slot']}, in the block's")
    follows("the leader executes it", executed, received, way_ms(entry, leader))
    follows("the leader broadcasts it", broadcast, executed)
    follows("it is confirmed", confirmed, broadcast)

    votes = [(host, vote) for host, block in blocks.items() for vote in block["consensus"]["votes"]]
    cast = {host: vote["at"] for host, vote in votes if vote["route"] == "own"}
    require(3 * len(cast) > 2 * len(hosts), f"the trace has only the votes of {sorted(cast)}")
    for host, at in cast.items():
        arrived = blocks[host]["turbine"]["at"]
        follows(f"the shred of host {leader} reaches host {host}", arrived, broadcast, way_ms(leader, host))
        follows(f"host {host} votes", at, arrived)
    for host, vote in votes:
        if (voter := hosts[vote["voter"]]) in cast:
            follows(f"the vote of host {voter} reaches host {host}", vote["at"], cast[voter], way_ms(voter, host))

    times = f"executed {executed - received}, broadcast {broadcast - received}, confirmed {confirmed - received} ms"
    print(f"a trace from host {entry} to the leader {leader} is in causal order: {times}")
    return trace


def the_views_answer(console: Console, trace: Any) -> None:
    last, at, signature = console.cluster.hosts[-1], trace["slot"], trace["signature"]
    views = {
        f"explain {signature}": "succeeded",
        "gulfstream": "leader",
        f"poh {at}": f"lot {at}",
        f"turbine {at}": f"node-{last}",
        f"tower --node {last}": "lockout",
        f"forks --node {last}": "root",
        f"ledger shreds {at}": f"slot {at}",
        "gossip": f"{address(last)}:8000",
        "monitor": console.cluster.identities[last],
    }
    for line, words in views.items():
        text = console.run(line)
        require(words in text, f"`sundog {line}` does not say `{words}`:\n{text}")

    wallet = console.cluster.keygen("console-wallet")
    console.run(f"airdrop 2 {wallet}")
    confirmed = {"commitment": "confirmed"}
    console.wait("the airdrop arrives", lambda: call(last, "getBalance", wallet, confirmed)["value"] == 2 * 10**9)
    print(f"these work: airdrop, {', '.join(line.split()[0] for line in views)}")


def the_dashboard_answers(console: Console, trace: Any) -> None:
    status, text = console.page("/")
    require(status == 200 and "<title>" in text, f"the dashboard answers with {status}: {text[:200]}")

    def newest_states_are_recent() -> bool:
        notes, batch = read_notes(lambda start: console.watch(f"notes/{start}"), 0)
        newest = {note["node"]: note["at"] for note in notes if "state" in note["what"]}
        ages = [time.time() * 1000 - newest.get(member["id"], 0) for member in batch["about"]["members"]]
        # A clock that was not allowed for would put a node's notes seconds into the future or the past.
        return len(ages) == len(console.cluster.hosts) and all(-CLOCK_ERROR_MS <= age < 2000 for age in ages)

    console.wait("the dashboard has a recent state of every host", newest_states_are_recent)
    for path in (f"trace/{trace['signature']}", f"shreds/{trace['slot']}", f"explore/block/{trace['slot']}"):
        require(console.watch(path), f"no node answers /watch/{path}")
    diagnosis = console.watch("diagnosis")
    require(diagnosis["state"] != "halted", f"the dashboard's diagnosis is {diagnosis}")

    token = console.run("localnet dashboard").rpartition("#token=")[2]
    status, text = console.page("/watch/act", {"verb": "transfer"})
    require(status == 403, f"the dashboard answers a command without its token with {status}: {text}")
    status, text = console.page("/watch/act", {"verb": "transfer"}, token)
    require(status == 200 and json.loads(text)["ok"], f"the dashboard sends no transfer: {text}")
    print("the dashboard serves its page, every host's notes, a trace and a block, and sends a transfer")


def voters_heard(cluster: Cluster, after: int, slots: int) -> dict[int, set[int]]:
    """Whose votes for slots beyond `after` each host hears in the next `slots`, by its own account."""

    def notes(host: int, start: int) -> tuple[list[Any], Any]:
        return read_notes(lambda start: json.loads(request(host, 8902, f"/watch/notes/{start}")), start)

    starts = {host: notes(host, 0)[1]["next"] for host in cluster.hosts}
    time.sleep(slots * cluster.slot_ms / 1000)
    heard = {}
    for host, start in starts.items():
        new, batch = notes(host, start)
        identities = {member["id"]: member["identity"] for member in batch["about"]["members"]}
        votes = [note["what"]["vote"] for note in new if "vote" in note["what"]]
        voters = {identities[vote["voter"]] for vote in votes if vote["block"][0] > after}
        heard[host] = set(map(cluster.identities.index, voters))
    return heard


def a_partition_holds_and_heals(console: Console) -> None:
    cluster, few = console.cluster, minority(console.cluster)
    many = [host for host in cluster.hosts if host not in few]
    console.partition(few)
    # Later blocks were made after the last packet had crossed. Votes for earlier ones still spread within each side.
    tip = max(slot(host, "processed") for host in cluster.hosts) + 4
    console.wait("the majority confirms alone", lambda: slot(0, "confirmed") > tip)

    # The console gossips with both sides, so votes would cross if it relayed them.
    heard = voters_heard(cluster, tip, 12)
    for host, voters in heard.items():
        across = voters - set(few if host in few else many)
        require(not across, f"host {host} hears the votes of {sorted(across)} across the partition")
    require(heard[0] >= set(many) - {0}, f"host 0 hears only {sorted(heard[0])} on its own side")
    for host in few:
        require(slot(host, "confirmed") <= tip, f"host {host} confirms blocks although it is cut off")
    require(console.lists_all(), f"the console has lost a side of the partition: {console.nodes()}")
    causes = console.status()[0]["cluster"]["causes"]
    require(any(cause["cause"] == "partition" for cause in causes), f"status names no partition: {causes}")

    tip, began = slot(0, "processed"), time.monotonic()
    console.run("localnet heal")
    cluster.reach(tip + 1, "confirmed")
    print(f"no vote crosses a partition of {few}; all confirm again {time.monotonic() - began:.1f} s after `heal`")


def a_fault_is_counted(console: Console, fault: str, culprit: int, metric: str) -> None:
    """Waits until the fault has raised a counter on every other host."""
    before = {host: counter(host, metric) for host in console.cluster.hosts if host != culprit}
    console.run(f"localnet {fault}")
    for host, count in before.items():
        console.wait(f"host {host} counts {metric}", lambda host=host, count=count: counter(host, metric) > count)
    console.run("localnet heal")
    print(f"`{fault}` raises {metric} on the other {len(before)} hosts")


def byzantine_faults_arrive(console: Console) -> None:
    cluster = console.cluster
    a_fault_is_counted(console, "flood gossip --from 2 --rate 200", 2, 'gossip_dropped_total{reason="unproven"}')

    leader = cluster.identities.index(call(0, "getSlotLeaders", slot(0, "processed") + 12, 1)[0])
    # With the second block at only one host, the first is still confirmed.
    fault = f"equivocate {leader} --to {(leader + 1) % len(cluster.hosts)}"
    a_fault_is_counted(console, fault, leader, 'turbine_duplicates_total{what="slots"}')
    cluster.reach(slot(0, "processed") + 4, "confirmed")


def the_tools_work(console: Console, clocks: dict[int, int]) -> None:
    status_names_hosts_and_clocks(console, clocks)
    if not minority(console.cluster):
        print("SKIPPED: the console's other tools, because three hosts halt if one is cut off")
        return
    # One clock is ahead and one behind, so either sign of a missing correction breaks the order.
    a_trace_is_in_causal_order(console, 2)
    trace = a_trace_is_in_causal_order(console, 3)
    the_dashboard_answers(console, trace)
    the_views_answer(console, trace)
    print(console.run("scenario run sent-twice --on cluster").splitlines()[-1])
    a_partition_holds_and_heals(console)
    byzantine_faults_arrive(console)


def a_killed_host_is_down(console: Console, host: int) -> None:
    console.wait(f"the console lists host {host} as down", lambda: "ended" in console.nodes()[host])
    text = console.run("status --measure 1")
    require(f"node-{host} is down" in text, f"status does not say that host {host} is down:\n{text}")


def a_restarted_host_is_followed(console: Console, host: int) -> None:
    console.wait(f"the console lists host {host} again", console.lists_all)
    console.wait(f"status says that host {host} is ok", lambda: console.status()[host]["health"] == "ok")
    blocked = 'faults_total{what="blocked"}'
    console.run(f"localnet link {host} 0 --block --one-way")
    console.wait(f"host {host} obeys the console again", lambda: counter(host, blocked) > 0)
    console.run("localnet heal")
    print(f"the console listed host {host} as down, and follows and commands it again")


@contextlib.contextmanager
def nobody(_: Console) -> Iterator[Callable[[], None]]:
    # The console goes on asking quickly for three seconds after its last reader.
    time.sleep(4)
    yield lambda: None


@contextlib.contextmanager
def dashboard(console: Console) -> Iterator[Callable[[], None]]:
    """Asks for notes and a diagnosis as the page does."""
    start = 0

    def follow() -> None:
        nonlocal start
        start = read_notes(lambda start: console.watch(f"notes/{start}"), start)[1]["next"]
        console.watch("diagnosis")

    follow()
    yield follow


@contextlib.contextmanager
def monitor(console: Console) -> Iterator[Callable[[], None]]:
    """Runs `sundog monitor` in a terminal."""
    screen, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", 50, 160, 0, 0))
    os.set_blocking(screen, False)
    environment = {name: value for name, value in os.environ.items() if name != "CI"} | {"TERM": "xterm"}
    options = {"cwd": console.cluster.directory, "env": environment, "stdin": terminal, "stdout": terminal}
    # Unless it is in the foreground of its controlling terminal, it prints once and exits.
    process = console.cluster.network.start(HOST, ["setsid", "--ctty", PROGRAM, "monitor"], **options)

    def drain() -> None:
        require(process.poll() is None, f"`sundog monitor` ended with {process.returncode}")
        with contextlib.suppress(BlockingIOError):
            while os.read(screen, 65536):
                pass

    try:
        yield drain
    finally:
        process.kill()
        process.wait()
        os.close(screen)
        os.close(terminal)


def measure_cost(console: Console, slots: int) -> None:
    cluster, shares = console.cluster, []

    def stat() -> list[str]:
        return Path(f"/proc/{console.process.pid}/stat").read_text().rpartition(")")[2].split()

    def processor_seconds() -> float:
        return sum(map(int, stat()[11:13])) / os.sysconf("SC_CLK_TCK")

    def measure(watcher: Callable[[Console], contextlib.AbstractContextManager[Callable[[], None]]], when: str) -> None:
        with watcher(console) as tick:
            first, began, before = slot(0, "confirmed"), time.monotonic(), processor_seconds()
            while time.monotonic() - began < slots * cluster.slot_ms / 1000:
                tick()
                time.sleep(PAGE_TICK_SECONDS)
            used, seconds = processor_seconds() - before, time.monotonic() - began
        passed = slot(0, "confirmed") - first
        # A halted cluster has little to report, which would flatter the console.
        require(passed > 0 and console.lists_all(), f"the cluster or the console stalled {when}")
        shares.append(used / seconds)
        print(f"  {when}: {used / seconds:.1%} of a core, in {passed} slots of {seconds / passed * 1000:.0f} ms")

    print(f"the console, which follows {len(cluster.hosts)} nodes:")
    measure(nobody, "unwatched")
    measure(dashboard, "with a dashboard")
    measure(monitor, "with `sundog monitor`")
    console.partition([cluster.hosts[-1]])
    measure(nobody, "unwatched, in a partition")
    measure(dashboard, "with a dashboard, in a partition")
    console.run("localnet heal")
    print(f"  memory: {int(stat()[21]) * os.sysconf('SC_PAGE_SIZE') / 1e6:.0f} MB")
    if len(cluster.hosts) <= BUDGET_NODES:
        require(max(shares) < BUDGET_CORES, f"the console should use under {BUDGET_CORES:.0%} of a core")
