#!/usr/bin/env python3
"""Measures what quotas cost: the processor time of the nodes for creating files without and under a quota, and for a count.

usage: quota_speed.py PROGRAMS [FILES]   (the folder with vortex and vortex-node; default: 20000)
"""

import os
import sys
import time

from cluster import Cluster

COUNTS = 10


def main(programs, files):
    with Cluster(programs, 3, transport="plain", flags=("--partitions", "16")) as cluster:
        cluster.wait_healthy()
        pids = [node["pid"] for node in cluster.json("dev", "status", "--data", cluster.data)["nodes"]]

        def processor_time():
            ticks = 0
            for pid in pids:
                with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
                    ticks += sum(map(int, file.read().rsplit(")", 1)[1].split()[11:13]))
            return ticks / os.sysconf("SC_CLK_TCK")

        def measure(what, commands, items):
            began, used = time.monotonic(), processor_time()
            for words in commands:
                cluster.run(*words)
            each = (processor_time() - used) / items * 1e6
            print(f"{what}: {time.monotonic() - began:.2f} s, {each:.1f} µs of processor time for each file", flush=True)

        tree = cluster.file("tree")
        for number in range(files):
            os.makedirs(f"{tree}/{number // 100}", exist_ok=True)
            with open(f"{tree}/{number // 100}/{number}", "wb") as file:
                file.write(b"x")
        cluster.run("mkdir", "/limited")
        measure("store without quotas", [("store", "-r", tree, "/free")], files)
        cluster.run("quota", "set", "/limited", "--bytes", "1GiB", "--files", str(2 * files))
        measure("store up to half of a quota", [("store", "-r", tree, "/limited/tree")], files)
        measure(f"{COUNTS} counts", [("quota", "get", "/limited")] * COUNTS, COUNTS * files)


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else 20000)
