#!/usr/bin/env python3
"""Directory settings that are inherited, in copies, backups and mirrors.

usage: settings_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import sys

from changes_test import run_all, s3_of
from cluster import Cluster, CommandFailed, until
from jobs_test import jobs
from mirror_test import caught_up, target_options


def expect_settings(cluster, path, **expected):
    shown = cluster.json("policy", "get", path)
    assert {name: shown[name] for name in expected} == expected, (path, shown)


def copies_and_backups(cluster):
    # It requires more copies than it keeps since the change above it.
    cluster.run("cp", "-r", "/t/a", "/t/copy")
    cluster.run("stat", "/t/copy/b/file")
    backup = cluster.file("backup")
    cluster.run("xattr", "set", "/t/a", "user.s3.versioning", "Enabled")  # as version 0.9 kept it
    cluster.run("backup", "create", "/t/a", backup)
    cluster.run("restore", backup, "/part", "--only", "/t/a/b")
    expect_settings(cluster, "/part", replicas=1, trash_s=7200, audit=True)
    assert "older format" in str(cluster.json("restore", backup, "/whole"))
    expect_settings(cluster, "/whole", replicas=1, trash_s=7200, audit=True)
    cluster.run("policy", "set", "/whole", "trash=5h", "replicas=2")
    cluster.run("restore", backup, "/whole", "--resume")
    expect_settings(cluster, "/whole", replicas=2, trash_s=18000)


def snapshots(cluster):
    run_all(cluster, "snapshot create /t/copy s", "policy set /t/copy trash=9h")
    expect_settings(cluster, "/t/copy/.snapshots/s", replicas=1, trash_s=7200, set_here=[])
    expect_settings(cluster, "/t/copy/.snapshots/s/b", trash_s=7200, set_here=["min-replicas"])


def without_the_right_to_manage(cluster):
    key, backup, s3 = cluster.json("key", "create", "rw:/")["key"], cluster.file("bucket"), s3_of(cluster)
    cluster.run("mkdir", "/bucket")
    s3.ask("PUT", "/bucket", {"versioning": ""},
           body=b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    s3.ask("PUT", "/bucket", {"tagging": ""},
           body=b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
    run_all(cluster, "store - /bucket/file", "store - /bucket/file", "snapshot create /bucket s")
    content = cluster.run("cat", "/bucket/file")
    cluster.run("backup", "create", "/bucket", backup)

    assert len(cluster.json("--key", key, "cp", "-r", "/bucket", "/copied")["warnings"]) == 2
    expect_settings(cluster, "/copied", set_here=["tags"])
    cluster.run("rm", "/bucket/file")
    cluster.run("--key", key, "cp", "-r", "/bucket/.snapshots/s/.", "/bucket")
    try:
        cluster.run("--key", key, "restore", backup, "/restored")
        raise AssertionError("the restore does not report the missing versions")
    except CommandFailed as failure:
        assert failure.status == 1, failure
    for bucket in ("/copied", "/bucket", "/restored"):
        assert cluster.run("cat", bucket + "/file") == content, bucket

    # A quota that is unchanged needs no right.
    run_all(cluster, "mkdir /home", "quota set /home --files 9")
    cluster.run("backup", "create", "/home", cluster.file("home"))
    cluster.run("--key", key, "restore", cluster.file("home"), "/home", "--overwrite")


def mirrors(cluster):
    run_all(cluster, "mkdir /target", "policy set /target quota-files=100")
    cluster.run("mirror", "create", "m", "/t/a", "/target", *target_options(cluster), "--points", "none")
    caught_up(cluster)
    caveats = cluster.json("mirror", "promote", "/target")["caveats"]
    assert any("quota-files=100" in caveat["why"] for caveat in caveats), caveats
    expect_settings(cluster, "/target", trash_s=7200, audit=True)


def failing_mirror(cluster):
    key = cluster.json("key", "create", "rwa:/")
    cluster.run("mirror", "create", "revoked", "/t/a", "/other", "--to", cluster.address(1), "--to-key", key["key"])
    cluster.run("key", "revoke", key["id"])
    cluster.run("mkdir", "/t/a/new")
    until("vortex jobs does not show the mirror's error", lambda: "revoked: " in str(jobs(cluster, "mirrors")))


def main(programs):
    with Cluster(programs, 2, flags=("--partitions", "4")) as cluster:
        run_all(cluster, "mkdir -p /t/a/b", "policy set /t/a/b min-replicas=3",
                "policy set /t replicas=1 min-replicas=1 trash=2h audit=on", "store - /t/a/b/file")
        copies_and_backups(cluster)
        snapshots(cluster)
        without_the_right_to_manage(cluster)
        mirrors(cluster)
        failing_mirror(cluster)


if __name__ == "__main__":
    main(*sys.argv[1:])
