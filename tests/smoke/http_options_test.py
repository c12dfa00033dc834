#!/usr/bin/env python3
"""The less common options and refusals of S3, WebDAV and plain HTTP, on a single node.

usage: http_options_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import contextlib
import email.utils
import gzip
import hashlib
import hmac
import http.client
import json
import os
import sys
import time
import xml.etree.ElementTree

from cluster import Cluster, until
from http_test import LOCK_INFO, connect, expect, expect_refusal, expect_status, list_keys
from s3_client import S3
from s3_test import checksum, form, password, put, set_versioning, upload_in_parts, versions, with_key

PAST, FUTURE = "Sat, 01 Jan 2000 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"


def sign_v2(s3, text):
    return base64.b64encode(hmac.new(s3.secret.encode(), text.encode(), hashlib.sha1).digest()).decode()


def signatures(_cluster, s3):
    def get(authorization, **headers):
        return s3.send("GET", "/site/o", {}, {"Authorization": authorization, **headers}, None)

    def get_v2(name, date, path="/site/o"):
        lines = date if name == "date" else f"\n{name}:{date}"
        return get(f"AWS {s3.key}:" + sign_v2(s3, f"GET\n\n\n{lines}\n{path}"), **{name: date})

    seconds = int(time.time())
    date, now = email.utils.formatdate(seconds, usegmt=True), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(seconds))
    for name in ("date", "x-amz-date"):
        for text in (date, date.replace("GMT", "+0000")):
            expect_status(get_v2(name, text), 200, f"version 2 with {name}: {text}")
        for text, code in ((PAST, "RequestTimeTooSkewed"), (FUTURE, "RequestTimeTooSkewed"), ("today", "AccessDenied")):
            expect_refusal(get_v2(name, text), code, f"version 2 with {name}: {text}")
        expect_refusal(get_v2(name, date, "/site/other"), "SignatureDoesNotMatch", "the signature for another object")
    headers = {"host": s3.address, "date": date, "x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
    scope, names, signature = s3.signature("GET", "/site/o", {}, headers, "UNSIGNED-PAYLOAD", now)
    right = f"AWS4-HMAC-SHA256 Credential={s3.key}/{scope}, SignedHeaders={names}, Signature={signature}"
    expect_status(get(right, **headers), 200, "version 4 with the header Date")
    for wrong in (right.replace("/s3/", "/ec2/"), right.replace(now[:8], "20000101"), "AWS4-HMAC-SHA256 x", "AWS " + s3.key):
        expect_status(get(wrong, **headers), 400, wrong)
    expect(connect(s3.address)("GET", s3.presigned("GET", "/site/o", 8 * 86400))[0] == 403, "a URL for more than a week")


def signed_trailers(_cluster, s3):
    right = checksum("sha1", b"ab")
    expect_refusal(s3.put_in_chunks("/site/t", [b"a", b"b"], spoil=True, trailer=right), "SignatureDoesNotMatch", "a forged trailer")
    expect_refusal(s3.put_in_chunks("/site/t", [b"a", b"c"], trailer=right), "BadDigest", "the checksum of other bytes")
    expect_status(s3.ask("PUT", "/site/t", body=b"1\nx\n0\n\n", payload="STREAMING-UNSIGNED-PAYLOAD-TRAILER"), 400, "lines without CR")
    expect_status(s3.ask("HEAD", "/site/t"), 404, "nothing of that is stored")
    expect_status(s3.put_in_chunks("/site/t", [b"a", b"b"], trailer=right), 200, "a signed trailer")
    expect(s3.ask("GET", "/site/t", {"attributes": ""}).texts("ChecksumSHA1") == list(right.values()), "its checksum is kept")


def forms(_cluster, s3):
    def post(*conditions, **fields):
        fields["key"] = "a b"
        return form(s3, fields, b"x", [{"bucket": "site"}, fields, *conditions])

    def send(body):
        return s3.send("POST", "/site", {}, {"Content-Type": "multipart/form-data; boundary=limit"}, body)

    md5 = hashlib.md5(b"x").hexdigest()
    for condition in (["eq", "$key"], ["content-length-range", -1, 1]):
        expect_refusal(post(condition), "InvalidPolicyDocument", f"the condition {condition}")
    expect_refusal(post(**checksum("sha1", b"y")), "BadDigest", "a wrong checksum")
    expect_status(s3.ask("HEAD", "/site/a b"), 404, "nothing of that is stored")
    tagging = "<Tagging><TagSet><Tag><Key>k</Key><Value>a&amp;b</Value></Tag></TagSet></Tagging>"
    answer = expect_status(post(success_action_status="201", tagging=tagging, **checksum("sha1", b"x")), 201, "the status of the form")
    expect([answer.texts(name) for name in ("Bucket", "Key", "ETag")] == [["site"], ["a b"], [f'"{md5}"']], "its document")
    expect(s3.ask("GET", "/site/a b", {"tagging": ""}).texts("Value") == ["a&b"], "its tags")
    for page, separator in (("http://example.org/", "?"), ("http://example.org/?a=1", "&")):
        location = expect_status(post(success_action_redirect=page), 303, "a redirect").headers["location"]
        expect(location == f"{page}{separator}bucket=site&key=a%20b&etag=%22{md5}%22", location)
    expect("planted" not in post(success_action_redirect="/\r\nplanted: 1").headers, "a field cannot add headers")
    policy = base64.b64encode(b'{"expiration": "2200-01-01T00:00:00Z", "conditions": [{"bucket": "site"}, {"key": "v2"}]}').decode()
    fields = {"key": "v2", "AWSAccessKeyId": s3.key, "policy": policy, "signature": sign_v2(s3, policy), "file": "content"}
    body = "".join(f'--limit\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in fields.items())
    end = "--limit--\r\n"
    expect_refusal(send(body), "MalformedPOSTRequest", "a form without its end")
    expect_refusal(send(body.replace("Disposition", "Other") + end), "MalformedPOSTRequest", "fields without names")
    expect_refusal(send(body.replace(fields["signature"], sign_v2(s3, "")) + end), "SignatureDoesNotMatch", "another signature")
    expect_status(s3.ask("HEAD", "/site/v2"), 404, "nothing of that is stored")
    expect_status(send(body + end), 204, "a form with a signature of version 2")
    expect(s3.ask("GET", "/site/v2").body == b"content", "its file")


def downloads(cluster, s3):
    head = s3.ask("HEAD", "/site/o").headers
    # A file can be replaced by one with an earlier time, so a later date does not prove that the client has its bytes.
    for condition, same in ((head["etag"], True), (head["last-modified"], True), ('"0"', False), ("W/" + head["etag"], False),
                            (PAST, False), (FUTURE, False)):
        answer = s3.ask("GET", "/site/o", headers={"range": "bytes=3-", "if-range": condition})
        expect((answer.status, answer.body) == ((206, b"45") if same else (200, b"12345")), f"If-Range: {condition}")
    answer = expect_status(s3.ask("GET", "/site/o", headers={"range": "bytes=5-"}), 416, "a range behind the end")
    expect(answer.headers["content-range"] == "bytes */5", "it tells the size")
    asked = {"response-content-type": "text/x", "response-set-cookie": "a=1", "response-content-language": "en\r\nplanted: 1"}
    head = s3.ask("GET", "/site/o", asked).headers
    expect(head["content-type"] == "text/x" and not head.keys() & {"set-cookie", "planted"}, f"headers from the query: {head}")
    with open(cluster.file("sparse"), "wb") as file:
        file.seek(3_000_000)
        file.write(b"end")
    cluster.run("store", file.name, "/site/sparse.txt")
    for coding, decode in (("br", bytes), ("gzip", gzip.decompress)):
        body = s3.send("GET", "/site/sparse.txt", {}, {"Accept-Encoding": coding, **password(s3)}, None).body
        expect(decode(body) == bytes(3_000_000) + b"end", f"a file with a hole, for a client that accepts {coding}")


def own_chunks(cluster, s3):
    """The gateway reads from its own node without a connection, and with the same checks."""
    def sent():
        (line,) = (line for line in cluster.run("metrics").splitlines() if line.startswith(b"vortex_net_sent_bytes_total"))
        return float(line.split()[-1])

    content = os.urandom(48 << 20)  # more than the gateway reads ahead
    put(s3, "/site/large", content)
    for rule in ("r:/site", "rwa:/"):
        made = cluster.json("key", "create", rule)
        reader, before = S3(s3.address, made["s3_access_key_id"], made["s3_secret_access_key"]), sent()
        expect(reader.ask("GET", "/site/large").body == content, f"the object, with {rule}")
        expect(sent() - before < 1 << 20, f"no chunk on a connection, with {rule}")
    reader.connection.request("GET", reader.presigned("GET", "/site/large"))
    download = reader.connection.getresponse()
    expect(download.read(1) == content[:1], "the download begins")
    cluster.run("key", "revoke", made["id"])
    until("the key's connection stays open", lambda: "the access key was revoked" in cluster.end_of_log("node-1.log", 10**6))
    with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
        download.read()
        expect(False, "revoking the key ends the download")


def refusals(_cluster, s3):
    source, summed = {"x-amz-copy-source": "/site/o"}, checksum("sha1", b"x")
    upload, listed = upload_in_parts(s3, "/site/parts", {1: (b"x", summed)}, **{"x-amz-checksum-algorithm": "SHA1"})
    part = {"partNumber": "2", **upload}
    for code, *request in (
            ("MethodNotAllowed", "PATCH", "/site"),
            ("MethodNotAllowed", "POST", "/site/o"),
            ("AccessDenied", "DELETE", "/site/o", {}, {"x-amz-expected-bucket-owner": "other"}),
            ("InvalidArgument", "DELETE", "/site/o", {"versionId": "../o"}),
            ("InvalidRequest", "DELETE", "/site/o", {}, {"x-amz-if-match-size": "five"}),
            ("InvalidArgument", "GET", "/site", {"allow-unordered": "true", "delimiter": "/"}),
            ("InvalidArgument", "GET", "/site", {"versions": "", "version-id-marker": "null"}),
            ("InvalidTag", "PUT", "/site/o", {}, {"x-amz-tagging": "k" * 129 + "=1"}),
            ("InvalidTag", "PUT", "/site/o", {}, {"x-amz-tagging": "k=%zz"}),
            ("InvalidRequest", "PUT", "/site/o", {}, source),
            ("PreconditionFailed", "PUT", "/site/copy", {}, {**source, "x-amz-copy-source-if-match": '"0"'}),
            ("InvalidRequest", "POST", "/site/o", {"uploads": ""}, {"x-amz-checksum-algorithm": "SUM"}),
            ("InvalidArgument", "PUT", "/site/parts", part, {**source, "x-amz-copy-source-range": "bytes=1-"}),
            ("InvalidRange", "PUT", "/site/parts", part, {**source, "x-amz-copy-source-range": "bytes=1-5"}),
            ("InvalidPart", "POST", "/site/parts", upload, {}, listed.replace(b">1<", b">2<"))):
        expect_refusal(s3.ask(*request), code, str(request))
    expect(s3.ask("GET", "/site/o").body == b"12345", "the object is as it was")
    expect_status(s3.ask("POST", "/site/parts", upload, body=listed), 200, "the upload can still be completed")
    head = s3.ask("GET", "/site/parts", {"partNumber": "1"}, {"x-amz-checksum-mode": "ENABLED"}).headers
    expect(summed.items() <= head.items(), f"a part has its own checksum: {head}")


def hidden_objects(cluster, s3):
    """A file hides an older object with the same key, which must not return when the file is deleted."""
    put(s3, "/hiding")
    put(s3, "/hiding/a", b"older")
    put(s3, "/hiding/a/b")
    expect_status(s3.ask("DELETE", "/hiding/a/b"), 204, "the directory gives up the name")
    cluster.run("store", "-", "/hiding/a", stdin=b"newer")
    answer = s3.ask("GET", "/hiding/a")
    expect(answer.body == b"newer", "the file is the object")
    expect_status(s3.ask("DELETE", "/hiding/a", headers={"if-match": answer.headers["etag"]}), 204, "delete it with a condition")
    expect(cluster.json("ls", "/hiding")["entries"] == [], "both are gone")


def versioned_objects(cluster, s3):
    put(s3, "/history")
    expect(s3.ask("GET", "/history", {"versioning": ""}).texts("Status") == [], "a new bucket has no versioning")
    set_versioning(s3, "history", "Enabled")
    for rule, shown in (("r:/history", ["Enabled"]), ("rw:/history/part", ["Enabled"]), ("rw:/site", [])):
        expect(with_key(cluster, s3, rule).ask("GET", "/history", {"versioning": ""}).texts("Status") == shown, f"versioning for {rule}")
    first = put(s3, "/history/o", b"first")
    put(s3, "/history/kept")
    listed = b'<Delete><Object><Key>o</Key></Object><Object><Key>kept</Key><ETag>"0"</ETag></Object></Delete>'
    answer = s3.ask("POST", "/history", {"delete": ""}, checksum("sha1", listed), listed)
    expect(answer.texts("Code") == ["PreconditionFailed"] and list_keys(s3, "history")[0] == ["kept"], "each deletion has its own result")
    (marker,) = answer.texts("DeleteMarkerVersionId")
    before = versions(s3, "history")
    expect(("o", marker, True, True) in before, "the id of the marker")
    expect_refusal(s3.ask("DELETE", "/history/o", headers={"if-match": '"0"'}), "PreconditionFailed", "a condition on a deleted object")
    expect_status(s3.ask("DELETE", "/history/none", headers={"if-match": '"0"'}), 204, "one on a missing object")
    put(s3, "/history/folder/")
    expect_status(s3.ask("DELETE", "/history/folder/"), 204, "delete a directory")
    expect(versions(s3, "history") == before, "these leave no markers")
    source = "/history/o?versionId="
    expect_refusal(s3.ask("PUT", "/history/o", headers={"x-amz-copy-source": source + marker}), "InvalidRequest", "copy a marker")
    answer = s3.ask("PUT", "/history/o", headers={"x-amz-copy-source": source + first})
    expect((answer.headers["x-amz-copy-source-version-id"], s3.ask("GET", "/history/o").body) == (first, b"first"), "restore a version")


def public_objects(cluster, s3):
    public = {"x-amz-acl": "public-read"}
    expect_refusal(with_key(cluster, s3, "rw:/").ask("PUT", "/open", headers=public), "AccessDenied", "publishing takes the right m")
    put(s3, "/open", **public)
    put(s3, "/open/o")
    for acl, status, grants in (("public-read", 200, ["READ", "FULL_CONTROL"]), ("private", 401, ["FULL_CONTROL"])):
        expect_status(s3.ask("PUT", "/open/o", {"acl": ""}, {"x-amz-acl": acl}), 200, f"make an object {acl}")
        expect_status(s3.send("GET", "/open/o", {}, {}, None), status, "fetch it without credentials")
        expect(s3.ask("GET", "/open/o", {"acl": ""}).texts("Permission") == grants, "its grants")
    cluster.run("store", "-", "/file", stdin=b"1")
    expect({"file", "open", "site"} & set(s3.ask("GET", "/").texts("Name")) == {"open", "site"}, "only directories are buckets")
    for path in ("/open/o", "/open"):
        expect_status(s3.ask("DELETE", path), 204, f"delete {path}")
    expect(not [key for key in cluster.json("key", "list")["keys"] if "public" in key["label"]], "the key of the bucket is revoked")


def cors(_cluster, s3):
    rule = "<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod><MaxAgeSeconds>60</MaxAgeSeconds></CORSRule>"
    for rules in ("", rule.replace("*", "**"), rule.replace("60", "6x"), rule.replace("AllowedMethod", "ID"), rule):
        answer = s3.ask("PUT", "/site", {"cors": ""}, body=f"<CORSConfiguration>{rules}</CORSConfiguration>".encode())
        expect_status(answer, 200 if rules == rule else 400, f"the rules {rules}")
    answer = s3.send("OPTIONS", "/site/o", {}, {"Origin": "http://a", "Access-Control-Request-Method": "GET"}, None)
    expect(answer.headers["access-control-max-age"] == "60", "how long a browser may keep the answer")


def lifecycle(cluster, s3):
    def set_rules(*rules):
        text = "".join(f"<Rule><Status>Enabled</Status><Filter>{selected}</Filter>{action}</Rule>" for selected, action in rules)
        return owner.ask("PUT", "/aging", {"lifecycle": ""}, body=f"<LifecycleConfiguration>{text}</LifecycleConfiguration>".encode())

    owner = with_key(cluster, s3, "rwm:/aging")
    put(s3, "/aging")
    # A pass goes by the order of the keys, so it has seen the others when the last one expires.
    for key, tags in (("a", "x=1"), ("b", "x=1&y=3"), ("c", "z=1"), ("last", "x=1&y=2&z=1")):
        put(s3, "/aging/" + key, **{"x-amz-tagging": tags})
    set_versioning(s3, "aging", "Suspended")
    tags = "<And><Tag><Key>x</Key><Value>1</Value></Tag><Tag><Key>y</Key><Value>2</Value></Tag></And>"
    past = "<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>"
    uploads = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
    markers = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
    for rule in (("", past.replace("T00", "T01")), ("<And><Prefix>a</Prefix><Prefix>b</Prefix></And>", past), (tags, uploads)):
        expect_status(set_rules(rule), 400, f"the rule {rule}")
    expect_status(set_rules((tags, past), ("", past.replace("2020", "2100")), ("", markers)), 200, "rules with dates and tags")
    dates = s3.ask("GET", "/aging", {"lifecycle": ""}).texts("Date")
    expect([date[:10] for date in dates] == ["2020-01-01", "2100-01-01"], f"their dates: {dates}")
    until("the object with both tags, or its marker, stays", lambda: not versions(s3, "aging", prefix="last"))
    expect(list_keys(s3, "aging")[0] == ["a", "b", "c"], "the others stay")
    expect_status(s3.ask("DELETE", "/aging", {"lifecycle": ""}), 204, "remove the rules")


def webdav(_cluster, s3):
    def ask(status, method, path, body=None, **headers):
        return expect_status(s3.send(method, path, {}, {**headers, **password(s3)}, body), status, f"{method} {path} {headers}")

    head = ask(200, "OPTIONS", "/site/").headers
    expect(head["dav"] == "1, 2" and "PROPFIND" in head["allow"], "what clients ask before they mount")
    ask(201, "MKCOL", "/dav")
    ask(201, "PUT", "/dav/f", b"1", **{"If-None-Match": '"0"'})
    ask(200, "HEAD", "/dav/")
    ask(400, "DELETE", "/dav")
    ask(405, "TRACE", "/dav/f")
    ask(405, "POST", "/_/health")
    for method in ("PROPFIND", "PROPPATCH"):
        ask(400, method, "/dav/f", b"<open", Depth="0")
    etag = ask(200, "HEAD", "/dav/f").headers["etag"]
    for status, condition in ((412, f"(Not [{etag}])"), (204, f"([{etag}])"), (412, f"([{etag}])")):
        ask(status, "PUT", "/dav/f", b"2", If=condition)
    token = ask(200, "LOCK", "/dav", LOCK_INFO, Depth="infinity", Timeout="Second-3600").headers["lock-token"]
    ask(200, "LOCK", "/dav/f", If=f"({token})", Timeout="Second-3600")
    # The copy has neither the file nor the lock.
    ask(201, "COPY", "/dav", Destination="/shallow", Depth="0")
    ask(201, "PUT", "/shallow/f", b"1")
    ask(204, "UNLOCK", "/dav", **{"Lock-Token": token})
    ask(409, "UNLOCK", "/dav", **{"Lock-Token": token})
    ask(412, "LOCK", "/dav/f", If=f"({token})")
    ask(409, "LOCK", "/dav/missing/f", LOCK_INFO)


def long_listings(cluster, s3):
    """More entries than a page of a listing has, and more bytes in one partition than a page of the deep check."""
    paths = [f"/many/{number:04}" for number in range(1001)]
    os.mkdir(cluster.file("many"))
    for path in paths:
        with open(cluster.base + path, "wb") as file:
            file.write(os.urandom(2000))
    before = cluster.check_deeply()["files"]
    cluster.run("store", "-r", cluster.file("many"), "/many")
    expect(cluster.check_deeply()["files"] == before + len(paths), "the deep check counts each file")
    ask = connect(s3.address)
    listed = json.loads(ask("GET", "/many/", Accept="application/json", **password(s3))[1])
    expect([entry["path"] for entry in listed["entries"]] == paths, "all entries as JSON")
    listed = xml.etree.ElementTree.fromstring(ask("PROPFIND", "/many/", Depth="1", **password(s3))[1])
    expect([href.text for href in listed.iter("{DAV:}href")] == ["/many/", *paths], "and for WebDAV")


def many_keys(cluster, s3):
    """The gateway keeps the sessions of 64 keys."""
    for number in range(65):
        expect_status(with_key(cluster, s3, "r:/site").ask("GET", "/site/o"), 200, f"key {number}")
    put(s3, "/site/after")


def main(programs):
    with Cluster(programs, 1, flags=("--http-lifecycle-day", "1s", "--log-level", "debug")) as cluster:
        (node,) = cluster.json("dev", "status", "--data", cluster.data)["nodes"]
        made = cluster.json("key", "create", "rwa:/")
        s3 = S3(node["http"], made["s3_access_key_id"], made["s3_secret_access_key"])
        put(s3, "/site")
        put(s3, "/site/o", b"12345")
        for part in (long_listings, signatures, signed_trailers, forms, downloads, own_chunks, refusals, hidden_objects,
                     versioned_objects, public_objects, cors, lifecycle, webdav, many_keys):
            part(cluster, s3)
    print("the options of S3, WebDAV and plain HTTP work")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
