"""Describes the workspace's libraries as one crate in rustdoc's JSON format.

cargo-semver-checks cannot follow a re-export into another crate, and that is how items that have moved keep their
released paths. So each library becomes a module of a single crate.
"""

import json
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Any

Json = dict[str, Any]

ROOT_NAME = "workspace"
# The keys under which rustdoc stores an item's id, or a list of them.
ID_KEYS = {"id", "parent", "items", "fields", "variants", "impls", "implementations", "tuple"}
FLAGS = ["-Zunstable-options", "--output-format=json", "--document-private-items", "--document-hidden-items"]


def cargo(*arguments: str) -> list[Json]:
    output = subprocess.run(["cargo", *arguments, "--locked"], stdout=subprocess.PIPE, check=True).stdout
    return [json.loads(line) for line in output.splitlines()]


def document_libraries() -> list[Json]:
    """Runs rustdoc against the release build. `cargo doc` would first check every dependency again."""
    messages = cargo("build", "--release", "--bin=sundog", "--message-format=json-render-diagnostics")
    out_dirs = {message["package_id"]: message["out_dir"] for message in messages if "out_dir" in message}
    artifacts = [message for message in messages if message["reason"] == "compiler-artifact"]
    # A crate that build scripts use too is built twice, and their copy is not optimized or has fewer features.
    artifacts.sort(key=lambda artifact: (artifact["profile"]["opt_level"], len(artifact["features"])))
    libraries = {a["package_id"]: a["filenames"][0] for a in artifacts if a["target"]["kind"][0].endswith("lib")}
    [metadata] = cargo("metadata", "--format-version=1")
    dependencies = {node["id"]: node["deps"] for node in metadata["resolve"]["nodes"]}
    directories = sorted({Path(name).parent for artifact in artifacts for name in artifact["filenames"]})
    crates = []
    for package in metadata["packages"]:
        if package["id"] not in metadata["workspace_members"] or package["name"] == "sundog-tests":
            continue
        flags = [f"-Ldependency={directory}" for directory in directories]
        for dependency in dependencies[package["id"]]:
            if dependency["pkg"] in libraries:
                flags.append(f"--extern={dependency['name']}={libraries[dependency['pkg']]}")
        crates.append(document(package, flags, out_dirs.get(package["id"], "")))
    return crates


def document(package: Json, flags: list[str], out_dir: str) -> Json:
    [library] = [target for target in package["targets"] if "lib" in target["kind"]]
    # The JSON format is not stable yet.
    variables = {"RUSTC_BOOTSTRAP": "1", "CARGO_PKG_VERSION": package["version"], "OUT_DIR": out_dir}
    with tempfile.TemporaryDirectory() as scratch:
        command = ["rustdoc", library["src_path"], "--crate-name", library["name"], "--edition", library["edition"]]
        command += [*FLAGS, "--cap-lints=allow", *flags, "--out-dir", scratch]
        subprocess.run(command, env=os.environ | variables, check=True)
        crate: Json = json.loads(Path(scratch, f"{library['name']}.json").read_text())
    return crate


def identity(crate: Json, number: int) -> tuple[str, ...]:
    """What names an item in every crate that mentions it."""
    if summary := crate["paths"].get(str(number)):
        return (summary["kind"], *summary["path"])
    return (crate["index"][str(crate["root"])]["name"], str(number))


class Merger:
    """Collects the items of several crates under one set of ids."""

    def __init__(self, names: list[str]) -> None:
        self.ids: dict[tuple[str, ...], int] = {(ROOT_NAME,): 0}
        self.crate_ids = dict.fromkeys(names, 0)
        self.external_crates: Json = {}
        self.index: Json = {}
        self.paths: Json = {"0": {"crate_id": 0, "path": [ROOT_NAME], "kind": "module"}}

    def renumber(self, crate: Json, value: Any, key: str = "id") -> Any:
        if isinstance(value, dict):
            return {name: self.renumber(crate, field, name) for name, field in value.items()}
        if isinstance(value, list):
            return [self.renumber(crate, member, key) for member in value]
        if isinstance(value, int) and key in ID_KEYS:
            return self.ids.setdefault(identity(crate, value), len(self.ids))
        return value

    def crate_id(self, crate: Json, number: int) -> int:
        if number == 0:
            return 0
        external = crate["external_crates"][str(number)]
        merged = self.crate_ids.setdefault(external["name"], len(self.crate_ids))
        if merged != 0:
            self.external_crates[str(merged)] = external | {"html_root_url": None, "path": ""}
        return merged

    def add(self, crate: Json) -> None:
        """Adds a crate's own items, without prose, locations and the blanket impls that every type has."""
        items = sorted(crate["index"].values(), key=lambda item: item["id"])
        blanket = {item["id"] for item in items if is_blanket_impl(item)}
        for item in items:
            if item["crate_id"] != 0 or item["id"] in blanket:
                continue
            [(kind, body)] = item["inner"].items()
            if kind in ("struct", "enum", "union", "trait"):
                key = "implementations" if kind == "trait" else "impls"
                body[key] = [number for number in body[key] if number not in blanket]
            # The compiler's own attributes contain paths of this machine.
            attrs = [attr for attr in item["attrs"] if "#[attr = " not in str(attr)]
            merged = self.renumber(crate, item | {"attrs": attrs, "docs": None, "links": {}, "span": None})
            self.index[str(merged["id"])] = merged
        for number, summary in crate["paths"].items():
            # cargo-semver-checks looks up `Sized` even if no item mentions it.
            if identity(crate, int(number)) in self.ids or summary["path"] == ["core", "marker", "Sized"]:
                crate_id = self.crate_id(crate, summary["crate_id"])
                path = summary["path"] if crate_id else [ROOT_NAME, *summary["path"]]
                self.paths[str(self.renumber(crate, int(number)))] = summary | {"crate_id": crate_id, "path": path}


def is_blanket_impl(item: Json) -> bool:
    return "impl" in item["inner"] and item["inner"]["impl"]["blanket_impl"] is not None


def merge(crates: list[Json]) -> Json:
    merger = Merger([crate["index"][str(crate["root"])]["name"] for crate in crates])
    modules = []
    for crate in crates:
        merger.add(crate)
        modules.append(merger.index[str(merger.renumber(crate, crate["root"]))])
        modules[-1]["inner"]["module"]["is_crate"] = False
    body = {"is_crate": True, "is_stripped": False, "items": [module["id"] for module in modules]}
    merger.index["0"] = modules[0] | {"id": 0, "name": ROOT_NAME, "attrs": [], "inner": {"module": body}}
    return crates[0] | {
        "root": 0,
        "crate_version": "0.0.0",
        "index": merger.index,
        "paths": merger.paths,
        "external_crates": merger.external_crates,
        "target": {"triple": crates[0]["target"]["triple"], "target_features": []},
    }


def unhide(crate: Json) -> Json:
    """Removes `#[doc(hidden)]`. cargo-semver-checks takes a hidden item for a removed one, and never looks inside."""
    index = {}
    for number, item in crate["index"].items():
        index[number] = item | {"attrs": [attr for attr in item["attrs"] if "doc(hidden)" not in str(attr)]}
    return crate | {"index": index}
