"""Reads accepted/RELEASE.txt, the differences from a release that remain.

A line `[REASON] EXPLANATION` starts a group, and a blank line ends it. Every other line of a group is one finding.
"""

import re
from pathlib import Path

REASONS = {
    "compiles": "ordinary uses still compile, but the comparison cannot tell",
    "added": "a later release added a field, variant or required method",
    "reshaped": "a later release renamed, retyped or removed a field or variant",
    "signature": "a later release has another signature under the same name",
    "trait": "the type's contents or crate no longer allow a trait or `const`",
    "internals": "the item needs internals that no longer exist",
}


def read(path: Path) -> dict[str, str]:
    """Maps each exempted finding to its reason. A release without a file has no exemptions."""
    exemptions: dict[str, str] = {}
    reason = None
    lines = path.read_text(encoding="utf-8-sig").splitlines() if path.exists() else []
    for number, line in enumerate(lines, 1):
        if not line or line.startswith("#"):
            reason = None
        elif (heading := re.fullmatch(r"\[(\w+)\] \S.*", line)) and heading[1] in REASONS:
            reason = heading[1]
        elif reason is None or line.startswith("["):
            raise SystemExit(f"{path}:{number}: expected `[REASON] EXPLANATION`, with one of {', '.join(REASONS)}")
        elif line in exemptions:
            raise SystemExit(f"{path}:{number}: this finding is listed twice; remove one")
        else:
            exemptions[line] = reason
    return exemptions
