#!/usr/bin/env python3
"""Tiers: the S3 gateway of a second cluster and a directory, through all interfaces, a recovery and a salvage.

usage: tiers_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import glob
import hashlib
import os
import sys

from cluster import WAIT_SECONDS, Cluster, CommandFailed, until
from coding_recovery_test import recover
from coding_test import CodedCluster
from http_test import expect, expect_refusal, expect_status
from mounts import read
from s3_client import S3
from sample_tree import MIB, flip

PATIENT = ("--timeout", str(WAIT_SECONDS))


class TieredCluster(CodedCluster):
    def __init__(self, programs, nodes, *flags, **options):
        super().__init__(programs, "2+1", nodes, flags=("--reclaim-grace", "1s", "--trash", "0", *flags), **options)

    def wait_in(self, tier, *paths):
        """`tier` is None for the disks."""
        def is_there(chunk):
            return chunk["tier"] == tier and bool(chunk["holders"]) == (tier is None)

        for path in paths:
            until(f"{path} is not in {tier}", lambda: all(map(is_there, self.chunks(path))))

    def refuses(self, reason, *words):
        try:
            self.run(*words)
        except CommandFailed as failure:
            return expect(reason in str(failure), f"the reason: {failure}")
        raise AssertionError(f"{words} is not refused")

    def add_s3_tier(self, s3, url, secret=None):
        self.environment.update(AWS_ACCESS_KEY_ID=s3.key, AWS_SECRET_ACCESS_KEY=secret or s3.secret)
        return ("tier", "add", "cold", url, "--endpoint", f"http://{s3.address}")

    def add_directory_tier(self):
        os.mkdir(self.file("tier"))
        self.run("tier", "add", "nas", self.file("tier"))

    def objects(self):
        return glob.glob(self.file("tier/???/*"))


def s3_of(cluster, rights="rwm:/"):
    made = cluster.json("key", "create", rights)
    return S3(cluster.json("dev", "status")["nodes"][0]["http"], made["s3_access_key_id"], made["s3_secret_access_key"])


def objects_in(s3, bucket):
    names = []
    s3.connection.close()
    while page := s3.ask("GET", f"/{bucket}", {"list-type": "2", "start-after": names[-1] if names else "a"}).texts("Key"):
        names += page
    return [name for name in names if "marker/" not in name]


def adding(cluster, store):
    cluster.refuses("no disk class or tier", "policy", "set", "/", "after=1d:cold")
    cluster.refuses("tier cold", *cluster.add_s3_tier(store, "s3://store/vortex", "wrong"))
    cluster.refuses("tier nas", "tier", "add", "nas", cluster.file("missing"))
    cluster.refuses("no backend", "tier", "add", "nas", "tape://1")
    cluster.refuses("stands for disks", "tier", "add", "ssd", cluster.base)
    cluster.environment["AWS_CA_BUNDLE"] = bundle = cluster.file("bundle")
    with open(bundle, "wb") as file:
        file.write(bytes(200_000))
    over_tls = ("tier", "add", "cold", "s3://store", "--endpoint", f"https://{store.address}")
    cluster.refuses("only the authority", *over_tls, "--ca-file", bundle)
    cluster.refuses("certificates of their systems", *over_tls)
    cluster.refuses("expected s3://", "backup", "create", "/", "s3:/store")
    cluster.run("mkdir", "/own")
    cluster.refuses("is in this cluster", *cluster.add_s3_tier(s3_of(cluster), "s3://own/vortex"))
    expect(cluster.json("tier", "list")["tiers"] == [], "refused tiers are not listed")
    cluster.run(*cluster.add_s3_tier(store, "s3://store/vortex"))
    cluster.refuses("exists at", *cluster.add_s3_tier(store, "s3://store/other"))


def moving_out(cluster, store):
    cluster.run("mkdir", "/old", "/hot")
    cluster.run("policy", "set", "/old", "after=1s:cold", "chunk=512KiB", "code=2+1")
    for path in ("/hot/shared", "/old/shared"):
        cluster.store(path, hashlib.shake_128().digest(100_000))
    cluster.store("/old/plain", os.urandom(MIB))
    cluster.store("/old/packed", os.urandom(MIB // 4) + bytes(range(256)) * 1024)
    cluster.wait_in("cold", "/old/plain", "/old/packed")
    cluster.check_files("from the tier")
    names = objects_in(store, "store")
    expect(len(names) == 3, f"one object for each chunk that no hot file shares: {names}")
    seen = "".join(names).encode() + b"".join(store.ask("GET", "/store/" + name).body for name in names)
    expect(cluster.files["/old/plain"][1000:1016] not in seen and cluster.chunks("/old/plain")[0]["chunk"][8:24].encode() not in seen,
           "the store sees neither content nor ids")
    until("df does not count the tier", lambda: cluster.json("df")["bytes_tiered"] > MIB)
    until("the copies remain", lambda: cluster.json("df")["bytes_stored"] < 400_000)
    limited = s3_of(cluster, "rw:/old")
    for path in ("/old/plain", "/old/packed"):
        expect(limited.ask("GET", path, headers={"range": "bytes=70000-70009"}).body == cluster.files[path][70000:70010], "a range")
    expect_status(limited.ask("PUT", "/old/copy", headers={"x-amz-copy-source": "/old/packed"}), 200, "a copy of cold data")
    cluster.files["/old/copy"] = cluster.files["/old/packed"]
    cluster.run("snapshot", "create", "/old", "then")
    cluster.run("rm", "/old/plain")
    cluster.files["/old/.snapshots/then/plain"] = cluster.files.pop("/old/plain")
    cluster.check_deeply()


def storage_classes(cluster):
    s3 = s3_of(cluster)
    expect_status(s3.ask("PUT", "/logs"), 200, "a bucket")
    s3.ask("PUT", "/logs", {"versioning": ""}, body=b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")

    def put(path, **headers):
        cluster.files[path] = os.urandom(100_000)
        return s3.ask("PUT", path, headers={name.replace("_", "-"): value for name, value in headers.items()}, body=cluster.files[path])

    def set_rule(name):
        return s3.ask("PUT", "/logs", {"lifecycle": ""}, body=(
            "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>aged</Prefix></Filter>"
            f"<Transition><Days>1</Days><StorageClass>{name}</StorageClass></Transition><NoncurrentVersionTransition><NoncurrentDays>1"
            f"</NoncurrentDays><StorageClass>{name}</StorageClass><NewerNoncurrentVersions>1</NewerNoncurrentVersions>"
            "</NoncurrentVersionTransition></Rule></LifecycleConfiguration>").encode())

    expect_refusal(put("/logs/direct", x_amz_storage_class="TAPE"), "InvalidStorageClass", "an unknown class")
    expect_status(put("/logs/direct", x_amz_storage_class="COLD"), 200, "an object with a class")
    for path in ["/logs/aged"] * 3 + ["/logs/young"]:
        expect_status(put(path), 200, path)
    expect_refusal(set_rule("GLACIER"), "InvalidStorageClass", "a transition to an unknown class")
    expect_status(set_rule("COLD"), 200, "a transition")
    expect(s3.ask("GET", "/logs", {"lifecycle": ""}).texts("StorageClass") == ["COLD"] * 2, "the rules")
    until("the versions do not change their class",
          lambda: s3.ask("GET", "/logs", {"versions": ""}).texts("StorageClass") == ["COLD", "STANDARD", "COLD", "COLD", "STANDARD"])
    cluster.wait_in("cold", "/logs/direct", "/logs/aged")
    expect(s3.ask("HEAD", "/logs/aged").headers["x-amz-storage-class"] == "COLD", "the class in the header")
    expect_status(s3.ask("PUT", "/logs/direct", headers={"x-amz-copy-source": "/logs/direct", "x-amz-storage-class": "STANDARD"}),
                  200, "a copy onto itself")
    cluster.wait_in(None, "/logs/direct")


def outage(cluster, second, store):
    second.run("dev", "kill", "1")
    cluster.refuses("tier cold is not available", "cat", "/logs/aged")
    cluster.refuses("tier cold", *cluster.add_s3_tier(store, "s3://store/vortex"))
    expect(cluster.run("cat", "/old/shared") == cluster.files["/old/shared"], "other files are read")
    until("status does not show the outage", lambda: "cannot use tier cold" in str(cluster.json("status")["warnings"]))
    until("doctor does not fail", lambda: b"only in tier cold" in cluster.start("doctor").communicate()[0])
    shown = b"".join(cluster.start("--json", *words).communicate()[0] for words in (["tier", "list"], ["doctor"], ["events"], ["metrics"]))
    expect(b'"failing"' in shown, "the state of the tier")
    expect(store.secret.encode() not in shown + b"".join(map(read, glob.glob(cluster.data + "/*.log"))), "the secret is not shown")
    second.run("dev", "start", "1")
    second.wait_healthy()
    cluster.wait_healthy()
    cluster.check_files("after the outage")


def moving_back(cluster, store):
    cluster.run("tier", "remove", "cold", "--force")
    until("the chunks do not count as lost", lambda: cluster.json("status")["chunks_lost"] > 0)
    cluster.refuses("need the former store", *cluster.add_s3_tier(store, "s3://store/empty"))
    cluster.run(*cluster.add_s3_tier(store, "s3://store/vortex"))
    cluster.run(*PATIENT, "tier", "remove", "cold")
    expect(objects_in(store, "store") == [] and cluster.json("tier", "list")["tiers"] == [], "nothing is left of the tier")
    cluster.check_files("from the disks")


def damage(cluster):
    cluster.add_directory_tier()
    cluster.run("policy", "set", "/hot", "class=nas")
    cluster.store("/hot/file", os.urandom(200_000))
    cluster.wait_in("nas", "/hot/file")
    [name] = cluster.objects()
    flip(name, 150_000)
    cluster.run("scrub", "start")
    until("the damage is not found", lambda: cluster.json("status")["chunks_lost"] == 1)
    cluster.refuses("tier nas has lost or changed", "cat", "/hot/file")
    flip(name, 150_000)
    cluster.wait_in("nas", "/hot/file")


def unmounted(cluster):
    cluster.store("/hot/small", b"inline")
    os.rename(cluster.file("tier"), cluster.file("away"))
    cluster.refuses("1 file is unavailable", "verify", "/hot")
    cluster.refuses("ended with 7", "backup", "create", "/hot", cluster.file("partial"))
    expect(len(cluster.json("backup", "list", cluster.file("partial"))["backups"]) == 1, "a backup has the other files")
    os.rename(cluster.file("away"), cluster.file("tier"))


def salvage(cluster):
    cluster.wait_replicas_equal()
    cluster.run("dev", "kill", "1")
    os.rename(cluster.file("tier"), cluster.file("moved"))
    # The disks may still have the erased copies.
    for segment in glob.glob(f"{cluster.data}/node-1/chunks/*"):
        if os.path.isfile(segment):
            os.remove(segment)
    cluster.start("salvage", "--from", f"{cluster.data}/node-1", "--to", cluster.file("out"), "--tier", cluster.file("moved")).communicate()
    expect(read(cluster.file("out/files/hot/file")) == cluster.files["/hot/file"], "a salvaged file")


def recovery(cluster):
    """All nodes but one are destroyed, and with them chunk records and probably the record of the tiers."""
    cluster.wait_healthy()
    cluster.add_directory_tier()
    cluster.run("policy", "set", "/", "class=nas", "chunk=64KiB")
    cluster.store("/file", os.urandom(3 * MIB))
    cluster.wait_in("nas", "/file")
    cluster.run("policy", "set", "/", "class=any", "after=30d:nas", "replicas=2")
    cluster.store("/young", os.urandom(MIB))
    until("a copy is missing", lambda: all(chunk["copies"] == 2 for chunk in cluster.chunks("/young")))
    leader = cluster.json("where", "/file")["partition"]["leader"]
    [survivor] = [cluster.index_of(node["address"]) for node in cluster.json("nodes")["nodes"] if node["id"] == leader]
    cluster.run("ls", "/", node=survivor)
    cluster.run("dev", "kill", str(3 - survivor))
    recover(cluster, survivor)
    cluster.check_files("after the recovery")
    cluster.wait_in("nas", "/file")
    cluster.run("rm", "/file")
    until("the objects of a removed file remain", lambda: not cluster.objects())
    cluster.run("policy", "apply", "/")
    expect(not any(chunk["class"] for chunk in cluster.chunks("/young")), "a chunk whose age is lost is not taken for old")


def main(programs):
    with Cluster(programs, 1, flags=("--partitions", "2")) as second, TieredCluster(programs, 3, "--http-lifecycle-day", "2s") as cluster:
        store = s3_of(second)
        expect_status(store.ask("PUT", "/store"), 200, "the bucket")
        cluster.wait_healthy()
        adding(cluster, store)
        moving_out(cluster, store)
        storage_classes(cluster)
        outage(cluster, second, store)
        moving_back(cluster, store)
        damage(cluster)
        unmounted(cluster)
        salvage(cluster)
    with TieredCluster(programs, 2, "--replicas", "1", "--min-replicas", "1", partitions=64) as cluster:
        recovery(cluster)
    print("files move to tiers and back")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
