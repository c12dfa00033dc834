#!/usr/bin/env python3
"""Benchmark: directory trees, deep paths, small files and small overwrites, with three nodes whose data is in memory.

usage: tree_speed.py PROGRAMS trees [--before PROGRAMS] [--rounds N]     medians of both builds, which take turns
       tree_speed.py PROGRAMS requests [--before PROGRAMS] [--rounds N]  the same for mkdir, stat and small files
       tree_speed.py PROGRAMS overwrites [--before PROGRAMS] [--rounds N] [--count N]    the same for short runs
       tree_speed.py PROGRAMS many-overwrites [--count N]    speed of reading, space and content afterwards
       tree_speed.py PROGRAMS many-files [--count N]         memory of the client and of the nodes
       tree_speed.py PROGRAMS races [--count N]              two renames of a file through two nodes
PROGRAMS is the folder with vortex and vortex-node. `vortex bench` is always that of the first one.
"""

import argparse
import collections
import contextlib
import os
import random
import shutil
import statistics
import struct
import subprocess
import time

from cluster import Cluster, until
from memory_test import memory_kib
from trash_speed import processor_seconds

FILES, DIRECTORIES = 6100, 1100
FILE_BYTES, BLOCK = 1 << 30, 4096
IN_FLIGHT = 32


class Measured(Cluster):
    def __init__(self, programs, bench_programs, flags=()):
        super().__init__(programs, 3, transport="plain", flags=flags)
        self.bench_program = os.path.join(bench_programs, "vortex")
        self.figures = collections.defaultdict(list)  # name: [(per second, CPU microseconds of the nodes for each)]

    def __enter__(self):
        super().__enter__()
        self.wait_healthy()
        self.pids = [node["pid"] for node in self.json("dev", "status", "--data", self.data)["nodes"]]
        return self

    def timed(self, name, count, *words):
        began, used = time.monotonic(), processor_seconds(self.pids)
        self.run(*words)
        self.figures[name].append((count / (time.monotonic() - began), 1e6 * (processor_seconds(self.pids) - used) / count))

    def bench(self, workload, count, *words):
        own, self.vortex_program = self.vortex_program, self.bench_program
        try:
            (run,) = self.json("bench", workload, "--count", str(count), *words)["runs"]
        finally:
            self.vortex_program = own
        self.figures[workload].append((run["ops_s"], 1e6 * run["cpu_s"]["nodes"] / run["ops"]))
        return run


def in_turns(arguments, prepare, one_round):
    builds = [arguments.programs] + ([arguments.before] if arguments.before else [])
    flags = ["--reclaim-grace", arguments.grace]
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(Measured(build, builds[0], flags)) for build in builds]
        for cluster in clusters:
            prepare(cluster)
        # Ctrl-C ends the rounds, and the medians of those so far are printed.
        with contextlib.suppress(KeyboardInterrupt):
            for number in range(arguments.rounds):
                for cluster in clusters:
                    one_round(cluster, number, cluster is clusters[0])
        for name in list(clusters[-1].figures):
            medians = [[statistics.median(column) for column in zip(*cluster.figures[name])] for cluster in clusters]
            print(f"{name:12}", "   before:".join(f"{rate:8.0f}/s, nodes {cpu:5.0f} µs" for rate, cpu in medians),
                  f"({len(clusters[-1].figures[name])} rounds)", flush=True)


def make_tree(cluster):
    """Each directory is in a random earlier one, which gives a mean depth of 7. Files have up to 8 KiB."""
    draw, directories = random.Random(1), [cluster.file("tree")]
    for number in range(1, DIRECTORIES):
        directories.append(f"{draw.choice(directories)}/d{number}")
        os.makedirs(directories[-1])
    for number in range(FILES):
        with open(f"{draw.choice(directories)}/f{number}", "wb") as file:
            file.write(draw.randbytes(draw.randrange(8192)))


def trees(arguments):
    def one_round(cluster, number, _):
        entries, path, copy = FILES + DIRECTORIES, f"/tree-{number}", cluster.file("copy")
        cluster.timed("store -r", entries, "store", "-r", cluster.file("tree"), path)
        cluster.timed("du", entries, "du", path)
        cluster.timed("fetch -r", entries, "fetch", "-r", path, copy)
        cluster.timed("rm -r", entries, "rm", "-r", path)
        if number == 0:
            subprocess.run(["diff", "-r", cluster.file("tree"), copy], check=True)
        shutil.rmtree(copy)

    in_turns(arguments, make_tree, one_round)


def requests(arguments):
    def one_round(cluster, *_):
        cluster.bench("mkdir", 2000)
        for workload in ("stat", "stat-deep", "store-small", "fetch-small"):
            cluster.bench(workload, 4000)

    in_turns(arguments, lambda _: None, one_round)


def store_large(cluster):
    """Stores /large, whose blocks all differ and cannot be compressed."""
    process = cluster.start("store", "-", "/large", stdin=subprocess.PIPE)
    for part in range(FILE_BYTES >> 22):
        process.stdin.write(original(part))
    if process.communicate()[1]:
        raise SystemExit("the large file could not be stored")


def original(part, pattern=random.Random(1).randbytes(8 << 20)):
    return pattern[part * 4099:part * 4099 + (4 << 20)]


def overwrites(arguments):
    def one_round(cluster, _, first):
        cluster.bench("overwrite", arguments.count or 20_000, "--file", "/large", *([] if first else ["--seconds", "2"]))
        if first:
            until("the log is not compacted", lambda: cluster.json("where", "/large", "--count", "1")["write_log_from"] is None)

    in_turns(arguments, store_large, one_round)


def block_of(index):
    """Where `vortex bench overwrite` writes for this index."""
    drawn = (index + 1) * 0x9E3779B97F4A7C15 % 2**64
    drawn = (drawn ^ drawn >> 30) * 0xBF58476D1CE4E5B9 % 2**64
    return (drawn ^ drawn >> 27) % (FILE_BYTES // BLOCK)


def check_content(cluster, count):
    """Each block has its last write, or one that was in flight with it."""
    last = {block_of(index): index for index in range(count)}
    process = cluster.start("cat", "/large")
    for part in range(FILE_BYTES >> 22):
        found, before = process.stdout.read(4 << 20), original(part)
        for at in range(0, 4 << 20, BLOCK):
            block = (part << 22 | at) // BLOCK
            (index,), (again,) = struct.unpack_from("<Q", found, at), struct.unpack_from("<Q", found, at + BLOCK - 8)
            if block in last:
                right = index == again and block_of(index) == block and last[block] - index < 4 * IN_FLIGHT
            else:
                right = found[at:at + BLOCK] == before[at:at + BLOCK]
            if not right:
                raise SystemExit(f"block {block} has the wrong content")
    process.communicate()


def reading(cluster):
    """The best of five reads of the whole file in MB/s, and the least CPU time of nodes and client for one."""
    rates, seconds = [], []
    for _ in range(5):
        began, used = time.monotonic(), processor_seconds(cluster.pids)
        usage = os.wait4(cluster.start("verify", "/large").pid, 0)[2]
        rates.append(FILE_BYTES / 1e6 / (time.monotonic() - began))
        seconds.append(processor_seconds(cluster.pids) - used + usage.ru_utime + usage.ru_stime)
    return f"{max(rates):.0f} MB/s, {min(seconds):.2f} CPU s"


def space(cluster):
    """What the directories of the nodes take, for each of the three copies, as a multiple of the size of the file."""
    return int(subprocess.run(["du", "-sB1", cluster.data], capture_output=True).stdout.split()[0]) / 3 / FILE_BYTES


def many_overwrites(arguments):
    count = arguments.count or 1_000_000
    with Measured(arguments.programs, arguments.programs, flags=["--reclaim-grace", arguments.grace]) as cluster:
        store_large(cluster)
        print(f"before: {reading(cluster)}, {space(cluster):.2f} times its size", flush=True)
        run = cluster.bench("overwrite", count, "--file", "/large")
        print(f"{count} overwrites: {run['ops_s']:.0f}/s, CPU seconds {run['cpu_s']}, ms {run['latency_ms']}", flush=True)
        waited = until("the log is not compacted", lambda: cluster.json("where", "/large", "--count", "1")["write_log_from"] is None)
        print(f"compacted after {waited:.0f} s, {space(cluster):.2f} times its size", flush=True)
        check_content(cluster, count)
        waited = until("the space is not reclaimed", lambda: space(cluster) < 2)
        print(f"{waited:.0f} s later: {reading(cluster)}, {space(cluster):.2f} times its size", flush=True)
        print("deep check:", cluster.check_deeply())


def many_files(arguments):
    count = arguments.count or 1_000_000
    with Measured(arguments.programs, arguments.programs) as cluster:
        tree = os.path.join(arguments.local, f"vortex-tree-{os.getpid()}")
        try:
            for number in range(count):
                if number % 1000 == 0:
                    os.makedirs(directory := f"{tree}/{number // 32_000}/{number // 1000}")
                with open(f"{directory}/{number}", "wb", buffering=0) as file:
                    file.write(b"file %d" % number)
            before, began, used = [memory_kib(pid) for pid in cluster.pids], time.monotonic(), processor_seconds(cluster.pids)
            _, status, usage = os.wait4(cluster.start("store", "-r", tree, "/tree").pid, 0)
        finally:
            took = time.monotonic()
            shutil.rmtree(tree, ignore_errors=True)
        print(f"status {status}, {count / (took - began):.0f} files/s, client {usage.ru_maxrss // 1024} MiB and "
              f"{usage.ru_utime + usage.ru_stime:.0f} CPU s, nodes {processor_seconds(cluster.pids) - used:.0f} CPU s")
        print("bytes for each file in the nodes:", [1024 * (memory_kib(pid) - kib) // count for pid, kib in zip(cluster.pids, before)])
        records = sorted(partition.get("records", 0) for partition in cluster.json("partitions")["partitions"])
        print(f"records of the {len(records)} partitions: {sum(records)}, the fullest ones {records[-3:]}")
        print(cluster.run("du", "/tree").decode(), end="")


def races(arguments):
    with Measured(arguments.programs, arguments.programs) as cluster:
        run = cluster.bench("rename-race", arguments.count or 100_000)
        print(f"{run['ops']} races with exactly one success, {run['ops_s']:.0f}/s")


if __name__ == "__main__":
    parts = {part.__name__.replace("_", "-"): part for part in (trees, requests, overwrites, many_overwrites, many_files, races)}
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("programs", type=os.path.abspath)
    parser.add_argument("part", choices=parts)
    parser.add_argument("--before", type=os.path.abspath)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--count", type=int)
    parser.add_argument("--grace", default="5s", help="how long the nodes keep replaced chunks")
    parser.add_argument("--local", default="/dev/shm", help="where the files of many-files are created")
    parsed = parser.parse_args()
    parts[parsed.part](parsed)
