"""Rebuilds vault.so with stock Rust: `python3 toolchain/build.py [RUST_LIBRARY_DIR]`. It needs the rust-src component.

SBPF v3 runs eBPF code, but no stock linker writes its layout, so this script links the one object itself.
"""

import json
import os
import struct
import subprocess
import sys
from dataclasses import astuple, dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
OUT = ROOT / "target"
CODE_ADDRESS = 1 << 32
HEADERS_BYTES = 64 + 2 * 56
SECTION = struct.Struct("<IIQQQQIIQQ")
SYMBOL = struct.Struct("<IBBHQQ")
SYMTAB, REL = 2, 9
LOAD_64, ABS_64, ABS_32, CALL = 1, 2, 3, 10


@dataclass
class Section:
    name: int
    kind: int
    flags: int
    address: int
    offset: int
    size: int
    link: int
    info: int
    alignment: int
    entry_size: int


def rustc(*args: str | Path, source: str = "") -> str:
    env = {**os.environ, "RUSTC_BOOTSTRAP": "1"}
    return subprocess.check_output(["rustc", "-Zunstable-options", *args], cwd=ROOT, env=env, input=source, text=True)


def compile_object(library: Path) -> bytes:
    OUT.mkdir(exist_ok=True)
    target = json.loads(rustc("--print=target-spec-json", "--target=bpfel-unknown-none"))
    (OUT / "bpf.json").write_text(json.dumps({**target, "obj-is-bitcode": False, "function-sections": False}))
    flags = ["--edition=2024", "--target=target/bpf.json", "-Ctarget-cpu=v2", "-Copt-level=3", "-Ccodegen-units=1"]
    flags += ["-g", "-Ltarget", "--out-dir=target", "-Zremap-cwd-prefix=", f"--remap-path-prefix={library}=/rust"]
    rlib = [*flags, "--crate-type=rlib", "-Clinker-plugin-lto", "-Cno-prepopulate-passes", "--cap-lints=allow"]
    if not (OUT / "libcore.rlib").exists():
        rustc(*rlib, "--crate-name=core", library / "core/src/lib.rs")
    builtins = "#![feature(compiler_builtins, no_core)] #![compiler_builtins] #![no_core]"
    rustc(*rlib, "--crate-name=compiler_builtins", "-", source=builtins)
    rustc(*rlib, "--remap-path-prefix=toolchain=/sdk", "toolchain/sdk.rs")
    # Without `link`, LTO leaves the dependencies out of the object.
    flags += ["--crate-type=staticlib", "-Clto", "--emit=obj,link"]
    rustc(*flags, "--crate-name=vault", "--extern=sdk", "src/lib.rs")
    return (OUT / "vault.o").read_bytes()


def murmur3(name: bytes) -> int:
    """The hash by which code calls a syscall."""
    mask = 0xFFFFFFFF
    value = 0
    for start in range(0, len(name), 4):
        word = int.from_bytes(name[start : start + 4], "little") * 0xCC9E2D51 & mask
        value ^= (word << 15 | word >> 17) * 0x1B873593 & mask
        if start + 4 <= len(name):
            value = ((value << 13 | value >> 19) * 5 + 0xE6546B64) & mask
    value ^= len(name)
    value = (value ^ value >> 16) * 0x85EBCA6B & mask
    value = (value ^ value >> 13) * 0xC2B2AE35 & mask
    return value ^ value >> 16


class Linker:
    def __init__(self, obj: bytes) -> None:
        table, count, self.strings = struct.unpack_from("<Q12xHH", obj, 40)
        self.obj = obj
        self.sections = [Section(*SECTION.unpack_from(obj, table + index * SECTION.size)) for index in range(count)]
        self.names = self.read(self.sections[self.strings])
        self.out = bytearray(HEADERS_BYTES)

    def read(self, section: Section) -> bytes:
        return self.obj[section.offset : section.offset + section.size]

    def name(self, offset: int) -> bytes:
        return self.names[offset : self.names.index(0, offset)]

    def place(self, prefixes: tuple[bytes, ...], address: int | None) -> list[Section]:
        start = len(self.out)
        placed = [section for section in self.sections if self.name(section.name).startswith(prefixes)]
        for section in placed:
            data = self.read(section)
            section.offset = len(self.out)
            section.address = 0 if address is None else address + section.offset - start
            self.out += data + bytes(-len(data) % 8)
        return placed

    def relocate(self, section: Section, offset: int, kind: int, symbol: tuple[bytes, int | None]) -> None:
        at = section.offset + offset
        name, address = symbol
        if address is None:
            assert name.startswith(b"sol_"), f"{name.decode()} is neither defined nor a syscall"
            struct.pack_into("<BBHI", self.out, at, 0x85, 0, 0, murmur3(name))
        elif kind == CALL:
            self.add("<i", at + 4, (address - section.address - offset) // 8)
        elif kind == LOAD_64:
            self.add("<I", at + 4, address % CODE_ADDRESS)
            self.add("<I", at + 12, address // CODE_ADDRESS)
        else:
            self.add({ABS_64: "<Q", ABS_32: "<I"}[kind], at, address)

    def add(self, layout: str, at: int, amount: int) -> None:
        struct.pack_into(layout, self.out, at, struct.unpack_from(layout, self.out, at)[0] + amount)

    def link(self) -> bytes:
        data = self.place((b".rodata", b".data.rel.ro"), 0)
        data_bytes = len(self.out) - HEADERS_BYTES
        code = self.place((b".text",), CODE_ADDRESS)
        code[0].size = len(self.out) - code[0].offset
        rest = self.place((b".debug", b".symtab", b".strtab"), None)

        table = next(section for section in rest if section.kind == SYMTAB)
        symbols: list[tuple[bytes, int | None]] = []
        for at in range(table.offset, table.offset + table.size, SYMBOL.size):
            name, _, _, index, value, _ = SYMBOL.unpack_from(self.out, at)
            base = self.sections[index].address if index < len(self.sections) else 0
            self.add("<Q", at + 8, base)
            symbols.append((self.name(name), base + value if index else None))
        for section in self.sections:
            if section.kind == REL and self.sections[section.info] in data + code + rest:
                for offset, kind, index in struct.iter_unpack("<QII", self.read(section)):
                    self.relocate(self.sections[section.info], offset, kind, symbols[index])

        entry = dict(symbols)[b"entrypoint"]
        sizes = (64, 56, 2, SECTION.size, len(self.sections), self.strings)
        header = (b"\x7fELF\2\1\1", 3, 247, 1, entry, 64, len(self.out), 3, *sizes)
        struct.pack_into("<16sHHIQQQI6H", self.out, 0, *header)
        segments = [(64, 4, HEADERS_BYTES, 0, data_bytes), (120, 1, code[0].offset, CODE_ADDRESS, code[0].size)]
        for at, flags, offset, address, size in segments:
            struct.pack_into("<II6Q", self.out, at, 1, flags, offset, address, address, size, size, 8)
        for section in self.sections:
            self.out += SECTION.pack(*astuple(section)) if section in data + code[:1] + rest else bytes(SECTION.size)
        return bytes(self.out)


if __name__ == "__main__":
    default = Path(rustc("--print=sysroot").strip()) / "lib/rustlib/src/rust/library"
    (ROOT / "vault.so").write_bytes(Linker(compile_object(Path(sys.argv[1]) if sys.argv[1:] else default)).link())
