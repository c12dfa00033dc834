#!/usr/bin/env python3
"""Benchmark: how fast an idle cluster moves data, compared with plain copies between two of its directories in the same run.

usage: repair_speed.py PROGRAMS FOLDER [--mib N] [--transport plain|tls]   (FOLDER is on the disk to measure)

Five nodes hold three copies of N MiB (default: 1024). One is lost for good, and the others restore its copies; then a sixth
one joins and takes its share. The time is measured from the first written byte until no work is left.
"""

import argparse
import contextlib
import glob
import os
import shutil
import subprocess
import sys
import time

from cluster import Cluster

NODES = 5
FILE_BYTES = 16 << 20
WAIT_SECONDS = 120


def until(what, holds, pause=0.3):
    began = time.monotonic()
    while not holds():
        if time.monotonic() - began > WAIT_SECONDS:
            sys.exit(f"repair_speed: {what}")
        time.sleep(pause)


def in_order(cluster):
    status = cluster.json("status")
    return status["partitions_not_counted"] == 0 and status["chunks_underreplicated"] == 0 and status["chunks_misplaced"] == 0


def segments(cluster, node="*"):
    return glob.glob(os.path.join(cluster.data, f"node-{node}", "chunks", "segment-*"))


def stored(cluster):
    return sum(os.path.getsize(path) for path in segments(cluster))


def pids(cluster):
    return [node["pid"] for node in cluster.json("dev", "status", "--data", cluster.data)["nodes"] if node["alive"]]


def processor_seconds(processes):
    """The processor time used so far by each process that still exists."""
    seconds = {}
    for pid in processes:
        with contextlib.suppress(FileNotFoundError), open(f"/proc/{pid}/stat", encoding="ascii") as stat:
            seconds[pid] = sum(map(int, stat.read().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")
    return seconds


def plain_copy(cluster, source, target):
    """Copies one node's chunks to another's directory, with one sync at the end; returns bytes per second."""
    os.sync()
    files = segments(cluster, source)
    into = os.path.join(cluster.data, f"node-{target}", "plain-copy")
    os.mkdir(into)
    began = time.monotonic()
    subprocess.run(["cp", "--sparse=never", *files, into], check=True)
    subprocess.run(["sync", *glob.glob(into + "/*")], check=True)
    took = time.monotonic() - began
    copied = sum(map(os.path.getsize, files))
    shutil.rmtree(into)
    return copied / took


def movement(cluster, what, begin):
    """Returns the bytes written to all disks while the cluster did `what`, the seconds, and the processor seconds."""
    os.sync()
    nodes = pids(cluster)
    before = stored(cluster)
    begin()
    until("nothing begins", lambda: stored(cluster) > before + (1 << 20), 0.005)
    began, used = time.monotonic(), processor_seconds(nodes)
    grown, size, done = began, 0, None
    while True:
        now = time.monotonic()
        if size != stored(cluster):
            grown, size, done = now, stored(cluster), None
        elif done is None and now - grown > 0.05 and cluster.json(what, "status")["left"] == 0:
            done = now  # all copies are recorded and therefore durable
            busy = sum(seconds - used.get(pid, 0) for pid, seconds in processor_seconds(pids(cluster)).items())
        elif done and in_order(cluster):
            return size - before, done - began, busy
        time.sleep(0.01)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs")
    parser.add_argument("folder")
    parser.add_argument("--mib", type=int, default=1024)
    parser.add_argument("--transport", default="tls")
    arguments = parser.parse_args()
    with Cluster(os.path.abspath(arguments.programs), NODES, transport=arguments.transport,
                 flags=("--rereplicate-after", "4s"), folder=arguments.folder) as cluster:
        files = cluster.file("files")
        os.makedirs(files)
        for number in range((arguments.mib << 20) // FILE_BYTES):
            with open(os.path.join(files, f"{number}"), "wb") as file:
                file.write(os.urandom(FILE_BYTES))
        cluster.run("store", "-r", files, "/files")
        shutil.rmtree(files)
        until("the new cluster is not in order", lambda: in_order(cluster))

        def lose():
            cluster.run("dev", "kill", "5", "--data", cluster.data)

        def join():
            cluster.run("dev", "add", "--data", cluster.data)

        for what, begin, source, target in (("repair", lose, 1, 2), ("rebalance", join, 2, 3)):
            copies = [plain_copy(cluster, source, target)]
            moved, took, busy = movement(cluster, what, begin)
            copies.append(plain_copy(cluster, target, source))
            plain = sum(copies) / len(copies)
            print(f"{what}: {moved / 1e6:.0f} MB in {took:.2f} s and {busy:.2f} s of processors, {moved / took / 1e6:.0f} MB/s; "
                  f"plain copies before and after {copies[0] / 1e6:.0f} and {copies[1] / 1e6:.0f} MB/s; {moved / took / plain:.2f} of them", flush=True)
            until("the cluster did not become balanced", lambda: in_order(cluster))


if __name__ == "__main__":
    main()
