#!/usr/bin/env python3
"""Measures a mount with and without libvortex-preload.so, in turns (docs/design/interception.md).

It starts a cluster and mounts it twice. Files are read through the mount that has not written them. Writing includes
fsync(), except in a burst, which fits the buffers of the mount.
"""

import argparse
import os
import random
import statistics
import subprocess
import sys
import time

from cluster import Cluster
from mounts import mounted

MIB = 1 << 20
BURST = 24 * MIB
# Workloads with their flags, the size of each call, and their goal.
ROWS = {"write 4 KiB, burst": (os.O_WRONLY, 4096, 3), "write 4 KiB": (os.O_WRONLY, 4096, 3),
        "write 4 KiB, O_RDWR": (os.O_RDWR, 4096, ""), "write 1 MiB": (os.O_WRONLY, MIB, ""),
        "read 1 MiB": (os.O_RDONLY, MIB, 1.5)}


def work(row, path, total):
    """Returns MB/s."""
    flags, size, _ = ROWS[row]
    bursts = row.endswith("burst")
    total = BURST if bursts else total
    # New bytes each time, since equal chunks would be stored once.
    data = memoryview(random.randbytes(total) if flags != os.O_RDONLY else b"")
    with open(os.open(path, flags | os.O_CREAT), "rb" if flags == os.O_RDONLY else "wb", buffering=0) as file:
        into = bytearray(size)
        began = time.monotonic()
        for at in range(0, total, size):
            if (file.write(data[at:at + size]) if data else file.readinto(into)) != size:
                raise AssertionError(f"{path}: too few bytes at {at}")
        if not bursts:
            os.fsync(file.fileno())
        return total / 1e6 / (time.monotonic() - began)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs")
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--transport", choices=("tls", "plain"), default="tls")
    parser.add_argument("--folder", help="for the data of the nodes (default: /dev/shm)")
    parser.add_argument("--mebibytes", type=int, default=96)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    library = os.path.abspath(os.path.join(options.programs, "libvortex-preload.so"))
    rates = {row: ([], []) for row in ROWS}

    def measure(row, intercepted, path):
        program = f"from preload_speed import work; print(work({row!r}, {path!r}, {options.mebibytes * MIB}))"
        environment = dict(os.environ, LD_PRELOAD=library if intercepted else "")
        rate = subprocess.check_output([sys.executable, "-B", "-c", program], env=environment, cwd=sys.path[0])
        rates[row][intercepted].append(float(rate))

    with Cluster(options.programs, options.nodes, transport=options.transport, folder=options.folder) as cluster:
        with mounted(cluster, cluster.file("one")) as one, mounted(cluster, cluster.file("two")) as two:
            for number in range(options.rounds):
                for index, (row, (flags, _, _)) in enumerate(ROWS.items()):
                    for intercepted in (False, True) if number % 2 else (True, False):
                        side, file = (two, index - 1) if flags == os.O_RDONLY else (one, index)
                        measure(row, intercepted, f"{side}/{number}-{file}-{intercepted}")
    print(f"{'MB/s':20} {'without':>8} {'with':>8} {'ratio':>6} {'goal':>5}")
    for row, both in rates.items():
        plain, intercepted = map(statistics.median, both)
        print(f"{row:20} {plain:8.0f} {intercepted:8.0f} {intercepted / plain:6.2f} {ROWS[row][2]:>5}")


if __name__ == "__main__":
    main()
