#!/usr/bin/env python3
"""Keys that are no paths, versions, lifecycle rules, forms and public buckets of S3, on a cluster of three nodes.

usage: s3_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import concurrent.futures
import email
import gzip
import hashlib
import hmac
import http.client
import json
import os
import re
import signal
import sys
import time

from cluster import Cluster, until
from http_test import connect, expect, expect_refusal, expect_status, list_keys
from s3_client import NAMESPACE, S3

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
MONITORING = os.path.join(SOURCE, "scripts", "package.d", "monitoring")
NO_PATHS = ["a", "a/b", "a/b/c", "a-", "d/e", "d", "/", "/lead", "x//y", "x/", ".", "..", "../up", "x/./y", "x/../../up", "y" * 256,
            "é" * 512, "z" * 700 + "/below", ".snapshots/s/f", ".vortex-uploads/u", "q/.vortex-uploads/u",
            ".vortex-keys/=a", "x/.vortex-versions"]


def with_key(cluster, s3, *rules):
    made = cluster.json("key", "create", *rules)
    return S3(s3.address, made["s3_access_key_id"], made["s3_secret_access_key"])


def password(s3):
    return {"Authorization": "Basic " + base64.b64encode(f"{s3.key}:{s3.secret}".encode()).decode()}


def put(s3, path, body=b"", **headers):
    """Returns the id of the version, if there is one."""
    return expect_status(s3.ask("PUT", path, headers=headers, body=body), 200, f"store {path}").headers.get("x-amz-version-id")


def set_versioning(s3, bucket, state):
    body = f"<VersioningConfiguration><Status>{state}</Status></VersioningConfiguration>".encode()
    expect_status(s3.ask("PUT", "/" + bucket, {"versioning": ""}, body=body), 200, f"versioning of {bucket}")


def version_pages(s3, bucket, page=1000, **query):
    """Yields lists of (key, id, is a delete marker, is the latest)."""
    query = {"versions": "", "max-keys": str(page), **query}
    while True:
        answer = expect_status(s3.ask("GET", "/" + bucket, query), 200, "list versions")
        yield [(one.findtext(NAMESPACE + "Key"), one.findtext(NAMESPACE + "VersionId"), one.tag.endswith("DeleteMarker"),
                one.findtext(NAMESPACE + "IsLatest") == "true")
               for one in answer.xml() if one.tag in (NAMESPACE + "Version", NAMESPACE + "DeleteMarker")]
        if answer.texts("IsTruncated") == ["false"]:
            return
        query["key-marker"], query["version-id-marker"] = answer.texts("NextKeyMarker")[0], answer.texts("NextVersionIdMarker")[0]


def versions(s3, bucket, page=1000, **query):
    return sum(version_pages(s3, bucket, page, **query), [])


def remove_bucket(cluster, s3, bucket):
    """Deletes each page of versions before it asks for the next one."""
    for page in version_pages(s3, bucket, 2):
        for key, version, _, _ in page:
            expect_status(s3.ask("DELETE", f"/{bucket}/{key}", {"versionId": version}), 204, f"delete {key} {version}")
    left = cluster.json("ls", "/" + bucket)["entries"]
    expect(left == [], f"nothing is left of the objects: {left}")
    expect_status(s3.ask("DELETE", "/" + bucket), 204, f"delete {bucket}")


def keys_that_are_no_paths(cluster, s3, other):
    put(s3, "/keys")
    for key in NO_PATHS:
        put(s3, "/keys/" + key, key.encode())
    for key in NO_PATHS:
        expect(other.ask("GET", "/keys/" + key).body == key.encode(), f"fetch {key}")
        expect_refusal(other.ask("PUT", "/keys/" + key, headers={"if-none-match": "*"}, body=b"1"), "PreconditionFailed", f"{key} exists")
    ordered = sorted(NO_PATHS, key=str.encode)
    for page in (1, 1000):
        expect(list_keys(other, "keys", page)[0] == ordered, f"all keys in their order: {list_keys(other, 'keys', page)[0]}")
    expect(list_keys(s3, "keys", 1, delimiter="/", prefix="x/") == (["x/", "x/.vortex-versions"], ["x/../", "x/./", "x//"]), "a delimiter")
    expect(cluster.run("cat", "/keys/.vortex-keys/=a") == b"a", "a file has made room for a directory")
    expect(cluster.run("cat", "/keys/x/.vortex-keys/=.~y") == b"x//y", "an escaped name")
    expect_refusal(s3.ask("PUT", "/keys/" + "k" * 1025, body=b"1"), "KeyTooLongError", "a key that S3 does not allow")
    # Its other path is no business of a key for one file.
    put(with_key(cluster, s3, "w:/keys/single"), "/keys/single", b"1", **{"if-none-match": "*"})
    expect("vortex.other-name" not in cluster.json("xattr", "list", "/keys/.vortex-keys/=d")["xattrs"], "a condition is not stored")
    limited = with_key(cluster, s3, "rw:/keys/x/deep")
    put(limited, "/keys/x/deep/er//mine", b"1")
    expect_refusal(limited.ask("GET", "/keys/x/deep/../../a-"), "NoSuchKey", "dots do not lead upwards")
    expect_refusal(limited.ask("GET", "/keys/x//y"), "AccessDenied", "an escaped key has the rights of its directory")
    # A key that cannot read does not look for the object, so the node alone finds it under its escaped name.
    for key in ("gone", "gone/below"):
        put(s3, "/keys/" + key, b"1")
    expect_status(s3.ask("DELETE", "/keys/gone/below"), 204, "the directory gives up the name")
    writer = with_key(cluster, s3, "w:/keys")
    for body in (b"2", bytes(100_000)):
        expect_refusal(writer.ask("PUT", "/keys/gone", headers={"if-none-match": "*"}, body=body), "PreconditionFailed", "it still exists")
    large = os.urandom(100_000)
    put(s3, "/keys/a/b", large)
    put(s3, "/keys/d", **{"x-amz-copy-source": "/keys/a/b"})
    expect(other.ask("GET", "/keys/d").body == large, "chunks and copies under escaped names")
    put(s3, "/keys/d/.snapshots/then/e", b"planted")
    cluster.run("snapshot", "create", "/keys/d", "then")
    for method in ("PUT", "DELETE"):
        expect_refusal(s3.ask(method, "/keys/d/.snapshots/then/e"), "AccessDenied", "a snapshot is read-only")
    escaped = "d/.snapshots/then/.snapshots/then/e"
    expect(list_keys(s3, "keys", prefix="d/.snapshots/then/")[0] == [escaped, "d/.snapshots/then/e"], "a snapshot is listed")
    expect(s3.ask("GET", "/keys/" + escaped).body == b"planted", "a key in it that is no path")
    expect(s3.ask("GET", "/keys/d/.snapshots/then/e").body == b"d/e", "and read")
    cluster.run("snapshot", "delete", "/keys/d", "then")
    expect(s3.ask("GET", "/keys/d/.snapshots/then/e").body == b"planted", "the snapshot has hidden the object")
    remove_bucket(cluster, s3, "keys")


def versions_of_one_key(cluster, s3, other):
    path, large = "/history/dir/o", os.urandom(200_000)
    put(s3, "/history")
    expect(put(s3, path, b"before") is None, "no version without versioning")
    set_versioning(s3, "history", "Enabled")
    first, second = put(other, path, large, **{"x-amz-meta-n": "1"}), put(s3, path, b"two")
    expect(cluster.run("cat", path) == b"two", "the current version is the file")
    old = other.ask("GET", path, {"versionId": first})
    expect((old.body, old.headers["x-amz-meta-n"]) == (large, "1"), "a noncurrent version")
    marker = s3.ask("DELETE", path).headers["x-amz-version-id"]
    expect(other.ask("GET", path).headers["x-amz-delete-marker"] == "true" and list_keys(s3, "history")[0] == [], "a deleted object")
    wanted = [("dir/o", marker, True, True), *(("dir/o", one, False, False) for one in (second, first, "null"))]
    expect(versions(other, "history") == wanted == versions(s3, "history", 1), f"all versions: {versions(s3, 'history', 1)}")
    expect_refusal(s3.ask("DELETE", "/history"), "BucketNotEmpty", "versions keep their bucket")
    for rule in ("w:/history", "r:/history/other"):
        expect_refusal(with_key(cluster, s3, rule).ask("GET", path, {"versionId": first}), "AccessDenied", f"a version for {rule}")
    for removed, content in ((marker, b"two"), (second, large)):
        expect_status(other.ask("DELETE", path, {"versionId": removed}), 204, "remove the latest version")
        expect(cluster.run("cat", path) == content, "the one before it is current")
    expect(s3.ask("HEAD", path).headers["last-modified"] == old.headers["last-modified"], "with its time")
    set_versioning(other, "history", "Suspended")
    for content in (b"3", b"4"):
        expect(put(s3, path, content) is None, "no id while versioning is suspended")
    expect([one[1] for one in versions(s3, "history")] == ["null", first], "the null version is replaced")
    cluster.run("mkdir", "/history/linked")
    cluster.run("ln", "-s", "../dir", "/history/linked/.vortex-versions")
    set_versioning(s3, "history", "Enabled")
    put(s3, "/history/linked/o", b"secret")
    expect_refusal(s3.ask("PUT", "/history/linked/o"), "InvalidRequest", "versions do not go where a symbolic link leads")
    cluster.run("rm", "/history/linked/.vortex-versions")
    for key, version, *_ in versions(s3, "history", prefix="linked"):
        s3.ask("DELETE", "/history/" + key, {"versionId": version})


def racing_versions(cluster, clients):
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        stored = pool.map(lambda s3: [(put(s3, "/history/race", f"{s3.address} {i}".encode()), f"{s3.address} {i}") for i in range(4)], clients)
        contents = dict(sum(stored, []))
    listed = [one[1] for one in versions(clients[0], "history", prefix="race")]
    expect(sorted(listed) == sorted(contents), "each of the writers has made a version")
    for version, content in contents.items():
        expect(clients[1].ask("GET", "/history/race", {"versionId": version}).body == content.encode(), "with its content")
    remove_bucket(cluster, clients[0], "history")


def lifecycle(cluster, s3):
    put(s3, "/aging")
    set_versioning(s3, "aging", "Enabled")
    for key in ("logs/1", "logs/1", "logs//2", "kept", "kept", "kept", "other", "other"):
        put(s3, "/aging/" + key, b"1")
    for key in ("logs/upload", "other"):
        s3.ask("POST", "/aging/" + key, {"uploads": ""})
    upload_in_parts(with_key(cluster, s3, "w:/aging/logs/ann"), "/aging/logs/ann/upload", {})
    expect(len(s3.ask("GET", "/aging", {"uploads": "", "prefix": "logs/ann/"}).texts("Key")) == 1, "the upload of a limited key")
    noncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>{}</NoncurrentVersionExpiration>"
    rules = f"""<LifecycleConfiguration>
      <Rule><ID>logs</ID><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter><Expiration><Days>1</Days></Expiration>
        {noncurrent.format("")}<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule>
      <Rule><Status>Enabled</Status><Prefix>kept</Prefix>{noncurrent.format("<NewerNoncurrentVersions>1</NewerNoncurrentVersions>")}</Rule>
      <Rule><Status>Disabled</Status><Prefix></Prefix><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"""
    owner = with_key(cluster, s3, "rwm:/aging")
    expect_status(owner.ask("PUT", "/aging", {"lifecycle": ""}, body=rules.encode()), 200, "set lifecycle rules")
    expect(s3.ask("GET", "/aging", {"lifecycle": ""}).texts("Days") == ["1", "1"], "read them")
    expect('rule-id="logs"' in s3.ask("PUT", "/aging/logs/3").headers["x-amz-expiration"], "when an object expires")
    until("objects, versions and markers expire", lambda: [one[0] for one in versions(s3, "aging")] == ["kept", "kept", "other", "other"])
    until("an upload expires", lambda: s3.ask("GET", "/aging", {"uploads": ""}).texts("Key") == ["other"])
    until("so does the limited key's", lambda: s3.ask("GET", "/aging", {"uploads": "", "prefix": "logs/ann/"}).texts("Key") == [])
    # A client that copies the rules cannot have their key delete in another bucket.
    cluster.run("cp", "-r", "/aging", "/forged")
    put(s3, "/forged/logs/1")
    until("forged rules are refused", lambda: "not set over S3" in cluster.end_of_log("node-1.log", 1000))
    expect(list_keys(s3, "forged")[0] == ["kept", "logs/1", "other"], "and not applied")
    # Nodes log only some of many similar warnings, so these would hide the next one.
    cluster.run("policy", "set", "/forged", "lifecycle=inherit")
    # Nor with a symbolic link.
    put(s3, "/linking")
    cluster.run("ln", "-s", "/forged/logs", "/linking/logs")
    rules = b"""<LifecycleConfiguration><Rule><Status>Enabled</Status><Prefix>logs/</Prefix>
      <Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"""
    expect_status(s3.ask("PUT", "/linking", {"lifecycle": ""}, body=rules), 200, "set rules for a link")
    logs = [f"node-{number}.log" for number in (1, 2, 3)]
    until("the link is refused", lambda: any("behind a symbolic link" in cluster.end_of_log(log, 1000) for log in logs))
    expect(list_keys(s3, "forged")[0] == ["kept", "logs/1", "other"], "and not followed")
    cluster.run("rm", "-r", "/linking")
    cluster.run("rm", "-r", "/forged")
    # Otherwise six passes in a second keep slow nodes busy.
    expect_status(owner.ask("DELETE", "/aging", {"lifecycle": ""}), 204, "remove the rules")


def form(s3, fields, content, conditions, secret=None, bucket="site"):
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    signed = {"x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": now, "x-amz-credential": f"{s3.key}/{now[:8]}/us-east-1/s3/aws4_request"}
    policy = base64.b64encode(json.dumps({"expiration": "2200-01-01T00:00:00Z", "conditions": [signed, *conditions]}).encode())
    signature = hmac.new(secret or s3.signing_key(now[:8]), policy, hashlib.sha256).hexdigest()
    fields = {**fields, **signed, "policy": policy.decode(), "x-amz-signature": signature}
    body = "".join(f'--limit\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in fields.items()).encode()
    body += b'--limit\r\nContent-Disposition: form-data; name="file"; filename="moon.jpg"\r\n\r\n' + content + b"\r\n--limit--\r\n"
    return s3.send("POST", "/" + bucket, {}, {"Content-Type": "multipart/form-data; boundary=limit"}, body)


def forms_and_parts(s3):
    put(s3, "/site")
    content = os.urandom(300_000)
    allowed = [{"bucket": "site"}, ["starts-with", "$key", "up/"], ["content-length-range", 1, len(content)]]
    name = {"key": "up/${filename}"}
    expect_refusal(form(s3, name, content, allowed, secret=b"wrong"), "SignatureDoesNotMatch", "a form with a wrong signature")
    expect_refusal(form(s3, {"key": "down/1"}, content, allowed), "AccessDenied", "another key")
    expect_refusal(form(s3, {**name, "acl": "public-read"}, content, allowed), "AccessDenied", "another field")
    expect_refusal(form(s3, name, content + b"1", allowed), "EntityTooLarge", "a larger file")
    expect(list_keys(s3, "site")[0] == [], "nothing of that is stored")
    expect_status(form(s3, name, content, allowed), 204, "upload with a form")
    expect(s3.ask("GET", "/site/up/moon.jpg").body == content, "its file")
    upload, listed = upload_in_parts(s3, "/site/parts", {2: (bytes(5 << 20), {}), 7: (b"end", {})})
    expect_status(s3.ask("POST", "/site/parts", upload, body=listed), 200, "complete")
    answer = s3.ask("GET", "/site/parts", {"partNumber": "2"})
    expect((answer.status, answer.body, answer.headers["x-amz-mp-parts-count"]) == (206, b"end", "2"), "a part of an object")
    expect(s3.ask("GET", "/site/parts", {"attributes": ""}).texts("Size") == [str(5 << 20), "3"], "the sizes of its parts")
    # Together, these lists are larger than all memory for requests.
    for _ in range(20):
        expect_status(s3.ask("POST", "/site/parts", upload, body=listed.ljust(4 << 20)), 200, "complete again")


def upload_in_parts(s3, path, parts, **headers):
    """Returns the query of the upload, and the list with which it can be completed."""
    begun = expect_status(s3.ask("POST", path, {"uploads": ""}, headers), 200, f"begin to upload {path}")
    upload, listed = {"uploadId": begun.texts("UploadId")[0]}, ""
    for number, (part, checksum) in parts.items():
        stored = expect_status(s3.ask("PUT", path, {"partNumber": str(number), **upload}, checksum, part), 200, f"part {number}")
        listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{stored.headers['etag']}</ETag></Part>"
    return upload, f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()


def checksum(algorithm, content):
    return {"x-amz-checksum-" + algorithm: base64.b64encode(hashlib.new(algorithm, content).digest()).decode()}


def descriptions_of_content(cluster, s3):
    def described(key, agent="test"):
        headers = s3.ask("HEAD", "/described/" + key, headers={"x-amz-checksum-mode": "ENABLED", "user-agent": agent}).headers
        return {name: value for name, value in headers.items() if name.startswith(("etag", "x-amz-meta-", "x-amz-checksum-", "content-enc"))}

    put(s3, "/described")
    cluster.run("mkdir", "/described/in-chunks")
    cluster.run("policy", "set", "/described/in-chunks", "inline-max=0")
    metadata = {"x-amz-meta-md5chksum": "old", "x-amz-meta-s3cmd-attrs": "md5:old", "content-type": "text/plain",
                "content-encoding": "gzip"}
    first = bytes(5 << 20)
    contents = {"small": b"old", "parts": first + b"old"}
    put(s3, "/described/in/small", b"old", **metadata, **checksum("sha1", b"old"))
    parts = {1: (first, checksum("sha1", first)), 2: (b"old", checksum("sha1", b"old"))}
    upload, listed = upload_in_parts(s3, "/described/in/parts", parts, **metadata, **{"x-amz-checksum-algorithm": "SHA1"})
    expect_status(s3.ask("POST", "/described/in/parts", upload, body=listed), 200, "complete")
    cluster.run("backup", "create", "/described/in", cluster.file("backup"))
    cluster.run("restore", cluster.file("backup"), "/described/restored")
    cluster.run("cp", "-r", "/described/in", "/described/in-chunks/tree")
    put(s3, "/described/existing", b"other", **{"x-amz-meta-other": "1"})
    for key, content in contents.items():
        path, before = "/described/in/" + key, described("in/" + key)
        expect(len(before) == 6, f"the ETag, the checksum, the encoding and the metadata: {before}")
        cluster.run("cp", path, "/described/existing")
        for copy in ("restored/" + key, "in-chunks/tree/" + key, "existing"):
            expect(described(copy) == before, f"{copy} is described like its source: {described(copy)}")
        label = cluster.json("xattr", "list", path)["xattrs"]["user.s3.described"]
        changed = content[:-3] + b"new"
        cluster.run("store", "-", path, stdin=changed)
        after = described("in/" + key)
        expect(list(after) == ["etag"] and after["etag"] != before["etag"], f"nothing describes the old content: {after}")
        left = cluster.json("xattr", "list", path)["xattrs"]
        expect(left == {"user.s3.content-type": "text/plain"}, f"nor in the attributes: {left}")
        md5 = hashlib.md5(changed)
        expect(described("in/" + key, "rclone/v1")["x-amz-meta-md5chksum"] == base64.b64encode(md5.digest()).decode(), "the MD5 for rclone")
        expect(described("in/" + key, "")["x-amz-meta-s3cmd-attrs"] == "md5:" + md5.hexdigest(), "and for s3cmd")
        # As an editor does that saves to a new file.
        cluster.run("xattr", "set", path, "user.s3.described", label)
        cluster.run("xattr", "set", path, "user.s3.x-amz-meta-md5chksum", "old")
        put(s3, "/described/copy", **{"x-amz-copy-source": path})
        expect(described("in/" + key) == after == described("copy"), "attributes that were copied from another content do not count")


def copy_sources(s3):
    for key in ("a b", "a+b"):
        put(s3, "/site/" + key, key.encode())
    for source, key in (("a+b", b"a b"), ("a%20b", b"a b"), ("a%2Bb", b"a+b")):
        put(s3, "/site/copy", **{"x-amz-copy-source": "site/" + source})
        expect(s3.ask("GET", "/site/copy").body == key, f"the source {source} is {key}")
    answer = s3.ask("PUT", "/site/summed", headers={"x-amz-copy-source": "site/copy", "x-amz-checksum-algorithm": "SHA1"})
    again = s3.ask("PUT", "/site/copy", headers={"x-amz-copy-source": "site/summed"})
    wanted = list(checksum("sha1", b"a+b").values())
    expect(answer.texts("ChecksumSHA1") == again.texts("ChecksumSHA1") == wanted, "a copy gets the checksum that it asks for")


def checksums_and_habits_of_minio(s3):
    def put_with_trailer(announced, trailer):
        body = b"1\r\nx\r\n0\r\n" + "".join(f"{name}:{value}\n" for name, value in trailer.items()).encode() + b"\r\n\r\n"
        return s3.ask("PUT", "/site/sum", headers={"x-amz-trailer": announced}, body=body, payload="STREAMING-UNSIGNED-PAYLOAD-TRAILER")

    right, wrong, unknown = checksum("sha1", b"x"), checksum("sha1", b"y"), {"x-amz-checksum-xxhash64": "AAAAAAAAAAA="}
    expect_status(put_with_trailer(*right, right), 200, "a trailer that ends with a line feed")
    expect_refusal(put_with_trailer(*wrong, wrong), "BadDigest", "a wrong one")
    expect_refusal(put_with_trailer(*unknown, unknown), "InvalidRequest", "one with an unknown algorithm")
    expect_refusal(put_with_trailer("", wrong), "InvalidRequest", "one that was not announced")
    for algorithm in ("md5", "sha512"):
        put(s3, "/site/sum", b"x", **checksum(algorithm, b"x"))
        expect_refusal(s3.ask("PUT", "/site/sum", headers=checksum(algorithm, b"y"), body=b"x"), "BadDigest", f"a wrong {algorithm}")
    for headers in (unknown, {**wrong, **checksum("md5", b"x")}):
        expect_refusal(s3.ask("PUT", "/site/sum", headers=headers, body=b"x"), "InvalidRequest", f"the checksums {headers}")
    expect_refusal(form(s3, {"key": "sum", **unknown}, b"x", [{"bucket": "site"}, {"key": "sum"}, unknown]), "InvalidRequest", "in a form")
    upload, listed = upload_in_parts(s3, "/site/sum", {1: (b"x", right)}, **{"x-amz-checksum-algorithm": "SHA1"})
    expect_refusal(s3.ask("POST", "/site/sum", upload, wrong, listed), "BadDigest", "a wrong checksum of the parts' checksums")
    composite = checksum("sha1", hashlib.sha1(b"x").digest())
    expect_status(s3.ask("POST", "/site/sum", upload, composite, listed), 200, "the right one, without the number of parts")
    events = {"events": ["s3:ObjectRestore:*", "s3:ObjectAccessed:*"]}
    expect_refusal(s3.ask("GET", "/site", events), "NotImplemented", "events that are not reported")


def copied_parts(cluster, s3):
    def copies_ended():
        metrics = connect(s3.address)("GET", "/_/metrics", **password(s3))[1].decode()
        return sum(map(float, re.findall(r'^vortex_http_requests_total{.*method="PUT".*} (.*)', metrics, re.MULTILINE)))

    with open(cluster.file("sparse"), "wb") as file:
        file.truncate(6 << 30)
    cluster.run("store", file.name, "/site/sparse")
    upload, _ = upload_in_parts(s3, "/site/huge", {})
    part, source = {"partNumber": "1", **upload}, {"x-amz-copy-source": "/site/sparse"}
    expect_refusal(s3.ask("PUT", "/site/huge", part, source), "InvalidRequest", "a part of more than 5 GiB")
    before = copies_ended()
    leaving = http.client.HTTPConnection(s3.address)
    leaving.request("PUT", s3.presigned("PUT", "/site/huge", 3600, query={**part, **source, "x-amz-copy-source-range": f"bytes=1-{5 << 30}"}))
    expect(leaving.getresponse().status == 200, "the response to a long copy begins at once")
    leaving.close()
    until("the copy does not end", lambda: copies_ended() > before)
    expect(s3.ask("GET", "/site/huge", upload).texts("PartNumber") == [], "a copy ends with its client")
    size = (64 << 20) + 1
    answer = s3.ask("PUT", "/site/huge", part, {**source, "x-amz-copy-source-range": f"bytes=1-{size}"})
    expect(answer.texts("ETag") == [f'"{hashlib.md5(bytes(size)).hexdigest()}"'], "the result of a long copy")
    expect_status(s3.ask("DELETE", "/site/huge", upload), 204, "abort the upload")
    expect_status(s3.ask("DELETE", "/site/sparse"), 204, "delete the source")


def uploads_of_limited_keys(cluster, s3):
    put(s3, "/home")
    parts = {1: (os.urandom(5 << 20), {}), 2: (b"end", {})}
    for rule, path in (("rw:/home/ann", "/home/ann/a/large"), ("w:/home/drop", "/home/drop/large"), ("w:/", "/home/large"),
                       ("rw:/home/single", "/home/single"), ("w:/home/single", "/home/single")):
        limited = with_key(cluster, s3, rule)
        upload, listed = upload_in_parts(limited, path, parts)
        expect(limited.ask("GET", path, upload).texts("PartNumber") == ["1", "2"], f"{rule} lists its parts")
        expect(list_keys(s3, "home")[0] == [], "they are no objects")
        uploads = limited.ask("GET", "/home", {"uploads": ""})
        expect(uploads.texts("UploadId") == ([upload["uploadId"]] if rule == "rw:/home/ann" else []), f"the uploads that {rule} sees")
        expect_status(limited.ask("POST", path, upload, body=listed), 200, f"{rule} completes its upload")
        expect(s3.ask("GET", path).body == parts[1][0] + b"end", "the object")
        upload, _ = upload_in_parts(limited, path, {})
        if rule.startswith("w"):
            copied = limited.ask("PUT", path, {"partNumber": "1", **upload}, {"x-amz-copy-source": path})
            expect_refusal(copied, "AccessDenied", "a part that it could read")
            listed = {"uploadId": s3.ask("GET", "/home", {"uploads": "", "prefix": path[6:]}).texts("UploadId")[0]}
            expect_refusal(s3.ask("PUT", path, {"partNumber": "1", **listed}, body=b"1"), "AccessDenied", "one of another key")
            other = with_key(cluster, s3, rule)
            expect_refusal(other.ask("GET", path, listed), "AccessDenied", "the parts for another key")
            expect_refusal(other.ask("GET", path, upload), "NoSuchUpload", "the same with the id that the client has got")
        expect_status(limited.ask("DELETE", path, upload), 204, f"{rule} aborts an upload")
        expect_status(s3.ask("DELETE", path), 204, "delete the object")
    ann = with_key(cluster, s3, "rw:/home/ann")
    upload, _ = upload_in_parts(ann, "/home/ann/aborted", {})
    expect_status(ann.ask("DELETE", "/home/ann/aborted", upload), 204, "abort the only upload in a directory")
    expect(s3.ask("GET", "/home", {"delimiter": "/"}).texts("Prefix") == [""], "which goes with it")
    expect_refusal(ann.ask("POST", "/home/bob/large", {"uploads": ""}), "AccessDenied", "an upload to another directory")
    upload_in_parts(ann, "/home/ann/abandoned", {1: (b"1", {})})
    expect_refusal(ann.ask("POST", "/home/ann", {"uploads": ""}), "AccessDenied", "parts beside its directory, outside of its quota")
    cluster.run("store", "-", "/home/ann/.vortex-uploads/file", stdin=b"1")
    expect_refusal(s3.ask("DELETE", "/home"), "BucketNotEmpty", "a file that is no part of an upload")
    cluster.run("rm", "/home/ann/.vortex-uploads/file")
    upload_in_parts(ann, "/home/ann/abandoned", {1: (b"1", {})})
    expect_status(s3.ask("DELETE", "/home"), 204, "an unfinished upload does not keep its bucket")


def total(cluster, metric):
    texts = [cluster.run("metrics", "--node", node["id"]).decode() for node in cluster.json("nodes")["nodes"]]
    return sum(int(number) for text in texts for number in re.findall(rf"^{metric} (\d+)", text, re.MULTILINE))


def chunks_are_hashed_once(cluster, s3):
    put(s3, "/hashed")
    made, content = cluster.json("key", "create", "rw:/hashed"), os.urandom(200_000)
    limited = S3(s3.address, made["s3_access_key_id"], made["s3_secret_access_key"])
    before = total(cluster, "vortex_received_hashed_bytes_total")
    put(limited, "/hashed/object", content)
    expect(limited.ask("GET", "/hashed/object").body == content, "the object of a limited key")
    expect(total(cluster, "vortex_received_hashed_bytes_total") == before, "holders accept the ids of a gateway")
    cluster.run("--key", made["key"], "store", "-", "/hashed/file", stdin=os.urandom(200_000))
    expect(total(cluster, "vortex_received_hashed_bytes_total") >= before + 400_000, "but not those of a client")
    remove_bucket(cluster, s3, "hashed")


def listings_of_files(cluster, s3):
    def listed(**query):
        return re.findall(rb"<Contents>.*?</Contents>", s3.ask("GET", "/tree", query).body)

    def expect_same(keys, what):
        # With another delimiter than the slash, the gateway reads each directory.
        expect(list_keys(s3, "tree")[0] == keys and listed() == listed(delimiter="|"), what)

    put(s3, "/tree")
    put(s3, "/tree/a/object", b"1", **{"x-amz-storage-class": "GLACIER"})
    cluster.run("mkdir", "/tree/a-made")
    cluster.run("store", "-", "/tree/a-made/file", stdin=b"22")
    cluster.run("ln", "-s", "a", "/tree/link")
    before = total(cluster, "vortex_listings_irregular_total")
    expect_same(["a-made/", "a-made/file", "a/object"], "directories, files and objects")
    expect(total(cluster, "vortex_listings_irregular_total") == before, "the leader lists them")
    expect(listed(prefix="link/") == listed(prefix="link/", delimiter="|") != [], "a prefix may lead through a symbolic link")
    cluster.run("ln", "/tree/a-made/file", "/tree/b")
    expect_same(["a-made/", "a-made/file", "a/object", "b"], "files with several names")
    cluster.run("rm", "-r", "/tree")


def public_buckets(cluster, s3, other):
    def status(path, method="GET", **query):
        return other.send(method, path, query, {}, None).status

    put(s3, "/private")
    put(s3, "/private/secret", b"secret")
    cluster.run("ln", "-s", "/private/secret", "/site/link")
    cluster.run("ln", "-s", ".vortex-versions/=page", "/site/earlier")
    set_versioning(s3, "site", "Enabled")
    old = put(s3, "/site/page", b"old")
    put(s3, "/site/page", b"new")
    put(s3, "/site/marked", b"marked", **{"x-amz-acl": "public-read"})
    expect(status("/site/marked") == 401, "an object of a private bucket is private")
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/*"}
    policy = json.dumps({"Statement": [statement]}).encode()
    writer = with_key(cluster, s3, "rw:/site")
    expect_refusal(writer.ask("PUT", "/site", {"policy": ""}, body=policy), "AccessDenied", "publishing takes the right m")
    expect_status(s3.ask("PUT", "/site", {"policy": ""}, body=policy), 204, "publish the objects")
    expect(other.send("GET", "/site/page", {}, {}, None).body == b"new", "everyone can fetch them")
    refused = [status("/site/link"), status("/site"), status("/site/page", versionId=old), status("/site/page", tagging=""),
               status("/site/page", "PUT"), status("/site/page", "DELETE"), status("/private/secret")]
    expect(set(refused) == {401}, f"and nothing else: {refused}")
    expect(status("/site/.vortex-versions/=page/" + old) == 404, "noncurrent versions have no key")
    expect(status("/site/earlier/" + old) == 404, "and no link leads to them")
    listing = {**statement, "Action": ["s3:GetBucketLocation", "s3:ListBucket"], "Resource": ["arn:aws:s3:::site"]}
    for statements, wanted in (([listing, statement], 200), ([statement], 401), ([statement, listing], 200)):
        expect_status(s3.ask("PUT", "/site", {"policy": ""}, body=json.dumps({"Statement": statements}).encode()), 204, "another policy")
        shown = json.loads(s3.ask("GET", "/site", {"policy": ""}).body)["Statement"]
        expect((status("/site"), len(shown)) == (wanted, len(statements)), f"the list is public if the policy says so: {shown}")
    cluster.run("snapshot", "create", "/site", "then")
    expect(status("/site/.snapshots/then/page") == 404, "snapshots are not public")
    expect_status(s3.ask("DELETE", "/site", {"policy": ""}), 204, "withdraw the policy")
    expect(status("/site/page") == status("/site") == 401, "the objects are private at once")
    expect(not [key for key in cluster.json("key", "list")["keys"] if "public" in key["label"]], "the key of the bucket is revoked")
    expect_status(s3.ask("PUT", "/site", {"acl": ""}, headers={"x-amz-acl": "public-read"}), 200, "publish with a list")
    expect([status("/site"), status("/site/marked"), status("/site/page"), status("/site", versions="")] == [200, 200, 401, 401],
           "the list and the marked objects are public")
    for number in range(11):
        put(s3, f"/site/deep/{number}/" + "d/" * 400 + "object")
    expect(status("/site", prefix="deep/", delimiter="/") == 200, "directories that are read ahead do not make it fail")
    writer = with_key(cluster, s3, "w:/missing")
    for key in ("object", "a/b/object", "a/b/"):
        expect_refusal(writer.ask("PUT", "/missing/" + key), "NoSuchBucket", "a key that may only write creates no bucket")


def ranges_and_gzip(s3):
    ask, text = connect(s3.address), b"".join(b"line %d\n" % i for i in range(50_000))
    expect(ask("PUT", "/private/log.txt", text, **password(s3))[0] == 201, "store a text")
    _, body, response = ask("GET", "/private/log.txt", **{"Accept-Encoding": "gzip"}, **password(s3))
    expect(gzip.decompress(body) == text and len(body) < len(text) / 2 and response.headers["ETag"].startswith("W/"), "gzip")
    expect(s3.ask("GET", "/private/log.txt", headers={"accept-encoding": "gzip"}).body == text, "not for S3")
    status, body, response = ask("GET", "/private/log.txt", Range="bytes=0-3,300000-300009,-2", **password(s3))
    parts = email.message_from_bytes(f"Content-Type: {response.headers['Content-Type']}\r\n\r\n".encode() + body).get_payload()
    expect(status == 206 and [part.get_payload(decode=True) for part in parts] == [text[:4], text[300_000:300_010], text[-2:]], "ranges")


def signatures_v2(s3):
    def url(expires, signed_path="/private/secret"):
        signature = hmac.new(s3.secret.encode(), f"GET\n\n\n{expires}\n{signed_path}".encode(), hashlib.sha1).digest()
        return {"AWSAccessKeyId": s3.key, "Expires": str(expires), "Signature": base64.b64encode(signature).decode()}

    later = int(time.time()) + 3600
    expect(s3.send("GET", "/private/secret", url(later), {}, None).body == b"secret", "a URL with a signature of version 2")
    expect_refusal(s3.send("GET", "/private/secret", url(1), {}, None), "AccessDenied", "an expired one")
    for query in (url(later, "/private/other"), {**url(later), "x-amz-copy-source": "/site/page"}, {**url(later), "acl": ""}):
        expect_refusal(s3.send("GET", "/private/secret", query, {}, None), "SignatureDoesNotMatch", "one for something else")


def monitoring(cluster, s3):
    """The dashboard and the alerts of the package use only metrics and labels that exist."""
    ask = connect(s3.address)
    until("the node is not ready", lambda: ask("GET", "/_/ready")[0] == 200)
    os.mkdir(cluster.file("tier"))
    cluster.run("tier", "add", "cold", cluster.file("tier"))
    until("the metrics show no tier", lambda: b"vortex_tier_failing{" in ask("GET", "/_/metrics", **password(s3))[1])
    metrics = ask("GET", "/_/metrics", **password(s3))[1].decode()
    # This one appears with the first damage.
    with open(os.path.join(SOURCE, "wal", "value_store", "core.cc"), encoding="utf-8") as file:
        metrics += "".join(f"{name} 0\n" for name in re.findall(r'"(vortex_value_store_damaged\w+)"', file.read()))

    def value(name):
        return float(re.search(f"^{name} (.*)", ask("GET", "/_/metrics", **password(s3))[1].decode(), re.MULTILINE)[1])

    until("the metrics show no chunks", lambda: 0 < value("vortex_space_used_bytes") < value("vortex_space_capacity_bytes"))
    until("the metrics do not show all members", lambda: value('vortex_members_known{health="alive"}') == 3)
    for interface in ("s3", "rest"):
        expect(re.search(f'vortex_http_requests_total{{.*interface="{interface}"', metrics), f"requests of {interface}")
    monitor = {"Authorization": "Bearer " + cluster.json("key", "create", "r:/")["key"]}
    metrics += ask("GET", "/_/api/status/metrics", **monitor)[1].decode()
    with open(os.path.join(MONITORING, "grafana-dashboard.json"), encoding="utf-8") as file:
        queries = [target["expr"] for panel in json.load(file)["panels"] for target in panel["targets"]]
    with open(os.path.join(MONITORING, "prometheus-alerts.yml"), encoding="utf-8") as file:
        alerts = re.findall(r"expr: (?:>-\n)?(.*?)\n +(?:for|labels):", file.read(), re.DOTALL)
    expect(queries and alerts, "there are queries")
    for query in queries + alerts:
        series = ""
        for name in re.findall(r"vortex_\w+", query):
            found = re.findall(f"^{name}[{{ ].*", metrics, re.MULTILINE)
            expect(found, f"the metric {name} exists")
            series += " ".join(found)
        labels = re.findall(r'(\w+)(?:=~?|!=)"', query) + re.findall(r"\w+", " ".join(re.findall(r"by \((.*?)\)", query)))
        for label in set(labels) - {"instance", "job", "node"}:  # added by Prometheus and by the supervisor
            expect(f'{label}="' in series, f"the label {label} of {query} exists")


def exclusive_creation(nodes, s3):
    """50 clients race through three nodes, one of which is killed."""
    def create(number):
        uncertain = False
        for attempt in range(1000):
            client = S3(nodes[(number + attempt) % len(nodes)]["http"], s3.key, s3.secret)
            try:
                status = client.ask("PUT", "/private/lock", headers={"if-none-match": "*"}, body=b"%d" % number).status
            except (OSError, http.client.HTTPException):
                status = 503
            if status != 503:
                return status, uncertain
            uncertain = True
        raise AssertionError("no answer")

    with concurrent.futures.ThreadPoolExecutor(50) as pool:
        results = pool.map(create, range(50))
        os.kill(nodes[2]["pid"], signal.SIGKILL)
        results = list(results)
    stored = int(s3.ask("GET", "/private/lock").body)
    expect(results[stored][0] == 200 or results[stored][1], f"the client that won was refused: {results}")
    expect(all(status == 412 for number, (status, _) in enumerate(results) if number != stored), f"the others are refused: {results}")


def main(programs):
    with Cluster(programs, 3, flags=("--http-lifecycle-day", "1s")) as cluster:
        nodes = cluster.json("dev", "status", "--data", cluster.data)["nodes"]
        made = cluster.json("key", "create", "rwa:/")
        clients = [S3(node["http"], made["s3_access_key_id"], made["s3_secret_access_key"]) for node in nodes]
        s3, other = clients[:2]
        keys_that_are_no_paths(cluster, s3, other)
        versions_of_one_key(cluster, s3, other)
        racing_versions(cluster, clients)
        lifecycle(cluster, s3)
        forms_and_parts(s3)
        copy_sources(s3)
        uploads_of_limited_keys(cluster, s3)
        copied_parts(cluster, s3)
        chunks_are_hashed_once(cluster, s3)
        listings_of_files(cluster, s3)
        checksums_and_habits_of_minio(s3)
        descriptions_of_content(cluster, s3)
        public_buckets(cluster, s3, other)
        ranges_and_gzip(s3)
        signatures_v2(s3)
        monitoring(cluster, s3)
        cluster.wait_healthy()
        exclusive_creation(nodes, s3)
    print("keys, versions, lifecycle rules, forms and public buckets work")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
