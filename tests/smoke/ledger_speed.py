#!/usr/bin/env python3
"""Measures what auditing costs: time, and processor time of three nodes, until all events are in the ledger.

usage: ledger_speed.py PROGRAMS [FILES]   (the folder with vortex and vortex-node; default: 20000)
"""

import os
import statistics
import sys
import time

from cluster import Cluster

ROUNDS = 5


def clocks(pids):
    seconds = {"time": time.monotonic(), "user time": 0, "system time": 0}
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
            for name, ticks in zip(("user time", "system time"), file.read().rsplit(")", 1)[1].split()[11:13]):
                seconds[name] += int(ticks) / os.sysconf("SC_CLK_TCK")
    return seconds


def measure(programs, files, audit):
    """Returns the times for each workload, in µs for a file."""
    with Cluster(programs, 3, flags=("--partitions", "16")) as cluster:
        cluster.wait_healthy()
        nodes = cluster.json("dev", "status")["nodes"]
        pids, key = [node["pid"] for node in nodes], cluster.json("key", "create", "rw:/")
        cluster.environment.update(AWS_ACCESS_KEY_ID=key["s3_access_key_id"], AWS_SECRET_ACCESS_KEY=key["s3_secret_access_key"])
        cluster.run("policy", "set", "/", "audit=" + audit)
        times = {}
        for words in (("s3-put", "--keep", "--prefix", "kept", "--endpoint", "http://" + nodes[0]["http"]), ("store-small",)):
            began = clocks(pids)
            cluster.run("bench", *words, "--count", str(files), "--seconds", "600")
            entries = cluster.json("ledger", "checkpoint")["size"]
            times.update({f"{words[0]}, {name}": (now - began[name]) / files * 1e6 for name, now in clocks(pids).items()})
            assert (entries >= files) == (audit == "on")
        return times


def main(programs, files):
    rounds = [[measure(programs, files, audit) for audit in ("off", "on")] for _ in range(ROUNDS)]
    for what in rounds[0][0]:
        off, on = (statistics.median(pair[side][what] for pair in rounds) for side in (0, 1))
        print(f"{what}: {off:.1f} µs for each file, audited {on:.1f} µs ({on / off - 1:+.0%})")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else 20000)
