#!/usr/bin/env python3
"""A node with every kind of file, object, lock, setting and account is killed. Its encrypted disk is salvaged as a backup, which
is restored into a new cluster.

usage: salvage_backup_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import random
import sys
import tempfile

from backup_accounts_test import accounts, set_policy
from backup_test import ends_with
from cluster import Cluster
from http_test import expect_status
from mounts import read
from people import Holder
from s3_encryption_test import CONTENT, PART, key, with_encrypted_disks
from s3_test import put, set_versioning, upload_in_parts, version_pages
from salvage_test import damaged, find, kill_all, salvage
from sample_tree import MIB, expect, expect_same, fetched, store_sample

FLAGS = ("--partitions", "4")
CLIENT_KEY = {"x-amz-meta-x-amz-key-v2": "wrapped key"}
WEBHOOK = "webhook", "set", "app", "http://127.0.0.1:9/"
SETTINGS = {
    "tagging": "<Tagging><TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet></Tagging>",
    "lifecycle": "<LifecycleConfiguration><Rule><ID>logs</ID><Status>Enabled</Status><Prefix>logs/</Prefix>"
                 "<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>",
    "object-lock": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                   "<Mode>COMPLIANCE</Mode><Days>3</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
    "notification": "<NotificationConfiguration><QueueConfiguration><Id>tell</Id><Queue>arn:vortex:sqs::app:webhook</Queue>"
                    "<Event>s3:ObjectRemoved:*</Event></QueueConfiguration></NotificationConfiguration>",
}


def fill(cluster):
    store_sample(cluster, "/data")
    for line in ("mkdir /site", "group create staff rw:/site", "user create ada --groups staff", "tenant create acme --requests 500",
                 "user create acme/boss rwa:/tenants/acme", "quota set /data/deep --files 900", "policy set /data trash=7d",
                 "rm /data/deep/3/3", " ".join(WEBHOOK)):
        cluster.run(*line.split())
    cluster.run("store", "-", "/tenants/acme/salted", stdin=CONTENT[:200_000])
    root = Holder(cluster, "rwa:/")
    s3 = root.s3
    set_policy(root)
    set_versioning(s3, "site", "Enabled")
    put(s3, "/site/deleted", b"deleted")
    expect_status(s3.ask("DELETE", "/site/deleted"), 204, "a delete marker")
    for name, body in SETTINGS.items():
        answer = s3.ask("PUT", "/site", {name: ""}, body=body.encode())
        expect(answer.status < 300, f"{name}: {answer.body}")
    for content in (b"first", CONTENT[:100_000], b"third"):
        put(s3, "/site/secret", content)
    put(s3, "/site/held", b"held", **{"x-amz-object-lock-legal-hold": "ON", "x-amz-tagging": "a=b"})
    for path, encryption in ("/site/parts", {}), ("/site/sse-c", key("a")):
        parts = {1: (CONTENT[:PART], encryption), 2: (CONTENT[PART:], encryption)}
        upload, listed = upload_in_parts(s3, path, parts, **CLIENT_KEY, **encryption)
        expect_status(s3.ask("POST", path, upload, encryption, listed), 200, f"complete {path}")


def observed(cluster):
    """All that clients can see."""
    s3 = Holder(cluster, "rwa:/").s3
    seen = {**fetched(cluster, "/data"), "accounts": accounts(cluster), "salted": hash(cluster.run("cat", "/tenants/acme/salted"))}
    for name in (*SETTINGS, "policy", "versioning"):
        seen[name] = expect_status(s3.ask("GET", "/site", {name: ""}), 200, name).body
    seen["policies"] = [cluster.json("policy", "get", path) for path in ("/data", "/data/fine")]
    seen["quota"] = cluster.json("quota", "get", "/data/deep")["quotas"][0]["files_max"]
    seen["versions"] = sum(version_pages(s3, "site"), [])
    for name, version, is_marker, _ in seen["versions"]:
        if not is_marker:
            answer = expect_status(s3.ask("GET", "/site/" + name, {"versionId": version}, key("a") if name == "sse-c" else {}), 200, name)
            headers = {header: value for header, value in answer.headers.items() if header not in ("date", "x-amz-request-id")}
            seen[f"{name} {version}"] = hash(answer.body), headers
    return seen


def ordinary_files(new, disk, keys):
    with tempfile.TemporaryDirectory(dir="/var/tmp") as out:  # tmpfs may lack extended attributes
        expect("object locks" in new.json("salvage", "--from", disk, "--to", out, *keys)["left_out"], "it tells what it leaves out")
        if os.listxattr(out + "/files/site/parts"):
            new.run("sync", out + "/files/site", "/synced")
            headers = Holder(new, "rwa:/").s3.ask("HEAD", "/synced/parts").headers
            expect(CLIENT_KEY.items() <= headers.items(), f"the metadata of a multipart object: {headers}")


def damaged_chunk(programs, new):
    """Another file uses only the intact blocks of that chunk."""
    content = random.Random(5).randbytes(4 * MIB)
    with Cluster(programs, 1, flags=FLAGS) as cluster:
        cluster.run("store", "-", "/harmed", stdin=content)
        cluster.run("cp", "/harmed", "/changed")
        cluster.run("store", "--offset", "0", "-", "/changed", stdin=content[-MIB:])
        kill_all(cluster)
        disk = cluster.data + "/node-1"
        with damaged(find(disk, "chunks/segment-*", content[100_000:100_064])):
            report, out = salvage(cluster, 7, [disk], "--backup")
        expect(report["files"] == {"whole": 1, "partial": 1, "lost": 0}, f"{report}")
        expect(read(out + "/partial/files/harmed")[MIB:] == content[MIB:], "the partial file is beside the backup")
        expect(ends_with(new, 7, "restore", out + "/backup", "/rest")["files"] == 1, "the backup is incomplete")
        expect(new.run("cat", "/rest/changed") == content[-MIB:] + content[MIB:], "the whole file is restored")


def main(programs):
    with with_encrypted_disks(Cluster(programs, 1, flags=FLAGS)) as cluster, Cluster(programs, 1, flags=FLAGS) as new:
        fill(cluster)
        wanted, disk, keys = observed(cluster), cluster.data + "/node-1", ("--encryption-key", cluster.file("disk.key"))
        expect(len(wanted["versions"]) == 8 and all(text in str(wanted) for text in ("wrapped key", "retain-until", "legal-hold")), "the sample")
        kill_all(cluster)
        report, out = salvage(cluster, 0, [disk], "--backup", *keys)
        expect("object locks" not in report["left_out"] and os.path.exists(out + "/trash/data/deep/3/3"), f"{report}")
        new.run("backup", "verify", out + "/backup")
        new.run(*WEBHOOK)
        new.run("restore", out + "/backup", "/")
        expect_same(observed(new), wanted, "the new cluster")
        Holder(new, "--user", "ada").refused("cat", "/site/secret")
        Holder(new, "rwa:/").refused("rm", "/site/held")
        ordinary_files(new, disk, keys)
        damaged_chunk(programs, new)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
