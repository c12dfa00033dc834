#!/usr/bin/env python3
"""Server-side encryption of S3: SSE-C, also where it meets the other interfaces, and SSE-S3.

usage: s3_encryption_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import contextlib
import errno
import hashlib
import os
import random
import sys
import tempfile

from cluster import Cluster, until
from http_test import connect, expect, expect_refusal, expect_status
from mounts import fails, mounted, read, write
from s3_client import S3
from s3_test import checksum, password, put, set_versioning, upload_in_parts

SSE = "x-amz-server-side-encryption"
PART = 5 * 2**20 + 1
CONTENT = random.Random(1).randbytes(PART + 200_000)
MEDIUM = CONTENT[:200_000]


def with_encrypted_disks(cluster):
    """For a cluster that has not been started yet."""
    write(cluster.file("disk.key"), os.urandom(32).hex().encode())
    os.chmod(cluster.file("disk.key"), 0o600)
    cluster.up[2:2] = ["--encryption-key", cluster.file("disk.key")]
    return cluster


def key(letter, prefix=SSE):
    secret = letter.encode() * 32
    return {prefix + "-customer-algorithm": "AES256", prefix + "-customer-key": base64.b64encode(secret).decode(),
            prefix + "-customer-key-md5": base64.b64encode(hashlib.md5(secret).digest()).decode()}


def source(path, letter):
    return {"x-amz-copy-source": path, **(key(letter, "x-amz-copy-source-server-side-encryption") if letter else {})}


def expect_content(s3, path, content, headers, **query):
    answer = s3.ask("GET", path, query, {"x-amz-checksum-mode": "ENABLED", **headers})
    expect(answer.body == content, f"the content of {path}: {answer.status} {answer.body[:300]}")
    return answer.headers


def objects(s3):
    for size in (0, 1, 65536, len(MEDIUM)):
        content = MEDIUM[:size]
        put(s3, "/sse/one", content, **key("a"), **checksum("sha256", content))
        headers = expect_content(s3, "/sse/one", content, key("a"))
        expect(checksum("sha256", content).items() <= headers.items() and SSE + "-customer-key-md5" in headers, f"{headers}")
        expect(hashlib.md5(content).hexdigest() not in headers["etag"], "the ETag is no fingerprint")
        expect(s3.ask("GET", "/sse").texts("Size") == [str(size)], "the listed size")
        for wrong in ({}, key("b")):
            expect_status(s3.ask("HEAD", "/sse/one", headers=wrong), 400, "without the right key")
    expect_content(s3, "/sse/one", MEDIUM[65535:131073], {"range": "bytes=65535-131072", **key("a")})
    for wrong in ({SSE: "AES256"}, {SSE + "-customer-key-md5": "AAAA"}, {"x-forwarded-proto": "http"}, checksum("sha1", b"other")):
        expect_status(s3.ask("PUT", "/sse/one", headers={**key("a"), **wrong}), 400, f"a store with {wrong}")


def parts(s3):
    pieces = {number: (part, {**key("a"), **checksum("sha1", part)}) for number, part in ((2, CONTENT[:PART]), (7, CONTENT[PART:]))}
    upload, listed = upload_in_parts(s3, "/sse/parts", pieces, **key("a"), **{"x-amz-checksum-algorithm": "SHA1"})
    for wrong in ({}, key("b")):
        expect_status(s3.ask("PUT", "/sse/parts", {"partNumber": "1", **upload}, wrong), 400, "a part without the right key")
        expect_status(s3.ask("POST", "/sse/parts", upload, wrong, listed), 400, "checksums without the right key")
    expect(s3.ask("GET", "/sse/parts", upload).texts("Size") == [str(PART), "200000"], "the sizes of the parts")
    for _ in range(2):
        expect(s3.ask("POST", "/sse/parts", upload, key("a"), listed).texts("ChecksumSHA1"), "complete the upload")
    expect_content(s3, "/sse/parts", CONTENT, key("a"))
    expect("x-amz-checksum-sha1" in expect_content(s3, "/sse/parts", CONTENT[PART:], key("a"), partNumber="2"), "the checksum of a part")
    copied = {**key("b"), **source("/sse/parts", "a"), "x-amz-copy-source-range": f"bytes={PART - 5}-{PART + 4}"}
    upload, _ = upload_in_parts(s3, "/sse/range", {}, **key("b"))
    etag = s3.ask("PUT", "/sse/range", {"partNumber": "1", **upload}, copied).texts("ETag")[0]
    listed = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    expect_status(s3.ask("POST", "/sse/range", upload, body=listed.encode()), 200, "complete without the key")
    expect_content(s3, "/sse/range", CONTENT[PART - 5:PART + 5], key("b"))


def copies_and_versions(s3):
    put(s3, "/sse/one", MEDIUM, **key("a"), **checksum("sha256", MEDIUM))
    expect_status(s3.ask("PUT", "/sse/copy", headers=source("/sse/one", None)), 400, "a copy without the key of its source")
    set_versioning(s3, "sse", "Enabled")
    made = [(put(s3, "/sse/copy", **source("/sse/one", "a"), **key("a")), key("a"))]
    for old, new in (("a", key("b")), ("b", {}), (None, key("c"))):
        made.append((put(s3, "/sse/copy", **source("/sse/copy", old), **new), new))
    for version, headers in made:
        answered = expect_content(s3, "/sse/copy", MEDIUM, headers, versionId=version)
        expect(checksum("sha256", MEDIUM).items() <= answered.items(), "a copy keeps the checksum")


def other_interfaces(cluster, s3):
    files = {"small": b"secret", "medium": MEDIUM}
    cluster.run("mkdir", "/sse/d")
    for name, content in files.items():
        put(s3, "/sse/d/" + name, content, **key("a"))
        expect(b"SSE-C" in cluster.start("fetch", "/sse/d/" + name, cluster.file(name)).communicate()[1], "fetch is refused")
    put(s3, "/sse/d/unencrypted")
    errors = cluster.start("fetch", "-r", "/sse/d", cluster.file("tree")).communicate()[1]
    expect(errors.count(b"SSE-C") == 2 and os.listdir(cluster.file("tree")) == ["unencrypted"], f"a tree is fetched without them: {errors}")
    expect(connect(s3.address)("GET", "/sse/one", **password(s3))[0] == 403, "plain HTTP does not read it")
    expect(connect(s3.address)("PUT", "/sse/one", **password(s3), **key("a"))[0] == 400, "plain HTTP does not ignore a key")
    cluster.run("cp", "-r", "/sse/d", "/sse/copied")
    cluster.run("mv", "/sse/copied", "/sse/moved")
    cluster.run("backup", "create", "--no-snapshot", "/sse/d", cluster.file("backup"))
    cluster.run("restore", cluster.file("backup"), "/sse/restored")
    cluster.run("rm", "-r", "/sse/d")
    cluster.run("trash", "restore", "/sse/d")
    cluster.run("snapshot", "create", "/sse", "then")
    for directory in ("moved", "restored", "d", ".snapshots/then/d"):
        for name, content in files.items():
            expect_content(s3, f"/sse/{directory}/{name}", content, key("a"))
    if not os.access("/dev/fuse", os.W_OK):
        return
    with mounted(cluster, cluster.file("mount")) as top:
        path = top + "/sse/one"
        expect(not os.listxattr(path), "no attribute has a fingerprint, or anything that decryption needs")
        fails(errno.EACCES, read, path)
        fails(errno.EACCES, write, path, b"more", "ab")
        write(path, b"replaced")
        expect_content(s3, "/sse/one", b"replaced", {})
        fails(errno.EACCES, os.truncate, top + "/sse/d/medium", 5)
        os.setxattr(top + "/sse/d/medium", "user.note", b"other attributes can change")
        put(s3, "/sse/clear", b"clear")
        with contextlib.suppress(OSError), open(top + "/sse/clear", "r+b") as earlier:
            put(s3, "/sse/clear", b"secret", **key("a"))
            fails(errno.EACCES, read, top + "/sse/clear")
            earlier.write(b"x")
        expect_content(s3, "/sse/clear", b"secret", key("a"))
    expect_content(s3, "/sse/d/medium", MEDIUM, key("a"))


def sse_s3(cluster, s3):
    setting, asked = {"encryption": ""}, {SSE: "AES256"}
    rule = (b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>"
            b"</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>")
    for answer in (s3.ask("PUT", "/sse/asked", headers=asked), s3.ask("PUT", "/sse", setting, body=rule)):
        expect(answer.status == 400 and b"require-encryption" in answer.body, f"the reason of the refusal: {answer.body}")
    cluster.run("cluster", "set", "require-encryption=on")
    until("SSE-S3 is refused", lambda: s3.ask("PUT", "/sse/asked", headers=asked).status == 200)
    expect_refusal(s3.ask("PUT", "/sse/kms", headers={SSE: "aws:kms"}), "NotImplemented", "SSE-KMS")
    expect_status(s3.ask("PUT", "/sse", setting, body=rule), 200, "set the default")
    expect(s3.ask("GET", "/sse", setting).texts("SSEAlgorithm") == ["AES256"], "read the default")
    put(s3, "/sse/default")
    expect_status(s3.ask("DELETE", "/sse", setting), 204, "delete the default")
    put(s3, "/sse/plain", **source("/sse/asked", None))
    marks = [s3.ask("HEAD", "/sse/" + name).headers.get(SSE) for name in ("asked", "default", "plain")]
    expect(marks == ["AES256", "AES256", None], f"which objects have SSE-S3: {marks}")


def salvaged(cluster, s3):
    """An object in parts gets other chunks when it is stored again."""
    cluster.wait_healthy()
    cluster.wait_replicas_equal()
    cluster.run("dev", "stop", "3")
    with tempfile.TemporaryDirectory(dir="/var/tmp") as out:  # tmpfs may lack extended attributes
        cluster.run("salvage", "--to", out, "--encryption-key", cluster.file("disk.key"), "--from", cluster.data + "/node-3")
        if not os.listxattr(out + "/files/sse/parts"):
            return
        for _ in range(2):
            cluster.run("sync", out + "/files/sse", "/salvaged")
            expect_content(s3, "/salvaged/parts", CONTENT, key("a"))
            expect_content(s3, "/salvaged/d/small", b"secret", key("a"))


def main(programs):
    with with_encrypted_disks(Cluster(programs, 3, flags=("--partitions", "4"))) as cluster:
        cluster.wait_healthy()
        made = cluster.json("key", "create", "rwa:/")
        s3 = S3(cluster.json("dev", "status")["nodes"][0]["http"], made["s3_access_key_id"], made["s3_secret_access_key"])
        cluster.run("mkdir", "/sse")
        objects(s3)
        parts(s3)
        other_interfaces(cluster, s3)
        copies_and_versions(s3)
        sse_s3(cluster, s3)
        salvaged(cluster, s3)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
