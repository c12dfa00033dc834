#!/usr/bin/env python3
"""Benchmark: how much of a slow disk's speed repair uses beside light traffic, and how long that traffic waits.

usage: repair_slow_disk.py PROGRAMS FOLDER [--mib N] [--requests N]   (FOLDER is on the slow disk)

Two nodes in memory hold N MiB (default: 4096). A third one joins with its data in FOLDER, and receives the third copies.
Meanwhile a client stores 256 KiB on all three nodes, N times a second (default: 2). The exit status is 1 if repair,
from its start, reaches less than half of the rate at which the disk writes.
"""

import argparse
import glob
import os
import statistics
import subprocess
import sys
import tempfile
import time

from cluster import Cluster, until

MIB, FILE_MIB, REQUEST_BYTES, SECONDS_MAX = 1 << 20, 64, 256 << 10, 60


def disk_speed(folder):
    content, began = os.urandom(FILE_MIB * MIB), time.monotonic()
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        while time.monotonic() < began + 3:
            file.write(content)
            os.fsync(file.fileno())
        return file.tell() / MIB / (time.monotonic() - began)


def traffic(cluster, rate, seconds, is_done=lambda: False):
    latencies, end = [], time.monotonic() + seconds
    while (began := time.monotonic()) < end and not is_done():
        cluster.run("store", "-", "/light/file", stdin=os.urandom(REQUEST_BYTES))
        latencies.append(1000 * (time.monotonic() - began))
        time.sleep(max(0, began + 1 / rate - time.monotonic()))
    return latencies


def measure(cluster, folder, arguments):
    def stored():
        return sum(os.path.getsize(path) for path in glob.glob(folder + "/chunks/segment-*")) / MIB

    until("the third node does not join", lambda: cluster.json("status")["nodes_alive"] == 3)
    cluster.run("mkdir", "/light")
    cluster.run("policy", "set", "/light", "min-replicas=3")
    alone = traffic(cluster, arguments.requests, 10)
    cluster.run("repair", "resume")
    before, began = stored(), time.monotonic()
    beside = traffic(cluster, arguments.requests, SECONDS_MAX, lambda: stored() - before >= arguments.mib)
    for name, latencies in (("without", alone), ("during", beside)):
        print(f"stores {name} repair: median {statistics.median(latencies):.0f} ms, slowest {max(latencies):.0f} ms")
    return (stored() - before - len(beside) * REQUEST_BYTES / MIB) / (time.monotonic() - began)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=os.path.abspath)
    parser.add_argument("folder")
    parser.add_argument("--mib", type=int, default=4096)
    parser.add_argument("--requests", type=float, default=2)
    arguments = parser.parse_args()
    speed = disk_speed(arguments.folder)
    with (Cluster(arguments.programs, 2, flags=("--partitions", "16")) as cluster,
          tempfile.TemporaryDirectory(dir=arguments.folder) as folder):
        cluster.run("repair", "pause")
        for number in range(arguments.mib // FILE_MIB):
            cluster.run("store", "-", f"/{number}", stdin=os.urandom(FILE_MIB * MIB))
        command = [arguments.programs + "/vortex-node", "--data", folder, "--listen", cluster.address(3),
                   "--machine", "slow", "--join", cluster.json("token", "create")["token"]]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as node:
            try:
                rate = measure(cluster, folder, arguments)
            finally:
                node.kill()
    print(f"repair: {rate:.1f} MiB/s, {rate / speed:.0%} of the disk's {speed:.0f} MiB/s")
    sys.exit(rate < speed / 2)


if __name__ == "__main__":
    main()
