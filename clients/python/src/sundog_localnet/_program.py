"""Finds the `sundog` binary."""

import os
import shutil
import sys
from pathlib import Path

from ._error import LocalnetError

# Only a platform wheel has this file.
BUNDLED = Path(__file__).with_name("bin") / "sundog"


def find_program() -> str:
    """The bundled binary comes before `PATH`, because its version matches this package."""
    named = os.environ.get("SUNDOG_PROGRAM") or (str(BUNDLED) if BUNDLED.exists() else "sundog")
    program = shutil.which(named)
    if program is None:
        raise LocalnetError(
            f"the program {named} cannot be run; install it from a checkout of Sundog with"
            " `cargo install --locked --path validator`, or name it in the variable SUNDOG_PROGRAM"
        )
    return os.path.abspath(program)


def main() -> None:
    """The `sundog` command of a platform wheel. The binary replaces this process, so it receives signals directly."""
    # The binary reads its own name, to act as `surfpool` or `solana-test-validator` and to suggest commands. A script
    # is given its full path even when the user typed only the name.
    name = Path(sys.argv[0]).name
    os.execv(BUNDLED, [name if shutil.which(name) == sys.argv[0] else sys.argv[0], *sys.argv[1:]])
