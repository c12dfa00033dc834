#!/usr/bin/env python3
"""Erasure coding: 2+1 on three nodes, and 4+2 on three machines with two disks each.

usage: coding_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import random
import sys

from cluster import WAIT_SECONDS, Cluster, CommandFailed, until
from http_test import expect, expect_status
from mounts import mounted, read
from s3_speed import clients_of
from salvage_test import find
from sample_tree import MIB, flip

BYTES_PER_BYTE_MAX = 1.52


class CodedCluster(Cluster):
    """Has the directory /coded, and remembers the files that store() puts there."""

    def __init__(self, programs, code, machines, disks=1, flags=(), partitions=8, **options):
        super().__init__(programs, machines, flags=("--partitions", str(partitions), *flags), **options)
        self.code, self.files = code, {}
        if disks > 1:
            at = self.up.index("--nodes")
            self.up[at:at + 1] = ["--disks", str(disks), "--machines"]

    def set_code(self):
        self.wait_healthy()
        self.run("mkdir", "/coded")
        return self.json("policy", "set", "/coded", "code=" + self.code)

    def store(self, path, content):
        self.run("store", "-", path, stdin=content)
        self.files[path] = content

    def check_files(self, when):
        for path, content in self.files.items():
            expect(self.run("cat", path) == content, f"{path} {when}")

    def chunks(self, path):
        return self.json("where", path)["extents"]

    def wait_coded(self, path, without=None):
        indexes = list(range(sum(map(int, self.code.split("+")))))

        def is_coded(chunk):
            return (chunk["code"] == self.code and chunk["copies"] == 0 and [shard["index"] for shard in chunk["shards"]] == indexes
                    and len(set(chunk["holder_names"]) - {without}) == len(indexes))

        until(f"{path} does not consist of shards on different disks", lambda: all(map(is_coded, self.chunks(path))))


def refuses(cluster, code, reason):
    try:
        cluster.run("policy", "set", "/coded", "code=" + code)
    except CommandFailed as failure:
        expect(reason in str(failure), f"the reason against {code}: {failure}")
    expect(cluster.json("policy", "get", "/coded")["code"] == cluster.code, f"{code} is refused")


def saves_space(cluster):
    size = 16 * MIB
    cluster.store("/coded/large", os.urandom(size))
    cluster.wait_coded("/coded/large")
    until("the shards take too much space", lambda: cluster.json("df")["bytes_stored"] <= BYTES_PER_BYTE_MAX * size)
    until("status does not count the coded chunks", lambda: cluster.json("status")["chunks_coded"] == 4)
    until("status does not show the saving", lambda: 1.48 < cluster.json("status")["bytes_saved"] / size < 1.52)
    for path, factor in (("/", 3), ("/coded", 1.5), ("/coded/large", 1.5)):
        space = cluster.json("df", path)
        expect(space["bytes_left"] == factor * space["bytes_for_files"] > 0, f"df {path}: {space}")
    expect(b"vortex_coding_saved_bytes" in cluster.run("metrics"), "the metrics of coding")


def through_s3(cluster):
    s3, content = clients_of(cluster)[0], os.urandom(5 * MIB + 1)
    expect_status(s3.ask("PUT", "/coded/object", body=content), 200, "PUT")
    cluster.files["/coded/object"] = content
    cluster.wait_coded("/coded/object")
    expect(s3.ask("GET", "/coded/object").body == content, "GET")
    part = s3.ask("GET", "/coded/object", headers={"range": f"bytes={MIB}-{4 * MIB + 9}"})
    expect(part.body == content[MIB:4 * MIB + 10], "a range across shards and chunks")


def through_a_mount(cluster):
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        print("no mount: it needs FUSE")
        return
    draw = random.Random(1)
    content = cluster.files["/coded/edited"] = bytearray(draw.randbytes(6 * MIB))
    with mounted(cluster, cluster.file("mount")) as here, open(here + "/coded/edited", "wb", buffering=0) as file:
        expect(os.statvfs(here + "/coded").f_blocks // 2 == os.statvfs(here).f_blocks, "twice as much fits as with copies")
        expect(read(here + "/coded/large") == cluster.files["/coded/large"], "a mount reads shards")
        file.write(content)
        os.fsync(file)
        until("a mount's file is not coded", lambda: any(chunk.get("copies") == 0 for chunk in cluster.chunks("/coded/edited")))
        for length in (1, 4096, 60_000, 100_000, MIB) * 2:
            offset, change = draw.randrange(len(content) - length), draw.randbytes(length)
            content[offset:offset + length] = change
            os.pwrite(file.fileno(), change, offset)
            os.fsync(file)


def without_a_machine(cluster):
    cluster.wait_healthy()
    cluster.run("dev", "kill", "--machine", "3")
    cluster.check_files("without a machine")
    until("where does not mark the dead third of the holders",
          lambda: all(3 * len(chunk["dead_holders"]) == len(chunk["shards"]) for chunk in cluster.chunks("/coded/large")))
    until("where does not print the mark", lambda: b"(dead)" in cluster.run("where", "/coded/large"))
    cluster.store("/coded/degraded", os.urandom(MIB))
    expect(cluster.chunks("/coded/degraded")[0]["copies"] >= 2, "a store without enough disks makes copies")
    until("status does not warn", lambda: "erasure code" in str(cluster.json("status")["warnings"]))
    cluster.run("dev", "start", "--machine", "3")
    cluster.wait_healthy()
    cluster.wait_coded("/coded/degraded")


def converts_both_ways(cluster):
    cluster.run("mkdir", "-p", "/old/deep")
    cluster.store("/old/deep/file", os.urandom(MIB))
    for code, copies in ((cluster.code, 0), ("none", 3)):
        cluster.run("policy", "set", "/old", "code=" + code)
        cluster.run("--timeout", str(WAIT_SECONDS), "policy", "apply", "/old", "--wait")
        (chunk,) = cluster.chunks("/old/deep/file")
        expect((chunk["code"], chunk["copies"]) == (code, copies), f"after the conversion to {code}: {chunk}")
        cluster.check_files("after the conversion to " + code)


def keeps_old_states(cluster):
    cluster.run("snapshot", "create", "/coded", "before")
    cluster.files["/coded/.snapshots/before/object"] = cluster.files["/coded/object"]
    cluster.store("/coded/object", b"replaced")
    cluster.run("rm", "/coded/large")
    cluster.run("trash", "restore", "/coded/large")
    # The chunks now ask for another number of copies than their directory, and must be restored as shards all the same.
    cluster.run("policy", "set", "/coded", "replicas=2")
    cluster.run("backup", "create", "/coded", cluster.file("backup"))
    cluster.run("restore", cluster.file("backup"), "/restored")
    cluster.files["/restored/large"] = cluster.files["/coded/large"]
    cluster.check_files("from a snapshot, the trash and a backup")
    cluster.wait_coded("/restored/large")


def replaces_a_damaged_shard(cluster):
    content = os.urandom(MIB)
    cluster.store("/coded/damaged", content)
    cluster.wait_coded("/coded/damaged")

    disks = [node["data"] for node in cluster.json("dev", "status")["nodes"]]

    def places():
        return [place for disk in disks for place in find(disk, "chunks/segment-*", content[1000:1032])]

    for place in places():
        flip(*place)
    cluster.run("scrub", "start")
    until("the scrub does not find the damage", lambda: any(node["damaged"] for node in cluster.json("scrub", "status")["nodes"]))
    until("the shard is not rebuilt", places)
    cluster.wait_coded("/coded/damaged")


def drains(cluster):
    cluster.run("dev", "add")
    cluster.wait_healthy()
    name = cluster.chunks("/coded/large")[0]["holder_names"][0]
    cluster.run("drain", name)
    cluster.wait_coded("/coded/large", without=name)


def main(programs):
    for code, disks, refusal, steps in (
            ("2+1", 1, ("4+2", "needs 6 disks"), (replaces_a_damaged_shard, keeps_old_states, drains)),
            ("4+2", 2, ("5+1", "failure of a machine"), (converts_both_ways,))):
        with CodedCluster(programs, code, 3, disks) as cluster:
            told = cluster.set_code()
            expect(told["bytes_per_byte"] == 1.5 and told["chunks_tolerate"] == {"disks": disks, "machines": 1, "zones": 0}, told)
            expect(("metadata-replicas=5" in str(told["warnings"])) == (disks == 2), told)
            refuses(cluster, *refusal)
            for step in (saves_space, through_s3, through_a_mount, without_a_machine, *steps):
                print(code, step.__name__, flush=True)
                step(cluster)
            cluster.check_files("in the end")
            cluster.check_deeply()
    print("erasure coding works")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
