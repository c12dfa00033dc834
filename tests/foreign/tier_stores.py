#!/usr/bin/env python3
"""Moves files to a tier and back while they are read, and kills a node at each step.

usage: tier_stores.py PROGRAMS LIBRARY [MIB [minio|garage|weed|vortex...]]   (LIBRARY: that of tests/kill/end_at_point.cc)
"""

import concurrent.futures
import contextlib
import hashlib
import os
import random
import re
import shutil
import sys
import threading

sys.path.append(os.path.join(sys.path[0], "..", "smoke"))

from cluster import Cluster, until
from http_test import expect
from s3_stores import running_store
from sample_tree import MIB
from tiers_test import TieredCluster, objects_in, s3_of

OUTWARD = ("object named", "object uploaded", "object verified", "object recorded", "copies dropped")
INWARD = ("copy made", "object dropped", "object erased")
HOURS = 4 * 3600


@contextlib.contextmanager
def second_cluster(programs):
    with Cluster(programs, 1, flags=("--partitions", "4", "--trash", "0"), folder="/var/tmp") as second:
        s3 = s3_of(second)
        s3.ask("PUT", "/ready")
        yield s3


def check(cluster, path):
    expect(hashlib.sha256(cluster.run("cat", path)).digest() == cluster.files[path], f"the content of {path}")


def keep_reading(cluster, stop):
    reads = 0
    while not stop.wait(0.2):
        check(cluster, random.choice(list(cluster.files)))
        reads += 1
    return reads


def move(cluster, wanted, steps):
    """A part of the directories for each step, so that each is reached."""
    def ended():
        return [str(node["index"]) for node in cluster.json("dev", "status")["nodes"] if not node["alive"]]

    seconds = 0
    for number, step in enumerate(steps):
        directories = [f"/d{each}" for each in range(number, len(OUTWARD), len(steps))]
        with open(cluster.file("trap"), "w") as trap:
            trap.write("tier: " + step)
        for directory in directories:
            cluster.run("policy", "set", directory, "class=" + wanted)
            cluster.run("policy", "apply", directory)
        seconds += until(f"no node ends at: {step}", ended)
        cluster.run("dev", "start", *ended())
        seconds += until("the move is stuck", lambda: all(cluster.json("policy", "apply", each)["converted"] for each in directories), HOURS)
        cluster.wait_healthy()
    return seconds


def count_gets(cluster):
    text = "".join(cluster.run("metrics", node=node).decode() for node in (1, 2, 3))
    return sum(map(int, re.findall(r'vortex_tier_requests_total\{.*"get".*\} (\d+)', text)))


def there_and_back(cluster, store, mib):
    cluster.wait_healthy()
    store.ask("PUT", "/ready/first", body=b"SeaweedFS stalls for 20 s after its start")
    cluster.run(*cluster.add_s3_tier(store, "s3://ready/vortex"))
    size = min(32, mib // len(OUTWARD))
    cluster.run("mkdir", *(f"/d{each}" for each in range(len(OUTWARD))))
    for number in range(mib // size):
        path, content = f"/d{number % len(OUTWARD)}/{number}", os.urandom(size * MIB)
        cluster.store(path, content)
        cluster.files[path] = hashlib.sha256(content).digest()
    for wanted, steps in (("cold", OUTWARD), ("any", INWARD)):
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reads = pool.submit(keep_reading, cluster, stop)
            try:
                seconds = move(cluster, wanted, steps)
            finally:
                stop.set()
        chunks = sum(len(cluster.chunks(path)) for path in cluster.files) if wanted == "cold" else 0
        objects = [name for name in objects_in(store, "ready") if name.startswith("vortex/")]
        print(f"  to {wanted}: {mib} MiB in {seconds:.0f} s, {len(steps)} kills, {reads.result()} reads, {len(objects) - chunks} orphans")
        expect(len(objects) == chunks, "one object for each cold chunk")
        if wanted == "cold":
            while_cold(cluster, store, objects[0], mib)
    for path in cluster.files:
        check(cluster, path)


def while_cold(cluster, store, name, mib):
    until("the copies remain", lambda: cluster.json("df")["bytes_stored"] < mib * MIB / 100)
    before = count_gets(cluster)
    expect(len(s3_of(cluster).ask("GET", "/d0/0", headers={"range": "bytes=500000-500000"}).body) == 1, "a range")
    expect(count_gets(cluster) == before + 1, "one request for a cold range")
    right = store.ask("GET", "/ready/" + name).body
    for wrong in (right[:-1], right[::-1]):
        for content, lost in ((wrong, 1), (right, 0)):
            store.ask("PUT", "/ready/" + name, body=content)
            if lost:
                cluster.run("scrub", "start")
            until(f"not {lost} lost chunks", lambda: cluster.json("status")["chunks_lost"] == lost, HOURS)
    print(f"  {cluster.json('df')['bytes_stored']} bytes of chunks on the nodes; one request for a range; damage is noticed")


def main(programs, library, mib="40", *names):
    for name in names or [*filter(shutil.which, ("minio", "garage", "weed")), "vortex"]:
        print(name, flush=True)
        cluster = TieredCluster(programs, 3, "--log-level", "debug", folder="/var/tmp")
        cluster.environment.update(LD_PRELOAD=os.path.abspath(library), END_AT_POINT=cluster.file("trap"))
        with cluster, second_cluster(programs) if name == "vortex" else running_store(name) as store:
            there_and_back(cluster, store, int(mib))


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]), *sys.argv[2:])
