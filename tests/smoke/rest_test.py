#!/usr/bin/env python3
"""Idle nodes come to rest: their threads wake up rarely, and they write no file. They serve at once after it.

usage: rest_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster, until

# For each node and second, by the number of nodes.
WAKE_UPS_MAX = {1: 2, 3: 15}
WINDOW_SECONDS = 12


def wake_ups(pid):
    statuses = (path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/status"))
    return sum(int(re.search(r"^voluntary_ctxt_switches:\s+(\d+)", status, re.M)[1]) for status in statuses)


def last_change(cluster):
    return max(path.stat().st_mtime_ns for path in Path(cluster.data).glob("node-*/**/*"))


def rests(cluster, pids):
    """Whether the next window is within the budget."""
    before, changed = [wake_ups(pid) for pid in pids], last_change(cluster)
    time.sleep(WINDOW_SECONDS)
    rates = [round((wake_ups(pid) - count) / WINDOW_SECONDS, 1) for pid, count in zip(pids, before)]
    print(f"wake-ups in a second: {rates}", flush=True)
    return max(rates) <= WAKE_UPS_MAX[len(pids)] and last_change(cluster) == changed


def check(nodes):
    with Cluster(sys.argv[1], nodes) as cluster:
        cluster.wait_healthy()
        content = os.urandom(200_000)
        cluster.run("store", "-", "/file", stdin=content)
        pids = [node["pid"] for node in cluster.json("dev", "status")["nodes"]]
        until("the nodes do not rest", lambda: rests(cluster, pids))
        changed = last_change(cluster)
        assert cluster.run("cat", "/file") == content
        until("no disk is probed after the rest", lambda: last_change(cluster) > changed)


if __name__ == "__main__":
    with ThreadPoolExecutor() as pool:
        list(pool.map(check, WAKE_UPS_MAX))
