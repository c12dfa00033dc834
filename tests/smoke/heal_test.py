#!/usr/bin/env python3
"""Real nodes repair themselves: a node is lost for good, stored bytes are damaged, a file with chunks is deleted; and the
space of deleted files is released.

usage: heal_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import glob
import os
import sys

from cluster import Cluster, until

NODES = 5
FILES = 24
FILE_BYTES = 3 << 20


def must(true, what):
    if not true:
        raise SystemExit(f"heal_test: {what}")


def counted(cluster, node=1):
    status = cluster.json("status", node=node)
    return status if status["partitions_not_counted"] == 0 else None


def full(cluster):
    status = counted(cluster)
    return status and status["chunks_underreplicated"] == 0 and status["chunks_misplaced"] == 0


def kinds_of_events(cluster):
    return {event["kind"] for event in cluster.json("events", "--count", "1000")["events"]}


def read_everything(cluster, contents, nodes):
    for number, (path, content) in enumerate(contents.items()):
        got = cluster.run("cat", path, node=nodes[number % len(nodes)])
        must(got == content, f"{path} has wrong content")


def segments(cluster, node):
    return sorted(glob.glob(os.path.join(cluster.data, f"node-{node}", "chunks", "segment-*")))


def flip(path, every):
    """Flips bytes of the file at regular distances."""
    with open(path, "r+b") as file:
        size = os.fstat(file.fileno()).st_size
        for at in range(every, size, every):
            file.seek(at)
            byte = file.read(1)
            file.seek(at)
            file.write(bytes((byte[0] ^ 0x10,)))


def main(programs):
    flags = ("--rereplicate-after", "4s", "--reclaim-grace", "2s", "--trash", "2s")
    with Cluster(programs, NODES, flags=flags) as cluster:
        contents = {}
        for number in range(FILES):
            path = f"/file-{number}"
            contents[path] = os.urandom(FILE_BYTES + number)
            cluster.run("store", "-", path, node=1 + number % NODES, stdin=contents[path])
        cluster.wait_healthy()
        until("the chunks were not counted", lambda: cluster.json("status")["chunks"] >= FILES)

        cluster.run("status", "--reset-peaks")
        cluster.run("dev", "kill", "5", "--data", cluster.data)
        alive = [1, 2, 3, 4]
        # Uses the peak, since repair may be complete before this test asks.
        until("the loss of a node was not detected", lambda: cluster.json("status")["chunks_underreplicated_peak"])
        took = until("copies are still missing", lambda: full(cluster))
        print(f"fully replicated {took:.1f} s after the loss was detected")
        # Nodes that do not answer at once are left out of the status.
        until("the peak was forgotten", lambda: cluster.json("status")["chunks_underreplicated_peak"])
        until("repair has not finished", lambda: cluster.json("repair", "status")["left"] == 0)
        # Repair checks once per second whether it is complete.
        until("there are no events about it", lambda: {"health", "repair"} <= kinds_of_events(cluster))
        read_everything(cluster, contents, alive)

        for path in segments(cluster, 2):
            flip(path, 1 << 20)
        until("not all nodes verify their chunks", lambda: cluster.json("scrub", "start", node=1)["nodes"] == len(alive))
        until("the damage was not found", lambda: any(node["damaged"] > 0 for node in cluster.json("scrub", "status")["nodes"]))
        until("the damaged copies were not replaced", lambda: full(cluster))
        read_everything(cluster, contents, alive)
        until("there is no event about the damage", lambda: "damage" in kinds_of_events(cluster))

        cluster.run("dev", "stop", "3", "--data", cluster.data)
        gone = max(segments(cluster, 3), key=os.path.getsize)
        os.unlink(gone)
        cluster.run("dev", "start", "3", "--data", cluster.data)
        until("the deleted file with chunks was not detected", lambda: "missing" in kinds_of_events(cluster))
        until("the chunks in it were not copied again", lambda: full(cluster))
        read_everything(cluster, contents, alive)

        cluster.run("dev", "start", "5", "--data", cluster.data)
        cluster.wait_healthy()
        read_everything(cluster, contents, [5])

        for path in contents:
            cluster.run("rm", path)
        until("the space of deleted files was not released", lambda: cluster.json("status")["bytes_stored"] < 1 << 20)
        until("deleted chunks are still counted", lambda: cluster.json("status")["chunks"] == 0)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
