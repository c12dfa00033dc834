#!/usr/bin/env python3
"""The memory of a mount's process at rest, while a large file is copied into it and out of it, and while many files are
listed with their attributes (docs/benchmarks/mount.md). Fails if it exceeds its limits.

The cluster has one node, and its data is on a disk.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, until
from memory_test import memory_kib

AT_REST_MIB, BUSY_MIB = 64, 512
MIB = 1 << 20
FILES_AT_ONCE = 100_000


def create_files(cluster, numbers):
    """Half of them in one directory, the others in directories of 1,000."""
    with tempfile.TemporaryDirectory(prefix="vortex-", dir="/dev/shm") as local:
        for number in numbers:
            directory = f"{local}/wide" if number % 2 == 0 else f"{local}/{number // 2000}"
            if number % 2000 < 2:
                os.makedirs(directory, exist_ok=True)
            os.close(os.open(f"{directory}/file-number-{number}", os.O_CREAT | os.O_WRONLY))
        cluster.run("store", "-r", local, "/many")


def copy(mounted, mebibytes):
    """Data that can be neither compressed nor stored by reference."""
    block = bytearray(os.urandom(MIB))
    with open(mounted + "/large", "wb") as file:
        for number in range(mebibytes):
            block[:8] = number.to_bytes(8, "little")
            file.write(block)
            if number % 1024 == 0:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    with open(mounted + "/large", "rb", buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        for number in range(mebibytes):
            if file.readinto(block) != MIB or block[:8] != number.to_bytes(8, "little"):
                raise AssertionError("the copy has a wrong content")
            if number % 1024 == 0:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def list_files(mounted, count):
    listed = subprocess.run(["find", mounted + "/many", "-type", "f", "-printf", "%s\n"], check=True, stdout=subprocess.PIPE)
    if listed.stdout.count(b"\n") != count:
        raise AssertionError(f"the listing does not have {count} files")


def timed(what, pid, action, *arguments):
    began = time.monotonic()
    action(*arguments)
    print(f"{what}: {time.monotonic() - began:.0f} s, at most {memory_kib(pid, 'VmHWM') // 1024} MiB so far", flush=True)


def measure(mounted, pid, options):
    time.sleep(2)
    at_first = memory_kib(pid) // 1024
    print(f"at rest: {at_first} MiB", flush=True)
    with ThreadPoolExecutor() as pool:
        for task in [pool.submit(timed, "copied", pid, copy, mounted, options.mebibytes),
                     pool.submit(timed, "listed", pid, list_files, mounted, options.files)]:
            task.result()
    peak = memory_kib(pid, "VmHWM") // 1024
    for waited in range(10, options.rest + 1, 10):
        time.sleep(10)
        print(f"{waited} s later: {memory_kib(pid) // 1024} MiB", flush=True)
    return max(at_first, memory_kib(pid) // 1024) <= AT_REST_MIB and peak <= BUSY_MIB


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=os.path.abspath, help="the folder with vortex and vortex-node")
    parser.add_argument("--mebibytes", type=int, default=10 * 1024, help="(default: 10240)")
    parser.add_argument("--files", type=int, default=1_000_000, help="(default: 1000000)")
    parser.add_argument("--rest", type=int, default=160, help="seconds to wait afterwards (default: 160)")
    parser.add_argument("--folder", default="/var/tmp", help="for the data of the cluster (default: /var/tmp)")
    options = parser.parse_args()
    with Cluster(options.programs, 1, folder=options.folder) as cluster:
        for first in range(0, options.files, FILES_AT_ONCE):
            create_files(cluster, range(first, min(first + FILES_AT_ONCE, options.files)))
        mounted = cluster.file("mounted")
        os.mkdir(mounted)
        mount = cluster.start("mount", "--foreground", mounted)
        try:
            until("the cluster is not mounted", lambda: os.path.ismount(mounted))
            return 0 if measure(mounted, mount.pid, options) else 1
        finally:
            cluster.start("unmount", "--force", mounted).communicate()
            mount.communicate()


if __name__ == "__main__":
    sys.exit(main())
