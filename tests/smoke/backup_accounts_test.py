#!/usr/bin/env python3
"""Users, groups, tenants, bucket policies and the ledger outlive their cluster in a backup; secrets do not.

usage: backup_accounts_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import glob
import http.client
import json
import os
import sys

from backup_test import ends_with
from cluster import Cluster, until
from mounts import expect, read
from people import Holder

FLAGS = ("--partitions", "4")
POLICY = json.dumps({"Statement": [
    {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/*"},
    {"Effect": "Deny", "Principal": {"AWS": "arn:aws:iam:::group/staff"}, "Action": "s3:*", "Resource": "arn:aws:s3:::site/secret"},
]}).encode()


def set_policy(holder):
    expect(holder.s3.ask("PUT", "/site", {"policy": ""}, body=POLICY).status == 204, "the policy is set")


def is_public(holder):
    with contextlib.closing(http.client.HTTPConnection(holder.address, timeout=300)) as connection:
        connection.request("GET", "/site/page")
        return connection.getresponse().status == 200


def accounts(cluster):
    fields = ("name", "uid", "gid", "rules", "groups", "home", "disabled", "requests_per_s")
    return [[each.get(field) for field in fields] for kind in ("user", "group", "tenant") for each in cluster.json(kind, "list")[kind + "s"]]


def fill(cluster):
    # Together they need several responses.
    rules = " ".join(f"r:/{number}" + ("/" + "x" * 249) * 15 for number in range(8))
    for line in ("mkdir /site", "group create staff rw:/site", "user create ada --groups staff", "user create bob r:/", "user set bob --disable",
                 *(f"group create large-{number} {rules}" for number in range(10)),
                 "tenant create acme --requests 500", "group set acme/admins r:/tenants/acme", "user create acme/boss rwa:/tenants/acme"):
        cluster.run(*line.split())
    for path in ("/site/page", "/site/secret", "/tenants/acme/same"):
        cluster.run("store", "-", path, stdin=bytes(range(256)) * 400)
    retired = {name: cluster.json("user", "create", name)["uid"] for name in ("gone", "acme/gone")}
    for name in retired:
        cluster.run("user", "remove", name)
    return retired


def ledger(cluster, there):
    first = cluster.json("backup", "create", "/", there)
    cluster.run("ledger", "checkpoint", "--state", cluster.file("checkpoint"))
    before = set(glob.glob(there + "/objects/*/*"))
    second = cluster.json("backup", "create", "/", there)
    expect(second["bytes_written"] < first["bytes_written"] / 4, f"only new entries are saved: {first}, {second}")
    cluster.run("backup", "prune", there, "--keep-last", "1")
    cluster.run("backup", "ledger", there, cluster.file("export"))
    cluster.run("ledger", "verify", cluster.file("export"), "--checkpoint", cluster.file("checkpoint"))
    for path in set(glob.glob(there + "/objects/*/*")) - before:
        os.remove(path)
    expect("2:ledger" in str(ends_with(cluster, 7, "backup", "verify", there)), "missing entries are noticed")
    cluster.run("backup", "create", "/", there)
    cluster.run("backup", "ledger", there, cluster.file("again"))
    cluster.run("ledger", "verify", cluster.file("again"))


def limited_keys(cluster):
    boss, reader = Holder(cluster, "--user", "acme/boss"), Holder(cluster, "r:/")
    boss.run("backup", "create", "/tenants/acme", cluster.file("acme"))
    boss.run("backup", "ledger", cluster.file("acme"), cluster.file("acme.txt"))
    saved = read(cluster.file("acme/backups/1")) + read(cluster.file("acme.txt"))
    expect(b"acme/boss" in saved and b"staff" not in saved, "a tenant saves only what is its own")
    reader.run("backup", "create", "/site", cluster.file("read"))
    expect("could not read them" in str(cluster.json("restore", cluster.file("read"), "/read")["caveats"]), "a missing policy is reported")


def same_cluster(cluster, root, there):
    cluster.run("user", "remove", "bob")
    root.s3.ask("DELETE", "/site", {"policy": ""})
    done = cluster.json("restore", there, "/", "--resume")
    expect(done["accounts"] == done["bucket_policies"] == 0 and "present policy" in str(done["caveats"]), f"what was removed stays so: {done}")
    expect("what it denies" in str(cluster.json("restore", there, "/copy", "--only", "/site")["caveats"]), "a copy has no policy")
    cluster.run("rm", "-r", "/site")
    expect(cluster.json("restore", there, "/site", "--only", "/site")["bucket_policies"] == 1, "a bucket returns with its policy")
    set_policy(root)
    cluster.run("rm", "-r", "/site")
    cluster.run("restore", there, "/site", "--only", "/site")
    expect(root.s3.ask("PUT", "/site", {"publicAccessBlock": ""}, body=b"<PublicAccessBlockConfiguration/>").status == 200, "a block")
    Holder(cluster, "--user", "ada").refused("cat", "/site/secret")
    expect(not is_public(root), "another setting neither drops the policy nor publishes the new directory")


def bucket_of_tenant(cluster):
    boss, site, there = Holder(cluster, "--user", "acme/boss"), "/tenants/acme/site", cluster.file("acme-site")
    boss.s3.ask("PUT", "/site")
    set_policy(boss)
    boss.run("backup", "create", site, there)
    expect(boss.s3.ask("DELETE", "/site").status == 204, "the bucket is deleted")
    boss.run("restore", there, site)
    until("a tenant restores its own policy", lambda: boss.s3.ask("GET", "/site", {"policy": ""}).body == POLICY)
    expect(boss.s3.ask("GET", "/site", {"policyStatus": ""}).texts("IsPublic") == ["false"], "without publishing")


def clashes(new, there):
    for group, why in ("other", "has the id of other"), ("staff", "other rules"):
        new.run("group", "create", group, "rwa:/", "--gid", "10000")
        restore = new.start("restore", there, "/")
        errors = restore.communicate()[1].decode()
        expect(restore.returncode != 0 and why in errors and new.json("user", "list")["users"] == [], f"a clash: {errors}")
        new.run("group", "remove", group)


def new_cluster(new, there, wanted, retired):
    keys = new.json("key", "list")["keys"]
    done = new.json("restore", there, "/")
    expect(accounts(new) == wanted and done["accounts"] == len(wanted), f"all accounts are as before: {done}")
    expect(new.json("key", "list")["keys"] == keys, "no key is restored")
    expect(new.json("restore", there, "/", "--resume")["caveats"] == [], "all records equal those of the backup")
    ada, root = Holder(new, "--user", "ada"), Holder(new, "rwa:/")
    ada.run("cat", "/site/page")
    ada.refused("cat", "/site/secret")
    expect(not is_public(root) and "not public" in str(done["caveats"]), f"nothing becomes public: {done}")
    set_policy(root)
    expect(is_public(root), "until the policy is set again")
    expect(all(new.json("user", "create", name)["uid"] > uid for name, uid in retired.items()), "no id is used twice")
    chunks = {new.json("where", path)["extents"][0]["chunk"] for path in ("/site/page", "/tenants/acme/same")}
    expect(len(chunks) == 2, "a restored tenant shares no chunks")
    new.run("user", "set", "ada", "--disable")
    expect("user ada" in str(new.json("restore", there, "/", "--resume")["caveats"]), "an account that differs is reported")
    expect(ada.s3.ask("GET", "/site/page").status == 403, "and stays as it is")


def main(programs):
    with Cluster(programs, 2, flags=FLAGS) as cluster, Cluster(programs, 2, flags=FLAGS) as new:
        retired, root, there = fill(cluster), Holder(cluster, "rwa:/"), cluster.file("backup")
        set_policy(root)
        ledger(cluster, there)
        clashes(new, there)
        new_cluster(new, there, accounts(cluster), retired)
        limited_keys(cluster)
        same_cluster(cluster, root, there)
        bucket_of_tenant(cluster)
    print("accounts, bucket policies and the ledger are backed up")


if __name__ == "__main__":
    main(sys.argv[1])
