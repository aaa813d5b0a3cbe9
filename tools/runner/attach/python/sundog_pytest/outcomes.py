"""Describes what a call returned or raised by its structure, so that the verdict need not read its wording."""

from __future__ import annotations

import enum
import inspect
import itertools
import re
import traceback
from types import GetSetDescriptorType, MemberDescriptorType

from .run import error_text
from .sources import kind_of

# Further fields, deeper levels and further signatures are left out, which keeps an event within its line.
FIELDS_MAX = 32
DEPTH_MAX = 3
SIGNATURES_MAX = 8
SIGNATURE = re.compile(r"[1-9A-HJ-NP-Za-km-z]{80,88}")
# Short enough not to be an address, so it is the same in every run.
LABEL = re.compile(r"([^\W\d]|[ -]){0,24}")
FIELD_NAME = re.compile(r"[A-Za-z0-9]\w{0,23}", re.ASCII)
STORED = (GetSetDescriptorType, MemberDescriptorType)


def returned(value: object) -> dict[str, object]:
    error = _evident_failure(value)
    shape, signatures = _survey(value)
    return {"failed": error is not None, "error": error, "shape": shape, "signatures": signatures}


def raised(error: BaseException | None) -> dict[str, object]:
    """`error` is None if only the fact is known."""
    if error is None:
        return {"failed": True, "error": None}
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    return {
        "failed": True,
        "error": error_text(error),
        "error_type": type(error).__name__,
        "is_passed_on": bool(frames) and kind_of(frames[-1].f_code.co_filename) == "dependency",
        "signatures": _survey([error, *error.args])[1],
    }


def _token(value: object) -> str:
    """Stands for a value, without the parts that differ from run to run."""
    if value is None:
        return "null"
    if isinstance(value, enum.Enum):
        return _token(value.name)
    if isinstance(value, str):
        return f"'{value}'" if LABEL.fullmatch(value) else "text"
    if isinstance(value, (int, float)):
        return str(value).lower() if value in range(10) else "number"
    return f"list of {len(value)}" if isinstance(value, (list, tuple)) else type(value).__name__


def _field(value: object, name: str) -> object:
    """Reads stored data only, because the product's properties could have side effects."""
    if isinstance(value, dict):
        return dict.get(value, name)
    found = inspect.getattr_static(value, name, None)
    if isinstance(value, tuple) or isinstance(found, STORED):
        found = getattr(value, name, None)
    return None if callable(found) or hasattr(type(found), "__get__") else found


def _fields(value: object) -> list[tuple[str, object]]:
    if isinstance(value, (str, bytes, int, float, enum.Enum)):
        return []
    if isinstance(value, (list, tuple)):
        return [(str(index), item) for index, item in enumerate(value[:FIELDS_MAX])]

    slots = [name for name, member in vars(type(value)).items() if isinstance(member, STORED)]
    names = value if isinstance(value, dict) else [*getattr(value, "__dict__", ()), *sorted(slots)]
    public = (name for name in names if isinstance(name, str) and FIELD_NAME.fullmatch(name))
    return [(name, _field(value, name)) for name in itertools.islice(public, FIELDS_MAX)]


def _survey(root: object) -> tuple[dict[str, str], list[str]]:
    """A token for each field by its path, outermost first, and the signatures among them."""
    shape = {}
    signatures = []
    fields = [("result", root, 0)]
    for path, value, depth in fields:
        shape[path] = _token(value)
        if shape[path] in ("text", "Signature") and SIGNATURE.fullmatch(str(value)):
            signatures.append(str(value))
        if depth < DEPTH_MAX:
            for name, inner in _fields(value)[: FIELDS_MAX - len(fields)]:
                fields.append((f"{path}.{name}", inner, depth + 1))
    return shape, signatures[:SIGNATURES_MAX]


def _evident_failure(value: object) -> str | None:
    """Describes a returned value that is an error by convention."""
    if value is False:
        return "returned False"
    if isinstance(value, BaseException):
        return error_text(value)
    if error := _field(value, "error") or _field(value, "err"):
        return error_text(error)

    status = _field(value, "status") or _field(value, "status_code")
    if isinstance(status, int) and status >= 400:
        return f"returned status {status}"
    for name in ("ok", "success"):
        if _field(value, name) is False:
            return f"returned {name}: False"
    return None
