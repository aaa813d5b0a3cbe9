"""Hosts on three continents, on one Linux machine.

A host is a network namespace whose only link is a TUN device. A router carries packets between the devices and holds
each back for as long as its way would take, so the kernel needs no netem. The namespaces have no names, and every child
dies with this process, so not even `kill -9` leaves a host behind.
"""

import collections
import contextlib
import ctypes
import fcntl
import mmap
import multiprocessing
import os
import select
import signal
import socket
import struct
import subprocess
import time

CONTINENTS = ("Europe", "America", "Asia")
ROUND_TRIP_MS = ((10, 90, 220), (90, 10, 160), (220, 160, 10))
# Hosts take the addresses from .10 on in one /24.
HOSTS_MAX = 240
# Packets under way with one delay, at most 150 MB. Further ones are lost, as in any router.
QUEUE_PACKETS_MAX = 100_000

CLONE_NEWNET = 0x40000000
CLONE_NEWUTS = 0x04000000
PR_SET_PDEATHSIG = 1
TUNSETIFF = 0x400454CA
IFF_TUN_NO_PI = 0x1001
LIBC = ctypes.CDLL(None, use_errno=True)


def checked(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def die_with_parent():
    checked(LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL))


def address(host):
    return f"10.188.0.{10 + host}"


def round_trip_ms(a, b):
    return ROUND_TRIP_MS[a % 3][b % 3]


def enter_new_host(ip):
    """Moves this process into a new namespace, and returns the descriptors of that and of its device."""
    checked(LIBC.unshare(CLONE_NEWNET))
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN_NO_PI))
    commands = f"link set lo up\naddress add {ip}/24 dev wan\nlink set wan txqueuelen 10000 up\n"
    subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
    return os.open("/proc/self/ns/net", os.O_RDONLY), device


class Network:
    """So many hosts, and one more in which this process stays. Its packets are neither delayed nor counted."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.namespaces, self.devices = zip(*(enter_new_host(address(host)) for host in range(hosts + 1)))
        self.sent_bytes = memoryview(mmap.mmap(-1, 8 * hosts)).cast("Q")
        self.processes = []
        self.router = multiprocessing.get_context("fork").Process(target=self.route, daemon=True)
        self.router.start()

    def close(self):
        for process in [*self.processes, self.router]:
            process.kill()
        for process in self.processes:
            process.wait()
        self.router.join()

    @contextlib.contextmanager
    def on(self, host):
        """Sockets and processes that are made meanwhile belong to the host."""
        checked(LIBC.setns(self.namespaces[host], CLONE_NEWNET))
        try:
            yield
        finally:
            checked(LIBC.setns(self.namespaces[-1], CLONE_NEWNET))

    def start(self, host, command, **options):
        def prepare():
            die_with_parent()
            checked(LIBC.unshare(CLONE_NEWUTS))
            socket.sethostname(f"host-{host}")

        with self.on(host):
            process = subprocess.Popen(command, preexec_fn=prepare, **{"stdin": subprocess.DEVNULL, **options})
        self.processes.append(process)
        return process

    def ping_ms(self, a, b):
        with self.on(a):
            near = socket.socket(type=socket.SOCK_DGRAM)
        with self.on(b):
            far = socket.socket(type=socket.SOCK_DGRAM)
        with near, far:
            near.settimeout(5)
            far.settimeout(5)
            far.bind((address(b), 0))
            began = time.monotonic()
            near.sendto(b"ping", far.getsockname())
            far.sendto(*far.recvfrom(4))
            near.recv(4)
            return (time.monotonic() - began) * 1000

    def route(self):
        die_with_parent()
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        # As one thread among hundreds, the router would fall behind by seconds.
        os.setpriority(os.PRIO_PROCESS, 0, -20)
        sources = {device: host for host, device in enumerate(self.devices)}
        targets = {socket.inet_aton(address(host)): host for host in sources.values()}
        # With one queue for each delay, every queue is in order of time.
        queues = collections.defaultdict(collections.deque)
        poll = select.epoll()
        for device in self.devices:
            poll.register(device, select.EPOLLIN)
        while True:
            for device, _ in poll.poll(0.001 if any(queues.values()) else None):
                self.take(sources[device], targets, queues)
            now = time.monotonic()
            for queue in queues.values():
                while queue and queue[0][0] <= now:
                    _, device, packet = queue.popleft()
                    os.write(device, packet)

    def take(self, source, targets, queues):
        """Queues what a host has sent, but not so much at once that the others wait."""
        now = time.monotonic()
        for _ in range(64):
            try:
                packet = os.read(self.devices[source], 1500)
            except BlockingIOError:
                return
            target = targets.get(packet[16:20])
            if target is None or packet[0] >> 4 != 4:
                continue
            delay = 0
            if self.hosts not in (source, target):
                delay = round_trip_ms(source, target) / 2000
                self.sent_bytes[source] += len(packet)
            if len(queues[delay]) < QUEUE_PACKETS_MAX:
                queues[delay].append((now + delay, self.devices[target], packet))
