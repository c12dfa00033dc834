#!/usr/bin/env python3
"""Benchmark: 4+2 beside three copies on the same cluster, and an encrypted cluster beside a plain one.

usage: coding_figures.py PROGRAMS [--only speed,degraded,rebuild,encryption] [--mib N] [--rounds N] [--folder DIR]
                                  [--transport tls|plain] [--disk-mb-s N]

Figures are medians; the two sides take turns. Degraded fetches lack one of six machines, then two, and are compared with
copies while all are alive. A rebuild reads four bytes for each one that it writes. On one host its bottleneck is the
processors, unless --disk-mb-s limits what each node reads; that needs root, the blkio controller, and --folder on a disk.
The disks are in /dev/shm by default.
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
BLKIO = Path("/sys/fs/cgroup/blkio")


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


def segments(cluster):
    return list(Path(cluster.data).glob("node-[1-7]/chunks/segment-*"))


def busy_seconds():
    user, nice, system, _, _, hard, soft = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + hard + soft) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def slow_disks(cluster, mb_s):
    """Limits the rate at which each of the first seven nodes reads."""
    nodes = cluster.json("dev", "status")["nodes"][:7] if mb_s else []
    groups, device = [BLKIO / f"vortex-{node['pid']}" for node in nodes], os.stat(cluster.data).st_dev
    try:
        for group, node in zip(groups, nodes):
            group.mkdir()
            (group / "blkio.throttle.read_bps_device").write_text(f"{os.major(device)}:{os.minor(device)} {mb_s * 10**6}")
            (group / "cgroup.procs").write_text(str(node["pid"]))
        yield
    finally:
        for group in filter(Path.exists, groups):
            for pid in (group / "cgroup.procs").read_text().split():
                (BLKIO / "cgroup.procs").write_text(pid)
            group.rmdir()


def repair_rate(options, directory):
    """MB/s that the repair of one of eight machines reads from a cold cache, and the % of the processors that it uses."""
    with running(options, 8, ("--rereplicate-after", "3s")) as cluster, slow_disks(cluster, options.disk_mb_s):
        fill(cluster, directory, 8 * options.mib)
        lost = next(node["used"] for node in cluster.json("nodes")["nodes"] if node["address"] == cluster.address(8))
        for segment in segments(cluster):
            with segment.open() as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

        def stored():
            return sum(segment.stat().st_size for segment in segments(cluster))

        def reach(share):
            until("the repair stalls", lambda: stored() - before >= share * lost)
            return stored(), busy_seconds(), time.monotonic()

        before = stored()
        cluster.run("dev", "kill", "8")
        first, last = reach(0.01), reach(0.95)
        written, busy, seconds = (end - begin for begin, end in zip(first, last))
        until("the repair does not end", lambda: cluster.json("status")["chunks_underreplicated"] == 0)
        return written * (DATA_SHARDS if directory == "/coded" else 1) / 1e6 / seconds, 100 * busy / seconds / os.cpu_count()


def rebuild(options):
    runs = [[repair_rate(options, directory) for directory in DIRECTORIES] for _ in range(options.rounds)]
    (rebuilt, busy), (copied, _) = (map(statistics.median, zip(*side)) for side in zip(*runs))
    show("MB/s read: rebuild, repair of copies", rebuilt, copied, 0.7)
    if options.disk_mb_s:
        show("MB/s read: rebuild, limit of the seven disks", rebuilt, 7 * options.disk_mb_s, 0.7)
    else:
        show("% of the processors: rebuild, all", busy, 100, 0.7)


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
    parser.add_argument("--disk-mb-s", type=int)
    parser.add_argument("--transport", choices=("tls", "plain"), default="tls")
    options = parser.parse_args()
    if not set(options.only) <= set(SECTIONS):
        parser.error("unknown section")
    for section in (speed, degraded, rebuild, encryption):
        if section.__name__ in options.only:
            section(options)


if __name__ == "__main__":
    main()
