"""Lists the type of every public item, because cargo-semver-checks does not compare types."""

from collections.abc import Iterator
from typing import Any

from rustdoc import Json

# The part of each kind of item that its users depend on.
TYPED_PARTS = {"struct_field": None, "constant": "type", "static": "type", "type_alias": "type", "assoc_const": "type"}


class Signatures:
    """Walks the public paths of a merged crate. Types are written with their last name only, so that they may move."""

    def __init__(self, crate: Json) -> None:
        self.index: Json = crate["index"]
        self.paths: Json = crate["paths"]

    def lines(self) -> set[str]:
        return set(self.module(self.index["0"], ()))

    def module(self, module: Json, path: tuple[str, ...]) -> Iterator[str]:
        for number in module["inner"]["module"]["items"]:
            item = self.index[str(number)]
            if item["visibility"] != "public":
                continue
            use = item["inner"].get("use")
            if use is None:
                yield from self.item(item, (*path, item["name"]))
            elif (target := self.index.get(str(use["id"]))) is None:
                yield f"{'::'.join(path)}::{use['name']} is re-exported"
            elif not use["is_glob"]:
                yield from self.item(target, (*path, use["name"]))
            elif "module" in target["inner"]:
                yield from self.module(target, path)

    def item(self, item: Json, path: tuple[str, ...]) -> Iterator[str]:
        [(kind, body)] = item["inner"].items()
        name = "::".join(path)
        if kind == "module":
            yield from self.module(item, path)
        elif kind == "function":
            inputs = ", ".join(self.show(type_) for _, type_ in body["sig"]["inputs"])
            yield f"{name}: {'async ' * body['header']['is_async']}fn({inputs}) -> {self.show(body['sig']['output'])}"
        elif kind in TYPED_PARTS:
            part = TYPED_PARTS[kind]
            yield f"{name}: {self.show(body[part] if part else body)}"
        elif kind in ("struct", "enum", "variant", "trait"):
            for member in self.members(kind, body):
                yield from self.item(member, (*path, member["name"]))
            for number in body.get("impls", []):
                yield from self.impl(self.index[str(number)]["inner"]["impl"], path)

    def members(self, kind: str, body: Json) -> list[Json]:
        """The public fields, the variants or the trait items."""
        numbers = body.get("variants") or body.get("items") or []
        if isinstance(shape := body.get("kind"), dict):
            [fields] = shape.values()
            numbers = fields if isinstance(fields, list) else fields["fields"]
        members = [self.index[str(number)] for number in numbers if number is not None]
        return [member for member in members if kind != "struct" or member["visibility"] == "public"]

    def impl(self, impl: Json, path: tuple[str, ...]) -> Iterator[str]:
        if impl["trait"] is None:
            for member in (self.index[str(number)] for number in impl["items"]):
                if member["visibility"] == "public":
                    yield from self.item(member, (*path, member["name"]))
        elif not impl["is_synthetic"] and self.is_public(impl["trait"]):
            yield f"{'::'.join(path)}: impl {self.show(impl['trait'])} for {self.show(impl['for'])}"

    def is_public(self, trait: Json) -> bool:
        """Whether other programs can use a trait. Those of other crates are not in the index."""
        item = self.index.get(str(trait["id"]))
        return item is None or item["visibility"] == "public"

    def show(self, value: Any) -> str:
        """A type as compact text. It is for comparing, so only the common forms look like Rust."""
        match value:
            case None:
                return "()"
            case {"path": str(written), "id": number, "args": arguments}:
                name = self.paths.get(str(number), {"path": written.split("::")})["path"][-1]
                shown = self.show(arguments) if arguments else ""
                return f"{name}<{shown}>" if shown else str(name)
            case {"borrowed_ref": {"is_mutable": is_mutable, "type": type_}}:
                return f"&{'mut ' * is_mutable}{self.show(type_)}"
            case {"slice": type_}:
                return f"[{self.show(type_)}]"
            case {"tuple": types}:
                return f"({self.show(types)})"
            case {"lifetime": _} if len(value) == 1:
                return ""
            case dict():
                return self.show([field for field in value.values() if field and field != "none"])
            case list():
                return ", ".join(shown for shown in map(self.show, value) if shown)
        return str(value)
