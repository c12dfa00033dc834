#!/usr/bin/env python3
"""4+2 on six machines with five metadata replicas: any four disks salvage everything, and two machines die under load.

usage: coding_failures_test.py PROGRAMS [--all-pairs]   (default: one pair of machines dies, chosen at random)
"""

import concurrent.futures
import itertools
import os
import random
import sys
import threading

from cluster import WAIT_SECONDS, until
from coding_test import CodedCluster
from mounts import read
from salvage_test import damaged, find, kill_all, salvage, without
from sample_tree import MIB, chunk_id, expect

MACHINES = range(1, 7)
CLIENTS, ROUNDS = 3, 3
DAMAGED = 7  # the exit status


def expect_salvaged(cluster, disks, status=0):
    _, out = salvage(cluster, status, disks)
    for path, content in cluster.files.items():
        expect(read(out + "/files" + path) == content, f"{path} from {disks}")


def salvages(cluster, disks):
    for four in itertools.combinations(disks, 4):
        expect_salvaged(cluster, four)
    content = cluster.files["/coded/one"]
    chunk = chunk_id(content).hex()
    # All four data shards are damaged, each in another block.
    marks = [content[index * (MIB // 4 + 65536) + 9000:][:32] for index in range(4)]
    with damaged([place for disk in disks for mark in marks for place in find(disk, "chunks/segment-*", mark)]):
        expect_salvaged(cluster, disks)
    with without([disk + "/meta" for disk in disks]):
        _, out = salvage(cluster, DAMAGED, disks[:4])
    expect(read(f"{out}/lost+found/chunks/{chunk}") == content, "a chunk from its shards, without any metadata")
    listed = [each for disk in disks for each in cluster.json("chunks", "inspect", "--chunks", disk + "/chunks")["chunks"]]
    expect({each.get("shard") for each in listed if each["chunk"] == chunk} >= set(range(6)), "chunks inspect lists the shards")


def survives(cluster, victims):
    print("machines", victims, "die", flush=True)
    rounds, ended = [0] * CLIENTS, threading.Event()

    def work(client):
        while not ended.is_set():
            path = f"/coded/load-{client}-{rounds[client] % (3 * ROUNDS)}"
            cluster.store(path, os.urandom(MIB // 2))
            for each in (path, "/coded/large"):
                expect(cluster.run("cat", each) == cluster.files[each], f"{each} under load")
            rounds[client] += 1

    def wait_for_rounds():
        goals = [done + ROUNDS for done in rounds]
        until("the clients are stuck", lambda: all(client.done() or done >= goal for client, done, goal in zip(clients, rounds, goals)))

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(work, client) for client in range(CLIENTS)]
        try:
            wait_for_rounds()
            for victim in victims:
                cluster.run("dev", "kill", str(victim))
            wait_for_rounds()
        finally:
            ended.set()
    for client in clients:
        client.result()
    cluster.check_files("without two machines")


def main(programs, all_pairs):
    with CodedCluster(programs, "4+2", len(MACHINES)) as cluster:
        cluster.set_code()
        cluster.run("--timeout", str(WAIT_SECONDS), "cluster", "set", "metadata-replicas=5")
        # With two durable copies, both could be on the machines that die.
        cluster.run("policy", "set", "/coded", "min-replicas=3")
        compressible = b"".join(os.urandom(500) * 2 for _ in range(2000))
        for name, content in (("one", os.urandom(MIB)), ("large", os.urandom(5 * MIB + 1)), ("compressed", compressible)):
            cluster.store("/coded/" + name, content)
            cluster.wait_coded("/coded/" + name)
        cluster.store("/coded/copied", os.urandom(100_000))
        cluster.store("/coded/inline", b"moon")
        cluster.wait_healthy()
        until("status does not promise two machines", lambda: cluster.json("status")["tolerates"]["machines"] == 2)
        kill_all(cluster)
        salvages(cluster, [node["data"] for node in cluster.json("dev", "status")["nodes"]])
        pairs, down = list(itertools.combinations(MACHINES, 2)), MACHINES
        for victims in pairs if all_pairs else [random.choice(pairs)]:
            for machine in down:
                cluster.run("dev", "start", str(machine))
            cluster.wait_healthy()
            survives(cluster, victims)
            down = victims
    print("4+2 survives the loss of two machines")


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[2:] not in ([], ["--all-pairs"]):
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]), len(sys.argv) > 2)
