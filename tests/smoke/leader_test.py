#!/usr/bin/env python3
"""The leader of a partition fails while clients write to the partition: once by kill -9, once by a pause with open connections.

usage: leader_test.py PROGRAMS [--strict]   (the folder with vortex and vortex-node)

Clients store small files in one directory, whose entries are in one partition, through the other nodes. Writes continue
after the kill and during the pause; with --strict, for idle machines, within 2 s and 5 s. In the end all acknowledged files
are complete.
"""

import os
import signal
import sys
import threading
import time

from cluster import Cluster, CommandFailed, until

NODES = 5
WRITERS = 3
AMPLE = 60  # stores that show how writers fare
KILL_WITHIN, SILENCE_WITHIN = 2.0, 5.0


class Failure(SystemExit):
    pass


class Writers:
    """Each writer stores one new file after another, through nodes that are not about to fail."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.acknowledged = {}  # name: content
        self.answers = []       # times of the start and of the acknowledgement of each store
        self.failures = []
        self.lock = threading.Lock()
        self.round = 0
        self.avoided = None     # a node

    def during(self, how):
        """Sends this signal to the current leader during the load. Returns its number, and the time from then until the
        first acknowledgement of a store that began later."""
        self.round += 1
        self.avoided = None
        stop = threading.Event()
        threads = [threading.Thread(target=self.write, args=(number, stop)) for number in range(WRITERS)]
        for thread in threads:
            thread.start()
        try:
            began = time.monotonic()
            until("nothing is written", lambda: len(self.answers_since(began)) >= AMPLE)
            # Leaders move when nodes start: look again immediately before the signal.
            self.avoided = leader_of_load(self.cluster)
            pid = pid_of(self.cluster, self.avoided)
            os.kill(pid, how)
            at = time.monotonic()
            try:
                until("writes do not continue", lambda: len(self.answers_since(at)) >= AMPLE)
            finally:
                if how == signal.SIGSTOP:
                    os.kill(pid, signal.SIGCONT)
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        return self.avoided, min(self.answers_since(at)) - at

    def answers_since(self, at):
        """When stores were acknowledged that began after this time: earlier ones may have been decided before."""
        with self.lock:
            return [end for begin, end in self.answers if begin >= at]

    def write(self, number, stop):
        count = 0
        while not stop.is_set():
            name = f"{self.round}-{number}-{count:05}"
            content = f"{name} of {os.getpid()}\n".encode()
            nodes = [node for node in range(1, NODES + 1) if node != self.avoided]
            node = nodes[count % len(nodes)]
            count += 1
            begin = time.monotonic()
            try:
                self.cluster.run("store", "-", f"/load/{name}", node=node, stdin=content)
            except CommandFailed as failed:
                with self.lock:
                    self.failures.append(str(failed))
                continue
            with self.lock:
                self.answers.append((begin, time.monotonic()))
                self.acknowledged[name] = content


def leader_of_load(cluster):
    """The number of the node that leads the partition with the entries of /load."""
    while not (leader := cluster.json("where", "/load/first")["partition"]["leader"]):
        time.sleep(0.2)
    address = next(node["address"] for node in cluster.json("nodes")["nodes"] if node["id"] == leader)
    return cluster.index_of(address)


def pid_of(cluster, index):
    nodes = cluster.json("dev", "status", "--data", cluster.data)["nodes"]
    return next(node["pid"] for node in nodes if node["index"] == index)


def check(took, within, what):
    print(f"{what}: writes continued after {took:.2f} s", flush=True)
    if within and took > within:
        raise Failure(f"{what}: writes did not continue within {within:.0f} s")


def main(programs, strict):
    with Cluster(programs, NODES, transport="plain") as cluster:
        cluster.wait_healthy()
        cluster.run("mkdir", "/load")
        cluster.run("store", "-", "/load/first", stdin=b"first")
        writers = Writers(cluster)

        victim, took = writers.during(signal.SIGKILL)
        check(took, strict and KILL_WITHIN, f"node {victim} was killed")
        cluster.run("dev", "start", str(victim), "--data", cluster.data)
        cluster.wait_healthy()

        victim, took = writers.during(signal.SIGSTOP)
        check(took, strict and SILENCE_WITHIN, f"node {victim} was paused")
        cluster.wait_healthy()

        cluster.run("fetch", "-r", "/load", cluster.file("back"))
        for name, content in writers.acknowledged.items():
            path = os.path.join(cluster.file("back"), name)
            if not os.path.exists(path):
                raise Failure(f"/load/{name} was acknowledged and is missing")
            with open(path, "rb") as file:
                if file.read() != content:
                    raise Failure(f"/load/{name} has wrong content")
        print(f"{len(writers.acknowledged)} acknowledged files are complete; {len(writers.failures)} stores failed")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(sys.argv[1], "--strict" in sys.argv[2:])
