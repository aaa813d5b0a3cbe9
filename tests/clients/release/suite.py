"""What deploy/release builds, installed in an empty directory with neither cargo nor sundog on PATH.

SUNDOG_RELEASE names a directory of packages that are already built. Without it, the suite packages SUNDOG_PROGRAM.
"""

import hashlib
import json
import os
import re
import shutil
import struct
import subprocess
import sys
import tarfile
import tempfile
import unittest
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
NPM_PORTABLE, NPM_BINARY = "npm/sundog-localnet-[0-9]*.tgz", "npm/sundog-localnet-[a-z]*.tgz"
APPLE_SILICON, INTEL = 0x0100000C, 0x01000007
YARN = Path(__file__).resolve().parent / "node_modules/.bin/yarn"
PIP = ("venv/bin/python", "-m", "pip", "--quiet", "--disable-pip-version-check")


def release(binary: Path | str, out: Path, *flags: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, str(ROOT / "deploy/release"), "--binary", str(binary), "--out", str(out), *flags]
    return subprocess.run(command, capture_output=True, text=True)


def first_test(readme: str) -> str:
    """The first code block under "In a test suite"."""
    return re.findall(r"```\w+\n(.*?)```", readme.split("## In a test suite")[1], re.DOTALL)[0]


def mach_o(version: tuple[int, int], library: str, cpu: int = APPLE_SILICON) -> bytes:
    """The header and load commands of a program for macOS."""
    build_version = struct.pack("<6I", 0x32, 24, 1, version[0] << 16 | version[1] << 8, 0, 0)
    load_dylib = struct.pack("<6I64s", 0x0C, 88, 24, 0, 0, 0, library.encode())
    return struct.pack("<8I", 0xFEEDFACF, cpu, 0, 2, 2, 112, 0, 0) + build_version + load_dylib


class InEmptyDirectory(unittest.TestCase):
    def setUp(self) -> None:
        self.scratch = Path(tempfile.mkdtemp(prefix="sundog-install-"))
        self.addCleanup(shutil.rmtree, self.scratch)
        self.project = self.scratch / "project"
        self.project.mkdir()


class Install(InEmptyDirectory):
    packages: Path

    @classmethod
    def setUpClass(cls) -> None:
        if built := os.environ.get("SUNDOG_RELEASE"):
            cls.packages = Path(built)
            return
        cls.packages = Path(tempfile.mkdtemp(prefix="sundog-packages-"))
        cls.addClassCleanup(shutil.rmtree, cls.packages)
        done = release(os.environ["SUNDOG_PROGRAM"], cls.packages)
        assert done.returncode == 0, done.stderr

    def setUp(self) -> None:
        super().setUp()
        self.path = self.scratch / "bin"
        self.path.mkdir()
        for tool in ("node", "npm", "sh"):
            (self.path / tool).symlink_to(shutil.which(tool) or self.fail(f"{tool} is not on PATH"))

    def package(self, pattern: str) -> Path:
        [found] = self.packages.glob(pattern)
        return found

    def run_as_user(self, *command: Path | str) -> str:
        environment = {"PATH": str(self.path), "HOME": str(self.scratch)}
        done = subprocess.run(command, cwd=self.project, env=environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def check_command(self, sundog: Path) -> None:
        """The command runs a cluster, and takes on the name of a link to it."""
        self.run_as_user(sundog, "localnet", "--rpc-port", "0", "--validators", "1", "--fast", "--wait")
        self.run_as_user(sundog, "localnet", "stop")
        (self.path / "solana-test-validator").symlink_to(sundog)
        self.assertIn("--bpf-program", self.run_as_user("solana-test-validator", "--help"))

    def test_the_wheel_passes_the_test_in_its_readme_and_installs_the_command(self) -> None:
        self.run_as_user(sys.executable, "-m", "venv", "venv")
        self.run_as_user(*PIP, "install", "--no-index", self.package("*.whl"))
        [metadata] = self.project.glob("venv/lib/*/site-packages/sundog_localnet-*.dist-info/METADATA")
        (self.project / "test_readme.py").write_text(first_test(metadata.read_text()))
        self.assertIn("Ran 1 test", self.run_as_user("venv/bin/python", "-m", "unittest", "test_readme"))
        self.assertIn("[pytest11]", metadata.with_name("entry_points.txt").read_text())
        self.check_command(self.project / "venv/bin/sundog")

    def test_the_npm_package_passes_the_test_in_its_readme_and_installs_the_command(self) -> None:
        (self.project / "package.json").write_text("{}")
        self.run_as_user("npm", "install", "--save-dev", "--offline", "--ignore-scripts", self.package("*.tgz"))
        self.check_npm_package()

    def test_the_portable_npm_package_from_another_platform_installs_only_this_ones_binary(self) -> None:
        (self.scratch / "sundog").write_bytes(mach_o((13, 0), "/usr/lib/libSystem.B.dylib", INTEL))
        here = "-".join(self.package(NPM_BINARY).name.split("-")[2:4])
        done = release(self.scratch / "sundog", self.scratch / "mac", "--only", "npm", "--npm-platforms", here)
        self.assertEqual(done.returncode, 0, done.stderr)
        [portable] = self.scratch.glob(f"mac/{NPM_PORTABLE}")

        binaries = [*self.scratch.glob(f"mac/{NPM_BINARY}"), self.package(NPM_BINARY)]
        optional = {path.name.rsplit("-", 1)[0]: f"file:{path}" for path in binaries}
        manifest = {"devDependencies": {"sundog-localnet": f"file:{portable}"}, "optionalDependencies": optional}
        (self.project / "package.json").write_text(json.dumps(manifest))
        self.run_as_user("npm", "install", "--offline", "--ignore-scripts", "--omit=optional")
        self.assertIn("is missing; install it", self.run_as_user("sh", "-c", "! node_modules/.bin/sundog --version"))

        self.run_as_user("npm", "ci", "--offline", "--ignore-scripts")
        self.assertEqual(len(list(self.project.glob("node_modules/sundog-localnet-*"))), 1)
        self.check_npm_package()
        self.assertIn("Usage: sundog ", self.run_as_user("node_modules/sundog-localnet/launcher/sundog", "--help"))

    def test_yarn_runs_the_portable_packages_command_with_each_linker(self) -> None:
        # Yarn resolves the binaries of all platforms, so each name needs a local file.
        names = [f"sundog-localnet-{name}" for name in ("darwin-arm64", "darwin-x64", "linux-arm64", "linux-x64")]
        manifest = {
            "devDependencies": {"sundog-localnet": f"file:{self.package(NPM_PORTABLE)}"},
            "resolutions": dict.fromkeys(names, f"file:{self.package(NPM_BINARY)}"),
            "scripts": {"up": "sundog localnet start --rpc-port 0 --validators 1 --fast"},
        }
        (self.project / "package.json").write_text(json.dumps(manifest))

        for linker in ("pnp", "node-modules"):
            settings = f"nodeLinker: {linker}\nenableNetwork: false\nenableTelemetry: false\n"
            (self.project / ".yarnrc.yml").write_text(settings)
            self.run_as_user(YARN, "install")
            self.assertIn("Usage: sundog ", self.run_as_user(YARN, "sundog", "--help"))
            self.run_as_user(YARN, "run", "up")
            self.run_as_user(YARN, "sundog", "localnet", "stop")

    def check_npm_package(self) -> None:
        readme = (self.project / "node_modules/sundog-localnet/README.md").read_text()
        (self.project / "readme.test.mjs").write_text(first_test(readme))
        self.assertIn("# pass 1\n", self.run_as_user("node", "--test", "--test-reporter=tap", "readme.test.mjs"))
        self.check_command(self.project / "node_modules/.bin/sundog")

    def test_the_archive_holds_the_command_of_the_version_in_its_name(self) -> None:
        archive = self.package("*.tar.gz")
        subprocess.run(["tar", "-xzf", archive], cwd=self.project, check=True)
        [sundog] = self.project.glob("*/sundog")
        name, version = archive.name.split("-")[:2]
        self.assertRegex(self.run_as_user(sundog, "--version"), rf"^{name} {version} \([0-9a-f]{{8,}}\)$")
        self.check_command(sundog)

    def test_every_package_has_the_licenses_of_the_linked_crates(self) -> None:
        with zipfile.ZipFile(self.package("*.whl")) as wheel:
            [notices] = [wheel.read(name) for name in wheel.namelist() if name.endswith("/THIRD-PARTY-NOTICES")]
        self.assertRegex(notices.decode(), r"\nquinn [\d.]+: MIT OR Apache-2.0")
        self.assertIn(b"Copyright (c) 2018 The quinn Developers", notices)
        for pattern in ("*.tar.gz", "*.tgz", NPM_BINARY):
            command = ["tar", "-xzOf", self.package(pattern)]
            self.assertTrue(notices in subprocess.check_output(command), pattern)

    def test_every_package_has_its_checksum(self) -> None:
        packages = map(self.package, ("*.tar.gz", "*.whl", "*.tgz", NPM_PORTABLE, NPM_BINARY))
        expected = [
            f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.relative_to(self.packages)}" for path in packages
        ]
        self.assertEqual(self.package("*.sha256").read_text().splitlines(), expected)

    if sys.platform == "linux":

        def test_the_wheel_is_tagged_with_the_newest_glibc_that_readelf_finds(self) -> None:
            with zipfile.ZipFile(self.package("*.whl")) as wheel:
                binary = wheel.extract("sundog_localnet/bin/sundog", self.project)
            needed = subprocess.check_output(["readelf", "--version-info", binary], text=True)
            minor = max(map(int, re.findall(r"GLIBC_2\.(\d+)", needed.replace("ABI_DT_RELR", "2.36"))))
            self.assertIn(f"-manylinux_2_{minor}_{os.uname().machine}.", self.package("*.whl").name)


class Tags(InEmptyDirectory):
    def release(self, image: bytes) -> subprocess.CompletedProcess[str]:
        (self.scratch / "sundog").write_bytes(image)
        return release(self.scratch / "sundog", self.project)

    def test_a_macos_binary_is_not_offered_to_an_older_system_or_another_platform(self) -> None:
        done = self.release(mach_o((13, 3), "/usr/lib/libSystem.B.dylib"))
        self.assertRegex(done.stdout, r"aarch64-apple-darwin.tar.gz\n.*-macosx_14_0_arm64.whl\n.*-darwin-arm64.tgz\n")
        with tarfile.open(next(self.project.glob("*.tgz"))) as package:
            manifest = json.load(package.extractfile("package/package.json") or self.fail("no manifest"))
        self.assertEqual((manifest["os"], manifest["cpu"], manifest.get("libc")), (["darwin"], ["arm64"], None))
        with tarfile.open(next(self.project.glob(NPM_PORTABLE))) as package:
            manifest = json.load(package.extractfile("package/package.json") or self.fail("no manifest"))
        self.assertEqual((manifest["os"], manifest.get("cpu")), (["!win32"], None))
        binaries = [f"sundog-localnet-{name}" for name in ("darwin-arm64", "linux-arm64", "linux-x64")]
        self.assertEqual(list(manifest["optionalDependencies"]), binaries)

    def test_a_binary_that_cannot_be_tagged_is_refused(self) -> None:
        for image, cause in (
            (mach_o((11, 0), "/opt/homebrew/lib/libzstd.1.dylib"), "needs /opt/homebrew/lib/libzstd.1.dylib"),
            (b"\x7fELF\x02\x01".ljust(64, b"\0"), "not linked against glibc"),
            (b"\x7fELF\x02\x01", "is not a Linux or macOS binary"),
            (b"#!/bin/sh\n", "is not a Linux or macOS binary"),
        ):
            done = self.release(image)
            self.assertEqual(done.returncode, 1)
            self.assertIn(cause, done.stderr)
        self.assertEqual(list(self.project.iterdir()), [])


if __name__ == "__main__":
    run = unittest.main(argv=sys.argv[:1], verbosity=2, exit=False).result
    failed = len(run.failures) + len(run.errors)
    print(f"{max(run.testsRun - failed, 0)} passed, {failed} failed")
    sys.exit(0 if run.testsRun and not failed else 1)
