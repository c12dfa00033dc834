#!/usr/bin/env python3
"""Benchmark: removing a tree of small files with and without the trash, and listing, restoring and emptying the trash.

usage: trash_speed.py PROGRAMS [FILES]   (the folder with vortex and vortex-node; default: 100,000 files)
"""

import os
import sys
import time

from cluster import Cluster

IN_DIRECTORY = 100


def processor_seconds(pids):
    ticks = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat") as file:
            ticks += sum(map(int, file.read().rsplit(")")[-1].split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def main(programs, files):
    with Cluster(programs, 3) as cluster:
        cluster.wait_healthy()
        pids = [node["pid"] for node in cluster.json("dev", "status", "--data", cluster.data)["nodes"]]
        tree = cluster.file("tree")
        for number in range(files):
            os.makedirs(f"{tree}/{number // IN_DIRECTORY}", exist_ok=True)
            with open(f"{tree}/{number // IN_DIRECTORY}/{number}", "w") as file:
                file.write(f"file {number}")

        def measure(what, *words):
            began, used = time.monotonic(), processor_seconds(pids)
            cluster.run(*words)
            print(f"{what:28} {time.monotonic() - began:7.2f} s, nodes {processor_seconds(pids) - used:7.2f} CPU s", flush=True)

        cluster.run("mkdir", "/without", "/with")
        cluster.run("policy", "set", "/without", "trash=0")
        for place in ("without", "with"):
            cluster.run("store", "-r", tree, f"/{place}/tree")
            measure(f"rm -r {place} the trash", "rm", "-r", f"/{place}/tree")
        measure("trash list", "trash", "list", "/with")
        measure("trash restore", "trash", "restore", "/with")
        cluster.run("rm", "-r", "/with/tree")
        measure("trash empty", "trash", "empty", "/with")


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) == 3 else 100_000)
