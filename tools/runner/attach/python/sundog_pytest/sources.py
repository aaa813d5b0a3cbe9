"""Sorts source files into product code, test code and dependencies."""

from __future__ import annotations

import functools
import os
import re
import sysconfig
from typing import Literal

from .run import ROOT, SETTINGS

Kind = Literal["product", "test", "dependency"]

DEPENDENCY = re.compile(r"/(site-packages|dist-packages|node_modules)/|/bin/(pytest|py\.test|coverage)$")
DEPENDENCY_FOLDERS = tuple(
    os.path.realpath(folder) + "/"
    for folder in (sysconfig.get_path("stdlib"), sysconfig.get_path("scripts"), os.path.dirname(__file__))
)
TEST_FOLDER = re.compile(r"(^|/)(tests?|specs?|e2e|fixtures|test[-_]?(utils|helpers)|__(tests?|mocks|fixtures)__)/")
TEST_FILE = re.compile(r"(^|/)(test_[^/]*|[^/]*_test|conftest)\.py$")
WILDCARDS = {"**/": "(.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]"}
CACHE_MAX = 20_000

_test_files: set[str] = set()


def _translate(glob: str) -> str:
    pattern = ""
    for token in re.findall(r"\*\*/?|\{[^{}]*\}|.", glob):
        if token in WILDCARDS:
            pattern += WILDCARDS[token]
        elif len(token) > 1:
            pattern += "(" + "|".join(map(_translate, token[1:-1].split(","))) + ")"
        else:
            pattern += re.escape(token)
    return pattern


def _matches(globs: list[str], file: str) -> bool:
    return any(re.match(_translate(os.path.realpath(os.path.join(ROOT, glob))) + "(/|$)", file) for glob in globs)


@functools.lru_cache(CACHE_MAX)
def relative(file: str) -> str:
    return os.path.relpath(os.path.realpath(file), ROOT)


@functools.lru_cache(CACHE_MAX)
def kind_of(file: str) -> Kind:
    if not os.path.isabs(file) or os.path.dirname(file) == os.path.dirname(__file__):
        return "dependency"
    file = os.path.realpath(file)
    name = relative(file)
    is_dependency = file.startswith(DEPENDENCY_FOLDERS) or DEPENDENCY.search(file)
    otherwise: Kind = "dependency" if is_dependency else "test"

    globs = SETTINGS.get("product", [])
    included = [glob for glob in globs if not glob.startswith("!")]
    if _matches([glob[1:] for glob in globs if glob.startswith("!")], file):
        return otherwise
    if included:
        return "product" if _matches(included, file) else otherwise

    is_in_test_folder = not name.startswith("../") and TEST_FOLDER.search(name)
    is_test = name in _test_files or is_in_test_folder or TEST_FILE.search(name)
    return otherwise if is_test or is_dependency else "product"


def mark_as_test(file: str) -> None:
    """Notes that a file defines tests, whatever its name."""
    if relative(file) not in _test_files:
        _test_files.add(relative(file))
        kind_of.cache_clear()
