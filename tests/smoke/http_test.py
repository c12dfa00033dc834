#!/usr/bin/env python3
"""S3 and plain HTTP of a cluster of three nodes, beside the command line: both show the same files.

usage: http_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import concurrent.futures
import contextlib
import hashlib
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import sys
import tempfile
import time
import xml.etree.ElementTree
import zlib

from cluster import Cluster, until
from http_server_checks import access_log, graceful_stop, hostile_requests
from s3_client import S3, Connection

AWKWARD = ["a b+c%20&=?#.txt", "ümläut/日本 語", "quote'\"<>&", "x" * 255, "a-b", "a/b", "a0", "a/b c/d", ".hidden", "tab\tnew"]
LARGE = 11 * 1024 * 1024 + 17
PART = 5 * 1024 * 1024
LOCK_INFO = (b'<D:lockinfo xmlns:D="DAV:"><D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype>'
             b'<D:owner>me</D:owner></D:lockinfo>')


def expect(what, wanted):
    if not what:
        raise AssertionError(wanted)


def expect_status(answer, status, wanted):
    expect(answer.status == status, f"{wanted}: {answer.status} {answer.body[:500]}")
    return answer


def expect_refusal(answer, code, wanted):
    expect(answer.status >= 400 and answer.code() == code, f"{wanted}: {answer.status} {answer.body[:500]}")


def list_keys(s3, bucket, page=1000, **query):
    """All keys and common prefixes, page by page."""
    keys, prefixes = [], []
    query = {"list-type": "2", "max-keys": str(page), **query}
    while True:
        answer = expect_status(s3.ask("GET", f"/{bucket}", query), 200, "a listing")
        keys += answer.texts("Key")
        prefixes += answer.texts("Prefix")[1:]
        if answer.texts("IsTruncated") == ["false"]:
            return keys, prefixes
        query["continuation-token"] = answer.texts("NextContinuationToken")[0]


def objects(cluster, s3, other):
    expect_status(s3.ask("PUT", "/photos"), 200, "create a bucket")
    expect_status(s3.ask("PUT", "/photos"), 200, "create it again")
    expect_refusal(s3.ask("PUT", "/photos", headers={"x-amz-acl": "public-read"}), "BucketAlreadyExists", "but not as a public one")
    expect_refusal(s3.ask("PUT", "/missing/x", body=b"1"), "NoSuchBucket", "store without a bucket")
    for key in AWKWARD:
        content = key.encode() * 3
        answer = expect_status(s3.ask("PUT", "/photos/" + key, body=content), 200, f"store {key}")
        expect(answer.headers["etag"] == f'"{hashlib.md5(content).hexdigest()}"', "the ETag is the MD5")
        expect(cluster.run("cat", "/photos/" + key) == content, f"{key} on the command line")
        expect(other.ask("GET", "/photos/" + key).body == content, f"{key} through another node")
    ordered = sorted(AWKWARD, key=str.encode)
    expect(list_keys(s3, "photos")[0] == ordered, "all keys in the order of their bytes")
    expect(list_keys(other, "photos", page=1)[0] == ordered, "the same one by one")
    expect(list_keys(s3, "photos", page=2, delimiter="/", prefix="a") == (["a b+c%20&=?#.txt", "a-b", "a0"], ["a/"]), "a delimiter")
    cluster.run("store", "-", "/photos/a/by-command", stdin=b"12345")
    answer = s3.ask("GET", "/photos/a/by-command", headers={"range": "bytes=1-2"})
    expect((answer.status, answer.body) == (206, b"23"), "a range of a file from the command line")
    for key in AWKWARD[:-1]:
        expect_status(s3.ask("DELETE", "/photos/" + key), 204, f"delete {key}")
    expect_status(s3.ask("DELETE", "/photos/a/by-command"), 204, "delete the last one in a directory")
    listed = [entry["path"] for entry in cluster.json("ls", "/photos")["entries"]]
    expect(listed == ["/photos/" + AWKWARD[-1]], f"directories end with their objects: {listed}")
    expect_refusal(s3.ask("DELETE", "/photos"), "BucketNotEmpty", "delete a bucket with an object")


def replaced_as_a_whole(s3):
    expect_status(s3.ask("PUT", "/photos/o", headers={"x-amz-meta-a": "1", "content-type": "text/x"}, body=b"one"), 200, "store")
    answer = s3.ask("HEAD", "/photos/o")
    expect((answer.headers["x-amz-meta-a"], answer.headers["content-type"]) == ("1", "text/x"), "metadata")
    expect_refusal(s3.ask("PUT", "/photos/o", headers={"if-none-match": "*"}, body=b"two"), "PreconditionFailed", "an existing object")
    expect_refusal(s3.ask("PUT", "/photos/o", headers={"if-match": '"0"'}, body=b"two"), "PreconditionFailed", "another ETag")
    expect_status(s3.ask("PUT", "/photos/o", headers={"if-match": answer.headers["etag"], "x-amz-meta-b": "2"}, body=b"two"), 200, "the ETag")
    expect_refusal(s3.ask("PUT", "/photos/o", headers={"if-none-match": s3.ask("HEAD", "/photos/o").headers["etag"]}, body=b"3"),
                   "PreconditionFailed", "an ETag that must not be there")
    answer = s3.ask("HEAD", "/photos/o")
    expect("x-amz-meta-a" not in answer.headers and answer.headers["x-amz-meta-b"] == "2", "new metadata replace the old ones")
    expect(s3.ask("GET", "/photos/o", headers={"if-none-match": answer.headers["etag"]}).status == 304, "not modified")
    expect_refusal(s3.ask("DELETE", "/photos/o", headers={"if-match": '"0"'}), "PreconditionFailed", "delete another version")
    copied = s3.ask("PUT", "/photos/deep/below/copy", headers={"x-amz-copy-source": "/photos/o"})
    expect(copied.texts("ETag") == [answer.headers["etag"]], "a copy has the same ETag")
    expect(s3.ask("GET", "/photos/deep/below/copy").headers["x-amz-meta-b"] == "2", "and the same metadata")
    expect(not [key for key in list_keys(s3, "photos")[0] if key.endswith("/")], "directories of keys are no keys")


def directory_keys(s3):
    nothing = hashlib.sha256(b"").hexdigest()
    answer = s3.ask("PUT", "/photos/folder/", headers={"x-amz-meta-mode": "1"}, body=iter(()), payload=nothing)
    expect_status(answer, 200, "a directory, with an empty body in chunks")
    expect(s3.ask("HEAD", "/photos/folder/").headers["x-amz-meta-mode"] == "1", "its metadata")
    changed = {"x-amz-copy-source": "/photos/folder/", "x-amz-metadata-directive": "REPLACE", "x-amz-meta-mode": "2"}
    answer = expect_status(s3.ask("PUT", "/photos/folder/", headers=changed), 200, "replace them")
    expect(len(answer.texts("ETag")) == 1, "the result of a copy")
    expect(s3.ask("HEAD", "/photos/folder/").headers["x-amz-meta-mode"] == "2", "the new metadata")
    expect_status(s3.ask("DELETE", "/photos/folder/"), 204, "delete it")


def conditional_uploads(s3):
    """Conditions of uploads in parts, and checksums that describe the object instead of the request."""
    upload = {"uploadId": s3.ask("POST", "/photos/o", {"uploads": ""}).texts("UploadId")[0]}
    source = {"x-amz-copy-source": "/photos/o"}
    part = {"partNumber": "1", **upload}
    answer = s3.ask("PUT", "/photos/o", part, headers={**source, "x-amz-copy-source-if-match": '"0"'})
    expect_refusal(answer, "PreconditionFailed", "copy a part of another version")
    etag = expect_status(s3.ask("PUT", "/photos/o", part, headers=source), 200, "copy a part").texts("ETag")[0]
    body = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>".encode()
    answer = s3.ask("POST", "/photos/o", upload, headers={"if-match": '"0"'}, body=body)
    expect_refusal(answer, "PreconditionFailed", "complete an upload over another version")
    wrong = {"x-amz-checksum-crc32": "AAAAAA=="}
    expect_refusal(s3.ask("POST", "/photos/o", upload, headers=wrong, body=body), "InvalidRequest", "a checksum that cannot be verified")
    known = {"if-match": s3.ask("HEAD", "/photos/o").headers["etag"]}
    first = expect_status(s3.ask("POST", "/photos/o", upload, headers=known, body=body), 200, "complete it")
    again = expect_status(s3.ask("POST", "/photos/o", upload, headers=known, body=body), 200, "and again")
    expect(first.texts("ETag") == again.texts("ETag"), "with the same result")
    expect(s3.ask("GET", "/photos/o").body == b"two", "the object")


def crc32(content):
    return {"x-amz-checksum-crc32": base64.b64encode(zlib.crc32(content).to_bytes(4, "big")).decode()}


def large_objects(cluster, s3, other):
    content = os.urandom(LARGE)
    etags = []
    announced = {"x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT", "x-amz-tagging": "kind=large"}
    upload = s3.ask("POST", "/photos/large", {"uploads": ""}, headers=announced).texts("UploadId")[0]
    for number, at in enumerate(range(0, LARGE, PART), 1):
        query = {"partNumber": str(number), "uploadId": upload}
        part = content[at : at + PART]
        answer = other.ask("PUT", "/photos/large", query, headers=crc32(part), body=part)
        etags.append(expect_status(answer, 200, f"part {number}").headers["etag"])
    expect("large" not in list_keys(s3, "photos")[0], "an unfinished object is not there")
    parts = "".join(f"<Part><PartNumber>{i}</PartNumber><ETag>{etag}</ETag></Part>" for i, etag in enumerate(etags, 1))
    body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
    answer = s3.ask("POST", "/photos/large", {"uploadId": upload}, headers=crc32(b""), body=body)
    expect_refusal(answer, "BadDigest", "the checksum of another object")
    whole = crc32(content)
    answer = expect_status(s3.ask("POST", "/photos/large", {"uploadId": upload}, headers=whole, body=body), 200, "complete")
    expect(answer.texts("ChecksumCRC32") == list(whole.values()), "the checksum of the whole object")
    extents = [extent["length"] for extent in cluster.json("where", "/photos/large")["extents"]]
    chunk = 4 * 1024 * 1024
    expect(extents == 2 * [chunk, PART - chunk] + [LARGE - 2 * PART], f"the chunks of the parts are used again: {extents}")
    expect(answer.texts("ETag")[0].endswith('-3"'), "the ETag of an object in parts")
    expect_status(s3.ask("POST", "/photos/large", {"uploadId": upload}, body=body), 200, "complete it again")
    head = s3.ask("HEAD", "/photos/large", headers={"x-amz-checksum-mode": "ENABLED"}).headers
    expect(whole.items() <= head.items() and head["x-amz-tagging-count"] == "1", "its checksum and tags")
    expect(cluster.run("cat", "/photos/large") == content, "the large object on the command line")
    expect(other.ask("GET", "/photos/large").body == content, "and through another node")
    chunks = [content[:100_000], content[100_000:200_001]]
    expect_refusal(s3.put_in_chunks("/photos/signed", chunks, spoil=True), "SignatureDoesNotMatch", "a wrong chunk")
    # The first chunks are verified on the loop, and the later ones on the pool, in blocks that do not end with them.
    tiny = [content[at:at + 333] for at in range(0, 999_000, 333)]
    for altered in 0, 500, len(tiny) - 1:
        expect_refusal(s3.put_in_chunks("/photos/signed", tiny, altered=altered), "SignatureDoesNotMatch", "an altered chunk")
    expect(s3.ask("HEAD", "/photos/signed").status == 404, "it is not stored")
    expect_status(s3.put_in_chunks("/photos/signed", tiny), 200, "thousands of signed chunks")
    expect_status(s3.put_in_chunks("/photos/signed", chunks), 200, "signed chunks")
    expect(s3.ask("GET", "/photos/signed").body == content[:200_001], "their content")


def completed_twice(s3):
    """An upload is completed with one part, and then with two, while its parts are still there as after a crash."""
    own = {"Authorization": "Basic " + base64.b64encode(f"{s3.key}:{s3.secret}".encode()).decode()}
    ask = connect(s3.address)
    upload = {"uploadId": s3.ask("POST", "/photos/twice", {"uploads": ""}).texts("UploadId")[0]}
    parts = [os.urandom(PART), b"end"]
    listed = []
    for number, part in enumerate(parts, 1):
        etag = s3.ask("PUT", "/photos/twice", {"partNumber": str(number), **upload}, body=part).headers["etag"]
        listed.append(f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
    uploads = "/photos/.vortex-uploads"
    here, kept = f"{uploads}/{upload['uploadId']}", "/photos/kept-parts"
    expect(ask("COPY", here, Destination=kept, **own)[0] == 201, "keep the parts")
    for count in (1, 2):
        body = f"<CompleteMultipartUpload>{''.join(listed[:count])}</CompleteMultipartUpload>".encode()
        expect_status(s3.ask("POST", "/photos/twice", upload, body=body), 200, f"complete with {count} parts")
        expect(s3.ask("GET", "/photos/twice").body == b"".join(parts[:count]), f"the object has {count} parts")
        if count == 1:
            expect(ask("MKCOL", uploads, **own)[0] == 201, "the directory of uploads was removed")
            expect(ask("MOVE", kept, Destination=here, **own)[0] == 201, "put the parts back")
    expect_status(s3.ask("DELETE", "/photos/twice"), 204, "delete it")


def borrowing_parts(cluster, s3):
    """A part cannot be moved until it has references of its own, which it needs for a policy."""
    upload = {"uploadId": s3.ask("POST", "/photos/open", {"uploads": ""}).texts("UploadId")[0]}
    content, parts = os.urandom(PART), "/photos/.vortex-uploads/" + upload["uploadId"]
    expect_status(s3.ask("PUT", "/photos/open", {"partNumber": "1", **upload}, body=content), 200, "a part")
    refused = cluster.start("mv", parts + "/part-00001", "/moved-part")
    expect(b"copy it instead" in refused.communicate()[1], "the refusal to move a part")
    expect(b"1 file " in cluster.run("policy", "apply", parts), "the policy is applied to the part")
    cluster.run("mv", parts + "/part-00001", "/moved-part")
    expect_status(s3.ask("DELETE", "/photos/open", upload), 204, "abort the upload")
    expect(cluster.run("cat", "/moved-part") == content, "the content of the moved part")


def guesses_at_all_threads(s3):
    def guess(number):
        connection = http.client.HTTPConnection(s3.address, source_address=("127.0.0.9", 0))
        with contextlib.closing(connection):
            connection.request("GET", "/photos/", headers={"Authorization": "Basic " + base64.b64encode(b"unknown:%d" % number).decode()})
            return connection.getresponse().status

    # Each thread by itself would check 32.
    expect(any(guess(number) == 503 for number in range(48)), "the threads count wrong passwords together")


def listed_uploads(s3):
    def listed(**query):
        uploads, prefixes = [], []
        while True:
            answer = s3.ask("GET", "/photos", {"uploads": "", "prefix": "up/", **query})
            uploads += zip(answer.texts("Key"), answer.texts("UploadId"))
            prefixes += answer.texts("Prefix")[1:]
            if answer.texts("IsTruncated") == ["false"]:
                return uploads, prefixes
            query["key-marker"], query["upload-id-marker"] = answer.texts("NextKeyMarker")[0], answer.texts("NextUploadIdMarker")[0]

    keys = ["up/z", "up/b/2", "up/a", "up/b-", "up/b/1", "up/a", "up/a"]
    uploads = sorted((key, s3.ask("POST", "/photos/" + key, {"uploads": ""}).texts("UploadId")[0]) for key in keys)
    for page in ({}, {"max-uploads": "1"}):
        expect(listed(**page) == (uploads, []), f"uploads in the order of their keys: {listed(**page)}")
        expect(listed(delimiter="/", **page) == ([one for one in uploads if "b/" not in one[0]], ["up/b/"]), "with a delimiter")
    for key, upload in uploads:
        expect_status(s3.ask("DELETE", "/photos/" + key, {"uploadId": upload}), 204, "abort an upload")


def tags_and_cors(s3, other):
    """Tags and CORS rules, through two nodes."""
    tagging = b"<Tagging><TagSet><Tag><Key>a b</Key><Value>&amp;</Value></Tag></TagSet></Tagging>"
    for path, missing in (("/photos/o", None), ("/photos", "NoSuchTagSet")):
        expect_status(s3.ask("PUT", path, {"tagging": ""}, body=tagging), 200, f"tag {path}")
        answer = other.ask("GET", path, {"tagging": ""})
        expect((answer.texts("Key"), answer.texts("Value")) == (["a b"], ["&"]), f"the tags of {path}")
        expect_status(s3.ask("DELETE", path, {"tagging": ""}), 204, "remove them")
        answer = other.ask("GET", path, {"tagging": ""})
        expect(answer.texts("Tag") == [] if missing is None else answer.code() == missing, "no tags are left")
    expect_refusal(s3.ask("PUT", "/photos/x", headers={"x-amz-tagging": "a=1&a=2"}, body=b"1"), "InvalidTag", "a tag twice")
    rules = b"""<CORSConfiguration><CORSRule><AllowedOrigin>https://*.example.org</AllowedOrigin><AllowedMethod>PUT</AllowedMethod>
                <AllowedHeader>content-*</AllowedHeader></CORSRule></CORSConfiguration>"""
    expect_refusal(s3.ask("PUT", "/photos", {"cors": ""}, body=rules.replace(b"PUT", b"PATCH")), "InvalidRequest", "an unknown method")
    expect_status(s3.ask("PUT", "/photos", {"cors": ""}, body=rules), 200, "set CORS rules")
    answer = other.ask("GET", "/photos", {"cors": ""})
    expect(answer.texts("AllowedMethod") == ["PUT"], "the rules")
    expect(answer.headers["content-security-policy"] == "sandbox", "a browser runs no scripts in them")
    asked = {"Origin": "https://a.example.org", "Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "Content-Type"}
    for changed, status in (({}, 200), ({"Origin": "https://example.com"}, 403), ({"Access-Control-Request-Method": "GET"}, 403),
                            ({"Access-Control-Request-Headers": "x-other"}, 403)):
        answer = other.send("OPTIONS", "/photos/new", {}, {**asked, **changed}, None)
        expect_status(answer, status, f"a preflight request with {changed}")
        expect(("access-control-allow-origin" in answer.headers) == (status == 200), "its answer")


def no_other_grants(s3):
    """Access control lists have no grants, and clients are told so."""
    expect_refusal(s3.ask("PUT", "/photos", {"acl": ""}, headers={"x-amz-grant-read": "id=ada"}), "NotImplemented", "a grant")
    expect_refusal(s3.ask("PUT", "/open", headers={"x-amz-acl": "log-delivery-write"}), "NotImplemented", "a bucket for logs")
    expect_status(s3.ask("PUT", "/photos", {"acl": ""}, headers={"x-amz-acl": "private"}), 200, "the default list")
    expect(s3.send("GET", "/photos/o", {}, {}, None).status == 401, "an object without credentials")


def copies(s3):
    source = {"x-amz-copy-source": "/photos/o"}
    expect_refusal(s3.ask("PUT", "/photos/o2", headers={**source, "if-match": '"0"'}), "NoSuchKey", "copy onto a certain object")
    expect_status(s3.ask("PUT", "/photos/o2", headers={**source, "if-none-match": "*"}), 200, "copy to a new name")
    expect_refusal(s3.ask("PUT", "/photos/o2", headers={**source, "if-none-match": "*"}), "PreconditionFailed", "and again")
    target = s3.presigned("PUT", "/photos/o3", query={"x-amz-copy-source": "photos/o", "x-amz-meta-by": "url"})
    s3.connection.request("PUT", target)
    expect(s3.connection.getresponse().read().count(b"ETag") == 2, "copy with a presigned URL")
    copied = s3.ask("GET", "/photos/o3")
    expect((copied.body, "x-amz-meta-by" in copied.headers) == (b"two", False), "its content and metadata")
    in_host = s3.ask("GET", "/o3", headers={"host": "photos.s3.test"})
    expect(in_host.body == b"two", "the bucket as a host name")


def unknown_virtual_host(s3):
    """Outside the domain, the key of an object looks like the name of a bucket."""
    configuration = b"<CreateBucketConfiguration><LocationConstraint>x</LocationConstraint></CreateBucketConfiguration>"
    expect_status(s3.ask("PUT", "/unused", body=configuration), 200, "a bucket with a configuration")
    for method, path, query, headers, body in (
            ("PUT", "/backup.tar.gz", {}, {}, b"data"), ("PUT", "/backup.tar.gz", {}, {}, bytes(70_000)),
            ("PUT", "/backup.tar.gz", {"x-id": "PutObject"}, {}, b""), ("POST", "/backup.tar.gz", {"uploads": ""}, {}, b""),
            ("PUT", "/backup.tar.gz", {}, {"x-amz-copy-source": "photos/o"}, b""), ("PUT", "/unused", {}, {}, b"<a/>"),
            ("DELETE", "/unused", {"x-id": "DeleteObject"}, {}, b""), ("GET", "/", {"list-type": "2"}, {}, b"")):
        answer = s3.ask(method, path, query, {"host": "photos.other.test", **headers}, body)
        expect(answer.status == 400 and b"--http-domain" in answer.body, f"{method} {path} {query} is refused: {answer.body}")
    expect_status(s3.ask("HEAD", "/backup.tar.gz"), 404, "no bucket was created")
    expect_status(s3.ask("DELETE", "/unused"), 204, "nor was one deleted")


def refusals(cluster, s3):
    expect_refusal(s3.ask("PUT", "/photos/x", body=b"1", payload=hashlib.sha256(b"2").hexdigest()), "XAmzContentSHA256Mismatch", "another body")
    expect(s3.ask("HEAD", "/photos/x").status == 404, "it is not stored")
    expect_refusal(s3.ask("GET", "/photos", now="20200101T000000Z"), "RequestTimeTooSkewed", "an old request")
    expect_refusal(S3(s3.address, s3.key, "wrong").ask("GET", "/photos"), "SignatureDoesNotMatch", "a wrong secret")
    expect_refusal(S3(s3.address, "0" * 32, "wrong").ask("GET", "/photos"), "InvalidAccessKeyId", "an unknown key")
    expect_refusal(s3.ask("PUT", "/photos/o", {"restore": ""}, body=b"<RestoreRequest/>"), "NotImplemented", "an unknown operation")
    expect(s3.ask("GET", "/photos/o").body == b"two", "which does not store an object")
    expect(s3.ask("GET", "/photos/o", {"tagging": ""}).texts("TagSet") == [""], "the object has no tags")
    expect_refusal(s3.ask("GET", "/photos", {"policy": ""}), "NoSuchBucketPolicy", "buckets have no policy")
    made = cluster.json("key", "create", "r:/photos")
    reader = S3(s3.address, made["s3_access_key_id"], made["s3_secret_access_key"])
    expect(cluster.json("key", "show", made["id"])["s3_secret_access_key"] == reader.secret, "the secret is shown again")
    expect(reader.ask("GET", "/photos/o").body == b"two", "a key that may read")
    expect(reader.ask("GET", "/").texts("Name") == ["photos"], "sees its bucket")
    expect_refusal(reader.ask("PUT", "/photos/x", body=b"1"), "AccessDenied", "and may not write")


def paused_request(s3, own):
    """The end of a body arrives in pieces that the parser cannot use."""
    host, port = s3.address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=300) as connection:
        lines = ["PROPFIND /photos HTTP/1.1", "Host: h", "Depth: 0", "Transfer-Encoding: chunked"]
        lines += [f"{name}: {value}" for name, value in own.items()]
        connection.sendall("\r\n".join([*lines, "", "0", ""]).encode())
        for piece in (b"\r", b"\n"):
            time.sleep(0.3)
            connection.sendall(piece)
        expect(connection.recv(100).startswith(b"HTTP/1.1 207 "), "a body that ends in pieces")


def refused_move(cluster, s3, ask, own):
    """A key that may only read the source cannot move it, and must not remove the destination in the attempt."""
    made = cluster.json("key", "create", "r:/photos", "rw:/photos/kept")
    reader = {"Authorization": "Basic " + base64.b64encode(f"{made['id']}:{made['s3_secret_access_key']}".encode()).decode()}
    expect(ask("MKCOL", "/photos/kept", **own)[0] == 201 and ask("PUT", "/photos/kept/f", b"1", **own)[0] == 201, "a directory")
    there = f"http://{s3.address}/photos/kept"
    expect(ask("MOVE", "/photos/new/", Destination=there, **reader)[0] == 403, "a move without the right to it")
    expect(ask("GET", "/photos/kept/f", **own)[1] == b"1", "keeps the destination")
    expect(ask("COPY", "/photos/new/", Destination=there, Overwrite="F", **own)[0] == 412, "a copy that must not overwrite")
    expect(ask("GET", "/photos/kept/f", **own)[1] == b"1", "does not")
    expect(ask("COPY", "/photos/new/", Destination=there, **own)[0] == 204, "a copy that may overwrite")
    expect(ask("GET", "/photos/kept/f", **own)[1] == b"123", "does")
    listed = [entry["path"] for entry in cluster.json("ls", "/photos")["entries"]]
    expect(not [path for path in listed if ".vortex-copy" in path], f"no temporary names are left: {listed}")
    expect(ask("DELETE", "/photos/kept/", **own)[0] == 204, "delete it")


def refused_changes(s3, ask, own):
    """Requests that must not replace or remove a file, since their clients do not expect that."""
    expect(ask("MKCOL", "/photos/c", **own)[0] == 201 and ask("PUT", "/photos/c/f", b"123", **own)[0] == 201, "a file")
    expect(ask("PUT", "/photos/c/f", b"45", **{"Content-Range": "bytes 3-4/5"}, **own)[0] == 400, "a resumed upload")
    for headers in ({"content-range": "bytes 3-4/5"}, {"x-amz-write-offset-bytes": "3"}, {"x-amz-rename-source": "/photos/o"}):
        expect_refusal(s3.ask("PUT", "/photos/c/f", headers=headers, body=b"45"), "NotImplemented", str(headers))
    for condition in ({"If-Unmodified-Since": "Sat, 01 Jan 2000 00:00:00 GMT"}, {"If-Match": '"other"'}):
        for method, path in (("PUT", "f"), ("DELETE", "f"), ("DELETE", ""), ("MOVE", "f"), ("COPY", "f")):
            status = ask(method, "/photos/c/" + path, Destination="/photos/c/g", **condition, **own)[0]
            expect(status == 412, f"{method} {path} with {condition}: {status}")
    _, body, response = ask("GET", "/photos/c/f", **own)
    expect(body == b"123", "the file is as it was")
    expect(ask("PUT", "/photos/c/f", b"4", **{"If-Unmodified-Since": response.headers["Last-Modified"]}, **own)[0] == 204, "its own time")
    expect(ask("DELETE", "/photos/c/", **own)[0] == 204, "remove it")


def files_of_mounts(cluster, s3, ask, own):
    """Symbolic links and access control lists, which HTTP cannot create."""
    cluster.run("mkdir", "-p", "/photos/m/tree", "/photos/m/secret")
    cluster.run("store", "-", "/photos/m/secret/f", stdin=b"secret")
    links = {"out": "../secret", "file": "../secret/f", "loop": ".", "nowhere": "missing"}
    for name, target in links.items():
        cluster.run("ln", "-s", target, "/photos/m/tree/" + name)
    expect(ask("COPY", "/photos/m/tree/", Destination="/photos/m/copy", **own)[0] == 201, "copy a directory with links")
    copied = [entry["type"] for entry in cluster.json("ls", "/photos/m/copy")["entries"]]
    expect(copied == ["symlink"] * len(links), f"they are not followed: {copied}")
    expect(ask("COPY", "/photos/m/tree/out", Destination="/photos/m/secret/in", **own)[0] == 403, "a copy into itself")
    expect(ask("DELETE", "/photos/m/tree/out/", **own)[0] == 400, "a link is no directory")
    expect(ask("MOVE", "/photos/m/tree/file", Destination="/photos/m/secret/f", **own)[0] == 403, "a link onto its file")
    expect(ask("MOVE", "/photos/m/tree/nowhere", Destination="/photos/m/moved", **own)[0] == 201, "a link without a file")
    expect(ask("GET", "/photos/m/secret/f", **own)[1] == b"secret", "the file is as it was")
    for name in ("system.posix_acl_access", "user.old"):
        cluster.run("xattr", "set", "/photos/m/secret/f", name, "1")
    expect(ask("PUT", "/photos/m/secret/f", b"1", **own)[0] == 204, "replace the file")
    expect_status(s3.ask("PUT", "/photos/m/secret/f", body=b"2"), 200, "replace the object")
    names = cluster.run("xattr", "list", "/photos/m/secret/f")
    expect(b"system.posix_acl_access" in names and b"user.old" not in names, f"its access control list stays: {names}")
    expect(ask("DELETE", "/photos/m/", **own)[0] == 204, "remove them")


def locks(cluster, ask, elsewhere, own):
    """A lock holds at all nodes, for the file and its directory, and not for a copy."""
    info = LOCK_INFO
    status, body, response = ask("LOCK", "/photos/locked", info, Timeout="Second-300", **own)
    token = response.headers["Lock-Token"]
    expect(status == 201 and b"Second-" in body and token, f"lock a new file: {status} {body}")
    expect(elsewhere("LOCK", "/photos/locked", info, **own)[0] == 423, "it cannot be locked twice")
    expect(elsewhere("PUT", "/photos/locked", b"1", **own)[0] == 423, "others cannot store it")
    expect(elsewhere("DELETE", "/photos/locked", **own)[0] == 423, "nor remove it")
    cluster.run("ln", "-s", "locked", "/photos/symbolic")
    cluster.run("ln", "/photos/locked", "/photos/hard")
    for name in ("/photos//locked", "/photos/./locked", "/photos/symbolic", "/photos/hard"):
        expect(elsewhere("PUT", name, b"1", **own)[0] == 423, f"{name} is the same file")
        expect(elsewhere("LOCK", name, info, **own)[0] == 423, f"which cannot be locked as {name}")
    for name in ("/photos/symbolic", "/photos/hard"):
        cluster.run("rm", name)
    expect(elsewhere("PUT", "/photos/locked", b"12", If=f"({token})", **own)[0] == 204, "the owner can")
    expect(elsewhere("PUT", "/photos/locked", b"1", **own)[0] == 423, "the new content is locked, too")
    expect(elsewhere("LOCK", "/photos/locked", If=f"({token})", **own)[0] == 200, "renew the lock")
    expect(ask("DELETE", "/photos/locked", If="(<opaquelocktoken:0>)", **own)[0] == 412, "a condition that does not hold")
    change = b"""<D:propertyupdate xmlns:D="DAV:" xmlns:x="urn:x"><D:set><D:prop><x:colour><x:deep a="1"/>red</x:colour></D:prop></D:set></D:propertyupdate>"""
    expect(ask("PROPPATCH", "/photos/locked", change, **own)[0] == 423, "its properties are locked")
    expect(b" 200 " in ask("PROPPATCH", "/photos/locked", change, If=f"({token})", **own)[1], "set a property")
    expect(elsewhere("UNLOCK", "/photos/locked", **{"Lock-Token": token}, **own)[0] == 204, "unlock")
    expect(ask("PUT", "/photos/locked", b"123", **own)[0] == 204, "it can be stored again")
    wanted = b'<propfind xmlns="DAV:"><prop><colour xmlns="urn:x"/></prop></propfind>'
    found = xml.etree.ElementTree.fromstring(ask("PROPFIND", "/photos/locked", wanted, Depth="0", **own)[1])
    (colour,) = found.iter("{urn:x}colour")
    expect(colour[0].tag == "{urn:x}deep" and colour[0].tail == "red", "the property stays with the file")
    expect(ask("DELETE", "/photos/locked", **own)[0] == 204, "remove it")


def locked_directory(cluster, ask, elsewhere, own):
    """A lock of a directory holds for keys that may not even see the directory."""
    expect(ask("MKCOL", "/photos/d", **own)[0] == 201 and ask("MKCOL", "/photos/d/part", **own)[0] == 201, "directories")
    made = cluster.json("key", "create", "rw:/photos/d/part")
    limited = {"Authorization": "Basic " + base64.b64encode(f"{made['id']}:{made['s3_secret_access_key']}".encode()).decode()}
    expect(elsewhere("PUT", "/photos/d/part/f", b"1", **limited)[0] == 201, "a key for a part of the directory")
    status, _, response = ask("LOCK", "/photos/d", LOCK_INFO, Depth="infinity", **own)
    expect(status == 200, f"lock the directory: {status}")
    expect(elsewhere("PUT", "/photos/d/part/f", b"2", **limited)[0] == 423, "the key cannot change files there")
    expect(elsewhere("PUT", "/photos/d/part/new", b"2", **limited)[0] == 423, "nor create them")
    expect(elsewhere("PUT", "/photos/x", b"2", **limited)[0] == 403, "where it has no rights, it does not learn about locks")
    expect(ask("UNLOCK", "/photos/d", **{"Lock-Token": response.headers["Lock-Token"]}, **own)[0] == 204, "unlock")
    expect(elsewhere("PUT", "/photos/d/part/f", b"2", **limited)[0] == 204, "then it can")
    expect(ask("DELETE", "/photos/d/", **own)[0] == 204, "remove it")


def simultaneous_locks(ask, elsewhere, own):
    """Of a directory and a file in it, at two nodes: both cannot be locked."""
    expect(ask("MKCOL", "/photos/both", **own)[0] == 201 and ask("PUT", "/photos/both/f", b"1", **own)[0] == 201, "a file")
    with concurrent.futures.ThreadPoolExecutor(2) as clients:
        for _ in range(20):
            attempts = [clients.submit(ask, "LOCK", "/photos/both", LOCK_INFO, Depth="infinity", **own),
                        clients.submit(elsewhere, "LOCK", "/photos/both/f", LOCK_INFO, **own)]
            answers = [attempt.result() for attempt in attempts]
            locked = [response.headers["Lock-Token"] for status, _, response in answers if status == 200]
            expect(len(locked) <= 1, "both are locked")
            expect(all(status in (200, 423) for status, _, _ in answers), f"{[answer[0] for answer in answers]}")
            for token in locked:
                expect(ask("UNLOCK", "/photos/both/f", **{"Lock-Token": token}, **own)[0] == 204, "unlock")
    expect(ask("DELETE", "/photos/both/", **own)[0] == 204, "remove them")


def webdav(cluster, s3, ask, own):
    expect(ask("PUT", "/photos/new/f", b"1", **own)[0] == 409, "store without a directory")
    expect(ask("MKCOL", "/photos/new", **own)[0] == 201 and ask("MKCOL", "/photos/new", **own)[0] == 405, "a directory")
    expect(ask("PUT", "/photos/new/f", b"123", **own)[0] == 201, "store in it")
    refused_move(cluster, s3, ask, own)
    paused_request(s3, own)
    there = f"http://{s3.address}/photos/moved%20here"
    expect(ask("COPY", "/photos/new/", Destination=there, **own)[0] == 201, "copy a directory")
    expect(ask("MOVE", "/photos/new/", Destination=there, Overwrite="F", **own)[0] == 412, "do not overwrite")
    expect(ask("MOVE", "/photos/new/", Destination=there, **own)[0] == 204, "overwrite")
    wanted = b'<propfind xmlns="DAV:"><prop><getcontentlength/><x:other xmlns:x="urn:x"/></prop></propfind>'
    status, body, _ = ask("PROPFIND", "/photos/moved%20here/", wanted, Depth="1", **own)
    answers = xml.etree.ElementTree.fromstring(body).findall("{DAV:}response")
    expect(status == 207 and [answer.find("{DAV:}href").text for answer in answers] ==
           ["/photos/moved%20here/", "/photos/moved%20here/f"], f"properties: {body}")
    expect([e.text for e in answers[1].iter("{DAV:}getcontentlength")] == ["3"] and list(answers[1].iter("{urn:x}other")), "their values")
    expect(ask("DELETE", "/photos/moved%20here/", **own)[0] == 204, "delete a directory")
    expect(ask("DELETE", "/", **own)[0] == 405, "do not delete everything")


def encrypted(programs, folder):
    """The certificate is read again after a signal, and connections are accepted before and after it. A broken key is not used."""
    certificate = os.path.join(os.path.dirname(os.path.abspath(__file__)), "localhost.pem")
    key = shutil.copyfile(certificate, folder + "/key")
    flags = ("--http-cert", certificate, "--http-key", key)
    with Cluster(programs, 1, flags=flags) as cluster:
        (node,) = cluster.json("dev", "status", "--data", cluster.data)["nodes"]
        trust = ssl.create_default_context(cafile=certificate)
        trust.set_alpn_protocols(["h2", "http/1.1"])
        for broken in (False, True, False):
            connection = http.client.HTTPSConnection(node["http"], context=trust, timeout=300)
            connection.request("GET", "/_/metrics")
            expect(connection.sock.selected_alpn_protocol() == "http/1.1", "the protocol for a browser")
            expect(b"vortex_node_info" in connection.getresponse().read(), "HTTPS")
            if broken:
                os.truncate(key, 0)
            os.kill(node["pid"], signal.SIGHUP)
            until("the log does not name the file", lambda: not broken or f"cannot use the key in {key}" in cluster.end_of_log("node-1.log", 1000))


def connect(address):
    connection = Connection(address)

    def ask(method, target, body=None, **headers):
        connection.request(method, target, body=body, headers=headers)
        response = connection.getresponse()
        return response.status, response.read(), response

    return ask


def plain_http(cluster, s3, other):
    ask = connect(s3.address)
    expect(ask("GET", s3.presigned("GET", "/photos/o"))[:2] == (200, b"two"), "a presigned URL")
    expect(ask("GET", s3.presigned("GET", "/photos/o", now="20200101T000000Z"))[0] == 403, "an expired one")
    expect(ask("GET", "/photos/o")[0] == 401, "credentials are needed")
    own = {"Authorization": "Basic " + base64.b64encode(f"{s3.key}:{s3.secret}".encode()).decode()}
    expect(ask("PUT", "/photos/p.txt", b"plain", **own)[0] == 201, "store")
    status, body, response = ask("GET", "/photos/p.txt", **own)
    expect((status, body, response.headers["Content-Type"]) == (200, b"plain", "text/plain"), "fetch")
    expect(response.headers["Content-Security-Policy"] == "sandbox", "a stored page cannot use its reader's credentials")
    status, body, _ = ask("GET", "/photos/", Accept="application/json", **own)
    expect("/photos/p.txt" in [entry["path"] for entry in json.loads(body)["entries"]], "a directory as JSON")
    expect(b'href="./p.txt"' in ask("GET", "/photos/", **own)[1], "a directory as a page")
    expect(ask("DELETE", "/photos/p.txt", **own)[0] == 204 and ask("GET", "/photos/p.txt", **own)[0] == 404, "delete")
    status, _, response = ask("GET", "//photos", **own)
    expect((status, response.headers["Location"]) == (301, "/photos/"), "a redirect to the same host")
    webdav(cluster, s3, ask, own)
    refused_changes(s3, ask, own)
    files_of_mounts(cluster, s3, ask, own)
    locks(cluster, ask, connect(other.address), own)
    locked_directory(cluster, ask, connect(other.address), own)
    simultaneous_locks(ask, connect(other.address), own)
    expect(ask("GET", "/_/health")[0] == 200 and b"vortex_node_info" in ask("GET", "/_/metrics")[1], "node pages")
    detail = b"vortex_records_commands_total"
    expect(detail in ask("GET", "/_/metrics", **own)[1], "all metrics for a key that may read everything")
    expect(detail not in ask("GET", "/_/metrics")[1], "metrics that depend on files need credentials")
    expect(ask("GET", "/%zz")[0] == 400, "a malformed request")


def cluster_with_log(programs, log):
    cluster = Cluster(programs, 3, flags=("--http-domain", "s3.test", "--http-access-log", log, "--http-threads", "3"))
    # s3.env must be right even in a shell in which a server has been tried.
    cluster.environment |= {"VORTEX_ROOT_ACCESS_KEY": "of-a-server", "VORTEX_ROOT_SECRET_KEY": "secret-of-a-server"}
    return cluster


def main(programs):
    with tempfile.TemporaryDirectory() as logs, cluster_with_log(programs, logs + "/access") as cluster:
        nodes = cluster.json("dev", "status", "--data", cluster.data)["nodes"]
        with open(os.path.join(cluster.data, "s3.env"), encoding="utf-8") as file:
            settings = dict(line[len("export ") :].strip().split("=", 1) for line in file)
        key, secret = settings["AWS_ACCESS_KEY_ID"], settings["AWS_SECRET_ACCESS_KEY"]
        expect(settings["AWS_ENDPOINT_URL"] == "http://" + nodes[0]["http"], "the address of the first node")
        s3, other = (S3(node["http"], key, secret) for node in nodes[:2])
        objects(cluster, s3, other)
        replaced_as_a_whole(s3)
        directory_keys(s3)
        unknown_virtual_host(s3)
        conditional_uploads(s3)
        large_objects(cluster, s3, other)
        completed_twice(s3)
        borrowing_parts(cluster, s3)
        guesses_at_all_threads(s3)
        listed_uploads(s3)
        copies(s3)
        tags_and_cors(s3, other)
        no_other_grants(s3)
        refusals(cluster, s3)
        plain_http(cluster, s3, other)
        hostile_requests(cluster, s3)
        access_log(logs + "/access", s3, nodes[0]["pid"])
        for key in list_keys(s3, "photos")[0]:
            s3.ask("DELETE", "/photos/" + key)
        expect_status(s3.ask("DELETE", "/photos"), 204, "delete an empty bucket")
        graceful_stop(s3, nodes[0]["pid"])
    with tempfile.TemporaryDirectory() as folder:
        encrypted(programs, folder)
    print("S3 and plain HTTP work")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
