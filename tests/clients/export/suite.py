"""`sundog export` into a real PostgreSQL, a real NATS and Parquet files, while exporter, node and database are killed in turn."""

import asyncio
import contextlib
import glob
import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path

import duckdb
import nats

PROGRAM = os.environ["SUNDOG_PROGRAM"]
SERVERS = os.pathsep.join([os.environ["PATH"], "/usr/sbin", *glob.glob("/usr/lib/postgresql/*/bin")])
PATIENCE_S = 180
KEYS = {"blocks": "slot, blockhash", "transactions": "slot, index, signature", "account_writes": "slot, address, lamports"}
ending = contextlib.ExitStack()


def until(what, probe):
    deadline, last = time.monotonic() + PATIENCE_S, None
    while time.monotonic() < deadline:
        try:
            if last := probe():
                return last
        except (OSError, subprocess.CalledProcessError, nats.errors.Error) as error:
            last = error
        time.sleep(0.2)
    raise AssertionError(f"not within {PATIENCE_S} s: {what} ({last})")


def tool(name):
    return shutil.which(name, path=SERVERS) or exit(f"there is no {name}; install postgresql and nats-server")


class Process:
    def __init__(self, *command, **options):
        self.start = lambda: subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, **options)
        self.process = self.start()
        ending.callback(self.stop)

    def stop(self):
        self.process.terminate()
        return self.process.wait()

    def kill_and_start(self):
        assert self.process.poll() is None, f"{self.process.args} ended by itself"
        self.process.kill()
        self.process.wait()
        self.process = self.start()


class Postgres:
    def __init__(self, folder):
        # It refuses to run as root.
        options = {"user": "nobody" if os.geteuid() == 0 else None, "cwd": folder, "stderr": subprocess.DEVNULL}
        subprocess.run([tool("initdb"), "--no-sync", "-U", "test", "data"], check=True, stdout=subprocess.DEVNULL, **options)
        self.server = Process(tool("postgres"), "-D", "data", "-k", folder, "-h", "", **options)
        self.url = f"postgres://test@/postgres?host={folder}"
        self.wait()

    def wait(self):
        def answers():
            # It does not start while a child of the killed one is left.
            if self.server.process.poll() is not None:
                self.server.process = self.server.start()
            return self.query("SELECT 1")

        until("PostgreSQL answers", answers)

    def query(self, select):
        command = [tool("psql"), self.url, "-XAtc", f"SELECT coalesce(json_agg(found), '[]') FROM ({select}) found"]
        return [tuple(row.values()) for row in json.loads(subprocess.check_output(command, stderr=subprocess.DEVNULL))]

    def slot(self):
        return self.query("SELECT slot FROM sundog.cursor")[0][0] or 0

    def rows(self):
        return {table: self.query(f"SELECT {key} FROM sundog.{table}") for table, key in KEYS.items()}


class Nats:
    def __init__(self, folder):
        # It stays bound, so that nobody else gets the port while the server is down.
        holder = ending.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        port = str(holder.getsockname()[1])
        flags = ["-js", "-sd", folder, "-a", "127.0.0.1", "-p", port, "--user", "test", "--pass", "word"]
        self.server = Process(tool("nats-server"), *flags, stderr=subprocess.DEVNULL)
        self.url = f"nats://test:word@127.0.0.1:{port}"
        self.wait()

    def wait(self):
        until("NATS answers", lambda: self.ask(lambda stream: stream.account_info()))

    def ask(self, question):
        async def keep_quiet(_error):
            pass

        async def asked():
            async with await nats.connect(self.url, allow_reconnect=False, error_cb=keep_quiet) as client:
                return await question(client.jetstream(timeout=PATIENCE_S))

        return asyncio.run(asked())

    def slot(self):
        return json.loads(self.ask(lambda stream: stream.get_last_msg("SUNDOG", "sundog.blocks")).data)["slot"]

    def rows(self):
        async def read(stream):
            rows, left = {table: [] for table in KEYS}, (await stream.stream_info("SUNDOG")).state.messages
            reader = await stream.subscribe("sundog.>", ordered_consumer=True)
            for _ in range(left):
                message = await reader.next_msg(PATIENCE_S)
                table, row = message.subject.removeprefix("sundog."), json.loads(message.data)
                rows[table].append(tuple(row[column] for column in KEYS[table].split(", ")))
            return rows

        return self.ask(read)


class Parquet:
    def __init__(self, folder):
        self.url = f"{folder}/parquet files"

    def rows(self):
        return {table: duckdb.sql(f"SELECT {key} FROM '{self.url}/slots-*/{table}.parquet'").fetchall() for table, key in KEYS.items()}


class Localnet:
    def __init__(self, folder, stakes):
        self.folder = folder
        Process(PROGRAM, "localnet", "--dir", folder, "--rpc-port", "0", "--fast", "--stakes", stakes, "--faults")
        self.nodes = until("the localnet runs", lambda: json.loads((folder / "cluster.json").read_text())["nodes"])
        until("it finalizes", lambda: self.call("getSlot"))

    def call(self, method, *params):
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
        with urllib.request.urlopen(self.nodes[0]["rpc"], body) as answer:
            return json.load(answer)["result"]

    def order(self, words):
        subprocess.run([PROGRAM, "localnet", "--dir", self.folder, *words.split()], check=True, stdout=subprocess.DEVNULL)

    def export(self, url, *flags):
        return [PROGRAM, "export", url, "--url", self.nodes[-1]["grpc"], *flags]


def break_each_in_turn(localnet, servers, exporters):
    def goes_on(after):
        slot = localnet.call("getSlot") + 4
        until(f"the export goes on after {after}", lambda: all(server.slot() >= slot for server in servers))

    localnet.order("flood --rate 200")
    goes_on("the start")
    # The node that is exported from builds a fork, which loses.
    localnet.order("partition 0 1")
    parted = localnet.call("getSlot")
    until("the other goes on", lambda: localnet.call("getSlot") > parted + 24)
    localnet.order("heal")
    localnet.order("flood --rate 200")
    for _ in range(2):
        for exporter in exporters:
            exporter.kill_and_start()
        goes_on("a kill of the exporter")
        localnet.order("kill 1")
        localnet.order("restart 1")
        goes_on("a kill of the node")
        for server in servers:
            server.server.kill_and_start()
            server.wait()
        goes_on("a kill of the database")
    localnet.order("heal")
    assert [exporter.stop() for exporter in exporters] == [0] * len(exporters)


def compare(localnet, destinations):
    """Exports the rest, and holds all rows against the JSON-RPC of the other node."""
    last = localnet.call("getSlot") + 40
    for destination in destinations:
        subprocess.run(localnet.export(destination.url, "--to-slot", str(last)), check=True, timeout=PATIENCE_S)
    until("the other node is as far", lambda: localnet.call("getSlot") >= last)
    blocks = {slot: localnet.call("getBlock", slot, {"transactionDetails": "signatures"}) for slot in localnet.call("getBlocks", 0, last)}
    signatures = [(slot, *numbered) for slot, block in blocks.items() for numbered in enumerate(block["signatures"])]
    found = [{table: sorted(rows) for table, rows in destination.rows().items()} for destination in destinations]
    for destination, rows in zip(destinations, found):
        name = type(destination).__name__
        assert rows["blocks"] == [(slot, block["blockhash"]) for slot, block in blocks.items()], name
        assert rows["transactions"] == signatures, name
        assert rows["account_writes"] == found[0]["account_writes"], name
        print(name, {table: len(each) for table, each in rows.items()}, f"in {last} slots: none lost, none twice")
    assert destinations[0].query("SELECT sum(account_writes) FROM sundog.blocks") == [(len(found[0]["account_writes"]),)]


def main():
    folder = Path(ending.enter_context(tempfile.TemporaryDirectory(prefix="sundog-export-")))
    if os.geteuid() == 0:
        shutil.chown(folder, "nobody")
    destinations = [Postgres(folder), Nats(folder), Parquet(folder)]
    localnet, payee = Localnet(folder / "net", "750,250"), "US517G5965aydkZ46HS38QLi7UQiSojurfbQfKCELFy"
    signature = localnet.call("requestAirdrop", payee, 7_000_000)
    # Each server has two exporters, as when one is started before the other has ended.
    exporters = [Process(*localnet.export(each.url), stderr=subprocess.DEVNULL) for each in destinations + destinations[:2]]
    break_each_in_turn(localnet, destinations[:2], exporters)
    compare(localnet, destinations)
    assert destinations[0].query(f"SELECT lamports, signature FROM sundog.accounts WHERE address = '{payee}'") == [(7_000_000, signature)]

    subprocess.run(localnet.export(folder / "short", "--to-slot", "12"), check=True, timeout=PATIENCE_S)
    other = subprocess.run(Localnet(folder / "other", "1").export(folder / "short"), capture_output=True, text=True, timeout=PATIENCE_S)
    assert other.returncode == 1 and "another chain" in other.stderr, other.stderr
    print(f"{len(destinations)} passed, 0 failed")


with ending:
    main()
