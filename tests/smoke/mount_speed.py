#!/usr/bin/env python3
"""Measures mounted file systems in turns, and compares the first one with the others (docs/benchmarks/mount.md).

Give two mounts of each file system: files are written through the first one, and read through the second one, whose
caches do not have them. Needs root, git, and Debian's package postgresql.
A file system that takes processor time while it is idle should run only during its own turns: measure one at a time, with
the same --results.

example: mount_speed.py vortex=/mnt/v1,/mnt/v2 glusterfs=/mnt/g1,/mnt/g2 moosefs=/mnt/m1,/mnt/m2
"""

import argparse
import json
import multiprocessing
import os
import random
import re
import shutil
import statistics
import subprocess
import tempfile
import time

import mount_postgres

SMALL = 4096
MEDIUM = 100_000
MIB = 1 << 20
FILES_IN_DIRECTORY = 20  # of the tree
TABLE_MIB = 64  # of the file with random pages
# Workloads with their unit and their goal, if any: a ratio to the better peer, or to the one with this name.
GOALS = {"pgbench": ("transactions/s", 1.2, None), "pgbench-8": ("transactions/s", 1.2, None),
         "read-pages": ("pages/s", 1.2, None), "sync-pages": ("pages/s", 1.2, None),
         "rm-r": ("files/s", 2, None),
         "write-large": ("MB/s", 1.3, None), "store-large": ("MB/s", 1.5, None), "read-large": ("MB/s", 2, None),
         "read": ("files/s", 3, None), "read-8": ("files/s", 3, None),
         "stat-again": ("calls/s", 2, "moosefs"),
         "git-clone": ("files/s", 3, None), "git-status": ("files/s", 3, None), "git-commit": ("commits/min", 3, None),
         "store-medium": ("files/s", 3, None),
         **dict.fromkeys(("store", "store-8", "fsync", "fsync-8", "create", "stat", "unlink", "untar", "cp-r"),
                         ("files/s", "", None))}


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


def drop_page_cache():
    """Also that of the servers, if they run on this machine."""
    with open("/proc/sys/vm/drop_caches", "w", encoding="ascii") as file:
        file.write("1")


def shuffled(orders):
    return [random.sample(order, len(order)) for order in orders]


def rate_of(seconds, action):
    """Calls action(number) until the time is over. Returns the calls per second."""
    began, done = time.monotonic(), 0
    while time.monotonic() - began < seconds:
        action(done)
        done += 1
    return done / (time.monotonic() - began)


def seconds_of(*command):
    began = time.monotonic()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - began


class Workloads:
    """Each public method measures in a new directory, seen through both mounts, and returns rates by workload."""

    def __init__(self, options, scratch):
        self.seconds, self.files, self.mebibytes = options.seconds, options.files, options.mebibytes
        self.small_block, self.scratch = os.urandom(SMALL), scratch
        self.sources = scratch + "/sources"
        subprocess.run(["git", "clone", "--quiet", "--bare", "--depth", "1",
                        "file://" + os.path.abspath(options.repository), self.sources], check=True)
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

    def stat_again(self, here, _):
        os.makedirs(here + "/2/3/4/5")
        store(here + "/2/3/4/5/6", b"", sync=True)
        return {"stat-again": rate_of(self.seconds, lambda _: os.stat(here + "/2/3/4/5/6"))}

    def trees(self, here, there):
        """The tree that is removed has five files in each directory."""
        files = self.files // 4
        for number in range(files):
            leaf = number // 5
            os.makedirs(f"{there}/old/{leaf // 10}/{leaf}", exist_ok=True)
            store(f"{there}/old/{leaf // 10}/{leaf}/file-{number}", content_of(self.small_block, number))
        os.mkdir(here + "/unpacked")
        return {"untar": self.files / seconds_of("tar", "-xf", self.archive, "-C", here + "/unpacked"),
                "cp-r": self.files / seconds_of("cp", "-r", self.tree, here),
                "rm-r": files / seconds_of("rm", "-rf", here + "/old")}

    def medium(self, here, _):
        """No two files have common bytes."""
        return {"store-medium": self._fill(here, 1, lambda path, _: store(path, os.urandom(MEDIUM)))[0]}

    def git(self, here, _):
        """Each commit changes one file."""
        git = ("git", "-C", here, "-c", "user.name=n", "-c", "user.email=n@example.com")
        clone = seconds_of(*git, "clone", "--quiet", "file://" + self.sources, ".")
        names = subprocess.check_output([*git, "ls-files", "-z"]).split(b"\0")[:-1]

        def commit(number):
            with open(os.path.join(here, os.fsdecode(names[number * 97 % len(names)])), "a", encoding="utf-8") as file:
                file.write("changed\n")
            seconds_of(*git, "commit", "--quiet", "--all", "--message", "change")

        statuses = rate_of(3 * self.seconds, lambda _: seconds_of(*git, "status"))
        return {"git-clone": len(names) / clone, "git-status": len(names) * statuses,
                "git-commit": 60 * rate_of(3 * self.seconds, commit)}

    def pages(self, here, there):
        """The pages are read after they were overwritten, and each of them once."""
        content = bytearray(os.urandom(TABLE_MIB * MIB))
        store(here + "/table", content, sync=True)
        offsets = range(0, len(content), SMALL)
        with open(here + "/table", "r+b", buffering=0) as file:
            def sync_page(_):
                offset, page = random.choice(offsets), os.urandom(SMALL)
                content[offset:offset + SMALL] = page
                os.pwrite(file.fileno(), page, offset)
                os.fdatasync(file.fileno())

            synced = rate_of(3 * self.seconds, sync_page)
        with open(there + "/table", "rb", buffering=0) as file:
            def read_page(_, offset):
                if os.pread(file.fileno(), SMALL, offset) != content[offset:offset + SMALL]:
                    raise AssertionError(f"{there}/table has a wrong content")

            fetched = in_parallel([there], shuffled([offsets]), self.seconds, read_page)[0]
        os.unlink(here + "/table")
        return {"sync-pages": synced, "read-pages": fetched}

    def postgres(self, here, _):
        os.chmod(here, 0o755)
        os.chmod(self.scratch, 0o755)
        data, sockets = (mount_postgres.make_directory(path) for path in (here + "/data", self.scratch + "/sockets"))
        mount_postgres.postgres("initdb", "--no-sync", "-D", data)
        rates = {}
        with mount_postgres.running(data, sockets) as server:
            mount_postgres.postgres("pgbench", *server, "--initialize", "--quiet", "--scale", "8")
            mount_postgres.postgres("psql", *server, "-c", "checkpoint")
            for workload, clients in (("pgbench", "1"), ("pgbench-8", "8")):
                printed = mount_postgres.postgres("pgbench", *server, "--no-vacuum", "--client", clients,
                                                  "--time", str(round(5 * self.seconds)))
                rates[workload] = float(re.search(r"^tps = (\S+)", printed, re.M)[1])
        shutil.rmtree(data)
        shutil.rmtree(sockets)
        return rates

    def large(self, here, there):
        """write-large ends with close(), and store-large with fsync(). No bytes can be stored by reference."""
        megabytes, rates = self.mebibytes * MIB / 1e6, {}
        for workload in ("write-large", "store-large"):
            blocks = [os.urandom(MIB) for _ in range(self.mebibytes)]
            use_memory(6 * self.mebibytes)  # three copies, and the pages of two mounts
            began = time.monotonic()
            with open(f"{here}/{workload}", "wb", buffering=0) as file:
                if any(file.write(block) != MIB for block in blocks):
                    raise AssertionError(f"{file.name}: a short write")
                if workload == "store-large":
                    os.fsync(file.fileno())
            rates[workload] = megabytes / (time.monotonic() - began)
            os.sync()
        drop_page_cache()
        use_memory(3 * self.mebibytes)
        block, began = bytearray(MIB), time.monotonic()
        with open(there + "/store-large", "rb", buffering=0) as file:
            if any(file.readinto(block) != MIB or block[:8] != written[:8] for written in blocks):
                raise AssertionError(f"{file.name} has a wrong content")
            rates["read-large"] = megabytes / (time.monotonic() - began)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        os.unlink(here + "/write-large")
        os.unlink(here + "/store-large")
        return rates


PARTS = ("small", "small_8", "fsync", "fsync_8", "names", "stat_again", "trees", "medium", "git", "pages", "postgres",
         "large")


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
            os.sync()  # or the next one would wait for what this one has left in the page cache
    return rates


def report(results):
    """`results` has the rounds of each file system."""
    names = list(results)
    print(f"medians of {len(results[names[0]])}, with the lowest and the highest result\n")
    print("| workload | " + " | ".join(names) + " | ratio | goal |\n" + "|---" * (len(names) + 3) + "|")
    for workload, (unit, goal, peer) in GOALS.items():
        if workload not in results[names[0]][0]:
            continue
        rates = {name: [each[workload] for each in results[name]] for name in names}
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
    parser.add_argument("--repository", default=os.path.dirname(os.path.abspath(__file__)) + "/../..",
                        help="that git clones (default: this one)")
    parser.add_argument("--results", metavar="FILE", help="add the rounds to this file, and report all that it has")
    options = parser.parse_args()
    systems = {name: mounts.split(",") for name, mounts in (system.split("=", 1) for system in options.systems)}
    results = {}
    if options.results and os.path.exists(options.results):
        with open(options.results, encoding="utf-8") as file:
            results = json.load(file)
    scratch = tempfile.mkdtemp(prefix="vortex-", dir="/dev/shm")
    try:
        workloads = Workloads(options, scratch)
        for number in range(options.rounds):
            for name, rates in measure_round(workloads, options.parts.split(","), systems, number).items():
                results.setdefault(name, []).append(rates)
    finally:
        shutil.rmtree(scratch)
    if options.results:
        with open(options.results, "w", encoding="utf-8") as file:
            json.dump(results, file)
    report(results)


if __name__ == "__main__":
    main()
