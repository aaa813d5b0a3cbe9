"""Runs a command while the default ports of a localnet and of a validator are taken, as by another validator."""

import contextlib
import socket
import subprocess
import sys

PORTS = [*range(8000, 8040), *range(8890, 8940), 9900, *range(10000, 10010)]


def main(command: list[str]) -> int:
    with contextlib.ExitStack() as held:
        for port in PORTS:
            tcp = held.enter_context(socket.socket())
            udp = held.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                tcp.bind(("127.0.0.1", port))
                tcp.listen(socket.SOMAXCONN)
                udp.bind(("127.0.0.1", port))
            except OSError as error:
                # Whatever holds it now might let go during the run.
                sys.exit(f"cannot take port {port}: {error}; stop the program that uses it")
        return subprocess.call(command)


sys.exit(main(sys.argv[1:]))
