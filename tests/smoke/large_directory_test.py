#!/usr/bin/env python3
"""A large directory is listed completely while ten clients change it: permanent entries appear exactly once.

usage: large_directory_test.py PROGRAMS [ENTRIES]   (the folder with vortex and vortex-node; default: 20000)
"""

import os
import sys
import threading
import time

from cluster import Cluster

CLIENTS = 10


def make_local(folder, entries):
    os.mkdir(folder)
    for i in range(entries):
        os.close(os.open(f"{folder}/stays-{i * 2654435761 % 4294967296}", os.O_CREAT | os.O_WRONLY))


class Changer(threading.Thread):
    """Creates and removes its own names until it is stopped."""

    def __init__(self, cluster, number):
        super().__init__()
        self.cluster, self.number = cluster, number
        self.changes = 0
        self.over = False
        self.failure = None

    def run(self):
        try:
            while not self.over:
                name = f"/d/comes-{self.number}-{self.changes % 40}"
                self.cluster.run("store", "-", name, node=1 + self.number % 3, stdin=b"x")
                if self.changes % 3:
                    self.cluster.run("rm", name, node=1 + (self.number + 1) % 3)
                self.changes += 1
        except Exception as failure:  # reported by the main thread
            self.failure = failure


def main(programs, entries):
    with Cluster(programs, 3, transport="plain", flags=("--partitions", "16")) as cluster:
        make_local(cluster.file("d"), entries)
        begun = time.monotonic()
        cluster.run("store", "-r", cluster.file("d"), "/d")
        stored = time.monotonic()
        changers = [Changer(cluster, number) for number in range(CLIENTS)]
        for changer in changers:
            changer.start()
        changes = 0
        while changes == 0 and not any(changer.failure for changer in changers):
            before = sum(changer.changes for changer in changers)
            begun_listing = time.monotonic()
            names = cluster.run("ls", "/d", node=2).decode().split("\n")[:-1]
            listed = time.monotonic()
            changes = sum(changer.changes for changer in changers) - before
        for changer in changers:
            changer.over = True
        for changer in changers:
            changer.join()
        stay = [name for name in names if name.startswith("stays-")]
        print(f"{entries} entries stored in {stored - begun:.1f} s, listed in {listed - begun_listing:.1f} s during {changes} changes")
        failures = [str(changer.failure) for changer in changers if changer.failure]
        if len(stay) != entries or len(set(stay)) != entries:
            failures.append(f"{len(stay)} names, {len(set(stay))} of them distinct")
        if len(set(names)) != len(names) or names != sorted(names):
            failures.append("duplicate names or wrong order")
        for failure in failures:
            print(failure)
        return 1 if failures else 0


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) == 3 else 20_000))
