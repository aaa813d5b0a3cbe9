"""Patches libraries when the suite imports them, because importing them all up front would slow every run."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType

from .run import guarded, problem

Patch = Callable[[ModuleType], None]


class _Loader(SourceFileLoader):
    patch: Patch

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        with guarded():
            self.patch(module)


class _Finder:
    def __init__(self, patches: dict[str, Patch]) -> None:
        self.patches = patches

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path, target) if name in self.patches else None
        if spec is None:
            return None
        if not isinstance(spec.loader, SourceFileLoader):
            problem(f"{name} is not installed as source files, so its requests have no call sites")
            return None
        loader = _Loader(name, spec.loader.path)
        loader.patch = self.patches[name]
        spec.loader = loader
        return spec


class _Watcher:
    def __init__(self, name: str, action: Callable[[], None]) -> None:
        self.name, self.action = name, action

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> None:
        if name == self.name:
            with guarded():
                self.action()


def before_import(name: str, action: Callable[[], None]) -> None:
    if name in sys.modules:
        action()
    else:
        sys.meta_path.insert(0, _Watcher(name, action))


def on_import(patches: dict[str, Patch]) -> None:
    for name, patch in patches.items():
        if name in sys.modules:
            with guarded():
                patch(sys.modules[name])
    sys.meta_path.insert(0, _Finder(patches))
