#!/usr/bin/env python3
"""Backups of a cluster of real processes: complete, incremental, consistent, encrypted, interrupted, damaged and pruned,
and restored into the same cluster and a new one.

usage: backup_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import glob
import json
import os
import re
import signal
import sys

from cluster import Cluster, until
from salvage_test import find
from sample_tree import MIB, expect, expect_same, fetched, flip, store_sample, write

FLAGS = ["--partitions", "16"]


def ends_with(cluster, status, *words):
    """Returns what the command prints with --json."""
    process = cluster.start("--json", *words)
    output = process.communicate()[0]
    expect(process.returncode == status, f"{words} ends with {status}, not with {process.returncode}: {output}")
    return json.loads(output)


def objects(directory):
    return glob.glob(directory + "/objects/*/*")


def snapshots(cluster, path):
    return [each["name"] for each in cluster.json("snapshot", "list", path)["snapshots"]]


def staged(directory):
    return [path for path in glob.glob(directory + "/incoming/*") if os.path.getsize(path) > 2 * MIB]


def start_stuck(cluster, path, directory):
    """A backup of two files that waits for days after it has read them, because of its rate."""
    cluster.run("mkdir", path)
    for name in "ab":
        cluster.run("store", "-", f"{path}/{name}", stdin=os.urandom(2 * MIB))
    process = cluster.start("--json", "backup", "create", "--rate", "1", path, directory)
    until("the files are not saved", lambda: len(staged(directory)) == 2 or process.poll() is not None)
    expect(process.poll() is None, "the backup waits")
    return process


def killed(cluster):
    """A killed backup is no backup, and the next one continues. Returns the name of the snapshot that it has left."""
    there = cluster.file("killed")
    process = start_stuck(cluster, "/killed", there)
    try:
        for words in (["create", "/killed", there], ["prune", there, "--keep-last", "1"]):
            expect(ends_with(cluster, 1, "backup", *words)["error"]["code"] == "in_use", "one command at a time")
        expect(cluster.json("backup", "list", there)["backups"] == [], "no backup yet")
        (left,) = snapshots(cluster, "/killed")
    finally:
        process.kill()
        process.communicate()
    flip(staged(there)[0], MIB, 4096)  # as after a power cut
    done = cluster.json("backup", "create", "/killed", there)
    expect(done["backup"] == 1 and done["bytes_read"] == 2 * MIB, f"only the torn object is read again: {done}")
    cluster.run("backup", "verify", there)
    return left


def expect_sample(cluster, path, wanted):
    expect_same(fetched(cluster, path), wanted, path)
    for name, value in (("/large", "blue"), ("/deep/1/1", "green")):
        expect(cluster.json("xattr", "list", path + name)["xattrs"] == {"user.colour": value}, f"the attribute of {name}")
    expect(list(cluster.json("xattr", "list", path + "/deep")["xattrs"]) == ["user.long"], "the attribute of a directory")
    expect("chunk=4KiB" in cluster.json("policy", "get", path + "/fine")["chunks"], "the policy")
    expect(cluster.json("stat", path + "/fine/tiny")["chunks"] == 1, "the policy applies to the restored files")


def complete_and_incremental(cluster, there, sample):
    first = cluster.json("backup", "create", "/data", there)
    expect(first["consistent"] and first["files"] == 212 and snapshots(cluster, "/data") == [], f"the first backup: {first}")
    cluster.run("restore", there, "/copies/first")
    expect_sample(cluster, "/copies/first", sample)
    second = cluster.json("backup", "create", "/data", there)
    expect(second["bytes_read"] == 0 and second["bytes_written"] == 0, f"nothing has changed: {second}")
    cluster.run("store", "--offset", "5MiB", "-", "/data/large", stdin=os.urandom(100_000))
    cluster.run("store", "-", "/data/new", stdin=b"new")
    cluster.run("mv", "/data/text", "/data/deep/text")
    cluster.run("rm", "-r", "/data/deep/3")
    third = cluster.json("backup", "create", "/data", there)
    expect(third["bytes_read"] == 100_003, f"only the changes are read: {third}")
    cluster.run("restore", there, "/copies/third")
    expect_same(fetched(cluster, "/copies/third"), fetched(cluster, "/data"), "the third backup")
    ends_with(cluster, 4, "backup", "create", "/copies", there)
    ends_with(cluster, 4, "backup", "create", "/data", cluster.file("sample"))


def parts_and_existing_files(cluster, there):
    cluster.run("restore", there, "/data/deep/3", "--only", "/data/deep/3", "--backup", "1")
    expect_same(fetched(cluster, "/data/deep/3"), fetched(cluster, "/copies/first/deep/3"), "a deleted directory")
    expect(cluster.json("restore", there, "/one", "--only", "/data/new", "--at", "2200-01-01")["backup"] == 3, "the latest")
    expect(cluster.run("cat", "/one") == b"new", "a single file")
    ends_with(cluster, 3, "restore", there, "/none", "--at", "2001-01-01")
    ends_with(cluster, 3, "restore", there, "/none", "--only", "/data/missing")
    ends_with(cluster, 2, "restore", there, "/none", "--at", "yesterday")
    ends_with(cluster, 4, "restore", there, "/copies/third")
    wanted = fetched(cluster, "/copies/third")
    cluster.run("store", "-", "/copies/third/new", stdin=b"newer")
    cluster.run("rm", "/copies/third/second name")
    done = cluster.json("restore", there, "/copies/third", "--resume")
    expect(done["files"] == 1 and cluster.run("cat", "/copies/third/new") == b"newer", f"only what is missing: {done}")
    cluster.run("restore", there, "/copies/third", "--overwrite")
    expect_same(fetched(cluster, "/copies/third"), wanted, "after --overwrite")
    cluster.run("mkdir", "/trap", "/outside")
    cluster.run("ln", "-s", "/outside", "/trap/1")
    done = ends_with(cluster, 1, "restore", there, "/trap", "--only", "/data/deep", "--overwrite")
    expect([one["path"] for one in done["problems"]] == ["/trap/1"], f"the link is reported: {done}")
    expect(cluster.json("ls", "/outside")["entries"] == [], "no link is followed")


def damaged_and_pruned(cluster, there):
    before = len(objects(there))
    ends_with(cluster, 2, "backup", "prune", there)
    expect(cluster.json("backup", "prune", there, "--keep-last", "1", "--dry-run")["removed"] == [1, 2], "the forecast")
    flip(there + "/backups/3", 20)
    ends_with(cluster, 7, "backup", "prune", there, "--keep-last", "1")
    ends_with(cluster, 7, "restore", there, "/none")
    expect(len(ends_with(cluster, 7, "backup", "list", there)["backups"]) == 2, "the other backups are listed")
    expect(len(objects(there)) == before and len(os.listdir(there + "/backups")) == 3, "nothing is removed")
    flip(there + "/backups/3", 20)
    done = cluster.json("backup", "prune", there, "--keep-last", "1")
    expect(done["removed"] == [1, 2] and len(objects(there)) == before - done["objects_removed"] < before, f"pruned: {done}")
    cluster.run("backup", "verify", there)
    flip(max(objects(there), key=os.path.getsize), MIB)
    found = ends_with(cluster, 7, "backup", "verify", there)
    harmed = ["3:/data/deep/large again", "3:/data/large"]
    expect([one["path"] for one in found["damaged_files"]] == harmed, f"the files concerned: {found}")
    done = ends_with(cluster, 7, "restore", there, "/copies/damaged")
    expect(len(done["problems"]) == 2 and done["files"] > 150, f"the other files are restored: {done}")
    ends_with(cluster, 3, "stat", "/copies/damaged/large")
    ends_with(cluster, 7, "backup", "verify", there, "--remove-damaged")
    cluster.run("backup", "create", "/data", there)
    cluster.run("backup", "verify", there)


def encrypted(cluster, there, secret):
    """With a key that can only read."""
    write(secret, b"open sesame\n")
    write(cluster.file("wrong"), b"open barley\n")
    write(cluster.file("reader.key"), cluster.run("key", "create", "r:/data"))
    process = cluster.start("--key", cluster.file("reader.key"), "backup", "create", "/data", there, "--passphrase-file", secret)
    errors = process.communicate()[1]
    expect(process.returncode == 0 and b"not be point-in-time" in errors, f"a warning: {errors}")
    listed = cluster.json("backup", "list", there, "--passphrase-file", secret)
    expect(listed["encrypted"] and not listed["backups"][0]["consistent"], f"the list: {listed}")
    for path in objects(there) + [there + "/backups/1"]:
        with open(path, "rb") as file:
            content = file.read()
        expect(not any(text in content for text in (b"odd name", b"patched", b"/data")), f"{path} is readable")
    ends_with(cluster, 6, "backup", "list", there)
    ends_with(cluster, 6, "backup", "create", "/data", there, "--passphrase-file", cluster.file("wrong"))
    ends_with(cluster, 2, "backup", "list", cluster.file("killed"), "--passphrase-file", secret)


def policies(cluster, new):
    """`new` has a single node, so it cannot give a file two copies."""
    there = cluster.file("policies")
    cluster.run("mkdir", "-p", "/ruled/in")
    cluster.run("store", "--replicas", "2", "-", "/ruled/in/two", stdin=b"two copies")
    cluster.run("store", "-", "/ruled/in/usual", stdin=os.urandom(100_000))
    cluster.run("quota", "set", "/ruled/in", "--files", "1")
    cluster.run("policy", "set", "/ruled", "snapshots=365d:2")
    cluster.run("policy", "set", "/ruled/in", "trash=7d", "compression=none")
    cluster.run("backup", "create", "--no-snapshot", "/ruled", there)
    cluster.run("restore", there, "/copies/ruled")
    for path in ("", "/in"):
        was, now = (cluster.json("policy", "get", top + path) for top in ("/ruled", "/copies/ruled"))
        expect({**was, "path": ""} == {**now, "path": ""}, f"the policies: {was}, {now}")
    (quota,) = cluster.json("quota", "get", "/copies/ruled/in")["quotas"]
    expect((quota["files_max"], quota["files"]) == (1, 2), f"a quota, also one that is exceeded: {quota}")
    holders = cluster.json("where", "/copies/ruled/in/two")["extents"][0]["holders"]
    expect(len(holders) == 2, f"the number of copies of a single file: {holders}")
    done = ends_with(new, 1, "restore", there, "/ruled")
    expect([one["path"] for one in done["problems"]] == ["/ruled/in/two"] and done["files"] == 2, f"with fewer copies: {done}")


def limited_key(cluster):
    """It saves the policies of the directories that it may read, and restores the files without them."""
    there, key = cluster.file("limited"), cluster.file("limited.key")
    write(key, cluster.run("key", "create", "r:/ruled/in", "rw:/copies"))
    cluster.run("--key", key, "backup", "create", "/ruled/in", there)
    done = ends_with(cluster, 1, "--key", key, "restore", there, "/copies/limited")
    expect(done["files"] == 2 and "cannot set its quota" in str(done["problems"]), f"the quota is reported: {done}")
    ends_with(cluster, 6, "--key", key, "restore", there, "/ruled/in", "--overwrite")


def unreadable_files(cluster):
    """The cluster has a single node. One file is damaged there, and another one in the backup."""
    there, files = cluster.file("incomplete"), {"large": os.urandom(200_000), "small": os.urandom(100), "whole": b"whole"}
    cluster.run("mkdir", "/harmed")
    for name, content in files.items():
        cluster.run("store", "-", "/harmed/" + name, stdin=content)
    flip(*find(cluster.data, "node-1/chunks/segment-*", files["large"][1000:1064])[0])
    done = ends_with(cluster, 7, "backup", "create", "/harmed", there)
    expect([one["path"] for one in done["left_out"]] == ["/harmed/large"] and done["files"] == 2, f"the others are saved: {done}")
    flip(*find(there, "objects/*/*", files["small"])[0])
    process = cluster.start("restore", there, "/rest")
    told = b"".join(process.communicate())
    expect(process.returncode == 7 and b"lacks 1 file" in told and b"/rest/small" in told, f"both are reported: {told}")
    expect([one["path"] for one in cluster.json("ls", "/rest")["entries"]] == ["/rest/whole"], "the third one is restored")


def mistakes(cluster):
    there = cluster.file("mistakes")
    cluster.run("mkdir", "/few")
    cluster.run("store", "-", "/few/file", stdin=b"file")
    cluster.run("backup", "create", "/few", there)
    write(cluster.file("empty"), b"\n")
    for status, text, *words in (
            (3, "not found in the cluster", "backup", "create", there, cluster.file("swapped")),
            (3, "cannot create", "backup", "create", "/few", cluster.file("not/mounted")),
            (2, "must be a passphrase", "backup", "create", "/few", cluster.file("open"), "--passphrase-file", cluster.file("empty")),
            (3, "is not a backup directory", "backup", "list", cluster.data),
            (2, "cannot be used together", "restore", there, "/few", "--resume", "--overwrite"),
            (3, "is not below", "restore", there, "/none", "--only", "/fewer"),
            (4, "it is a directory", "restore", there, "/few", "--only", "/few/file", "--overwrite"),
            (4, "it is not a directory", "restore", there, "/few/file", "--overwrite")):
        error = ends_with(cluster, status, *words)["error"]
        expect(text in error["message"], f"{words}: {error}")


def long_paths(cluster):
    """Renames have made a path of 7,500 bytes."""
    half, there, content = ("/" + "d" * 249) * 15, cluster.file("long-backup"), os.urandom(100_000)
    cluster.run("mkdir", "-p", "/long/upper" + half, "/long/lower" + half)
    cluster.run("store", "-", "/long/lower" + half + "/large", stdin=content)
    cluster.run("store", "-", "/long/lower" + half + "/small", stdin=b"small")
    cluster.run("mv", "/long/lower", "/long/upper" + half)
    expect(cluster.json("verify", "/long")["checked"] == 2, "its files are verified")
    for flags in (("--no-snapshot",), ()):
        expect(cluster.json("backup", "create", *flags, "/long", there)["files"] == 2, "and saved")
    cluster.run("restore", there, "/long-restored")
    cluster.run("mv", "/long-restored/upper" + half + "/lower", "/long-restored")
    restored = [cluster.run("cat", f"/long-restored/lower{half}/{name}") for name in ("large", "small")]
    expect(restored == [content, b"small"], "and restored")


def deep_tree(cluster):
    """Nested directories, as any tenant can create them, must not cost a scan for each level above them."""
    def scans():
        return int(re.search(rb"\nvortex_records_scans_total (\d+)", cluster.run("metrics"))[1])

    levels, there = "/d" * 400, cluster.file("deep-backup")
    cluster.run("mkdir", "-p", "/nested" + levels)
    cluster.run("store", "-", f"/nested{levels}/first", stdin=b"first")
    before = scans()
    cluster.run("backup", "create", "/nested", there)
    taken = scans() - before
    expect(taken < 400 * 100, f"a backup of 400 levels takes {taken} scans; resolving each path takes 80,000")
    cluster.run("store", "-", f"/nested{levels}/second", stdin=b"second")
    cluster.run("backup", "create", "/nested", there)
    cluster.run("restore", there, "/nested-restored")
    for name in "first", "second":
        expect(cluster.run("cat", f"/nested-restored{levels}/{name}") == name.encode(), "the deepest files are restored")
    with open(cluster.file("nested.key"), "w", encoding="utf-8") as key:
        key.write(cluster.json("key", "create", "r:/nested")["key"])
    saved = cluster.json("--key", key.name, "backup", "create", "--no-snapshot", "/nested", cluster.file("limited-backup"))
    expect(saved["files"] == 2, "a key that may not name directories by their ids saves them, too")


def changed_meanwhile(cluster):
    """Files are changed while the backup waits, and a node dies. Only the first files have been read by then."""
    for i in range(300):
        write(cluster.file(f"moment/{i // 100}/{i}"), os.urandom(100))
    cluster.run("store", "-r", cluster.file("moment"), "/moment")
    cluster.wait_healthy()
    wanted, there = fetched(cluster, "/moment"), cluster.file("moment-backup")
    process = cluster.start("--json", "backup", "create", "--rate", "10000", "/moment", there)
    until("the backup saves nothing", lambda: glob.glob(there + "/incoming/*") or process.poll() is not None)
    cluster.run("mv", "/moment/2", "/moment/0/moved")
    cluster.run("store", "-", "/moment/1/199", stdin=b"later")
    cluster.run("dev", "kill", "3", "--data", cluster.data)
    output = process.communicate()[0]
    expect(process.returncode == 0, f"the backup succeeds: {output}")
    cluster.run("restore", there, "/copies/moment")
    expect_same(fetched(cluster, "/copies/moment"), wanted, "the moment")


def main(programs):
    with Cluster(programs, 3, flags=FLAGS) as cluster:
        running = start_stuck(cluster, "/interrupted", cluster.file("interrupted"))
        try:
            left = killed(cluster)
            store_sample(cluster, "/data")
            sample, plain = fetched(cluster, "/data"), cluster.file("plain")
            secret, sealed = cluster.file("passphrase"), cluster.file("sealed")
            encrypted(cluster, sealed, secret)
            complete_and_incremental(cluster, plain, sample)
            parts_and_existing_files(cluster, plain)
            damaged_and_pruned(cluster, plain)
            with Cluster(programs, 1, flags=FLAGS) as new:
                new.run("restore", sealed, "/", "--passphrase-file", secret)
                expect_same(fetched(new, "/"), sample, "the new cluster")
                policies(cluster, new)
                limited_key(cluster)
                long_paths(new)
                deep_tree(new)
                mistakes(new)
                unreadable_files(new)
            changed_meanwhile(cluster)
            until("the snapshot of the killed backup stays", lambda: left not in snapshots(cluster, "/killed"))
            expect(len(snapshots(cluster, "/interrupted")) == 1, "the snapshot of a running backup stays")
            running.send_signal(signal.SIGINT)
            running.communicate()
            expect(running.returncode == 8, f"an interrupted backup ends with 8, not {running.returncode}")
            until("the snapshot of the interrupted backup stays", lambda: not snapshots(cluster, "/interrupted"))
        finally:
            running.kill()
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1])))
