#!/usr/bin/env python3
"""Quotas on a cluster of real processes: on the command line, over HTTP, in a mount, and when nodes die.

usage: quota_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import errno
import os
import sys
import time

from cluster import Cluster, CommandFailed, until
from mount_test import expect, fails, read, write
from s3_client import S3

KIB = 1024
PARENTS_CACHED_S = 2
NOT_FOUND, WRONG_USAGE, DENIED, NO_SPACE = 3, 2, 6, 10


def refused(cluster, status, text, *words, **options):
    try:
        cluster.run(*words, **options)
    except CommandFailed as failure:
        expect(failure.status == status and text in str(failure), f"status {status} and \"{text}\": {failure}")
    else:
        raise AssertionError(f"vortex {' '.join(words)} succeeded")


def usage(cluster, path, *options):
    return [(q["path"], q["bytes"], q["files"]) for q in cluster.json(*options, "quota", "get", path)["quotas"]]


def command_line(cluster):
    for path in ("/team/ada", "/free/tree"):
        cluster.run("mkdir", "-p", path)
    cluster.run("store", "-", "/free/tree/large", stdin=os.urandom(500 * KIB))
    cluster.run("store", "-", "/team/ada/first", stdin=os.urandom(600 * KIB))
    expect(usage(cluster, "/team") == [] and "bytes_reclaimable" in cluster.json("df", "/team"), "no quota yet")
    refused(cluster, WRONG_USAGE, "--bytes or --files", "quota", "set", "/team")
    refused(cluster, WRONG_USAGE, "such as 500GiB", "quota", "set", "/team", "--bytes", "much")
    refused(cluster, NOT_FOUND, "/nowhere", "quota", "set", "/nowhere", "--files", "1")
    refused(cluster, 1, "only directories have quotas", "quota", "set", "/team/ada/first", "--files", "1")
    cluster.run("quota", "set", "/team", "--bytes", "1MiB")
    cluster.run("policy", "set", "/team", "quota-files=100")
    expect(cluster.json("policy", "get", "/team")["settings"] == {"quota-bytes": "1048576", "quota-files": "100"}, "its settings")
    cluster.run("quota", "set", "/team/ada", "--files", "1")
    expect(cluster.json("quota", "list")["quotas"] == [
        {"path": "/team", "bytes": 600 * KIB, "bytes_max": 1024 * KIB, "files": 2, "files_max": 100},
        {"path": "/team/ada", "bytes": 600 * KIB, "bytes_max": None, "files": 1, "files_max": 1}], "the list of quotas")
    expect(cluster.json("df", "/team/ada/first")["bytes_left"] == 424 * KIB, "the space under the quota")
    full = "quota exceeded: /team is limited to 1MiB"
    refused(cluster, NO_SPACE, full, "store", "-", "/team/second", stdin=os.urandom(500 * KIB))
    for command in ("cp", "ln", "mv"):
        refused(cluster, NO_SPACE, full, command, "/free/tree/large", "/team/second")
    refused(cluster, NO_SPACE, full, "mv", "/free/tree", "/team/tree")
    # Replacing one of two names frees nothing.
    cluster.run("ln", "/team/ada/first", "/team/linked")
    refused(cluster, NO_SPACE, full, "mv", "/free/tree/large", "/team/linked")
    cluster.run("rm", "/team/linked")
    many = "quota exceeded: /team/ada is limited to 1 file"
    refused(cluster, NO_SPACE, many, "mkdir", "/team/ada/more")
    refused(cluster, NO_SPACE, many, "store", "-", "/team/ada/small", stdin=b"x")
    refused(cluster, NO_SPACE, many, "ln", "-s", "first", "/team/ada/link")
    cluster.run("store", "-", "/team/ada/first", stdin=b"shorter")
    cluster.run("mv", "/free/tree", "/team/tree")
    # Until then, nodes may take the tree for one outside the quota.
    time.sleep(PARENTS_CACHED_S)
    expect(usage(cluster, "/team") == [("/team", 500 * KIB + 7, 4)], "the usage after a tree was moved in")


def other_keys(cluster):
    key = cluster.file("ada.key")
    write(key, cluster.run("key", "create", "rw:/team/ada"))
    refused(cluster, DENIED, "administration key", "--key", key, "quota", "set", "/team/ada", "--files", "5")
    refused(cluster, DENIED, "administration key", "--key", key, "quota", "remove", "/team/ada")
    refused(cluster, DENIED, "which has a quota", "--key", key, "rm", "-r", "/team/ada")
    refused(cluster, DENIED, "cannot read /team", "--key", key, "quota", "get", "/team")
    expect(usage(cluster, "/team/ada", "--key", key) == [("/team/ada", 7, 1), ("/team", None, None)],
           "the usage of others is hidden")
    expect([q["path"] for q in cluster.json("--key", key, "quota", "list")["quotas"]] == ["/team/ada"], "its own quota")
    write(key, cluster.run("key", "create", "rwm:/"))
    refused(cluster, DENIED, "administration key", "--key", key, "policy", "set", "/team", "quota-bytes=none")
    cluster.run("--key", key, "cp", "-r", "/team/ada", "/free/copied")
    expect(usage(cluster, "/free/copied") == [], "a copy has no quota")
    write(key, cluster.run("key", "create", "rw:/free", "r:/team"))
    cluster.run("--key", key, "ln", "-s", "/team", "/free/trap")
    refused(cluster, DENIED, "symbolic link", "quota", "remove", "/free/trap")
    cluster.run("rm", "/free/trap")


def over_http(cluster):
    with open(os.path.join(cluster.data, "s3.env"), encoding="utf-8") as file:
        settings = dict(line[len("export "):].strip().split("=", 1) for line in file)
    s3 = S3(settings["AWS_ENDPOINT_URL"][len("http://"):], settings["AWS_ACCESS_KEY_ID"], settings["AWS_SECRET_ACCESS_KEY"])

    def exceeded(answer, wanted):
        expect(answer.status == 507 and answer.code() == "QuotaExceeded" and b"/team is limited to 1MiB" in answer.body,
               f"{wanted}: {answer.status} {answer.body}")

    exceeded(s3.ask("PUT", "/team/object", body=os.urandom(600 * KIB)), "an object")
    upload = {"uploadId": s3.ask("POST", "/team/joined", {"uploads": ""}).texts("UploadId")[0]}
    part = s3.ask("PUT", "/team/joined", {"partNumber": "1", **upload}, body=os.urandom(400 * KIB))
    parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{part.headers['etag']}</ETag></Part></CompleteMultipartUpload>"
    answer = s3.ask("POST", "/team/joined", upload, body=parts.encode())
    expect(answer.code() == "QuotaExceeded", f"an object that is joined from parts: {answer.body}")
    expect(s3.ask("DELETE", "/team/joined", upload).status == 204, "the upload can be aborted")
    versioning = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    expect(s3.ask("PUT", "/team", {"versioning": ""}, body=versioning).status == 200, "enable versions")
    content = os.urandom(400 * KIB)
    version = s3.ask("PUT", "/team/kept", body=content).headers["x-amz-version-id"]
    deleted = s3.ask("DELETE", "/team/kept")
    expect(deleted.status == 204 and s3.ask("GET", "/team/kept").status == 404, f"deleting needs no room for a copy: {deleted.body}")
    expect(s3.ask("GET", "/team/kept", {"versionId": version}).body == content, "the version stays")
    for removed in (version, deleted.headers["x-amz-version-id"]):
        expect(s3.ask("DELETE", "/team/kept", {"versionId": removed}).status == 204, "remove a version")
    expect(s3.ask("PUT", "/team", {"versioning": ""}, body=versioning.replace(b"Enabled", b"Suspended")).status == 200, "suspend versions")


def in_a_mount(cluster):
    here = cluster.file("mounted")
    os.mkdir(here)
    try:
        cluster.run("mount", here)
    except CommandFailed as failure:
        if "cannot mount at" not in str(failure):
            raise
        print(f"the mount is left out: {failure}")
        return
    try:
        space = os.statvfs(here + "/team/tree/large")
        expect(space.f_blocks * space.f_frsize == 1024 * KIB and space.f_files == 100, f"the limits in statfs: {space}")
        expect(os.statvfs(here).f_blocks > space.f_blocks, "the space of the cluster outside of the quota")
        fails(errno.EDQUOT, os.mkdir, here + "/team/ada/more")
        fails(errno.EDQUOT, write, here + "/team/ada/more", b"")
        fails(errno.EDQUOT, write, here + "/team/tree/large", bytes(600 * KIB), "ab")
        fails(errno.EDQUOT, os.truncate, here + "/team/tree/large", 2048 * KIB)
        descriptor = os.open(here + "/team/tree/large", os.O_WRONLY)
        os.pwrite(descriptor, bytes(600 * KIB), 500 * KIB)
        fails(errno.EDQUOT, os.fsync, descriptor)
        os.ftruncate(descriptor, 100 * KIB)
        os.close(descriptor)
        expect(len(read(here + "/team/tree/large")) == 100 * KIB, "a file can be truncated after a refusal")
        until("statfs does not show the usage", lambda: os.statvfs(here + "/team").f_bavail == 923 // 4)
    finally:
        cluster.start("unmount", "--force", here).wait()


def nodes_die(cluster):
    cluster.run("mv", "/team", "/free/group")
    cluster.run("quota", "set", "/free/group", "--bytes", "1KiB")
    full = "quota exceeded: /free/group is limited to 1KiB"
    cluster.wait_healthy()
    # The node that has created the cluster, and then one that knows nothing.
    cluster.run("dev", "kill", "1", "--data", cluster.data)
    refused(cluster, NO_SPACE, full, "store", "-", "/free/group/more", stdin=bytes(KIB), node=2)
    cluster.run("dev", "start", "1", "--data", cluster.data)
    refused(cluster, NO_SPACE, full, "store", "-", "/free/group/more", stdin=bytes(KIB), node=1)
    cluster.run("rm", "-r", "/free/group/tree")
    cluster.run("store", "-", "/free/group/more", stdin=bytes(1000))
    cluster.run("quota", "remove", "/free/group")
    cluster.run("rm", "-r", "/free/group/ada")
    expect(cluster.json("quota", "list")["quotas"] == [], "no quota is left")


def very_deep(cluster):
    """Renames put a quota 10,100 directories deep, where no path can name it."""
    chain = "/d" * 504
    for path in ("/0", "/other"):
        cluster.run("mkdir", path)
    for number in range(1, 21):
        cluster.run("mkdir", "-p", f"/{number}{chain}")
    for path in ("/0", "/other"):
        cluster.run("quota", "set", path, "--files", "5")
    for number in range(1, 21):
        cluster.run("mv", f"/{number - 1}", f"/{number}{chain}/d")
    deep, other = (quota["path"] for quota in cluster.json("quota", "list")["quotas"])
    expect(deep.startswith("(directory ") and other == "/other", f"the administrator sees both: {deep}, {other}")
    key = ("--key", cluster.json("key", "create", "r:/other")["key"])
    expect([quota["path"] for quota in cluster.json(*key, "quota", "list")["quotas"]] == ["/other"], "others see their own")
    cluster.run(*key, "backup", "create", "/other", cluster.file("backup"))
    cluster.run("restore", cluster.file("backup"), "/restored")
    expect(usage(cluster, "/restored") == [("/restored", 0, 0)], "the backup has its quota")


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", "16")) as cluster:
        command_line(cluster)
        other_keys(cluster)
        over_http(cluster)
        if os.access("/dev/fuse", os.R_OK | os.W_OK):
            in_a_mount(cluster)
        nodes_die(cluster)
    with Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
        very_deep(cluster)
    print("quotas work")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
