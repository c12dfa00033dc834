#!/usr/bin/env python3
"""S3 and WebDAV where they meet the rest of the tree: links, directories with settings, snapshots, the trash and renames.

usage: s3_tree_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import os
import subprocess
import sys

from cluster import Cluster
from http_test import connect, expect, expect_refusal, expect_status, list_keys
from mounts import mounted
from s3_client import S3
from s3_test import password, put, set_versioning, upload_in_parts, versions


def as_key(cluster, *rules):
    """Returns the options of a command for a new access key."""
    path = cluster.file("limited.key")
    with open(path, "wb") as file:
        file.write(cluster.run("key", "create", *rules))
    return "--key", path


def links_of_limited_keys(cluster, s3):
    ask, tenant = connect(s3.address), as_key(cluster, "rw:/tenant")
    cluster.run("mkdir", "-p", "/tenant/d")
    put(s3, "/tenant/own", b"own")
    shared = s3.presigned("GET", "/tenant/d/report")
    cluster.run(*tenant, "ln", "-s", "/private/secret", "/tenant/d/report")
    cluster.run(*tenant, "ln", "-s", "../own", "/tenant/d/inside")
    expect(s3.ask("GET", "/tenant/d/inside").body == b"own", "a link within the rights of its key")
    expect(ask("GET", shared)[0] == 403, "a shared link")
    expect_refusal(s3.ask("PUT", "/tenant/loot", headers={"x-amz-copy-source": "/tenant/d/report"}), "AccessDenied", "CopyObject")
    expect(ask("COPY", "/tenant/d/report", Destination="/tenant/loot", **password(s3))[0] == 403, "COPY")
    expect(ask("COPY", "/tenant/d/", Destination="/tenant/dav", **password(s3))[0] == 201, "copy the directory")
    cluster.run("cp", "-r", "/tenant/d", "/tenant/copy")
    cluster.run("backup", "create", "--no-snapshot", "/tenant/d", cluster.file("links"))
    cluster.run("restore", cluster.file("links"), "/tenant/restored")
    cluster.run("rm", "-r", "/tenant/d")
    cluster.run("trash", "restore", "/tenant/d")
    for directory in ("dav", "copy", "restored", "d"):
        expect_refusal(s3.ask("GET", f"/tenant/{directory}/report"), "AccessDenied", f"the link in {directory}")
        expect(s3.ask("GET", f"/tenant/{directory}/inside").body == b"own", f"the other link in {directory}")
    cluster.run(*tenant, "mv", "/tenant/copy", "/tenant/moved")
    expect(cluster.json("fetch", "-r", "/tenant/moved", cluster.file("moved"))["xattrs_left_out"] == 0, "fetch ignores the rules")


def links_into_missing_directories(cluster, s3):
    put(s3, "/dangling")
    cluster.run("ln", "-s", "missing/file", "/dangling/link")
    for body in (b"small", os.urandom(100_000)):
        expect_refusal(s3.ask("PUT", "/dangling/link", body=body), "InvalidRequest", "a store that no retry helps")
    cluster.run("store", "-", "/file", stdin=b"1")
    expect_refusal(s3.ask("GET", "/file"), "NoSuchBucket", "a file in the root is no bucket")


def private_uploads(cluster, s3):
    put(s3, "/inbox")
    made = cluster.json("key", "create", "w:/inbox")
    with open(cluster.file("writer.key"), "w", encoding="ascii") as file:
        file.write(made["key"])
    writer = S3(s3.address, made["s3_access_key_id"], made["s3_secret_access_key"])
    upload, _ = upload_in_parts(writer, "/inbox/o", {1: (b"1", {})})
    named = f"/inbox/.vortex-uploads/{upload['uploadId']}"
    cluster.run("mkdir", "-p", named)
    cluster.run("store", "-", named + "/secret", stdin=b"secret")
    with cluster.start("--key", cluster.file("writer.key"), "cat", named + "/secret") as read:
        expect(b"denied" in read.communicate()[1], "a key cannot read what others store under the id of its upload")
    cluster.run("mv", "/inbox/.vortex-uploads", "/inbox/moved")
    cluster.run("ln", "-s", "/private", "/inbox/.vortex-uploads")
    refused = writer.ask("POST", "/inbox/o", {"uploads": ""})
    expect(refused.status == 403 and b".vortex-uploads/ID" in refused.body, f"no error names the directory: {refused.body}")


def long_copies(cluster, s3):
    put(s3, "/long")
    set_versioning(s3, "long", "Enabled")
    put(s3, "/long/copy", b"earlier")
    source = put(s3, "/long/source", bytes(65 << 20))
    copied = s3.ask("PUT", "/long/copy", headers={"x-amz-copy-source": "long/source", "x-amz-checksum-algorithm": "CRC32"})
    listed = [one[1] for one in versions(s3, "long", prefix="copy")]
    expect(len(listed) == 2 and copied.headers.get("x-amz-version-id") == listed[0], f"a slow response names the version: {copied.headers}")
    expect(copied.headers.get("x-amz-copy-source-version-id") == source, "and that of the source")
    for rule, key in (("rw:/long", "copy/below"), ("w:/long", "new//escaped"), ("rw:/long/new/only", "new/only")):
        made = cluster.json("key", "create", "r:/long/source", rule)
        limited = S3(s3.address, made["s3_access_key_id"], made["s3_secret_access_key"])
        copied = limited.ask("PUT", "/long/" + key, headers={"x-amz-copy-source": "long/source", "x-amz-checksum-algorithm": "CRC32"})
        listed = [one[1] for one in versions(s3, "long", prefix=key)]
        expect(listed == [copied.headers.get("x-amz-version-id")], f"also for {rule}: {copied.headers} {copied.body}")
    cluster.run("rm", "-r", "/long")


def hidden_versions(cluster, s3):
    put(s3, "/hidden")
    set_versioning(s3, "hidden", "Enabled")
    cluster.run("store", "-", "/unversioned", stdin=b"file")
    for key, count in (("one", 1), ("two", 2)):
        cluster.run("mkdir", "/hidden/" + key)
        ids = [put(s3, "/hidden/" + key, b"object") for _ in range(count)]
        cluster.run("rm", "-r", "/hidden/" + key)
        # Like a new file in a mount, a link gets no version id.
        cluster.run("ln", "/unversioned", "/hidden/" + key)
        for page in (1, 1000):
            listed = [one[1] for one in versions(s3, "hidden", page, prefix=key)]
            expect(listed == ["null", *reversed(ids)], f"a file does not hide the version with the escaped path: {listed}")
    cluster.run("rm", "-r", "/hidden", "/unversioned")


def directories_with_settings(cluster, s3):
    put(s3, "/homes")
    settings = {"quota": ("quota", "set", "/homes/quota", "--files", "100"), "trash": ("policy", "set", "/homes/trash", "trash=1h"),
                "copies": ("policy", "set", "/homes/copies", "replicas=2"), "marked": ("xattr", "set", "/homes/marked", "user.a", "1"),
                "snapshot": ("snapshot", "create", "/homes/snapshot", "then")}
    for name in (*settings, "plain"):
        put(s3, f"/homes/{name}/below/o")
    put(s3, "/homes/quota/")
    for words in settings.values():
        cluster.run(*words)
    for key in (*(name + "/below/o" for name in (*settings, "plain")), "quota/"):
        expect_status(s3.ask("DELETE", "/homes/" + key), 204, f"delete {key}")
    left = {os.path.basename(entry["path"]) for entry in cluster.json("ls", "/homes")["entries"]}
    expect(left == set(settings), f"directories with settings outlive their objects: {left}")
    expect(list_keys(s3, "homes", delimiter="/") == ([], []), "and are not listed")


def move_onto_snapshots(cluster, s3):
    ask = connect(s3.address)
    put(s3, "/moving")
    files = ("from/new", "to/old", "to/below/old")
    for key in files:
        put(s3, "/moving/" + key)
    cluster.run("snapshot", "create", "/moving/to/below", "then")
    for method in ("MOVE", "COPY"):
        expect(ask(method, "/moving/from/", Destination="/moving/to", **password(s3))[0] == 409, f"{method} onto snapshots")
        expect(set(list_keys(s3, "moving")[0]) == set(files), "changes nothing")


def hard_links(cluster, s3):
    put(s3, "/twins")
    for old, new in ((b"old", bytes(100_000)), (os.urandom(100_000), b"new")):
        put(s3, "/twins/a", old)
        for name in "bc":
            cluster.run("ln", "/twins/a", "/twins/" + name)
        put(s3, "/twins/b", new)
        expect(connect(s3.address)("PUT", "/twins/c", new, **password(s3))[0] == 204, "replace a name with plain HTTP")
        expect([cluster.run("cat", "/twins/" + name) for name in "abc"] == [old, new, new], "the other name keeps its content")
        cluster.check_deeply()
        cluster.run("rm", "/twins/b", "/twins/c")


def versions_and_other_clients(cluster, s3):
    put(s3, "/mixed")
    set_versioning(s3, "mixed", "Enabled")
    for key, body in (("early", b"3"), ("o", b"1"), ("o", b"2"), ("o", b"overwritten"), ("deleted", b"1"), ("undeleted", b"1")):
        put(s3, "/mixed/" + key, body)
    cluster.run("mv", "/mixed/early", "/mixed/o")
    put(s3, "/mixed/o", b"4")
    contents = [s3.ask("GET", "/mixed/o", {"versionId": one[1]}).body for one in versions(s3, "mixed", prefix="o")]
    expect(contents == [b"4", b"3", b"overwritten", b"2", b"1"], f"a renamed file is the latest version of its new key: {contents}")
    s3.ask("DELETE", "/mixed/deleted")
    s3.ask("DELETE", "/mixed/undeleted", {"versionId": s3.ask("DELETE", "/mixed/undeleted").headers["x-amz-version-id"]})
    before = versions(s3, "mixed")
    cluster.run("rm", "-r", "/mixed")
    cluster.run("trash", "restore", "/mixed")
    expect(list_keys(s3, "mixed")[0] == ["o", "undeleted"], "a deleted object stays deleted in a restored bucket")
    expect(versions(s3, "mixed") == before, f"with the same versions: {versions(s3, 'mixed')}")
    cluster.run("backup", "create", "--no-snapshot", "/mixed", cluster.file("mixed"))
    cluster.run("restore", cluster.file("mixed"), "/mixed", "--overwrite")
    expect(versions(s3, "mixed") == before, f"a backup that replaces the files keeps their ids: {versions(s3, 'mixed')}")


def version_becomes_chunked(cluster, s3):
    put(s3, "/stricter")
    put(s3, "/stricter/o", b"small")
    etag = s3.ask("GET", "/stricter/o").headers["etag"]
    cluster.run("policy", "set", "/stricter", "inline-max=0")
    set_versioning(s3, "stricter", "Enabled")
    put(s3, "/stricter/o", b"next")
    old = s3.ask("GET", "/stricter/o", {"versionId": "null"})
    expect((old.body, old.headers["etag"]) == (b"small", etag), "a small object stays the same as a version in chunks")


def copies_of_versions(cluster, s3):
    put(s3, "/copied")
    set_versioning(s3, "copied", "Enabled")
    first = put(s3, "/copied/o", b"one", **{"x-amz-meta-n": "1"})
    second = put(s3, "/copied/o", b"two")
    third = put(s3, "/copied/o", b"three", **{"x-amz-meta-n": "3"})
    cluster.run("cp", "-r", "/copied", "/twin")
    expect(versions(s3, "twin") == versions(s3, "copied"), "cp -r keeps the versions")
    expect(s3.ask("GET", "/twin/o", {"versionId": first}).headers.get("x-amz-meta-n") == "1", "and their metadata")
    if os.geteuid() == 0 and os.access("/dev/fuse", os.R_OK | os.W_OK):
        here = cluster.file("mount")
        with mounted(cluster, here):
            subprocess.run(["cp", "-a", "--reflink=never", here + "/copied/o", here + "/twin/p"], check=True)
        expect(s3.ask("GET", "/twin/p").headers.get("x-amz-meta-n") == "3", "cp -a keeps the metadata")
    cluster.run("cp", f"/copied/.vortex-versions/=o/{first}", "/copied/o")
    fourth = s3.ask("HEAD", "/copied/o").headers["x-amz-version-id"]
    cluster.run("store", "--offset", "3", "-", "/copied/o", stdin=b" more")
    for page in (1, 2, 1000):
        listed = [one[1] for one in versions(s3, "copied", page)]
        expect(listed == ["null", fourth, third, second, first], f"a changed file is listed as the null version: {listed}")
    contents = [s3.ask("GET", "/copied/o", {"versionId": each}).body for each in listed]
    expect(contents == [b"one more", b"one", b"three", b"two", b"one"], f"each id has its content: {contents}")
    expect_status(s3.ask("DELETE", "/copied/o", {"versionId": "null"}), 204, "remove the changed file")
    expect(s3.ask("GET", "/copied/o").headers["x-amz-version-id"] == fourth, "its original is current again")


def hidden_null_version(cluster, s3):
    put(s3, "/nulls")
    put(s3, "/nulls/o", b"old")
    set_versioning(s3, "nulls", "Enabled")
    cluster.run("store", "--offset", "0", "-", "/nulls/o", stdin=b"new")
    contents = [s3.ask("GET", "/nulls/o", {"versionId": one[1]}).body for one in versions(s3, "nulls", 1)]
    expect(contents == [b"new", b"old"], f"both null versions are listed: {contents}")
    for content in contents:
        expect(s3.ask("GET", "/nulls/o").body == content, f"{content} is current")
        expect_status(s3.ask("DELETE", "/nulls/o", {"versionId": "null"}), 204, f"remove {content}")
    expect(versions(s3, "nulls") == [], "no version is left")


def uploads_bypass_the_trash(cluster, s3):
    put(s3, "/parts")
    upload, listed = upload_in_parts(s3, "/parts/o", {1: (b"part", {})})
    expect_status(s3.ask("POST", "/parts/o", upload, body=listed), 200, "complete an upload")
    upload, _ = upload_in_parts(s3, "/parts/aborted", {1: (b"part", {})})
    expect_status(s3.ask("DELETE", "/parts/aborted", upload), 204, "abort an upload")
    expect_status(s3.ask("DELETE", "/parts/o"), 204, "delete the object")
    trashed = [item["path"] for item in cluster.json("trash", "list", "/parts")["items"]]
    expect(trashed == ["/parts/o"], f"only the object is in the trash: {trashed}")


def settings_of_buckets(cluster, s3):
    def settings(path):
        return cluster.json("policy", "get", path)["set_here"]

    made = cluster.json("key", "create", "rw:/")
    writer = S3(s3.address, made["s3_access_key_id"], made["s3_secret_access_key"])
    put(s3, "/configured")
    set_versioning(s3, "configured", "Enabled")
    tags = b"<Tagging><TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet></Tagging>"
    expect_status(writer.ask("PUT", "/configured", {"tagging": ""}, body=tags), 200, "tags need no right to manage")
    copied = cluster.json("--key", made["key"], "cp", "-r", "/configured", "/unmanaged")
    expect("right m" in str(copied["warnings"]), f"the copy names what it lacks: {copied}")
    expect("versioning" not in settings("/unmanaged"), "a copy needs the right to set versioning")
    cluster.run("cp", "-r", "/configured", "/managed")
    cluster.run("rm", "-r", "/configured")
    cluster.run("trash", "restore", "/configured")
    for path in ("/managed", "/configured"):
        expect(settings(path) == ["versioning", "tags"], f"the settings of {path}")
        expect(s3.ask("GET", path, {"tagging": ""}).texts("Value") == ["blue"], f"the tags of {path}")
        expect(put(s3, path + "/o"), f"{path} makes versions")


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", "16")) as cluster:
        cluster.wait_healthy()
        node = cluster.json("dev", "status", "--data", cluster.data)["nodes"][0]
        made = cluster.json("key", "create", "rwa:/")
        s3 = S3(node["http"], made["s3_access_key_id"], made["s3_secret_access_key"])
        links_of_limited_keys(cluster, s3)
        links_into_missing_directories(cluster, s3)
        private_uploads(cluster, s3)
        uploads_bypass_the_trash(cluster, s3)
        long_copies(cluster, s3)
        hidden_versions(cluster, s3)
        directories_with_settings(cluster, s3)
        move_onto_snapshots(cluster, s3)
        hard_links(cluster, s3)
        versions_and_other_clients(cluster, s3)
        copies_of_versions(cluster, s3)
        settings_of_buckets(cluster, s3)
        hidden_null_version(cluster, s3)
        version_becomes_chunked(cluster, s3)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
