#!/usr/bin/env python3
"""Two administrators drain, evict and add nodes at random, at the same time, while clients store, fetch and remove files.

usage: administrators.py PROGRAMS [MINUTES [SEED]]   (the folder with vortex and vortex-node; 10 minutes; a seed for all choices)

Begins with seven nodes. Commands may be refused, with a reason. In the end every acknowledged change must be visible, and the
deep check must find nothing. Prints what was done and what was refused; the exit status is 1 if there was a violation.
"""

import collections
import os
import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, CommandFailed, until
from torture import Client, Tally, attempt

NODES, NODES_MAX = 7, 9
CLIENTS = 3
BUSY, PRECONDITION, NOT_FOUND = 8, 4, 3  # not found: the other administrator has evicted it


class Administrator:
    """Chooses commands without regard for the other one."""

    def __init__(self, cluster, number, seed, tally, log):
        self.cluster, self.tally, self.log = cluster, tally, log
        self.dice = random.Random(f"{seed} administrator {number}")

    def run(self, over):
        while not over.is_set():
            action = self.dice.choice((self.drain, self.undrain, self.evict, self.add))
            action()
            over.wait(self.dice.uniform(0, 3))

    def nodes(self):
        return self.cluster.json("nodes")["nodes"]

    def command(self, *words):
        """Returns False if the command was refused. A refusal must have a reason."""
        try:
            self.cluster.run("--timeout", "60", *words)
        except CommandFailed as failure:
            self.log[f"{words[0]} refused"] += 1
            reason = str(failure).split(": ", 2)[-1]
            if failure.status not in (BUSY, PRECONDITION, NOT_FOUND) or not reason.strip():
                self.tally.violation(f"{failure}")
            return False
        self.log[f"{words[0]} done"] += 1
        return True

    def drain(self):
        self.command("drain", self.dice.choice(self.nodes())["id"])

    def undrain(self):
        draining = [node["id"] for node in self.nodes() if node["state"] == "draining"]
        if draining:
            self.command("undrain", self.dice.choice(draining))

    def evict(self):
        node = self.dice.choice(self.nodes())
        if self.command("evict", node["id"]):
            number = self.cluster.index_of(node["address"])
            self.cluster.run("dev", "kill", str(number), "--data", self.cluster.data)

    def add(self):
        if len(self.nodes()) < NODES_MAX:
            self.cluster.run("dev", "add", "--data", self.cluster.data)
            self.log["add done"] += 1


def await_recovery(cluster, clients, tally):
    for node in cluster.json("nodes")["nodes"]:
        if node["state"] == "draining":
            cluster.run("undrain", node["id"])
    cluster.wait_healthy()
    for client in clients:
        for path in sorted(client.files):
            until(f"{path} cannot be read", lambda client=client, path=path: client.fetch(path))
    report = cluster.start("--json", "doctor", "--deep")
    output, _ = report.communicate()
    if report.returncode != 0:
        tally.violation(f"deep check: {output.decode(errors='replace').strip()}")


def main(programs, minutes=10.0, seed=None):
    seed = random.randrange(10**9) if seed is None else seed
    print(f"seed {seed}, {minutes:g} minutes", flush=True)
    tally, log, over = Tally(), collections.Counter(), threading.Event()
    with Cluster(programs, NODES) as cluster:
        cluster.run("mkdir", "/torture")
        cluster.wait_healthy()
        clients = [Client(cluster, number, seed, tally) for number in range(CLIENTS)]
        works = [client.run for client in clients]
        works += [Administrator(cluster, number, seed, tally, log).run for number in range(2)]
        with ThreadPoolExecutor(len(works)) as threads:
            try:
                for work in works:
                    threads.submit(attempt, work, over, tally)
                over.wait(60 * minutes)
            finally:
                over.set()
        await_recovery(cluster, clients, tally)
    print(", ".join(f"{what}: {count}" for what, count in sorted(log.items())))
    print(f"{tally.counts['operations']} operations of clients, {tally.counts['unanswered']} without a timely answer, "
          f"{len(tally.violations)} violations")
    return 1 if tally.violations else 0


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 4:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1]), *map(float, sys.argv[2:3]), *map(int, sys.argv[3:4])))
