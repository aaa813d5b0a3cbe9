"""Runs a localnet until it ends by itself or the test process is gone.

The test process holds the other end of this one's input. That closes however the process ends, also when it is killed
and can clean up nothing itself.
"""

import select
import shutil
import subprocess
import sys

LOOK_EVERY_S = 0.05
# The program kills nodes that take longer than 10 s to stop, so it has ended by then.
STOP_S = 30


def keep(temporary: str, command: list[str]) -> int:
    """Gives the program's exit code."""
    localnet = subprocess.Popen(command, stdin=subprocess.DEVNULL)
    while localnet.poll() is None:
        if select.select([sys.stdin], [], [], LOOK_EVERY_S)[0]:
            localnet.terminate()
            break
    try:
        return localnet.wait(STOP_S)
    except subprocess.TimeoutExpired:
        localnet.kill()
        return localnet.wait()
    finally:
        shutil.rmtree(temporary, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(keep(sys.argv[1], sys.argv[2:]))
