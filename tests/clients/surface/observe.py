"""Observes what a start script can see of `solana-test-validator` or `surfpool`, and prints it as JSON.

    observe.py PROGRAM > RECORDING

The program's file name says which of the two it is. It runs on its default ports, and is ended by name, so this script
first moves into process and network namespaces of its own. It needs Linux, unshare, lsof, psmisc and procps.
"""

import fcntl
import http.client
import json
import os
import pty
import re
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import termios
import threading
import time
from pathlib import Path

RPC, WEBSOCKET, FAUCET, STUDIO = 8899, 8900, 9900, 18488
METHODS = ("GET", "HEAD", "OPTIONS", "POST", "PUT")
PATHS = ("/", "/health", "/nothing")
WAIT_S = 300
END_S = 30
# Each program's command line, the flags of a second instance beside it, the flags that change its output, and the last
# new line that it prints.
PROGRAMS = {
    "solana-test-validator": {
        "start": [],
        "same port": ["--ledger", "other", "--faucet-port", "9902", "--gossip-port", "8100"],
        "same ledger": ["--rpc-port", "7799", "--faucet-port", "9902", "--gossip-port", "8100"],
        "outputs": ["--quiet", "--log"],
        # Only Sundog's live view has the second form.
        "last line": rb"Finalized Slot|\x1b\[\?1049h",
    },
    "surfpool": {
        "start": ["start", "--offline", "--no-tui"],
        "same port": [],
        "outputs": ["--log-level=none"],
        "last line": rb"Datasource",
    },
}
# What differs between two runs of one program.
VARYING = [
    (r"\x1b\[[0-9;?]*[A-Za-z]", ""),
    (r"\b[1-9A-HJ-NP-Za-km-z]{32,88}\b", "KEY"),
    (r"^[A-Z][a-z]{2} \d+ [\d:.]+ INFO ", ""),
    (r"127\.0\.0\.1", "LOOPBACK"),
    (r"\b(?!(?:8899|8900|9900)\b)\d+(?:\.\d+)*", "N"),
    (r"^ *[\u2800-\u28ff] ", ""),
]


def steady(line):
    line = line.replace(os.environ["HOME"], "HOME")
    for pattern, placeholder in VARYING:
        line = re.sub(pattern, placeholder, line)
    return line.strip()


def until(what, holds):
    deadline = time.monotonic() + WAIT_S
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"not within {WAIT_S} s: {what}")
        time.sleep(0.05)


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def request(port, method, path, body=None):
    """The status and the body of the response. The status is None if there was no HTTP response."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_S)
    try:
        connection.request(method, path, body, {"Content-Type": "application/json"} if body else {})
        response = connection.getresponse()
        return response.status, response.read().decode(errors="replace")
    except (ConnectionError, http.client.HTTPException):
        return None, ""
    finally:
        connection.close()


def call(method):
    status, body = request(RPC, "POST", "/", json.dumps({"jsonrpc": "2.0", "id": 1, "method": method}))
    return json.loads(body).get("result") if status == 200 else None


def shell(line):
    return subprocess.run(line, shell=True, capture_output=True, text=True).stdout.split()


def others():
    """The running processes of this namespace, apart from this one."""
    found = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            if stat.parent.name != str(os.getpid()) and stat.read_text().rpartition(") ")[2][0] != "Z":
                found.append(stat.parent.name)
        except OSError:
            continue
    return found


class Validator:
    """The program, started in the current directory. Its output goes to pipes, or to a terminal."""

    def __init__(self, command, has_terminal=False):
        self.printed = {}
        if has_terminal:
            screen, device = pty.openpty()
            termios.tcsetwinsize(device, (40, 200))
            self.process = subprocess.Popen(["setsid", "--ctty", *command], stdin=device, stdout=device, stderr=device)
            os.close(device)
            streams = {"screen": screen}
        else:
            pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, **pipes)
            streams = {"stdout": self.process.stdout.fileno(), "stderr": self.process.stderr.fileno()}

        self.readers = [threading.Thread(target=self.read, args=stream, daemon=True) for stream in streams.items()]
        for reader in self.readers:
            reader.start()

    def read(self, name, descriptor):
        self.printed[name] = bytearray()
        try:
            while data := os.read(descriptor, 1 << 16):
                self.printed[name] += data
        except OSError:
            return  # This is how a terminal ends.

    def wait_until_ready(self, blocks=1):
        def has_blocks():
            assert self.process.poll() is None, self.printed
            return (call("getBlockHeight") or 0) >= blocks

        until("the first blocks", has_blocks)
        return self

    def wait(self):
        status = self.process.wait(WAIT_S)
        for reader in self.readers:
            reader.join(WAIT_S)
        return status

    def end(self, number=signal.SIGINT):
        self.process.send_signal(number)
        self.wait()
        until("every process has ended", lambda: not others())

    def lines(self):
        """The distinct lines of each stream."""
        lines = {}
        for name, data in self.printed.items():
            # On a terminal, padding to the right edge ends a line too.
            pieces = re.split(r"[\r\n]| {20,}", data.decode(errors="replace"))
            lines[name] = list(dict.fromkeys(filter(None, map(steady, pieces))))
        return lines


class Observer:
    def __init__(self, program):
        self.name = program.name
        self.program = str(program)
        self.flags = PROGRAMS[self.name]
        self.start = [self.program, *self.flags["start"]]
        self.seen = {}

    def observe(self):
        self.short_commands()
        validator = Validator(self.start).wait_until_ready(blocks=8)
        self.ports()
        self.processes(validator.process.pid)
        self.second_starts()
        self.files()
        genesis = call("getGenesisHash")
        self.output("pipe", validator)

        validator = Validator(self.start).wait_until_ready()
        self.seen["restart: keeps the genesis hash"] = call("getGenesisHash") == genesis
        validator.end()

        self.output("terminal", Validator(self.start, has_terminal=True))
        for flag in self.flags["outputs"]:
            self.output(flag, Validator([*self.start, flag]))
        self.endings()
        return self.seen

    def short_commands(self):
        for flags in (["--version"], ["-V"], ["--help"], ["--no-such-flag"]):
            done = subprocess.run([self.program, *flags], capture_output=True, text=True, timeout=WAIT_S)
            self.seen[f"{flags[0]}: exit status"] = done.returncode
            if flags[0] in ("--version", "-V"):
                name, number = done.stdout.split()[:2]
                self.seen[f"{flags[0]}: first word"] = name
                self.seen[f"{flags[0]}: major version"] = number.split(".")[0]

    def output(self, mode, validator):
        validator.wait_until_ready()
        height = call("getBlockHeight")
        until("more blocks", lambda: call("getBlockHeight") >= height + 8)
        if mode in ("pipe", "terminal"):
            until("the last line", lambda: re.search(self.flags["last line"], b"".join(validator.printed.values())))
        printed = validator.lines()
        validator.end()

        for stream, lines in printed.items():
            self.seen[f"{mode} {stream}: is empty"] = not lines
            if mode == "--log" and stream == "stderr":
                # The log's own lines change with every release.
                self.seen["--log stderr: has the log"] = any(" INFO " in line for line in lines)
            else:
                self.seen.update({f"{mode} {stream}: {line}": True for line in lines})

    def ports(self):
        for port in (RPC, WEBSOCKET, FAUCET, STUDIO):
            self.seen[f"port {port}: is open"] = is_open(port)

        health = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "getHealth"})
        for port in (RPC, WEBSOCKET):
            for method in METHODS:
                for path in PATHS:
                    status, body = request(port, method, path, health if method == "POST" else None)
                    self.seen[f"port {port}: {method} {path} status"] = status
                    if port == RPC:
                        self.seen[f"port {port}: {method} {path} body"] = body.strip()
        for path in ("/genesis.tar.bz2", "/v0/total-supply"):
            self.seen[f"port {RPC}: GET {path} status"] = request(RPC, "GET", path)[0]
        self.seen[f"port {RPC}: POST without a body status"] = request(RPC, "POST", "/")[0]

    def processes(self, pid):
        # A shell would find itself by the name, so the pattern must not match its own text.
        pattern = f"'[{self.name[0]}]{self.name[1:]}'"
        for search in (
            f"lsof -t -i:{RPC}",
            f"lsof -t -iTCP:{RPC} -sTCP:LISTEN",
            f"lsof -t -i:{WEBSOCKET}",
            f"fuser {RPC}/tcp",
            f"pgrep -f {pattern}",
            f"pgrep -x {self.name[:15]}",
            f"pidof {self.name}",
        ):
            found = [process for process in shell(search) if process != str(os.getpid())]
            self.seen[f"{search}: processes"] = len(found)
            self.seen[f"{search}: finds the started process"] = str(pid) in found
        self.seen[f"lsof -i:{RPC}: command"] = shell(f"lsof -Fc -iTCP:{RPC} -sTCP:LISTEN | sed -n 's/^c//p'")

    def second_starts(self):
        genesis = call("getGenesisHash")
        for case in ("same port", "same ledger"):
            if case in self.flags:
                second = Validator([*self.start, *self.flags[case]])
                self.seen[f"second start, {case}: exit status"] = second.wait()
                self.seen[f"second start, {case}: the first goes on"] = call("getGenesisHash") == genesis

    def files(self):
        for path in sorted([*Path().glob("test-ledger/*"), *Path().glob(".surfpool/*")]):
            self.seen[f"file {steady(str(path))}"] = "directory" if path.is_dir() else "file"

    def endings(self):
        lines = {name: f"kill -{name} {{pid}}" for name in ("INT", "TERM", "HUP", "KILL")}
        lines["pkill -f"] = f"pkill -f '[{self.name[0]}]{self.name[1:]}'"
        lines["killall"] = f"killall {self.name}"
        lines["fuser -k"] = f"fuser -k {RPC}/tcp"
        lines["kill by lsof"] = f'kill "$(lsof -t -i:{RPC})"'

        # Each start follows the last end at once, as in a restart script.
        for name, line in lines.items():
            validator = Validator(self.start).wait_until_ready()
            shell(line.format(pid=validator.process.pid))
            try:
                self.seen[f"{name}: exit status"] = validator.process.wait(END_S)
            except subprocess.TimeoutExpired:
                self.seen[f"{name}: exit status"] = "it keeps running"
                validator.end(signal.SIGKILL)
                continue
            if name != "KILL":
                self.seen[f"{name}: the port is closed after the exit"] = not is_open(RPC)
            until("the port closes", lambda: not is_open(RPC))
        until("every process has ended", lambda: not others())


def enter_namespaces():
    if os.getpid() != 1:
        flags = ["--user", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        os.execvp("unshare", ["unshare", *flags, sys.executable, "-B", *sys.argv])

    set_flags, up_loopback_running = 0x8914, 0x49
    with socket.socket() as control:
        fcntl.ioctl(control, set_flags, struct.pack("16sH14x", b"lo", up_loopback_running))


def main():
    if len(sys.argv) != 2 or Path(sys.argv[1]).name not in PROGRAMS:
        sys.exit(__doc__)
    program = Path(sys.argv[1]).absolute()
    enter_namespaces()
    # A background job ignores these, and its children would inherit that.
    for number in (signal.SIGINT, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)

    with tempfile.TemporaryDirectory() as home:
        os.chdir(home)
        os.environ.update(HOME=home, TERM="xterm-256color")
        for variable in ("CI", "NO_COLOR", "RUST_LOG"):
            os.environ.pop(variable, None)
        print(json.dumps(Observer(program).observe(), indent=1, ensure_ascii=False))


if __name__ == "__main__":
    main()
