"""An ext4 file system that can lose power. It needs Linux, root and a loop device."""

import fcntl
import os
import struct
import subprocess
import tempfile
from pathlib import Path

from failure import until

# From linux/ext4.h. A file system that is shut down writes nothing more, so its dirty pages are lost.
EXT4_IOC_SHUTDOWN = 0x8004587D
LOGFLUSH, NOLOGFLUSH = 1, 2


class Disk:
    def __init__(self, folder):
        self.image, self.root = folder / "disk.img", folder / "disk"

    def __enter__(self):
        self.root.mkdir()
        subprocess.run(["mkfs.ext4", "-q", self.image, "4G"], check=True, capture_output=True)
        self.mount()
        return self

    def __exit__(self, *_):
        self.unmount()

    def mount(self):
        subprocess.run(["mount", "-o", "loop,noinit_itable", self.image, self.root], check=True, capture_output=True)

    def unmount(self):
        command = ["umount", self.root]
        until("no process outlives the localnet", lambda: subprocess.run(command, capture_output=True).returncode == 0)

    def cut_power(self, after_journal):
        """Drops all that was not flushed. After a journal commit, new names survive without their contents."""
        descriptor = os.open(self.root, os.O_RDONLY)
        try:
            if os.fstat(descriptor).st_dev == self.image.stat().st_dev:
                raise OSError(f"{self.root} is not mounted, so this would shut down the machine's own disk")
            fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", LOGFLUSH if after_journal else NOLOGFLUSH))
        finally:
            os.close(descriptor)

        self.unmount()
        self.mount()


def can_cut_power():
    with tempfile.TemporaryDirectory() as folder:
        try:
            with Disk(Path(folder)) as disk:
                disk.cut_power(after_journal=False)
                return True
        except (OSError, subprocess.CalledProcessError):
            return False
