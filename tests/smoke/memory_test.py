#!/usr/bin/env python3
"""Idle nodes use little memory, also after they have stored much data: temporary memory is returned to the system. A client
that stores many small files uses little as well. A client that asks for many chunks at once does not fill a node.

usage: memory_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import os
import struct
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import WAIT_SECONDS, Cluster, until
from native_client import OK, Fields, NativeClient, sized
from s3_client import S3

NODES = 3
CLIENTS, FILE_BYTES = 2, 160 << 20
# Without the pages of the program, which the nodes share and the kernel maps as it likes.
AT_REST_KIB = 20 * 1024  # usual: 8 to 14 MiB, and 30 to 40 MiB right after the stores
UPLOADERS, OBJECTS, OBJECT_BYTES = 32, 10, 256 << 10
UPLOADS_KIB, AFTER_UPLOADS_KIB = 64 * 1024, 30 * 1024  # usual: 20 and 19 MiB; a buffer of a whole chunk for each takes 128 MiB
FILES, CLIENT_KIB = 40_000, 320 * 1024  # usual: 175 MiB, however many files there are
LEVELS, LEVELS_AT_ONCE, REMOVAL_KIB = 1500, 15, 96 * 1024  # a copy of the path for each level takes 300 MiB
READ_CHUNK, LOOK_UP_FILE = 161, 163
READS, READS_KIB = 400, 640 * 1024  # of 4 MiB each; the limits for one access key and connection add up to 205 MiB


def memory_kib(pid, kind="RssAnon"):
    with open(f"/proc/{pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith(kind))


def wait_for_release(pids, after, limit_kib):
    began = time.monotonic()
    busy = [memory_kib(pid) for pid in pids]
    while max(resting := [memory_kib(pid) for pid in pids]) > limit_kib:
        if time.monotonic() - began > WAIT_SECONDS:
            raise SystemExit(f"memory: still {resting} KiB instead of at most {limit_kib}")
        time.sleep(0.3)
    print(f"{busy} KiB after {after}, {resting} KiB {time.monotonic() - began:.0f} s later", flush=True)


def upload_objects(programs):
    """Many clients upload objects of one small chunk through one gateway."""
    with Cluster(programs, NODES, transport="plain", folder=tempfile.gettempdir()) as cluster:
        cluster.wait_healthy()
        nodes, key = cluster.json("dev", "status")["nodes"], cluster.json("key", "create", "rwm:/photos")
        clients = [S3(nodes[0]["http"], key["s3_access_key_id"], key["s3_secret_access_key"]) for _ in range(UPLOADERS)]
        assert clients[0].ask("PUT", "/photos").status == 200

        def upload(client):
            for number in range(OBJECTS):
                assert clients[client].ask("PUT", f"/photos/{client}-{number}", body=os.urandom(OBJECT_BYTES)).status == 200
        before = memory_kib(nodes[0]["pid"], "VmHWM")
        with ThreadPoolExecutor(UPLOADERS) as threads:
            list(threads.map(upload, range(UPLOADERS)))
        grown = memory_kib(nodes[0]["pid"], "VmHWM") - before
        print(f"{grown} KiB more in the node that took the uploads of {UPLOADERS} clients")
        if grown > UPLOADS_KIB:
            raise SystemExit(f"memory for uploads: {grown} KiB instead of at most {UPLOADS_KIB}")
        wait_for_release([node["pid"] for node in nodes], "the uploads", AFTER_UPLOADS_KIB)


def store_tree(cluster):
    """Returns the greatest memory use of a client that stores many small files."""
    tree = cluster.file("tree")
    for number in range(FILES):
        if number % 1000 == 0:
            os.makedirs(f"{tree}/{number // 1000}")
        with open(f"{tree}/{number // 1000}/{number}", "w") as file:
            file.write(f"file {number}")
    client = cluster.start("store", "-r", tree, "/tree")
    _, status, usage = os.wait4(client.pid, 0)
    if status != 0:
        raise SystemExit(f"storing {FILES} files failed: {client.stderr.read().decode()}")
    return usage.ru_maxrss


def read_at_once(cluster, pid):
    """Returns how much the first node's peak of memory grows while a client asks for the same chunk many times."""
    cluster.run("store", "-", "/chunk", stdin=os.urandom(4 << 20))
    key = cluster.run("key", "create", "r:/chunk").decode()
    with contextlib.closing(NativeClient(cluster.address(1), key)) as client:
        fields = Fields(client.call(LOOK_UP_FILE, sized("/chunk") + b"\1\1\0\0").body)
        fields.skip_inode(), fields.take(1), fields.sized()  # neither content nor a handle
        level_and_expiry, _, chunk, seal = fields.take(9), fields.number(4), fields.take(32), fields.take(16)
        request = chunk + struct.pack("<QQ", 0, 1 << 32) + b"\1" + level_and_expiry + seal + bytes(4)
        until("the first node has a copy", lambda: client.call(READ_CHUNK, request).code == OK)
        before = memory_kib(pid, "VmHWM")
        client.send_all(READ_CHUNK, [request] * READS)
        for _ in range(READS):
            client.receive()
    return memory_kib(pid, "VmHWM") - before


def remove_deep_tree(programs):
    """Returns how much the peak of a node's memory grows while it removes directories that renames have nested."""
    with Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
        chain = "/new" + ("/" + "n" * 250) * LEVELS_AT_ONCE
        cluster.run("mkdir", "/deep")
        for _ in range(LEVELS // LEVELS_AT_ONCE):
            for words in (("mkdir", "-p", chain), ("mv", "/deep", chain + "/below"), ("mv", "/new", "/deep")):
                cluster.run(*words)
        pid = cluster.json("dev", "status")["nodes"][0]["pid"]
        before = memory_kib(pid, "VmHWM")
        cluster.run("rm", "-r", "/deep")
        return memory_kib(pid, "VmHWM") - before


def main(programs):
    with Cluster(programs, NODES, transport="plain", folder=tempfile.gettempdir()) as cluster:
        cluster.wait_healthy()
        content = os.urandom(FILE_BYTES)
        with ThreadPoolExecutor(CLIENTS) as clients:
            stores = [clients.submit(cluster.run, "store", "-", f"/large-{n}", stdin=content) for n in range(CLIENTS)]
            for store in stores:
                store.result()
        pids = [node["pid"] for node in cluster.json("dev", "status", "--data", cluster.data)["nodes"]]
        wait_for_release(pids, "storing", AT_REST_KIB)
        used = store_tree(cluster)
        print(f"{used} KiB in the client that stored {FILES} files")
        if used > CLIENT_KIB:
            raise SystemExit(f"client memory: {used} KiB instead of at most {CLIENT_KIB}")
        grown = read_at_once(cluster, pids[0])
        print(f"{grown} KiB more in the node that was asked for {READS} chunks at once")
        if grown > READS_KIB:
            raise SystemExit(f"memory for reads: {grown} KiB instead of at most {READS_KIB}")
    upload_objects(programs)
    grown = remove_deep_tree(programs)
    print(f"{grown} KiB more in the node that removed {LEVELS} levels of directories")
    if grown > REMOVAL_KIB:
        raise SystemExit(f"memory for a removal: {grown} KiB instead of at most {REMOVAL_KIB}")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
