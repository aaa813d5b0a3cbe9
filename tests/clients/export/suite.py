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
LIMITED_USERS = {"rows": ["sundog.>", "$JS.API.STREAM.INFO.SUNDOG", "$JS.API.STREAM.MSG.GET.SUNDOG"], "reader": ["$JS.API.>"]}
# A localnet of one node, and what the release exported from it. Its last exported block funds a 600 KB account with 2^53 + 1 lamports.
RELEASED = Path(__file__).resolve().parents[2] / "fixtures/released/d02fcc5/exports.tar.xz"
RELEASED_SLOT = 36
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


def reserve_port():
    # It stays bound, so that nobody else gets the port while the server is down.
    holder = ending.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return str(holder.getsockname()[1])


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
        # Each authority is self-signed. The server's certificate has its name only in the CN, as in PostgreSQL's manual.
        signed = "-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE"
        for file, subject in {"ca": "ca", "other": "other", "data/server": f"localhost {signed}", "client": f"bob {signed}"}.items():
            request = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {file}.key -out {file}.crt -subj /CN={subject}"
            subprocess.run([tool("openssl"), *request.split()], check=True, **options)
        rules = ["local all test trust", "hostssl all ann all scram-sha-256", "hostssl all bob all cert", "hostnossl all eve all scram-sha-256"]
        (folder / "data/pg_hba.conf").write_text("\n".join(rules))
        self.port = reserve_port()
        flags = ["-k", folder, "-h", "127.0.0.1", "-p", self.port, "--ssl=on", f"--ssl_ca_file={folder}/ca.crt"]
        self.server = Process(tool("postgres"), "-D", "data", *flags, **options)
        self.url = f"postgres://test@/postgres?host={folder}&port={self.port}"
        self.wait()

    def wait(self):
        def answers():
            # It does not start while a child of the killed one is left.
            if self.server.process.poll() is not None:
                self.server.process = self.server.start()
            return self.query("SELECT 1")

        until("PostgreSQL answers", answers)

    def execute(self, script):
        subprocess.run([tool("psql"), self.url, "-Xq", "-vON_ERROR_STOP=1"], input=script, text=True, check=True, stdout=subprocess.DEVNULL)

    def query(self, select):
        command = [tool("psql"), self.url, "-XAtc", f"SELECT coalesce(json_agg(found), '[]') FROM ({select}) found"]
        return [tuple(row.values()) for row in json.loads(subprocess.check_output(command, stderr=subprocess.DEVNULL))]

    def slot(self):
        return self.query("SELECT slot FROM sundog.cursor")[0][0] or 0

    def rows(self):
        return {table: self.query(f"SELECT {key} FROM sundog.{table}") for table, key in KEYS.items()}


class Nats:
    def __init__(self, folder, **config):
        self.port = reserve_port()
        login = {"user": "test", "password": "w@rd=="}
        file = folder / "nats.conf"
        users = [login, *({**login, "user": user, "permissions": {"publish": allowed}} for user, allowed in LIMITED_USERS.items())]
        file.write_text(json.dumps({"authorization": {"users": users}, **config}, indent=1))
        flags = ["-js", "-sd", folder, "-a", "127.0.0.1", "-p", self.port, "-c", file]
        self.server = Process(tool("nats-server"), *flags, stderr=subprocess.DEVNULL)
        self.login = {"servers": f"127.0.0.1:{self.port}", **login}
        self.url = f"nats://test:w%40rd=%3D@127.0.0.1:{self.port}"
        self.wait()

    def wait(self):
        until("NATS answers", lambda: self.ask(lambda stream: stream.account_info()))

    def ask(self, question):
        async def keep_quiet(_error):
            pass

        async def asked():
            async with await nats.connect(**self.login, allow_reconnect=False, error_cb=keep_quiet) as client:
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


def export(localnet, url, slot, *flags, error=None, **variables):
    """Exports up to a slot, and expects success or this error."""
    command = localnet.export(url, "--to-slot", str(slot), *flags)
    done = subprocess.run(command, env=variables, cwd=localnet.folder, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == (1 if error else 0) and (error or "") in done.stderr, (url, variables, done.stderr)
    assert "s3cret" not in done.stderr and not list(localnet.folder.glob("*s3cret*")), done.stderr


def messages(server):
    async def read(stream):
        state = (await stream.stream_info("SUNDOG")).state
        return [await stream.get_msg("SUNDOG", number) for number in range(state.first_seq, state.last_seq + 1)]

    return [(message.subject, message.data.decode()) for message in server.ask(read)]


def slots(published):
    return [json.loads(data)["slot"] for subject, data in published if subject == "sundog.blocks"]


def released_exports_resume_and_then_refuse_another_chain(folder, localnet, other, postgres, server):
    postgres.execute((folder / "postgres.sql").read_text())
    postgres.execute(rf"""
        UPDATE sundog.transactions SET logs = '["a\u0000b", "\\u0000"]' WHERE slot = {RELEASED_SLOT} AND NOT is_vote;
        CREATE ROLE eve LOGIN PASSWORD 's3cret' IN ROLE pg_read_all_data, pg_write_all_data""")
    recorded = json.loads((folder / "nats.json").read_text())

    async def restore_up_to_half_a_row(stream):
        await stream.add_stream(name="SUNDOG", subjects=["sundog.>"])
        for message in recorded:
            await stream.publish(message["subject"], message["data"].encode(), headers=message["headers"])
            if "Sundog-Piece" in message["headers"]:
                break

    server.ask(restore_up_to_half_a_row)
    # A role that does not own the tables resumes without migrating them.
    export(localnet, f"postgres://eve:s3cret@127.0.0.1:{postgres.port}/postgres", RELEASED_SLOT + 2, HOME=folder)
    last = RELEASED_SLOT + 8
    parquet = Parquet(folder)
    for destination in (postgres, server, parquet):
        export(other, destination.url, last, error="a different chain")
        export(localnet, destination.url, last)
        export(other, destination.url, 1, error=f"destination={localnet.call('getGenesisHash')}")
    blocks = localnet.call("getBlocks", 0, last)
    for destination in (postgres, parquet):
        assert sorted(slot for slot, _ in destination.rows()["blocks"]) == blocks
    assert postgres.query("SELECT logs::jsonb FROM sundog.transactions WHERE NOT is_vote") == [([r"a\x00b", r"\u0000"],)]
    published = messages(server)
    assert published[: len(recorded)] == [(message["subject"], message["data"]) for message in recorded]
    assert slots(published) == blocks


def postgres_follows_libpq(folder, localnet, postgres):
    postgres.execute("""
        CREATE ROLE ann LOGIN PASSWORD 's3cret:'; CREATE ROLE bob LOGIN IN ROLE ann;
        DROP SCHEMA sundog CASCADE; CREATE SCHEMA sundog; GRANT USAGE, CREATE ON SCHEMA sundog TO ann""")
    defaults = {"HOME": folder, "PGHOST": "localhost", "PGHOSTADDR": "127.0.0.1", "PGPORT": postgres.port, "PGUSER": "ann", "PGDATABASE": "postgres"}

    def connect(settings, **more):
        export(localnet, settings, 3, **{**defaults, **more})

    export(localnet, "user=ann", 3, "password=s3cret", error="put it in quotes", **defaults)
    connect("postgres://", PGPASSWORD="s3cret:")
    assert postgres.slot() == localnet.call("getBlocks", 0, 3)[-1]
    connect("password=s3cret", PGPASSWORD="s3cret:", error="password authentication failed")
    (folder / ".pgpass").write_text(f"\ufefflocalhost:{postgres.port}:*:ann:s3cret\\:\r\n*:*:*:*:wrong\r\n", "utf-8")
    (folder / ".pgpass").chmod(0o644)
    connect("postgres://", error="chmod 600")
    (folder / ".pgpass").chmod(0o600)
    connect("postgres://localhost?sslmode=require&channel_binding=require")
    connect(f"host=localhost,localhost hostaddr=127.0.0.1,127.0.0.1 port={reserve_port()},{postgres.port} sslmode=allow")
    connect("sslmode=disable", error="no encryption")
    connect("user=eve password=s3cret sslmode=require", error="no pg_hba.conf entry")
    connect("password=s3cret: sslmode=verify-full", error="sslrootcert=")
    connect("sslrootcert=system", SSL_CERT_FILE=folder / "ca.crt")
    for root in ("ca.crt", "data/server.crt"):
        connect("sslmode=verify-full", PGSSLROOTCERT=folder / root)
        by_address = f"host=127.0.0.1 password=s3cret: sslrootcert={folder / root}"
        connect(by_address, PGSSLMODE="verify-ca")
        connect(by_address, PGSSLMODE="verify-full", error="NotValidForName")
    for mode in ("require", "verify-ca", "verify-full"):
        connect(f"sslmode={mode} sslrootcert={folder}/other.crt", error="UnknownIssuer")
    (folder / ".pg_service.conf").write_text(f"[chain]\nuser=bob\nsslcert={folder}/client.crt\nsslkey={folder}/client.key\n[next]\nuser=x")
    connect("service=chain", PGUSER="nobody")


def nats_resumes_exactly_after_a_permanent_error_and_a_purge(localnet, other, server):
    def configure(action, **limits):
        server.ask(lambda stream: getattr(stream, action)(name="SUNDOG", subjects=["sundog.>"], **limits))

    def drain():
        published = messages(server)
        server.ask(lambda stream: stream.purge_stream("SUNDOG"))
        return published

    first = ("--from-slot", str(RELEASED_SLOT - 4))
    last = RELEASED_SLOT + 4
    server.ask(lambda stream: stream.delete_stream("SUNDOG"))
    configure("add_stream")
    export(localnet, server.url.replace("w%40", "s3cret"), last, error="check the credentials")
    export(localnet, server.url.replace("test:", "reader:"), last, error="grant the user")
    export(localnet, server.url.replace("test:", "rows:"), last, *first)
    expected = drain()
    assert any(f'"lamports_text":"{2**53 + 1}"' in data for _, data in expected)
    for row in (json.loads(data) for subject, data in expected if subject == "sundog.transactions"):
        assert row["post_balances_text"] == [str(balance) for balance in row["post_balances"]] and row["fee_text"] == str(row["fee"])

    # That user could write no checkpoint, so the export starts again.
    configure("update_stream", max_msgs=9, discard="new")
    export(localnet, server.url, last, *first, error="raise its limits")
    published = drain()
    configure("update_stream", max_msg_size=100_000)
    export(localnet, server.url, last, error="max_msg_size")
    published += drain()
    configure("update_stream")
    export(other, server.url, last, error="genesis hashes differ")
    for slot in (last - 2, last):
        export(localnet, server.url, slot)
        published += drain()
    assert published == expected


def slots_before_a_destination_are_refused(localnet, postgres, server):
    postgres.execute("DROP SCHEMA sundog CASCADE")
    server.ask(lambda stream: stream.delete_stream("SUNDOG"))
    for destination in (postgres, server):
        for _ in range(2):
            export(localnet, destination.url, RELEASED_SLOT, "--from-slot", str(RELEASED_SLOT - 4))
        export(localnet, destination.url, RELEASED_SLOT, "--from-slot", "1", error="the destination starts at")


def check_destinations(top, other):
    """Returns the number of checks that passed."""
    folder = top / "released"
    shutil.unpack_archive(RELEASED, folder)
    if os.geteuid() == 0:
        shutil.chown(folder, "nobody")
    postgres = Postgres(folder)
    server = Nats(folder)
    localnet = Localnet(folder / "net", "1")
    released_exports_resume_and_then_refuse_another_chain(folder, localnet, other, postgres, server)
    postgres_follows_libpq(folder, localnet, postgres)
    nats_resumes_exactly_after_a_permanent_error_and_a_purge(localnet, other, server)
    (folder / "small").mkdir()
    export(localnet, Nats(folder / "small", max_payload=65_536).url, RELEASED_SLOT, error="max_payload")
    slots_before_a_destination_are_refused(localnet, postgres, server)
    return 5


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

    passed = len(destinations) + check_destinations(folder, localnet)
    print(f"{passed} passed, 0 failed")


with ending:
    main()
