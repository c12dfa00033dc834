#!/usr/bin/env python3
"""Kills the process of a mount while programs on two mounts append to one file, overwrite it and read it. Every program on
the killed mount must get an error, and mounting again must work. mount_test.py runs a few rounds.

usage: mount_kills.py PROGRAMS [KILLS]   (default: 200; each program must end within 5 s)
"""

import contextlib
import os
import signal
import subprocess
import sys
import time

from cluster import WAIT_SECONDS, Cluster, until
from mounts import expect, mount_processes, mounted, read, write


# Reads and partial writes lock pages while they wait for the mount. Prints a line when it is busy.
PROGRAM = """
import errno, os, sys
path, kind = sys.argv[1:]
file = os.open(path, os.O_RDWR | (os.O_APPEND if kind == "append" else 0))
calls = {"append": lambda: os.write(file, b"x" * 99 + b"\\n"), "overwrite": lambda: os.pwrite(file, b"x", 0),
         "read": lambda: (os.pread(file, 4096, max(os.fstat(file).st_size - 100, 0)), os.close(os.open(path, os.O_RDONLY)))}
for _ in range(5):
    calls[kind]()
print(flush=True)
try:
    while True:
        calls[kind]()
except OSError as error:
    os._exit(0 if error.errno in (errno.ENOTCONN, errno.ECONNABORTED, errno.EIO, errno.ENOENT) else error.errno)
"""


def start(stack, path, *kinds):
    programs = [stack.enter_context(subprocess.Popen([sys.executable, "-SIc", PROGRAM, path, kind], stdout=subprocess.PIPE))
                for kind in kinds]
    for program in programs:
        stack.callback(program.kill)
    expect(all(program.stdout.readline() == b"\n" for program in programs), "programs that use the file")
    return programs


def has_ended(process):
    """A process whose main thread has ended is a zombie also while another thread hangs."""
    try:
        return os.listdir(f"/proc/{process}/task") == [str(process)] and b"\nState:\tZ" in read(f"/proc/{process}/status")
    except (FileNotFoundError, ProcessLookupError):
        return True


def kill_once(cluster, here, there, number, within):
    name = f"/killed-{number}"
    write(there + name, b"x")
    with contextlib.ExitStack() as stack:
        start(stack, there + name, "append")
        programs = start(stack, here + name, "append", "overwrite", "read")
        (process,) = mount_processes(here)
        began = time.monotonic()
        # A process that stops in order must not wait for its own messages to the kernel, either.
        os.kill(process, signal.SIGTERM if number % 4 == 3 else signal.SIGKILL)
        try:
            statuses = [program.wait(within) for program in programs]
        except subprocess.TimeoutExpired:
            cluster.start("unmount", "--force", here).communicate()
            raise
        took = time.monotonic() - began
        expect(statuses == [0] * len(programs) and took < within, f"programs that get an error: {statuses} after {took:.1f} s")
    until("the process of the mount does not end", lambda: has_ended(process))
    cluster.run("mount", here)
    expect(name[1:] in os.listdir(here), "the file after mounting again")
    return took


def check(cluster, here, there, kills, within=WAIT_SECONDS):
    """Returns the longest time until all programs had an error."""
    return max(kill_once(cluster, here, there, number, within) for number in range(kills))


def main(programs, kills="200"):
    with Cluster(programs, 3, transport="plain") as cluster, \
            mounted(cluster, cluster.file("one")) as one, mounted(cluster, cluster.file("two")) as two:
        print(f"{kills} kills: every program had an error within {check(cluster, one, two, int(kills), within=5):.2f} s")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(*sys.argv[1:])
