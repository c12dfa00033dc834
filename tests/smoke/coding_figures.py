#!/usr/bin/env python3
"""Benchmark: 4+2 beside three copies on the same cluster, and an encrypted cluster beside a plain one.

usage: coding_figures.py PROGRAMS [--only speed,degraded,rebuild,encryption] [--mib N] [--rounds N] [--folder DIR]
                                  [--transport tls|plain]

Figures are medians; the two sides take turns. Degraded fetches lack one of six machines, then two, and are compared with
copies while all are alive. A rebuild reads four bytes for each one that it writes. On one host the bottleneck is the
processors: the rate at which they transfer and verify chunks is taken from the repair of copies in an equal cluster, and
from a fetch. The disks are in /dev/shm by default.
"""

import argparse
import contextlib
import os
import statistics
import subprocess
import time
from pathlib import Path

from cluster import WAIT_SECONDS, until
from coding_test import CodedCluster
from sample_tree import MIB, expect

SECTIONS = ("speed", "degraded", "rebuild", "encryption")
DATA_SHARDS = 4
DIRECTORIES = ("/coded", "/copies")


@contextlib.contextmanager
def running(options, machines, flags=(), code="4+2", encrypted=False):
    cluster = CodedCluster(options.programs, code, machines, flags=("--reclaim-grace", "1s", *flags), folder=options.folder,
                           transport=options.transport)
    if encrypted:
        key = Path(cluster.file("encryption.key"))
        key.touch(0o600)
        key.write_text(os.urandom(32).hex())
        cluster.up[2:2] = ["--encryption-key", str(key)]
    with cluster:
        cluster.set_code()
        cluster.run("mkdir", "/copies")
        yield cluster


def in_turns(options, measure, sides):
    results = {side: [] for side in sides}
    for turn in range(options.rounds):
        for side in sides[::-1] if turn % 2 else sides:
            results[side].append(measure(side))
    return [statistics.median(results[side]) for side in sides]


def show(name, figure, reference, goal):
    ratio = figure / reference
    print(f"{name:52}{figure:8.0f} beside {reference:6.0f}{ratio:6.0%}  goal {goal:.0%}{'' if ratio >= goal else '  MISSED'}", flush=True)


def bench(options, cluster, workload, directory):
    large = workload.endswith("large")
    amount = ("--size", f"{options.mib}MiB") if large else ("--count", "5000")
    return cluster.json("bench", workload, "--path", directory, *amount)["runs"][0]["mb_s" if large else "ops_s"]


def fill(cluster, directory, mib):
    process = cluster.start("store", "-", directory + "/file", stdin=subprocess.PIPE)
    for _ in range(mib):
        process.stdin.write(os.urandom(MIB))
    errors = process.communicate()[1]
    expect(process.returncode == 0, errors)
    cluster.wait_healthy()


def fetch(cluster, directory):
    size, began = cluster.json("stat", directory + "/file")["size"], time.monotonic()
    cluster.run("fetch", directory + "/file", "/dev/null")
    return size / 1e6 / (time.monotonic() - began)


def kill(cluster, node):
    alive = cluster.json("status")["nodes_alive"]
    cluster.run("dev", "kill", str(node))

    def noticed():
        dead = sum(each["health"] == "dead" for each in cluster.json("nodes")["nodes"])
        status = cluster.json("status")
        return status["nodes_total"] - dead < alive and status["partitions_without_leader"] == 0

    until("the death is not noticed", noticed)


def speed(options):
    with running(options, 6) as cluster:
        for workload, goal in (("store-large", 1), ("fetch-large", 0.8)):
            show(f"{workload}, MB/s: 4+2, copies", *in_turns(options, lambda at: bench(options, cluster, workload, at), DIRECTORIES), goal)


def degraded(options):
    with running(options, 6) as cluster:
        cluster.run("--timeout", str(WAIT_SECONDS), "cluster", "set", "metadata-replicas=5")
        for directory in DIRECTORIES:
            fill(cluster, directory, options.mib)
        cluster.run("repair", "pause")
        coded, copies = in_turns(options, lambda at: fetch(cluster, at), DIRECTORIES)
        show("vortex fetch, MB/s: 4+2, copies", coded, copies, 0.8)
        for dead, node in enumerate((6, 5), 1):
            kill(cluster, node)
            coded, now = in_turns(options, lambda at: fetch(cluster, at), DIRECTORIES)
            show(f"the same with {dead} dead (copies now: {now:.0f})", coded, copies, 0.6)


def copied_bytes(cluster):
    texts = (cluster.run("--connect", cluster.address(node), "metrics") for node in range(1, 8))
    return sum(float(line.split()[-1]) for text in texts for line in text.splitlines() if line.startswith(b"vortex_background_copied_bytes"))


def repair_rate(options, directory):
    """MB/s that the repair of one of eight machines reads, and those of a fetch."""
    with running(options, 8, ("--rereplicate-after", "3s")) as cluster:
        fill(cluster, directory, 3 * options.mib)
        (fetched,) = in_turns(options, lambda at: fetch(cluster, at), (directory,))
        victim = next(node for node in cluster.json("nodes")["nodes"] if node["address"] == cluster.address(8))
        cluster.run("repair", "pause")
        cluster.run("rebalance", "pause")
        kill(cluster, 8)

        def settled(*counts):
            status = cluster.json("status")
            return not any(status[name] for name in ("partitions_not_counted", "partitions_short_of_members", *counts))

        until("the machine is not given up", lambda: all(victim["id"] not in chunk["owners"] for chunk in cluster.chunks(directory + "/file")))
        until("its replicas are not replaced", settled)
        total = victim["used"] * (DATA_SHARDS if directory == "/coded" else 1)
        before = copied_bytes(cluster)
        cluster.run("repair", "resume")

        def reach(share):
            until("the repair stalls", lambda: copied_bytes(cluster) - before >= share * total)
            return copied_bytes(cluster), time.monotonic()

        # The managers resume one by one, and the counts in the status lag.
        (first, began), (last, ended) = reach(0.1), reach(0.8)
        until("the repair does not end", lambda: settled("chunks_underreplicated"))
        return (last - first) / 1e6 / (ended - began), fetched


def rebuild(options):
    (rebuilt, _), (copied, fetched) = (repair_rate(options, directory) for directory in DIRECTORIES)
    show("MB/s transferred: rebuild, repair of copies", rebuilt, copied, 0.7)
    show("MB/s transferred: rebuild, fetch of copies", rebuilt, fetched, 0.7)


def encryption(options):
    with running(options, 3, code="2+1", encrypted=True) as encrypted, running(options, 3, code="2+1") as plain:
        for workload in ("store-large", "fetch-large", "store-small", "fetch-small"):
            figures = in_turns(options, lambda cluster: bench(options, cluster, workload, "/copies"), (encrypted, plain))
            show(f"{workload}, {'MB' if 'large' in workload else 'files'}/s: encrypted, plain", *figures, 0.85)


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("programs", type=os.path.abspath)
    parser.add_argument("--only", type=lambda names: names.split(","), default=SECTIONS)
    parser.add_argument("--mib", type=int, default=192)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--folder")
    parser.add_argument("--transport", choices=("tls", "plain"), default="tls")
    options = parser.parse_args()
    if not set(options.only) <= set(SECTIONS):
        parser.error("unknown section")
    for section in (speed, degraded, rebuild, encryption):
        if section.__name__ in options.only:
            section(options)


if __name__ == "__main__":
    main()
