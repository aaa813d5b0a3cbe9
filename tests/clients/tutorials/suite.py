"""Follows docs/getting-started.md and docs/tutorials in empty directories, and checks what the commands print.

- In a `console` block, a line that starts with `$ ` is a command. It must succeed, unless it ends in `# exits with N`.
  Variables and the working directory carry over to the next command.
- Each line below a command must be part of some line of its output, so a page can abridge. The simulator's output must
  match exactly. For a live cluster, `VARIATIONS` lists what may differ, and `CONSTANTS` what may not.
- A block that follows "Save this as `FILE`:" is written to that file.
- A slot or signature that the reader copies from an earlier output is replaced with this run's.

Unlike a reader, the suite takes free ports and longer time limits. Name pages as arguments to follow only those.
"""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
COMMAND_TIMEOUT_S = 400

BLOCK = re.compile(r"(?:Save\sthis\sas\s`([^`]+)`:\n\n)?^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
SEEDED = ("sundog sim ", "sundog scenario run ")

# Flags that keep a busy machine from failing a command. A page's own value wins.
EXTRA_FLAGS = [
    ("sundog localnet start", "--rpc-port", "0"),
    ("sundog test", "--rpc-port", "0"),
    ("sundog trace", "--timeout", "200"),
    ("sundog gossip", "--timeout", "200"),
]

# What a reader copies from an output into a later command.
COPIED = [r"It succeeded in slot (\d+)", r"dead slot=(\d+)", r"\b(\w{86,88})\b"]

# What differs between runs on a live cluster. Both the page and the output are rewritten, in this order.
VARIATIONS = [
    (r" --rpc-port 0", ""),
    # A busy machine causes forks, and a trace across forks has a heading for each fork instead of each mechanism.
    (r"^(Proof of History gives|Turbine spreads|Gossip carries|Tower BFT confirms|The fork of slot) .*", "HEADING"),
    (r"(received it:|recovered it from) .*", "got it from the tree"),
    (r"fetched it from (.*) while catching up", r"repaired it from \1"),
    (r"\b\w{8}…|\b\w{32,88}\b", "HASH"),
    (r"node-\d((,| and) node-\d)*|\d nodes", "NODES"),
    (r"\d+([,.]\d+)*(st|nd|rd|th)?", "N"),
    (r"^[·vT✕]+$", "TICKS"),
    (r"^now ▸ .*", "NOW"),
    (r"▇+|#+", "BAR"),
    (r"FEC sets", "FEC set"),
]

# The numbers and names that a lesson depends on. Where a page shows one, the output must have it too.
CONSTANTS = [
    "400 ms slots",
    "over 2/3 of the stake has rooted",
    "node-3 forwarded",
    "stopped at node-3",
    "entry 0 does not follow",
    "32 data and 32 coding shreds",
    "0 | 1,2,3, with at most 50 %",
    "pay.mjs:7",
    "src/vault.rs:32",
    "src/vault.rs:59",
    "0x64 -> 0x28",
    "HTTP 504",
    "gateway-timeout@sendTransaction:1",
    "0 findings and 0 notes",
    "1 of 1 fault",
    '"count":0',
    '"finalizedSlot":0',
]


def normalize(line: str, is_seeded: bool) -> str:
    line = " ".join(line.split())
    if not is_seeded:
        for pattern, replacement in VARIATIONS:
            line = re.sub(pattern, replacement, line)
    return line


def missing_lines(shown: str, output: str, is_seeded: bool = False) -> list[str]:
    """The lines that a page shows and the output lacks. Order is ignored, because events on different nodes race."""
    missing = []
    for line in shown.splitlines():
        if line.strip() in ("", "..."):
            continue
        constants = [constant for constant in CONSTANTS if constant in line]
        candidates = [other for other in output.splitlines() if all(constant in other for constant in constants)]
        if not any(normalize(line, is_seeded) in normalize(other, is_seeded) for other in candidates):
            missing.append(line)
    return missing


class Terminal:
    """A reader's shell, with `sundog` and web3.js installed."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.copied: dict[str, str] = {}
        self.background_groups: list[int] = []
        self.variables = {**os.environ, "PATH": f"{home / 'bin'}:{os.environ['PATH']}", "PWD": str(home / "project")}
        self.variables["CHECKOUT"] = str(ROOT)
        self.directory.mkdir()
        (home / "bin").mkdir()
        (home / "bin/sundog").symlink_to(os.environ["SUNDOG_PROGRAM"])
        (home / "node_modules").symlink_to(ROOT / "tests/clients/web3js/node_modules")

    @property
    def directory(self) -> Path:
        return Path(self.variables["PWD"])

    def run(self, command: str) -> tuple[int, str]:
        """Returns the command's exit code and output."""
        cluster = self.directory / "localnet/cluster.json"
        if cluster.exists():
            self.variables["SOLANA_RPC_URL"] = json.loads(cluster.read_text())["nodes"][0]["rpc"]

        saved, log = self.home / "variables", self.home / "output"
        script = f"set -a; trap 'env -0 >\"$1\"' EXIT\n{command}"
        with log.open("w") as output:
            process = subprocess.Popen(
                ["bash", "-c", script, "bash", saved],
                cwd=self.directory,
                env=self.variables,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        if " & " in command:
            self.background_groups.append(process.pid)
        try:
            process.wait(COMMAND_TIMEOUT_S)
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)
                process.wait()

        self.variables = dict(entry.split("=", 1) for entry in saved.read_text().split("\0") if entry)
        return process.returncode, log.read_text()

    def close(self) -> None:
        """Ends what a page has left running, as when one of its commands failed."""
        self.run("sundog localnet stop")
        for group in self.background_groups:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)

    def log_tails(self) -> str:
        """The last lines of each node's log, which goes with the temporary directory."""
        logs = sorted(self.directory.glob("localnet/node-*/validator.log"))
        return "".join(f"--- {log.parent.name}\n" + "".join(log.read_text().splitlines(True)[-12:]) for log in logs)

    def check(self, line: str, shown: str) -> None:
        """Runs one command of a page, and compares the result with what the page shows."""
        command, _, expected_code = line.partition("# exits with ")
        command = " ".join(self.copied.get(word, word) for word in command.split(" "))
        for start, flag, value in EXTRA_FLAGS:
            if flag not in command:
                command = command.replace(start, f"{start} {flag} {value}")

        code, output = self.run(command)
        assert code == int(expected_code or 0), f"`{command}` exited with {code}:\n{output}\n{self.log_tails()}"
        missing = "\n".join(missing_lines(shown, output, command.startswith(SEEDED)))
        assert not missing, f"`{command}` did not print:\n{missing}\n\nIt printed:\n{output}"

        for pattern in COPIED:
            self.copied.update(zip(re.findall(pattern, shown), re.findall(pattern, output), strict=False))


def follow(page: str) -> None:
    assert "```console\n$ " in page, "the page has no commands in a `console` block"
    with tempfile.TemporaryDirectory(prefix="sundog-tutorial-", ignore_cleanup_errors=True) as home:
        terminal = Terminal(Path(home))
        try:
            for file, language, text in BLOCK.findall(page):
                if file:
                    (terminal.directory / file).write_text(text)
                elif language == "console":
                    for step in re.split(r"^\$ ", text, flags=re.MULTILINE)[1:]:
                        command, _, shown = step.partition("\n")
                        terminal.check(command, shown)
        finally:
            terminal.close()


class Checker(unittest.TestCase):
    def test_slots_and_nodes_may_differ_only_on_a_live_cluster(self) -> None:
        shown, output = "node-1 voted for slot 8", "1,200 ms  node-0 voted for slot 12"
        self.assertEqual(missing_lines(shown, output), [])
        self.assertEqual(missing_lines(shown, output, is_seeded=True), [shown])

    def test_a_page_with_a_wrong_word_constant_or_exit_code_fails(self) -> None:
        follow("```console\n$ CODE=504\n$ echo HTTP $CODE; false  # exits with 1\nHTTP 504\n```")
        for step in ("echo by gossip\nin a block", "echo HTTP 502\nHTTP 504", "false", "true  # exits with 1"):
            with self.assertRaises(AssertionError, msg=step):
                follow(f"```console\n$ {step}\n```")


class Tutorial(unittest.TestCase):
    def __init__(self, page: Path) -> None:
        super().__init__()
        self.page = page

    def __str__(self) -> str:
        return self.page.name

    def runTest(self) -> None:
        follow(self.page.read_text())


def main() -> None:
    # A suite that is told to end still stops its localnet.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # That page needs a Kubernetes, so tests/deployments/kubernetes/run follows it.
    local = [page for page in sorted((ROOT / "docs/tutorials").glob("*.md")) if page.name != "kubernetes.md"]
    assert local, "docs/tutorials has no pages"
    pages = [Path(name) for name in sys.argv[1:]] or [ROOT / "docs/getting-started.md", *local]
    suite = unittest.defaultTestLoader.loadTestsFromTestCase(Checker)
    suite.addTests(Tutorial(page) for page in pages)

    result = unittest.TextTestRunner(stream=sys.stdout, verbosity=2).run(suite)
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
