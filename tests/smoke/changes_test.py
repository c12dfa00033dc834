#!/usr/bin/env python3
"""The change feed on a cluster of real processes: `changes`, `watch`, rights, mounts, and incremental backups.

usage: changes_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import json
import os
import signal
import sys

from cluster import Cluster, CommandFailed
from mounts import mounted
from quota_test import refused
from s3_client import S3
from sample_tree import expect, write


class Feed:
    def __init__(self, cluster, path, *options):
        self.cluster, self.words = cluster, (*options, "changes", path)
        self.cursor = cluster.json(*self.words)["cursor"]

    def read(self):
        page = self.cluster.json(*self.words, "--since", self.cursor)
        self.cursor = page["cursor"]
        return page["changes"]

    def expect(self, *wanted):
        found = [" ".join(each[name] for name in ("kind", "from", "path") if name in each) for each in self.read()]
        expect(sorted(found) == sorted(wanted), f"{wanted} in the feed, not {found}")


def run_all(cluster, *commands):
    for command in commands:
        cluster.run(*command.split(), stdin=command.encode() + os.urandom(8))


def s3_of(cluster):
    with open(os.path.join(cluster.data, "s3.env"), encoding="utf-8") as file:
        settings = dict(line[len("export "):].strip().split("=", 1) for line in file)
    return S3(settings["AWS_ENDPOINT_URL"][len("http://"):], settings["AWS_ACCESS_KEY_ID"], settings["AWS_SECRET_ACCESS_KEY"])


def deny_reading(cluster, bucket, key):
    statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket[1:]}/{key}"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
    expect(s3_of(cluster).ask("PUT", bucket, {"policy": ""}, body=policy).status < 300, "a policy is set")


def kinds(cluster):
    run_all(cluster, "mkdir /t", "mkdir /other")
    feed = Feed(cluster, "/t")
    run_all(cluster, "mkdir /t/d", "store - /t/d/f", "store - /t/d/f", "xattr set /t/d/f user.a b", "store - /other/x",
            "mv /t/d/f /t/d/g", "rm -r /t/d")
    feed.expect("created /t/d", "created /t/d/f", "modified /t/d/f", "attributes /t/d/f", "renamed /t/d/f /t/d/g",
                "removed /t/d/g", "removed /t/d")
    feed.expect()
    run_all(cluster, "ln /other/x /t/link", "store --offset 1 - /other/x")
    feed.expect("created /t/link", "modified /t/link")
    run_all(cluster, "mkdir /t/a", "store - /t/a/f", "mv /t/a /t/b")
    expect([each["present_path"] for each in feed.read() if each["path"] == "/t/a/f"] == ["/t/b/f"], "where it is now")
    refused(cluster, 6, "another directory", "changes", "/other", "--since", feed.cursor)
    refused(cluster, 2, "not a cursor", "changes", "/t", "--since", "yesterday")
    refused(cluster, 3, "/missing", "changes", "/missing")


def rights(cluster):
    key = ("--key", cluster.json("key", "create", "r:/t")["key"])
    refused(cluster, 6, "permission denied", *key, "changes", "/")
    feed = Feed(cluster, "/t", *key)
    run_all(cluster, "store - /other/secret", "mv /other/secret /t/in", "mv /t/b /other/hidden", "store - /other/hidden/g")
    feed.expect("created /t/in", "removed /t/b")
    run_all(cluster, "mkdir /other/d", "store - /other/d/secret", "rm /other/d/secret", "mv /other/d /t/d")
    feed.expect("created /t/d", "rescan /t/d")
    feed = Feed(cluster, "/t/d")
    run_all(cluster, "mv /t /away", "mv /away /t")
    feed.expect("rescan /t/d")


def hidden_from_a_backup(cluster):
    run_all(cluster, "mkdir /shop", "store - /shop/open")
    words = ("--key", cluster.json("key", "create", "r:/")["key"], "backup", "create", "/shop", cluster.file("shop"))
    cluster.run(*words)
    deny_reading(cluster, "/shop", "hidden")
    run_all(cluster, "store - /shop/hidden")
    refused(cluster, 6, "denied", *words)
    s3_of(cluster).ask("DELETE", "/shop", {"policy": ""})
    expect(cluster.json(*words)["files"] == 2, "the next backup has what a policy has hidden for a time")


def in_a_mount(cluster):
    feed, here = Feed(cluster, "/t"), cluster.file("mounted")
    with mounted(cluster, here):
        for number in range(50):
            write(f"{here}/t/many/{number}", b"x")
        with open(here + "/t/log", "wb", buffering=0) as log:
            os.fsync(log.fileno())
            cluster.run("mv", "/t/log", "/t/log.1")
            log.write(b"rotated")
    changes = feed.read()
    expect({f"/t/many/{number}" for number in range(50)} <= {each["path"] for each in changes}, "buffered files")
    expect(any(each["path"] == "/t/log.1" and each["size"] == 7 for each in changes), f"a moved file: {changes[-3:]}")


def backups(cluster):
    def back_up(*options):
        return cluster.json("backup", "create", "/b", cluster.file("backups"), *options)

    for number in range(300):
        write(cluster.file(f"tree/{number % 6}/{number % 5}/{number}"), b"%d" % number)
    run_all(cluster, f"store -r {cluster.file('tree')} /b", "ln /b/0/0/0 /other/linked", "quota set /b/5/0 --files 99")
    expect(back_up()["entries_unchanged"] == 0, "the first backup lists everything")
    rounds = (["store - /b/1/1/1", "store - /b/1/1/new", "rm /b/2/2/2", "store --offset 1 - /other/linked"],
              ["mv /b/3/3 /other/3", "store - /other/3/3", "mv /other/3 /b/3/3", "rm -r /b/4/4", "store - /b/4/4"],
              ["store - /b/1/2/x", "mv /b/1/2 /b/moved", "xattr set /b/2 user.a b", "quota set /b/5/1 --files 77"])
    for number, commands in enumerate(rounds):
        run_all(cluster, *commands)
        incremental = back_up(*["--no-snapshot"] * (number == 1))
        full = back_up("--full")
        expect(incremental["entries_unchanged"] > 290 and full["entries_unchanged"] == 0, f"{incremental}, {full}")
        expect(full["bytes_written"] == 0 and full["files"] == incremental["files"], f"the same pages after {commands}")
    cluster.run("restore", cluster.file("backups"), "/restored", "--backup", str(incremental["backup"]))
    quotas = {each["path"] for each in cluster.json("quota", "list")["quotas"]}
    expect({"/restored/5/0", "/restored/5/1"} <= quotas, f"the quotas of unchanged directories: {quotas}")
    for directory, _, names in os.walk(cluster.file("backups/objects")):
        for name in names:
            os.remove(os.path.join(directory, name))
    refused(cluster, 7, "use --remove-damaged", "backup", "verify", cluster.file("backups"))
    expect(back_up()["files"] == full["files"], "a backup does without the pages of the previous one")


def watching(cluster):
    with cluster.start("--json", "watch", "/t", node=1) as watcher:
        try:
            lines = map(json.loads, watcher.stdout)
            expect("cursor" in next(lines), "the first line is a cursor")
            cluster.run("store", "-", "/t/first", stdin=b"")
            cluster.run("dev", "kill", "1", "--data", cluster.data)
            cluster.run("store", "-", "/t/second", stdin=b"", node=2)
            paths = (each["path"] for each in lines if "path" in each)
            expect([next(paths), next(paths)] == ["/t/first", "/t/second"], "a watcher outlives its node")
        finally:
            watcher.send_signal(signal.SIGTERM)


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", "8")) as cluster:
        cluster.wait_healthy()
        kinds(cluster)
        rights(cluster)
        try:
            if os.access("/dev/fuse", os.R_OK | os.W_OK):
                in_a_mount(cluster)
        except CommandFailed as failure:
            expect("cannot mount at" in str(failure), failure)
        backups(cluster)
        hidden_from_a_backup(cluster)
        cluster.check_deeply()
        watching(cluster)
    print("the change feed works")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
