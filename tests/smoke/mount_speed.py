#!/usr/bin/env python3
"""Measures mounted file systems in turns, and compares the first one with the others (docs/benchmarks/mount.md).

Give two mounts of each file system: files are written through the first one, and read through the second one, whose
caches do not have them.

example: mount_speed.py vortex=/mnt/v1,/mnt/v2 glusterfs=/mnt/g1,/mnt/g2 moosefs=/mnt/m1,/mnt/m2
"""

import argparse
import json
import multiprocessing
import os
import random
import shutil
import statistics
import subprocess
import tempfile
import time

SMALL = 4096
MIB = 1 << 20
FILES_IN_DIRECTORY = 20  # of the tree
# Workloads with their unit and their goal: a ratio to the better peer, or to the one with this name.
GOALS = {"store": ("files/s", 6, None), "read": ("files/s", 2.5, None),
         "store-8": ("files/s", 8, None), "read-8": ("files/s", 2.5, None),
         "fsync": ("files/s", 1.3, None), "fsync-8": ("files/s", 4, None),
         "create": ("files/s", 1, "moosefs"), "stat": ("files/s", 5, "moosefs"), "unlink": ("files/s", 0.9, "moosefs"),
         "untar": ("files/s", 6, None), "cp-r": ("files/s", 6, None),
         "store-large": ("MB/s", 1.1, None), "read-large": ("MB/s", 1.5, None)}


def content_of(block, number):
    return number.to_bytes(8, "little") + block[8:]


def store(path, content, sync=False):
    file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    if content and os.write(file, content) != len(content):
        raise AssertionError(f"{path}: a short write")
    if sync:
        os.fsync(file)
    os.close(file)


def read(path, expected):
    file = os.open(path, os.O_RDONLY)
    if os.read(file, 2 * SMALL) != expected:
        raise AssertionError(f"{path} has a wrong content")
    os.close(file)


def in_parallel(directories, orders, seconds, action):
    """A process for each directory calls action(path, number) for its numbers, until the time is over. Returns the
    calls per second, and the numbers that each process has done."""
    forking = multiprocessing.get_context("fork")
    start, results = forking.Barrier(len(directories)), forking.SimpleQueue()

    def client(index):
        start.wait()
        began, done = time.monotonic(), 0
        for number in orders[index]:
            action(f"{directories[index]}/file-{number}", number)
            done += 1
            if time.monotonic() - began >= seconds:
                break
        results.put((index, done, began, time.monotonic()))

    clients = [forking.Process(target=client, args=(index,)) for index in range(len(directories))]
    for process in clients:
        process.start()
    for process in clients:
        process.join()
    if any(process.exitcode != 0 for process in clients):
        raise AssertionError(f"a client in {directories[0]} has failed")
    _, counts, begins, ends = zip(*sorted(results.get() for _ in clients))
    return sum(counts) / (max(ends) - min(begins)), [order[:count] for order, count in zip(orders, counts)]


def use_memory(mebibytes):
    """In a virtual machine, the first use of free memory can cost more than storing data in it."""
    with tempfile.TemporaryFile(dir="/dev/shm", buffering=0) as file:
        block = bytes(MIB)
        for _ in range(mebibytes):
            file.write(block)


def shuffled(orders):
    return [random.sample(order, len(order)) for order in orders]


class Workloads:
    """Each public method measures in a new directory, seen through both mounts, and returns rates by workload."""

    def __init__(self, options, scratch):
        self.seconds, self.files, self.mebibytes = options.seconds, options.files, options.mebibytes
        self.small_block, self.large_block = os.urandom(SMALL), os.urandom(MIB)
        self.tree, self.archive = scratch + "/tree", scratch + "/tree.tar"
        dice = random.Random(1)
        for number in range(self.files):
            leaf = number // FILES_IN_DIRECTORY
            os.makedirs(f"{self.tree}/{leaf // 10}/{leaf}", exist_ok=True)
            store(f"{self.tree}/{leaf // 10}/{leaf}/file-{number}", dice.randbytes(dice.randrange(1, 2 * SMALL)))
        subprocess.run(["tar", "-cf", self.archive, "-C", self.tree, "."], check=True)

    def _fill(self, here, clients, action):
        directories = [f"{here}/{index}" for index in range(clients)]
        for directory in directories:
            os.mkdir(directory)
        return in_parallel(directories, [range(10**9)] * clients, self.seconds, action)

    def _store(self, here, clients, sync):
        return self._fill(here, clients, lambda path, number: store(path, content_of(self.small_block, number), sync))

    def _read(self, there, stored):
        directories = [f"{there}/{index}" for index in range(len(stored))]
        return in_parallel(directories, shuffled(stored), self.seconds,
                           lambda path, number: read(path, content_of(self.small_block, number)))[0]

    def small(self, here, there):
        rate, stored = self._store(here, 1, False)
        return {"store": rate, "read": self._read(there, stored)}

    def small_8(self, here, there):
        rate, stored = self._store(here, 8, False)
        return {"store-8": rate, "read-8": self._read(there, stored)}

    def fsync(self, here, _):
        return {"fsync": self._store(here, 1, True)[0]}

    def fsync_8(self, here, _):
        return {"fsync-8": self._store(here, 8, True)[0]}

    def names(self, here, there):
        rate, created = self._fill(here, 1, lambda path, _: store(path, b""))
        return {"create": rate,
                "stat": in_parallel([there + "/0"], shuffled(created), self.seconds, lambda path, _: os.stat(path))[0],
                "unlink": in_parallel([here + "/0"], created, self.seconds, lambda path, _: os.unlink(path))[0]}

    def _time_tree(self, *command):
        began = time.monotonic()
        subprocess.run(command, check=True)
        return self.files / (time.monotonic() - began)

    def untar(self, here, _):
        return {"untar": self._time_tree("tar", "-xf", self.archive, "-C", here)}

    def cp_r(self, here, _):
        return {"cp-r": self._time_tree("cp", "-r", self.tree, here)}

    def large(self, here, there):
        """Each block begins with its number, so that none can be stored by reference."""
        block, megabytes = bytearray(self.large_block), self.mebibytes * MIB / 1e6
        first = random.getrandbits(62)
        use_memory(6 * self.mebibytes)  # three copies, and the pages of two mounts
        began = time.monotonic()
        with open(here + "/large", "wb", buffering=0) as file:
            for number in range(first, first + self.mebibytes):
                block[:8] = number.to_bytes(8, "little")
                if file.write(block) != MIB:
                    raise AssertionError(f"{here}/large: a short write")
            os.fsync(file.fileno())
        stored = time.monotonic()
        with open(there + "/large", "rb", buffering=0) as file:
            for number in range(first, first + self.mebibytes):
                if file.readinto(block) != MIB or block[:8] != number.to_bytes(8, "little"):
                    raise AssertionError(f"{there}/large has a wrong content")
            ended = time.monotonic()
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        os.unlink(here + "/large")
        return {"store-large": megabytes / (stored - began), "read-large": megabytes / (ended - stored)}


PARTS = ("small", "small_8", "fsync", "fsync_8", "names", "untar", "cp_r", "large")


def measure_round(workloads, parts, systems, number):
    """Returns rates by file system and workload. Another file system begins each round."""
    names = list(systems)
    names = names[number % len(names):] + names[:number % len(names)]
    rates = {name: {} for name in systems}
    for part in parts:
        for name in names:
            here = tempfile.mkdtemp(prefix=part + "-", dir=systems[name][0])
            there = os.path.join(systems[name][-1], os.path.basename(here))
            rates[name].update(getattr(workloads, part)(here, there))
    return rates


def report(rounds):
    names = list(rounds[0])
    print(f"medians of {len(rounds)}, with the lowest and the highest result\n")
    print("| workload | " + " | ".join(names) + " | ratio | goal |\n" + "|---" * (len(names) + 3) + "|")
    for workload, (unit, goal, peer) in GOALS.items():
        if workload not in rounds[0][names[0]]:
            continue
        rates = {name: [each[name][workload] for each in rounds] for name in names}
        medians = {name: statistics.median(rates[name]) for name in names}
        cells = [f"{medians[name]:,.0f} ({min(rates[name]):,.0f} to {max(rates[name]):,.0f})" for name in names]
        compared = medians.get(peer) or max((medians[name] for name in names[1:]), default=None)
        ratio = f"{medians[names[0]] / compared:.2f}" if compared else ""
        print(f"| {workload}, {unit} | " + " | ".join(cells) + f" | {ratio} | {goal} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("systems", nargs="+", metavar="NAME=DIRECTORY,DIRECTORY")
    parser.add_argument("--rounds", type=int, default=5, help="(default: 5)")
    parser.add_argument("--parts", default=",".join(PARTS), help="(default: %(default)s)")
    parser.add_argument("--seconds", type=float, default=1, help="for each workload with small files (default: 1)")
    parser.add_argument("--files", type=int, default=10_000, help="in the tree for tar and cp (default: 10000)")
    parser.add_argument("--mebibytes", type=int, default=1024, help="of the large file (default: 1024)")
    parser.add_argument("--results", metavar="FILE", help="add the rounds to this file, and report all that it has")
    options = parser.parse_args()
    systems = {name: mounts.split(",") for name, mounts in (system.split("=", 1) for system in options.systems)}
    rounds = []
    if options.results and os.path.exists(options.results):
        with open(options.results, encoding="utf-8") as file:
            rounds = json.load(file)
    scratch = tempfile.mkdtemp(prefix="vortex-", dir="/dev/shm")
    try:
        workloads = Workloads(options, scratch)
        for _ in range(options.rounds):
            rounds.append(measure_round(workloads, options.parts.split(","), systems, len(rounds)))
    finally:
        shutil.rmtree(scratch)
    if options.results:
        with open(options.results, "w", encoding="utf-8") as file:
            json.dump(rounds, file)
    report(rounds)


if __name__ == "__main__":
    main()
