#!/usr/bin/env python3
"""A mirror between two clusters of real processes: what it sends, the protection of its target, failures, the
promotion and the way back.

usage: mirror_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import json
import os
import shutil
import sys
import time

from changes_test import deny_reading, run_all, s3_of
from cluster import WAIT_SECONDS, Cluster, until
from quota_test import refused
from sample_tree import MIB, expect, expect_same, fetched, store_sample


def target_options(cluster):
    return "--to", cluster.address(1), "--to-key", cluster.json("key", "create", "rwa:/")["key"]


def state(cluster, name="m"):
    return cluster.json("mirror", "status", name)["mirrors"][0]


def caught_up(cluster, name="m"):
    return cluster.json("mirror", "status", name, "--wait", "--timeout", str(WAIT_SECONDS))["mirrors"][0]


def versions(s3):
    listed = s3.ask("GET", "/data", {"versions": "", "prefix": "object"})
    return [listed.texts(name) for name in ("VersionId", "ETag", "LastModified")]


def first_copy(source, target):
    store_sample(source, "/data")
    to = target_options(target)
    target.run("mkdir", "-p", "/used/x")
    refused(source, 4, "--overwrite", "mirror", "create", "m", "/data", "/used", *to)
    refused(source, 2, "overlap", "mirror", "create", "m", "/data", "/data/x", *target_options(source))
    refused(source, 6, "the target cluster", "mirror", "create", "m", "/data", *to[:3], target.json("key", "create", "rw:/")["key"])
    source.run("mirror", "create", "m", "/data", *to, "--points", "none")
    refused(source, 4, "exists", "mirror", "create", "m", "/data", *to)
    caught_up(source)
    expect_same(fetched(target, "/data"), fetched(source, "/data"), "the first copy")
    expect(target.json("xattr", "list", "/data/large")["xattrs"] == {"user.colour": "blue"}, "extended attributes")
    shown = json.dumps([source.json(*words.split()) for words in ("status", "mirror status", "ledger show")])
    expect("mirror create" in shown and to[3] not in shown, "the key is not shown")
    expect(b"vortex_mirror_lag_seconds" in source.run("metrics") and state(target)["incoming"], "both sides report it")
    for command in ("store - /data/x", "rm /data/large", "mv /data /moved", "ln /data/large /x", "xattr set /data user.a b"):
        refused(target, 6, "mirror promote", *command.split(), stdin=b"x")
    refused(target, 4, "mirror promote", "mirror", "create", "back", "/data", *target_options(source), "--overwrite")


def only_what_is_missing(source):
    def sent_for(*commands):
        before = caught_up(source)["bytes_sent"]
        run_all(source, *commands)
        return caught_up(source)["bytes_sent"] - before

    run_all(source, "rm -r /data/log", "rm -r /data/fine")
    expect(sent_for("mv /data/deep /data/renamed") == 0, "a rename sends no content")
    expect(sent_for("mirror pause m", "mkdir /data/new", "mv /data/renamed /data/new/deep", "mirror resume m") == 0,
           "nor does a move into a new directory")
    expect(sent_for("cp /data/large /data/copy") == 0, "the target has the chunks of a copy")
    expect(0 < sent_for("store --offset 5000000 - /data/large") < 1000, "a small write sends few bytes")


def paused_and_limited(source, target):
    source.run("mirror", "pause", "m")
    source.run("store", "-", "/data/slow", stdin=os.urandom(5 * MIB))
    refused(source, 8, "not caught up", "mirror", "status", "--wait", "--timeout", "2")
    refused(target, 3, "", "stat", "/data/slow")
    began = time.monotonic()
    source.run("mirror", "resume", "m", "--rate", "1MiB")
    expect(caught_up(source)["rate_bytes"] == MIB and time.monotonic() - began > 0.9, "the rate is limited")
    run_all(source, "mirror pause m", "mirror resume m --rate 1KiB")
    source.run("store", "-", "/data/endless", stdin=os.urandom(MIB))
    for name in ("early", "later"):
        run_all(source, f"store - /data/{name}")
        until("a large file holds up a small one", lambda: name.encode() in target.run("ls", "/data"))
    refused(source, 8, "not caught up", "mirror", "status", "--wait", "--timeout", "2")
    source.run("mirror", "resume", "m", "--rate", "unlimited", "--points", "1h:2")


def failures(source, target):
    until("there is no consistent point", lambda: state(target)["point"])
    point = fetched(source, "/data")
    target.run("quota", "set", "/data/empty", "--bytes", "1")
    run_all(source, "store - /data/empty/refused", "store - /data/accepted")
    for site in (source, target):
        until("status does not warn", lambda: any("empty/refused" in text for text in site.json("status")["warnings"]))
    until("one file stops the mirror", lambda: b"accepted" in target.run("ls", "/data"))
    target.run("quota", "remove", "/data/empty")
    target.run("dev", "kill", "1")
    run_all(source, "mv /data/new/deep /data/deep", "rm -r /data/deep/3", "ln -s text /data/link",
            "dev kill 1", "dev start 1")
    target.run("dev", "start", "1")
    caught_up(source)
    expect_same(fetched(target, "/data"), fetched(source, "/data"), "after both were killed")
    return point


def objects_and_locks(source, target):
    s3 = s3_of(source)
    s3.ask("PUT", "/data", {"versioning": ""}, body=b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    for content in (b"one", os.urandom(100_000), b"three"):
        s3.ask("PUT", "/data/object", body=content)
    run_all(source, "store - /data/held", "retention hold on /data/held", "retention hold on /data/object")
    caught_up(source)
    expect(len(versions(s3)[0]) == 3 and versions(s3_of(target)) == versions(s3), "versions keep their ids and ETags")
    expect(target.json("policy", "get", "/data")["versioning"] == "enabled", "the target has the settings of the bucket")


def disaster_and_back(source, target, point):
    source.run("dev", "kill", "1")
    later = target.json("mirror", "promote", "m", "--consistent")["later_changes"]
    target.run("stat", f"/data/.snapshots/{later}/accepted")
    expect_same(fetched(target, "/data"), point, "the consistent point")
    refused(target, 6, "legal hold", "rm", "/data/held")
    run_all(target, "store - /data/meanwhile")
    expect(s3_of(target).ask("PUT", "/data/object", body=b"four").status == 200, "a new version of a locked object")
    source.run("dev", "start", "1")
    until("the source does not notice the promotion", lambda: state(source)["state"] == "promoted")
    refused(source, 4, "has ended", "mirror", "resume", "m")
    source.run("mirror", "remove", "m")
    target.run("mirror", "create", "back", "/data", *target_options(source), "--overwrite")
    expect(caught_up(target, "back")["bytes_sent"] < MIB, "the way back sends only the differences")
    source.run("mirror", "promote", "back")
    expect_same(fetched(source, "/data"), fetched(target, "/data"), "the way back")
    run_all(source, "store - /data/again")


def whole_site(source, target):
    run_all(source, "mkdir /shop", "store - /shop/secret", "user create alice", "user create eve", "quota set /shop --files 50")
    source.run("store", "-", "/shop/large", stdin=os.urandom(MIB))
    deny_reading(source, "/shop", "secret")
    target.wait_healthy()
    source.run("mirror", "create", "other", "/shop", "/elsewhere", *target_options(target), "--points", "none")
    expect(caught_up(source, "other")["bytes_sent"] < 2 * MIB, "a chunk crosses the link once for three copies")
    caught_up(target, "other")
    expect(target.json("quota", "list")["quotas"] == [], "a quota is not in force before the promotion")
    refused(target, 6, "read-only", "policy", "set", "/elsewhere", "quota-files=9", "trash=1h")
    refused(target, 4, "will not be in force", "mirror", "promote", "other")
    run_all(target, "mirror promote other --force", "user create mallory")
    source.run("mirror", "create", "all", "/", *target_options(target), "--overwrite", "--points", "none")
    caught_up(source, "all")
    source.run("user", "remove", "eve")
    caught_up(source, "all")
    refused(target, 4, "user mallory", "mirror", "promote", "all")
    run_all(target, "user remove mallory", "mirror promote all")
    key = ("--key", target.json("key", "create", "r:/shop")["key"])
    target.run(*key, "fetch", "/shop/large", "-")
    refused(target, 6, "denied", *key, "fetch", "/shop/secret", "-")
    expect(b"eve" not in target.run("user", "list").split(), "a mirror that has caught up has the changes of accounts")
    expect(b"alice" in target.run("user", "list") and b"/shop" in target.run("quota", "list"), "accounts and quotas")


def source_from_an_old_image(source, target):
    create = ("mirror", "create", "r", "/restored", *target_options(target), "--points", "none")
    data, image = source.json("dev", "status")["nodes"][0]["data"], source.file("image")
    backups = source.file("backups")
    source.run("mkdir", "/restored")
    source.run("store", "-", "/restored/plan", stdin=b"old")
    source.run(*create)
    caught_up(source, "r")
    source.run("dev", "stop", "1")
    shutil.copytree(data, image)
    source.run("dev", "start", "1")
    source.run("store", "-", "/restored/plan", stdin=b"new")
    caught_up(source, "r")
    source.run("backup", "create", "/restored", backups)
    source.run("dev", "kill", "1")
    shutil.rmtree(data)
    os.rename(image, data)
    source.run("dev", "start", "1")
    for site in (source, target):
        until("a site does not warn", lambda: "earlier state" in json.dumps(site.json("status")["warnings"]))
    source.run("backup", "create", "/restored", backups)
    expect(source.json("backup", "prune", backups, "--keep-last", "1")["removed"] == [], "the backup of the newer file stays")
    source.run("mirror", "remove", "r")
    refused(source, 1, "--overwrite", *create)
    expect(target.run("cat", "/restored/plan") == b"new", "the target keeps its newer file")
    source.run(*create, "--overwrite")
    caught_up(source, "r")
    expect(target.run("cat", "/restored/plan") == b"old", "until the administrator decides otherwise")


def main(programs):
    flags = ("--partitions", "4")
    with Cluster(programs, 1, flags=flags) as source, Cluster(programs, 1, flags=flags) as target:
        first_copy(source, target)
        only_what_is_missing(source)
        objects_and_locks(source, target)
        paused_and_limited(source, target)
        disaster_and_back(source, target, failures(source, target))
        source_from_an_old_image(source, target)
        source.check_deeply()
        target.check_deeply()
    with Cluster(programs, 1, flags=flags) as source, Cluster(programs, 3, flags=flags) as target:
        whole_site(source, target)
    print("mirrors work")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
