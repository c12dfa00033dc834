#!/usr/bin/env python3
"""Damage in the files of chunk stores: what is intact on some disk stays readable, and nothing gives up a last copy.

usage: damaged_chunks_test.py PROGRAMS [TRIALS]   (the folder with vortex and vortex-node)

With TRIALS, a single server is damaged so often at random places, and must free all its space in the end. That takes
some minutes.
"""

import contextlib
import json
import os
import pathlib
import random
import re
import sys

from cluster import Cluster, until
from ports import reserve_ports
from quota_test import refused
from recover_test import outcome
from sample_tree import expect
from standalone_test import Server

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "formats"))
from value_store_reader import check as xxh3

BLOCK, SECTOR = 64 << 10, 4096
MANIFEST_NODE = range(1, 20_000)  # its length; all data chunks here are longer
MANY_CHUNKS = 65 * BLOCK


def flip(path, offset):
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)


def zero_sector(path, offset):
    offset -= offset % SECTOR
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes(min(SECTOR, path.stat().st_size - offset)), offset)


def values(directory, lengths):
    """The files and offsets of the records of values with these lengths (docs/formats/value-store.md)."""
    return [(path, found.start() - 8) for path in pathlib.Path(directory).glob("chunks/segment-*")
            for found in re.finditer(b"VXRC\x01.{43}(.{4})", path.read_bytes(), re.DOTALL)
            if int.from_bytes(found[1], "little") in lengths]


def is_readable(cluster, path, content):
    reader = cluster.start("cat", path, node=3)
    return reader.communicate()[0] == content


def all_copies_and_shards(cluster):
    files = {"/copies/file": os.urandom(600_000), "/shards/file": os.urandom(600_000)}
    cluster.run("mkdir", "/copies", "/shards")
    cluster.run("policy", "set", "/copies", "min-replicas=3")
    cluster.run("policy", "set", "/shards", "code=2+1")
    for path, content in files.items():
        cluster.run("store", "-", path, stdin=content)
    until("the file is not coded", lambda: cluster.json("status")["chunks_coded"] == 1)
    for node in (1, 2, 3):
        found = values(f"{cluster.data}/node-{node}", range(300_000, 700_000))
        expect(len(found) >= 2, "each node has a copy and a shard")
        for path, offset in found:
            zero_sector(path, offset + (node - 1) * BLOCK + BLOCK // 2)
    cluster.run("scrub", "start")
    for path, content in files.items():
        until(f"{path} is not combined", lambda: is_readable(cluster, path, content))
    until("copies or shards stay damaged", lambda: outcome(cluster, "verify", "/")[0] == 0)
    cluster.wait_healthy()


def falsify(path, offset):
    """Changes a byte of a shard, and makes all checksums match (docs/formats/chunks.md)."""
    def digest(data, seed=0):
        return xxh3(data, seed).to_bytes(8, "little")

    content = memoryview(bytearray(path.read_bytes()))
    length = int.from_bytes(content[offset + 56:][:4], "little")
    prefix = content[offset:][:72 + 8 * len(range(0, length, BLOCK))]
    shard = content[offset + len(prefix):][:length]
    shard[100] ^= 1
    shard[52:60] = digest(b"".join(digest(shard[max(at, 64):at + BLOCK]) for at in range(0, length, BLOCK)))
    shard[60:64] = digest(shard[:60])[:4]
    prefix[72:80] = digest(shard[:BLOCK])
    prefix[:8] = digest(prefix[8:], xxh3(content[24:40], int(path.name[-10:])))
    path.write_bytes(content)


def wrong_shard(cluster):
    """Its holder is down during the scrub."""
    cluster.run("store", "-", "/shards/wrong", stdin=os.urandom(400_000))
    until("the file is not coded", lambda: cluster.json("status")["chunks_coded"] == 2)
    cluster.wait_healthy()
    node, path, offset = next((node, path, offset) for node in (1, 2, 3)
                              for path, offset in values(f"{cluster.data}/node-{node}", range(200_000, 270_000))
                              if path.read_bytes()[offset + 14] >> 1 & 15 == 2)  # the index of the parity shard
    cluster.run("dev", "kill", str(node))
    falsify(path, offset)
    cluster.run("scrub", "start")
    until("the scrub does not end", lambda: b'"active": true' not in cluster.run("--json", "scrub", "status"))
    cluster.run("dev", "start", str(node))
    until("the wrong shard is not found", lambda: b"does not match the chunk" in cluster.run("events"))
    until("the wrong shard is not replaced", lambda: outcome(cluster, "verify", "/")[0] == 0)
    cluster.wait_healthy()


def unreadable_manifest(cluster):
    """Neither `evict` nor `recover` gives up what a passing fault hides."""
    content = os.urandom(MANY_CHUNKS)
    cluster.run("policy", "set", "/copies", "chunk=64KiB")
    cluster.run("store", "-", "/copies/many", stdin=content)

    def toggle():
        for node in (1, 2, 3):
            for path, offset in values(f"{cluster.data}/node-{node}", MANIFEST_NODE):
                flip(path, offset + 150)

    toggle()
    until("the damage is not found",
          lambda: not is_readable(cluster, "/copies/many", content) and cluster.json("status")["chunks_lost"] > 0)
    first = next(each["id"] for each in cluster.json("nodes")["nodes"] if each["address"] == cluster.address(1))
    cluster.wait_replicas_equal()
    cluster.run("dev", "kill", "1")
    for node in (2, 3):
        until("the node is not dead", lambda: any(each["health"] == "dead" for each in cluster.json("nodes", node=node)["nodes"]))
    refused(cluster, 4, "may hold the only copies", "evict", first)
    cluster.run("dev", "kill", "2")
    own = ["--key", f"{cluster.data}/node-3/recovery.key"]

    def stages():
        return [each["stage"] for each in cluster.json(*own, "recover", node=3)["recoveries"]]

    def rebuilds_all():
        outcome(cluster, "--timeout", "2", *own, "recover", "--all", "--yes-lose-data")
        return len([stage for stage in stages() if stage != "fenced"]) == 4

    until("the partitions are not rebuilt", rebuilds_all)
    until("the check does not run", lambda: "checked" in stages() or "is not erased while" in outcome(cluster, "events")[1])
    expect("checked" not in stages(), "nothing is erased while a manifest node is unreadable")
    toggle()
    until("the check does not end", lambda: set(stages()) == {"checked"})
    expect(is_readable(cluster, "/copies/many", content), "the file is intact")


class SingleServer:
    def __init__(self, cleanup):
        self.server = Server(cleanup, reserve_ports(), VORTEX_NODE_PARTITIONS="4", VORTEX_NODE_RECLAIM_GRACE="1s").start()
        self.store, self.files = pathlib.Path(self.server.disks[0], "chunks"), {}

    def put(self, path, size):
        self.files[path] = os.urandom(size // 2).hex()
        (self.server.directory / "file").write_text(self.files[path])
        self.server.vortex("store", self.server.directory / "file", path)

    def remove(self, paths):
        for path in paths:
            self.server.vortex("rm", path)
            del self.files[path]
        self.server.vortex("trash", "empty", "/")

    def lost_chunks(self):
        return json.loads(self.server.vortex("--json", "status"))["chunks_lost"]

    def survives(self, damage, path, offset):
        """Starts the stopped server with the damage, and returns the number of lost files."""
        damage(path, offset)
        self.server.start()
        report = json.loads(self.server.attempt("--json", "verify", "/").stdout)
        named = report["damaged"] + report["unreadable"]
        print(f"{damage.__name__} in {path.name} at {offset}: {named}", flush=True)
        # A sector can hold the end of one chunk and the beginning of the next.
        expect(len(named) <= (0 if "segment" not in path.name else 1 if damage is flip else 2), "no more is lost")
        until("the loss is not counted", lambda: self.lost_chunks() >= len(named))
        self.remove(named)
        until("the chunks of removed files stay lost", lambda: self.lost_chunks() == 0)
        for name, content in self.files.items():
            expect(self.server.vortex("cat", name) == content, f"{name} is intact")
        self.server.vortex("wait", "healthy")
        return len(named)

    def each_kind_of_file(self):
        for number in range(5):
            self.put(f"/{number}", 100_000)
        for pattern, lost in (("STORE", 0), ("index.*", 0), ("segment-*", 1)):
            self.server.stop()
            expect(self.survives(zero_sector, min(self.store.glob(pattern)), 0) == lost, f"{lost} files are named")
        self.server.vortex("policy", "set", "/", "chunk=64KiB")
        self.put("/many", MANY_CHUNKS)
        self.server.stop()
        path, offset = values(self.store.parent, MANIFEST_NODE)[0]
        expect(self.survives(flip, path, offset + 150) == 1, "a file with a damaged manifest is named")

    def random_trials(self, trials):
        for trial in range(trials):
            self.remove(list(self.files)[:-3])
            for number in range(5):
                self.put(f"/{trial}-{number}", 100_000)
            if random.getrandbits(1):
                self.server.process.kill()
            self.server.stop()
            kinds = [sorted(self.store.glob(each))[-6:] for each in ("STORE", "index.*", "../scrub", *["segment-*"] * 4)]
            path = random.choice(random.choice([kind for kind in kinds if kind]))
            if size := path.stat().st_size:
                self.survives(random.choice((flip, zero_sector)), path, random.randrange(min(size, random.choice((256, size)))))
            else:
                self.server.start()
        self.remove(list(self.files))
        self.server.stop()
        self.server.start()

        def is_empty():
            with contextlib.suppress(FileNotFoundError):
                return all(path.stat().st_size < BLOCK for path in self.store.glob("segment-*"))

        print(f"the space has returned after {until('the space does not return', is_empty):.0f} s")


def main(programs, trials):
    with contextlib.ExitStack() as cleanup:
        if trials:
            return SingleServer(cleanup).random_trials(int(trials[0]))
        SingleServer(cleanup).each_kind_of_file()
    with Cluster(programs, 3, flags=("--partitions", "4")) as cluster:
        cluster.wait_healthy()
        all_copies_and_shards(cluster)
        wrong_shard(cluster)
        unreadable_manifest(cluster)
    print("damage costs only what no disk has any more")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]), sys.argv[2:])
