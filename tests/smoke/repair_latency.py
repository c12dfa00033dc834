#!/usr/bin/env python3
"""Benchmark: the latency of clients while a cluster repairs itself, compared with the same load without repair.

usage: repair_latency.py PROGRAMS FOLDER [--mib N] [--rounds N]   (FOLDER is on the disk to measure)

Five nodes hold three copies of N MiB (default: 1024). Eight clients store and fetch files of 256 KiB, in rounds, while one
node is lost for good and the others restore its copies (for two minutes at most). The result is the median of the rounds'
percentiles before and during the repair.
"""

import argparse
import os
import shutil
import statistics
import sys
import threading
import time

from cluster import Cluster
from repair_speed import FILE_BYTES, WAIT_SECONDS, in_order, until

NODES = 5
STREAMS = 2  # concurrent rounds, so that clients are always active
REQUESTS = 100  # per round
REQUEST_BYTES = "256KiB"  # too large for a directory entry, so that chunks are stored and fetched


class Clients:
    """Each stream repeats rounds of requests until it is stopped."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.rounds = []  # start, end and 99th percentile in ms of each round
        self.stopping = False
        self.threads = [threading.Thread(target=self.work) for _ in range(STREAMS)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping = True
        for thread in self.threads:
            thread.join()

    def work(self):
        while not self.stopping:
            began = time.monotonic()
            report = self.cluster.json("bench", "mixed", "--size", REQUEST_BYTES, "--count", str(REQUESTS), "--clients", "4")
            self.rounds.append((began, time.monotonic(), report["runs"][0]["latency_ms"]["p99"]))

    def between(self, begin, end):
        return [waits for began, ended, waits in self.rounds if began >= begin and ended <= end]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs")
    parser.add_argument("folder")
    parser.add_argument("--mib", type=int, default=1024)
    parser.add_argument("--rounds", type=int, default=10)
    arguments = parser.parse_args()
    with Cluster(os.path.abspath(arguments.programs), NODES, flags=("--rereplicate-after", "4s"),
                 folder=arguments.folder) as cluster:
        files = cluster.file("files")
        os.makedirs(files)
        for number in range((arguments.mib << 20) // FILE_BYTES):
            with open(os.path.join(files, f"{number}"), "wb") as file:
                file.write(os.urandom(FILE_BYTES))
        cluster.run("store", "-r", files, "/files")
        shutil.rmtree(files)
        until("the new cluster is not in order", lambda: in_order(cluster))

        reason = "nothing"
        with Clients(cluster) as clients:
            begun = time.monotonic()
            until("the clients make no progress", lambda: len(clients.rounds) >= arguments.rounds)
            killed = time.monotonic()
            cluster.run("dev", "kill", str(NODES), "--data", cluster.data)
            until("repair did not start", lambda: cluster.json("repair", "status")["left"] > 0, 0.1)
            repairing = time.monotonic()
            while (status := cluster.json("repair", "status"))["left"] > 0 and time.monotonic() < repairing + WAIT_SECONDS:
                reason = status["waits"] or reason
                time.sleep(0.5)
            repaired = time.monotonic()
        alone, beside = clients.between(begun, killed), clients.between(repairing, repaired)
        if not beside:
            sys.exit(f"repair finished within one round, {repaired - repairing:.1f} s: use more data")
        usual, now = statistics.median(alone), statistics.median(beside)
        print(f"slowest 1% of requests: {usual:.1f} ms, during repair {now:.1f} ms, {now / usual:.2f} times as long; "
              f"{len(alone)} and {len(beside)} rounds, {status['left']} chunks left after {repaired - repairing:.0f} s of repair, "
              f"last reason for slowing down: {reason}")


if __name__ == "__main__":
    main()
