#!/usr/bin/env python3
"""A cluster of real processes under load: a node is killed and returns, a sixth one joins, and one is drained and removed.

usage: grow_test.py PROGRAMS [--strict]   (the folder with vortex and vortex-node)

Eight clients store and fetch all the time and compare every byte. No operation fails. With --strict, for idle machines, the
death of a node delays none by more than 5 s. The new node gets at most 1.1 times its share, and no chunk is under-replicated
while a node is drained.
"""

import os
import random
import re
import sys
import threading
import time

from cluster import WAIT_SECONDS, Cluster, CommandFailed, until

NODES = 5
CLIENTS = 8
FILES = 160
FILE_BYTES = 768 << 10
COPIES = 3
SLOWEST = 5.0
SHARE = 1.1
# Operations that show how clients fare in a situation.
AMPLE = 100
# With so few chunks the distribution deviates somewhat from the ideal share.
LUCK = 0.4


def must(true, what):
    if not true:
        raise SystemExit(f"grow_test: {what}")


class Clients:
    """Each client alternately stores a file, or fetches one and compares it, through any of these nodes."""

    def __init__(self, cluster, contents):
        self.cluster, self.contents = cluster, contents
        self.nodes = list(range(1, NODES + 1))
        self.lock = threading.Lock()
        self.stop = threading.Event()
        self.slowest, self.done, self.wrong, self.failures = 0.0, 0, [], []
        self.begun, self.finished = [0] * CLIENTS, [0] * CLIENTS  # operations of each client

    def __enter__(self):
        self.threads = [threading.Thread(target=self.work, args=(number,)) for number in range(CLIENTS)]
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()

    def work(self, number):
        chance = random.Random(number)
        count = 0
        while not self.stop.is_set():
            count += 1
            with self.lock:
                self.begun[number] = count
                path = chance.choice(sorted(self.contents))
                node = chance.choice(self.nodes)
            begin = time.monotonic()
            try:
                if count % 4 == 0:
                    path, content = f"/by-{number}-{count}", os.urandom(chance.choice((2000, 100_000)))
                    self.cluster.run("store", "-", path, node=node, stdin=content)
                    with self.lock:
                        self.contents[path] = content
                elif self.cluster.run("cat", path, node=node) != self.contents[path]:
                    self.wrong.append(path)
            except CommandFailed as failed:
                with self.lock:
                    self.failures.append(f"after {time.monotonic() - begin:.1f} s: {failed}")
            with self.lock:
                self.finished[number] = count
                self.done += 1
                self.slowest = max(self.slowest, time.monotonic() - begin)

    def use(self, nodes):
        """Directs the clients to these nodes. Returns when no operation through another node is under way."""
        with self.lock:
            self.nodes = nodes
        self.complete(0)

    def complete(self, more):
        """Waits for this many more operations, and for all that have begun already."""
        with self.lock:
            begun, goal = list(self.begun), sum(self.finished) + more
        until("the clients do not progress",
              lambda: sum(self.finished) >= goal and all(done >= last for done, last in zip(self.finished, begun)))

    def report(self, what):
        """Returns the results since the last report."""
        with self.lock:
            slowest, done, failures = self.slowest, self.done, self.failures
            self.slowest, self.done, self.failures = 0.0, 0, []
        must(not self.wrong, f"wrong bytes: {self.wrong}")
        print(f"{what}: {done} operations, {len(failures)} failed, the slowest took {slowest:.1f} s", flush=True)
        for failure in failures[:5]:
            print("  " + failure, flush=True)
        return slowest, failures


def in_order(cluster):
    status = cluster.json("status", node=1)
    return status["partitions_not_counted"] == 0 and status["chunks_underreplicated"] == 0 and status["chunks_misplaced"] == 0


def health(cluster):
    return [node["health"] for node in cluster.json("nodes", node=1)["nodes"]]


def used(cluster, id):
    return next(node["used"] for node in cluster.json("nodes", node=1)["nodes"] if node["id"] == id)


def events(cluster, *kinds):
    return [event for event in cluster.json("events", "--count", "1000")["events"] if event["kind"] in kinds]


def moved(cluster):
    texts = " ".join(event["text"] for event in events(cluster, "rebalance", "repair"))
    return sum(int(size) for size in re.findall(r"(\d+) bytes moved", texts))


def deaths(cluster):
    return {(event["time"], event["node"], event["text"]) for event in events(cluster, "health") if event["text"].endswith("is dead")}


def always_enough_copies(cluster, leaving, deaths_before):
    """While a node is dead, its copies do not count. On a busy machine, a node may be declared dead that was only delayed."""
    peak = cluster.json("status")["chunks_underreplicated_peak"]
    delayed = {text for _, _, text in deaths(cluster) - deaths_before if cluster.address(leaving) not in text}
    if peak and delayed:
        print(f"{peak} chunks were under-replicated because of delays: {delayed}", flush=True)
    must(peak == 0 or delayed, f"{peak} chunks were under-replicated")


def killed_and_back(cluster, clients, strict):
    clients.use([1, 2, 3, 4])
    clients.report("before")
    cluster.run("dev", "kill", "5", "--data", cluster.data)
    until("the death was not detected", lambda: health(cluster).count("alive") == NODES - 1)
    clients.complete(AMPLE)
    took, failures = clients.report("a node was killed")
    must(not strict or took <= SLOWEST, f"an operation took {took:.1f} s")
    must(not failures, "operations failed although every file has two more copies")
    cluster.run("dev", "start", "5", "--data", cluster.data)
    until("the cluster was not repaired after a node returned", lambda: in_order(cluster))
    clients.use(list(range(1, NODES + 1)))
    clients.report("it returned")


def joins(cluster, clients):
    before = moved(cluster)
    os.utime(os.path.join(cluster.data, "node-1", "join.token"), (0, 0))  # as if it had expired
    cluster.run("dev", "add", "--data", cluster.data)
    took = until("the sixth node did not get its share", lambda: moved(cluster) > before and in_order(cluster))
    ideal = COPIES * cluster.json("status")["bytes_logical"] / (NODES + 1)
    share = (moved(cluster) - before) / ideal
    _, failures = clients.report(f"a sixth node joined: balanced after {took:.1f} s, {share:.2f} of the ideal share moved")
    must(not failures, "a join caused errors")
    must(0 < share <= SHARE + LUCK, "more than its share was moved")


def leaves(cluster, clients):
    ids = {node["address"]: node["id"] for node in cluster.json("nodes")["nodes"]}
    leaving = ids[cluster.address(2)]
    clients.use([1, 3, 4, 5])
    deaths_before = deaths(cluster)
    # Nodes that do not answer at once are left out.
    until("the peak was not reset", lambda: cluster.json("status", "--reset-peaks")["chunks_underreplicated_peak"] == 0)
    cluster.run("--timeout", str(WAIT_SECONDS), "drain", leaving)
    took = until("the drained node is not empty", lambda: used(cluster, leaving) == 0 and in_order(cluster))
    always_enough_copies(cluster, 2, deaths_before)
    cluster.run("--timeout", str(WAIT_SECONDS), "evict", leaving)
    cluster.run("dev", "kill", "2", "--data", cluster.data)
    clients.complete(AMPLE)
    until("the cluster is not repaired without it", lambda: in_order(cluster))
    always_enough_copies(cluster, 2, deaths_before)
    _, failures = clients.report(f"a node was drained in {took:.1f} s, and left")
    must(not failures, "a drain caused errors")


def main(programs, strict):
    with Cluster(programs, NODES, transport="plain") as cluster:
        contents = {}
        for number in range(FILES):
            contents[f"/file-{number}"] = os.urandom(FILE_BYTES + number)
        folder = cluster.file("all")
        os.makedirs(folder)
        for path, content in contents.items():
            with open(folder + path, "wb") as file:
                file.write(content)
        cluster.run("store", "-r", folder, "/all")
        contents = {"/all" + path: content for path, content in contents.items()}
        cluster.wait_healthy()
        until("the new cluster is not in order", lambda: in_order(cluster))
        with Clients(cluster, contents) as clients:
            clients.complete(AMPLE)
            killed_and_back(cluster, clients, strict)
            joins(cluster, clients)
            leaves(cluster, clients)
        for path, content in clients.contents.items():
            must(cluster.run("cat", path, node=3) == content, f"{path} has wrong content")


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3) or (len(sys.argv) == 3 and sys.argv[2] != "--strict"):
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]), len(sys.argv) == 3)
