#!/usr/bin/env python3
"""`vortex import` from a second cluster, and backups into it; also through a proxy that speaks HTTPS, has version ids
of another form, and misbehaves.

usage: other_store_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import contextlib
import hashlib
import http.server
import json
import os
import random
import re
import ssl
import sys
import threading
import urllib.parse

from cluster import WAIT_SECONDS, Cluster, until
from http_test import expect, expect_status, list_keys
from s3_client import S3
from s3_test import put, set_versioning, upload_in_parts, version_pages

CERTIFICATE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "localhost.pem")
LARGE = random.Random(1).randbytes(5 * 2**20 + 7)
NAMES = ("plain", "a b+c%41&<ü>.txt", "deep/er/still", "deep-er", "x" * 200)
CLASHING = ("deep", "two//slashes", "y" * 300)
KEPT = re.compile(r"etag|last-modified|content-type|cache-control|x-amz-(meta-.*|tagging-count|object-lock-.*)")


def s3_of(cluster, *rules):
    made = cluster.json("key", "create", *(rules or ["rwa:/"]))
    return S3(cluster.json("dev", "status")["nodes"][0]["http"], made["s3_access_key_id"], made["s3_secret_access_key"])


def use_store(cluster, s3):
    cluster.environment = {name: value for name, value in cluster.environment.items() if not name.startswith("AWS_")}
    cluster.environment.update(AWS_ACCESS_KEY_ID=s3.key, AWS_SECRET_ACCESS_KEY=s3.secret, AWS_ENDPOINT_URL="http://" + s3.address)


def fails(cluster, text, *words):
    process = cluster.start(*words)
    said = b"".join(process.communicate()).decode()
    expect(process.returncode > 0 and text in said, f"{words} should fail with '{text}': {process.returncode} {said}")
    expect(cluster.environment.get("AWS_SECRET_ACCESS_KEY", "\0") not in said, "the secret is shown")
    return process.returncode


def configure(s3, path, name, text, **query):
    digest = base64.b64encode(hashlib.md5(text.encode()).digest()).decode()
    answer = s3.ask("PUT", path, {name: "", **query}, {"content-md5": digest}, text.encode())
    expect(answer.status < 300, f"set {name}: {answer.body}")


def described(s3, path, query):
    answer = expect_status(s3.ask("GET", path, query), 200, f"fetch {path} {query}")
    headers = {name: value for name, value in answer.headers.items() if KEPT.fullmatch(name) and value != "OFF"}
    tags = s3.ask("GET", path, {"tagging": "", **query}).texts("Value") if "x-amz-tagging-count" in headers else []
    return hashlib.md5(answer.body).hexdigest(), headers, sorted(tags)


def objects_of(s3, bucket):
    keys = [key for key in list_keys(s3, bucket)[0] if not key.endswith("/")]
    return sorted((key, described(s3, f"/{bucket}/{key}", {})) for key in keys)


def versions_of(s3, bucket, page=1000):
    listed = [one for found in version_pages(s3, bucket, page) for one in found]
    # SeaweedFS calls a null version the latest one even if it lists later ones.
    return [(key, version.removeprefix("foreign-"), latest and key != before[0], marker or described(s3, f"/{bucket}/{key}", {"versionId": version}))
            for (key, version, marker, latest), before in zip(listed, [(None,), *listed])]


def expect_equal(theirs, ours):
    differing = next((pair for pair in zip(theirs, ours) if pair[0] != pair[1]), None)
    expect(theirs and theirs == ours, f"{len(theirs)} in the source, {len(ours)} in the copy; {differing}")


def expect_import(cluster, *words, **figures):
    found = cluster.json("import", *words)
    expect(figures.items() <= found.items(), f"import {words} should give {figures}: {found}")


def plain_objects(cluster, theirs, ours, names=NAMES, tells_parts=True):
    expect_status(theirs.ask("PUT", "/plain"), 200, "create the bucket")
    headers = {"content-type": "text/x-moon", "x-amz-meta-camera": "leica", "x-amz-tagging": "sky=a%20night&b=2"}
    for name in names:
        put(theirs, "/plain/" + name, name.encode(), **headers)
    put(theirs, "/plain/empty", **headers)
    upload, listed = upload_in_parts(theirs, "/plain/parts", {1: (LARGE, {}), 2: (b"end", {})}, **headers)
    expect_status(theirs.ask("POST", "/plain/parts", upload, body=listed), 200, "complete the upload")
    words = ("s3://plain", "/plain")
    expect_import(cluster, *words, copied=len(names) + 2, unverified=0 if tells_parts else 1, caveats=[], differences=[])
    expect_equal(objects_of(theirs, "plain"), objects_of(ours, "plain"))
    expect(not tells_parts or ours.ask("GET", "/plain/parts", {"partNumber": "2"}).body == b"end", "the parts are known")
    expect_import(cluster, *words, "--verify", "--delete", copied=0, removed=0, unchanged=len(names) + 2)

    put(theirs, "/plain/plain", b"PLAIN", **headers)
    theirs.ask("DELETE", "/plain/deep-er")
    expect_import(cluster, *words, copied=1, removed=0)
    put(ours, "/plain/empty", b"after the switch")
    fails(cluster, "the cluster has a later version", "import", *words)
    expect(cluster.run("cat", "/plain/empty") == b"after the switch", "a later object stays")
    expect_import(cluster, *words, "--delete", copied=1, removed=1)
    expect_equal(objects_of(theirs, "plain"), objects_of(ours, "plain"))
    put(theirs, "/plain/deep/folder/")
    expect_import(cluster, "s3://plain/deep", "/part/of/it")
    expect(cluster.run("cat", "/part/of/it/er/still") == b"deep/er/still", "a prefix")
    fails(cluster, "NoSuchBucket", "import", "s3://missing", "/plain", "--delete")
    fails(cluster, "would remove all", "import", "s3://plain/mistyped", "/plain", "--delete")


def versions(cluster, theirs, ours, bucket, *flags):
    def repeat(*more, **figures):
        expect_import(cluster, "s3://" + bucket, "/" + bucket, *flags, *more, **figures)
        expect_equal(versions_of(theirs, bucket), versions_of(ours, bucket, page=2))

    def store(name, text):
        return put(theirs, f"/{bucket}/{name}", text.encode(), **{"x-amz-tagging": "n=" + text, "content-type": "text/plain"})

    expect_status(theirs.ask("PUT", "/" + bucket), 200, "create the bucket")
    store("old", "null")
    repeat(copied=1)
    set_versioning(theirs, bucket, "Enabled")
    first, second, _ = [store("d/many", text) for text in "123"]
    for name in ("old", "gone", "back", "later"):
        store(name, name)
    markers = [theirs.ask("DELETE", f"/{bucket}/{name}").headers["x-amz-version-id"] for name in ("gone", "back")]
    repeat()
    repeat(copied=0, unchanged=10)
    store("back", "again")
    store("d/many", "4")
    theirs.ask("DELETE", f"/{bucket}/later")
    repeat(copied=3)
    configure(theirs, f"/{bucket}/d/many", "tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>", versionId=first)
    theirs.ask("DELETE", f"/{bucket}/d/many", {"versionId": second})
    theirs.ask("DELETE", f"/{bucket}/gone", {"versionId": markers[0]})
    repeat("--delete", "--refresh", copied=0, removed=2)
    # The history continues here.
    put(ours, f"/{bucket}/d/many", b"5")
    for (_, version, _, _), content in zip(next(version_pages(ours, bucket, prefix="d/")), (b"5", b"4", b"3", b"1"), strict=True):
        expect(ours.ask("GET", f"/{bucket}/d/many").body == content, "the earlier version becomes current")
        expect_status(ours.ask("DELETE", f"/{bucket}/d/many", {"versionId": version}), 204, "remove a version")


def locks_and_settings(cluster, theirs, ours, *flags):
    expect_status(theirs.ask("PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "true"}), 200, "create the bucket")
    typed = {"content-type": "text/plain", "content-md5": base64.b64encode(hashlib.md5(b"x").digest()).decode()}
    put(theirs, "/locked/free", b"x", **typed)
    settings = {
        "object-lock": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                       "<Mode>COMPLIANCE</Mode><Days>77</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
        "tagging": "<Tagging><TagSet><Tag><Key>team</Key><Value>77</Value></Tag></TagSet></Tagging>",
        "lifecycle": "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>t/</Prefix></Filter>"
                     "<Expiration><Days>77</Days></Expiration></Rule></LifecycleConfiguration>",
        "policy": json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::locked/77*"}]})}
    for name, text in settings.items():
        configure(theirs, "/locked", name, text)
    for _ in range(2):
        put(theirs, "/locked/kept", b"x", **typed, **{"x-amz-object-lock-legal-hold": "ON"})
        put(theirs, "/locked/kept", b"x", **typed)
        expect_import(cluster, "s3://locked", "/renamed", *flags, caveats=[])
    expect_equal(versions_of(theirs, "locked"), versions_of(ours, "renamed"))
    for name in settings:
        expect(b"77" in expect_status(ours.ask("GET", "/renamed", {name: ""}), 200, name).body, f"{name} is copied")
    for key, version, _, _ in next(version_pages(ours, "renamed")):
        expect_status(ours.ask("DELETE", "/renamed/" + key, {"versionId": version}), 204 if key == "free" else 403, "the lock holds")


def backups(cluster, theirs):
    expect_status(theirs.ask("PUT", "/backups"), 200, "create the bucket")
    place = "s3://backups/site"
    fails(cluster, "is not a backup directory", "backup", "list", place)
    cluster.run("mkdir", "/saved")
    cluster.run("store", "-", "/saved/large", stdin=LARGE)
    for content in (b"one", b"two"):
        cluster.run("store", "-", "/saved/small", stdin=content)
        made = cluster.json("backup", "create", "/saved", place)
    expect(made["backup"] == 2 and made["bytes_written"] < 10_000, f"the second backup is incremental: {made}")
    fails(cluster, "neither empty nor", "backup", "create", "/saved", "s3://backups")
    cluster.run("restore", place, "/first", "--backup", "1")
    expect(cluster.run("cat", "/first/small", "/first/large") == b"one" + LARGE, "the first backup is restored")
    before = len(list_keys(theirs, "backups")[0])
    cluster.run("backup", "prune", place, "--keep-last", "1")
    keys = list_keys(theirs, "backups")[0]
    expect(len(keys) <= before - 3 and not any("locks/" in key for key in keys), f"pruning leaves {keys}")
    expect(cluster.json("backup", "verify", place)["backups"] == 1, "the other backup is complete")


class Proxy(http.server.ThreadingHTTPServer):
    """`fault(method, path)` may return "busy", "cut" or "wrong". `edit(answer)` may change a response."""
    request_queue_size = 128

    def __init__(self, store):
        super().__init__(("127.0.0.1", 0), ProxyHandler)
        self.store, self.fault = store, lambda method, path: None
        self.edit = lambda answer: None
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(CERTIFICATE)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.flags = ("--endpoint", f"https://localhost:{self.server_port}", "--ca-file", CERTIFICATE)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class ProxyHandler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def handle(self):
        self.store = S3(self.server.store.address, self.server.store.key, self.server.store.secret)
        with contextlib.suppress(OSError), contextlib.closing(self.store.connection):
            super().handle()

    def forward(self):
        path, _, query = self.path.replace("=foreign-", "=").partition("?")
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        fault = self.server.fault(self.command, path)
        if fault == "busy":
            self.wfile.write(b"HTTP/1.1 503 Slow Down\r\nRetry-After: 1\r\nContent-Length: 0\r\n\r\n")
            return
        query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        if "prefix" in query:
            query["max-keys"] = "3"
        headers = {name: self.headers[name] for name in ("range", "content-md5") if name in self.headers}
        answer = self.store.ask(self.command, urllib.parse.unquote(path), query, headers, body)
        self.server.edit(answer)
        body = re.sub(rb"(<VersionId>|<NextVersionIdMarker>)(?!null)", rb"\1foreign-", answer.body) if "versions" in query else answer.body
        if self.command != "HEAD":
            answer.headers["content-length"] = len(body)
        head = "".join(f"{name}: {value}\r\n" for name, value in answer.headers.items() if name != "transfer-encoding")
        body = body[:1_000_000] if fault == "cut" else body[::-1] if fault == "wrong" and not query else body
        self.close_connection = fault == "cut"
        self.wfile.write(f"HTTP/1.1 {answer.status} -\r\n{head}\r\n".encode() + body)

    do_GET = do_HEAD = do_PUT = do_DELETE = forward


def faulty_source(cluster, theirs, ours, proxy):
    words = ("s3://plain", "/faulty", *proxy.flags)
    fails(cluster, "certificate is not trusted", "import", *words[:-2])
    proxy.fault = lambda method, path: "wrong" if path in ("/plain/parts", "/plain/plain") else None
    fails(cluster, "does not match its ETag", "import", *words)
    keys = set(list_keys(ours, "faulty")[0])
    expect("deep/folder/" in keys and not keys & {"parts", "plain"}, f"only what is wrong is left out: {keys}")
    expect_import(cluster, *words, "--ignore-etags", copied=2, unverified=2)
    fails(cluster, "content differs", "import", *words[:2], "--verify")
    cluster.run("rm", "/faulty/parts", "/faulty/plain")
    faults = iter(["busy"])
    proxy.fault = lambda method, path: next(faults, "cut") if path == "/plain/parts" else None
    expect_import(cluster, *words, copied=2, unverified=0)
    expect_equal(objects_of(theirs, "plain"), objects_of(ours, "faulty"))


def access_and_storage(cluster, theirs, ours, proxy):
    def public():
        return [name for name in ("open", "closed") if ours.send("GET", "/shared/" + name, {}, {}, b"").status == 200]

    def as_with_aws(answer):
        answer.headers["x-amz-server-side-encryption"] = "AES256"
        answer.body = answer.body.replace(b"global/AllUsers", b"s3/LogDelivery").replace(
            b"<Expiration>", b"<Transition><Days>1</Days><StorageClass>COLD</StorageClass></Transition><Expiration>")

    put(theirs, "/shared", **{"x-amz-acl": "public-read"})
    put(theirs, "/shared/open", b"x", **{"x-amz-acl": "public-read"})
    put(theirs, "/shared/closed", b"x", **{"x-amz-storage-class": "STANDARD_IA"})
    [difference] = cluster.json("import", "s3://shared", "/shared")["differences"]
    expect(difference["key"] == "closed" and ours.ask("HEAD", "/shared/closed").headers["x-amz-storage-class"] == "STANDARD_IA", "a label")
    until("the access control lists are not copied", lambda: public() == ["open"])
    proxy.edit = as_with_aws
    said = str([cluster.json("import", "s3://" + name, f"/{name}-by-aws", *proxy.flags) for name in ("shared", "locked")])
    for text in ("only canned lists", "grants less here", "encrypted in the source", "needs the tier cold"):
        expect(text in said, f"no warning '{text}': {said}")
    proxy.edit = lambda answer: None
    for path in ("/shared", "/shared/open"):
        expect_status(theirs.ask("PUT", path, {"acl": ""}, {"x-amz-acl": "private"}), 200, "make it private")
    [caveat] = cluster.json("import", "s3://shared", "/shared", "--refresh")["caveats"]
    expect(caveat["setting"] == "acl" and public() == [], "what is not public any more is closed, or named")


def lock_takeover(cluster, theirs, proxy):
    """The store's clock says that the lock of a backup has expired, as after a pause of its machine."""
    place, reached, released = "s3://backups/site", threading.Event(), threading.Event()

    def hold_objects(method, path):
        if method == "PUT" and "/objects/" in path:
            reached.set()
            released.wait()

    def age_lock(answer):
        answer.body = re.sub(rb"(add-[^<]*</Key>.*?<LastModified>)\d+", rb"\g<1>2001", answer.body)

    cluster.run("store", "-", "/saved/later", stdin=b"three")
    proxy.fault = hold_objects
    paused = cluster.start("--timeout", "60", "backup", "create", "/saved", place, "--no-snapshot", *proxy.flags)
    try:
        expect(reached.wait(WAIT_SECONDS), "the backup stores an object")
        proxy.edit = age_lock
        cluster.run("backup", "prune", place, "--keep-last", "1", *proxy.flags)
    finally:
        released.set()
        said = paused.communicate()[1]
    expect(paused.returncode > 0 and b"taken over the lock" in said, f"a backup is completed after a prune: {said}")
    expect(len(list_keys(theirs, "backups", prefix="site/backups/")[0]) == 1, "it leaves no summary")


def faulty_backups(cluster, other, theirs, proxy):
    place = "s3://backups/site"
    other.run("fetch", "-r", "/backups/site", other.file("copy"))
    expect(cluster.json("backup", "verify", other.file("copy"))["backups"] == 1, "a local copy is a backup directory")

    reached, released = threading.Event(), threading.Event()

    def hold_summary(method, path):
        if method == "PUT" and path.endswith("/backups/3"):
            reached.set()
            released.wait()
            return "busy"
        return None

    proxy.fault = hold_summary
    stuck = cluster.start("--timeout", "60", "backup", "create", "/saved", place, "--no-snapshot", *proxy.flags)
    try:
        expect(reached.wait(WAIT_SECONDS), "the backup reaches its summary")
        fails(cluster, "in use by another command", "backup", "prune", place, "--keep-last", "1")
        fails(cluster, "in use by another command", "backup", "create", "/saved", place)
        cluster.run("backup", "list", place)
    finally:
        stuck.kill()
        stuck.communicate()
        released.set()
    expect(cluster.json("backup", "create", "/saved", place)["backup"] == 3, "a killed command leaves no lock in the way")

    objects = list_keys(theirs, "backups", prefix="site/objects/")[0]
    put(theirs, "/backups/" + objects[0], b"rotten")
    expect(fails(cluster, objects[0], "backup", "verify", place, "--remove-damaged") == 7, "damage is found")
    cluster.run("backup", "create", "/saved", place)
    proxy.fault = lambda method, path: "busy" if method == "GET" and "/objects/" in path else None
    status = fails(cluster, "vortex", "--timeout", "1", "backup", "verify", place, "--remove-damaged", *proxy.flags)
    expect(status in (5, 8), f"an outage is no damage: {status}")
    use_store(cluster, s3_of(other, "r:/backups"))
    cluster.run("restore", place, "/second")
    expect(cluster.run("cat", "/second/small", "/second/large") == b"two" + LARGE, "a key that may only read restores")


def main(programs):
    flags = ("--partitions", "4")
    with Cluster(programs, 1, flags=flags) as cluster, Cluster(programs, 1, flags=flags) as other:
        ours, theirs = s3_of(cluster), s3_of(other)
        use_store(cluster, theirs)
        proxy = Proxy(theirs)
        plain_objects(cluster, theirs, ours, NAMES + CLASHING)
        versions(cluster, theirs, ours, "own-ids")
        versions(cluster, theirs, ours, "other-ids", *proxy.flags)
        locks_and_settings(cluster, theirs, ours, *proxy.flags)
        faulty_source(cluster, theirs, ours, proxy)
        access_and_storage(cluster, theirs, ours, proxy)
        backups(cluster, theirs)
        faulty_backups(cluster, other, theirs, proxy)
        use_store(cluster, theirs)
        lock_takeover(cluster, theirs, proxy)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
