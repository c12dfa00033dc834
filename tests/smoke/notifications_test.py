#!/usr/bin/env python3
"""S3 event notifications to webhooks, and the stream that `mc watch` reads.

usage: notifications_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import http.server
import json
import os
import sys
import threading
import urllib.parse

from cluster import Cluster, until
from http_test import expect, expect_refusal, expect_status
from other_store_test import fails, s3_of
from s3_client import Connection
from s3_test import form, put, set_versioning, upload_in_parts

SETTING = {"notification": ""}


def event_in(record, decode=urllib.parse.unquote_plus):
    found = record["s3"]["object"]
    return record["eventName"].split(":")[2], decode(found["key"]), found.get("versionId")


class Receiver(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.status, self.events, self.expected = 200, {}, set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def expect(self, *events):
        """Waits for these. No others may have come."""
        self.expected.update(events)
        until(f"no event for some of {events}", lambda: self.expected <= set(self.events) or set(self.events) - self.expected)
        expect(self.expected == set(self.events), f"unexpected events: {set(self.events) - self.expected}")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        [record] = json.loads(self.rfile.read(int(self.headers["content-length"])))["Records"]
        status = self.server.status if (self.path, self.headers["authorization"]) == ("/hidden", "Bearer hidden-token") else 403
        if status == 200:
            self.server.events[event_in(record)] = {**record["s3"]["object"], "bucket": record["s3"]["bucket"]["name"]}
        self.wfile.write(b"HTTP/1.0 %d -\r\nContent-Length: 0\r\n\r\n" % status)


def subscribe(s3, name, event="ObjectRemoved", bucket="/photos"):
    return s3.ask("PUT", bucket, SETTING, body=(
        f"<NotificationConfiguration><QueueConfiguration><Queue>arn:vortex:sqs::{name}:webhook</Queue><Event>s3:{event}:*</Event>"
        "<Event>s3:ObjectCreated:*</Event><Filter><S3Key><FilterRule><Name>Prefix</Name><Value>in/</Value></FilterRule></S3Key></Filter>"
        "</QueueConfiguration></NotificationConfiguration>").encode())


def configuration(cluster, s3, receiver):
    url = f"http://127.0.0.1:{receiver.server_port}/hidden"
    fails(cluster, "invalid URL", "webhook", "set", "app", "ftp://host/")
    manager = cluster.json("key", "create", "rwm:/")["key"]
    expect(fails(cluster, "vortex", "--key", manager, "webhook", "set", "app", url) == 6, "only administrators name addresses")
    cluster.run("webhook", "set", "app", url, "--token-file", "-", stdin=b"hidden-token\n")
    cluster.run("webhook", "set", "theirs", url, "--tenant", "acme")
    put(s3, "/photos/in/before")
    for refused in (subscribe(s3, "unknown"), subscribe(s3, "theirs"), subscribe(s3, "app", "ObjectAccessed")):
        expect_refusal(refused, "InvalidArgument", "an impossible rule")
    for rule in ("rw:/photos", "wm:/photos"):
        expect_refusal(subscribe(s3_of(cluster, rule), "app"), "AccessDenied", rule)
    expect_status(subscribe(s3_of(cluster, "rwm:/photos"), "app"), 200, "subscribe")
    expect(s3.ask("GET", "/photos", SETTING).texts("Value") == ["in/"], "the rule is read back")
    expect_refusal(s3_of(cluster, "rwm:/other").ask("GET", "/photos", SETTING), "AccessDenied", "the rules of another bucket")
    for words in (("webhook", "list"), ("ledger", "show")):
        shown = cluster.run("--json", *words)
        expect(b"/photos" in shown and b"http://127.0.0.1" in shown and b"hidden" not in shown, f"{words}: {shown}")
    fails(cluster, "/photos uses the webhook", "webhook", "remove", "app")


def objects_and_files(cluster, s3, receiver):
    put(s3, "/photos/elsewhere")
    for key in ("in/a b+ü", "in//" + "x" * 300):
        etag = s3.ask("PUT", "/photos/" + key, body=b"moon").headers["etag"].strip('"')
        s3.ask("DELETE", "/photos/" + key)
        receiver.expect(("Put", key, None), ("Delete", key, None))
        expect({"eTag": etag, "size": 4}.items() <= receiver.events["Put", key, None].items(), "the event describes the object")
    upload, listed = upload_in_parts(s3, "/photos/in/parts", {1: (b"part", {})})
    s3.ask("POST", "/photos/in/parts", upload, body=listed)
    cluster.run("mkdir", "-p", "/other/tree/below")
    cluster.run("store", "-", "/other/tree/below/file", stdin=b"sun")
    cluster.run("mv", "/other/tree", "/photos/in/one")
    receiver.expect(("CompleteMultipartUpload", "in/parts", None), ("Put", "in/one/below/file", None))
    cluster.run("mv", "/photos/in/one", "/photos/in/two")
    receiver.expect(("Delete", "in/one/", None), ("Delete", "in/one/below/file", None), ("Put", "in/two/below/file", None))
    s3.ask("PUT", "/photos/in/copy", headers={"x-amz-copy-source": "/photos/in/parts"})
    form(s3, {"key": "in/form"}, b"moon", [{"bucket": "photos"}, {"key": "in/form"}], bucket="photos")
    receiver.expect(("Copy", "in/copy", None), ("Post", "in/form", None))
    expect(receiver.events["Post", "in/form", None]["eTag"] == etag, "the ETag of a form")
    cluster.run("store", "-", "/photos/in/copy", stdin=b"no copy any more")
    receiver.expect(("Put", "in/copy", None))


def versions(s3, receiver):
    set_versioning(s3, "photos", "Enabled")
    first, second = put(s3, "/photos/in/v", b"1"), put(s3, "/photos/in/v", b"2")
    marker = s3.ask("DELETE", "/photos/in/v").headers["x-amz-version-id"]
    receiver.expect(("Put", "in/v", first), ("Put", "in/v", second), ("DeleteMarkerCreated", "in/v", marker))
    for version in (marker, second, first):
        s3.ask("DELETE", "/photos/in/v", {"versionId": version})
        receiver.expect(("Delete", "in/v", version))


def watching(cluster, s3):
    def listen(client, kind="Created"):
        connection = Connection(client.address)
        connection.request("GET", client.presigned("GET", "/photos", query={"events": f"s3:Object{kind}:*", "prefix": "w/", "suffix": ".jpg"}))
        return connection.getresponse()

    put(s3, "/photos/w/before.jpg")
    expect(listen(s3_of(cluster, "w:/photos")).status == 403, "watching needs the right to read")
    streams = [listen(s3), listen(s3_of(cluster, "r:/photos/w"))]
    *_, version = [put(s3, "/photos/" + key) for key in ("moon.jpg", "w/moon.txt", "w/full moon.jpg")]
    for stream in streams:
        expect(event_in(json.loads(stream.readline())["Records"][0], str) == ("Put", "w/full moon.jpg", version), "the watcher gets its event")
    stream = listen(s3, "Removed")
    cluster.run("mv", "/photos/w", "/other/w")
    expect(event_in(json.loads(stream.readline())["Records"][0]) == ("Delete", "w/", None), "no suffix hides a directory that leaves")


def outage(cluster, s3, receiver):
    def is_reported():
        return b"do not reach the webhook app" in cluster.start("doctor").communicate()[0]

    receiver.status = 500
    version = put(s3, "/photos/in/waiting")
    until("the doctor does not name the webhook", is_reported)
    # The directory is elsewhere when its first rename is read, and has a file that was never in the bucket.
    cluster.run("mv", "/photos/in/two", "/photos/three")
    cluster.run("mv", "/photos/three", "/other/four")
    cluster.run("store", "-", "/other/four/secret", stdin=b"sun")
    cluster.run("dev", "kill", "1")
    receiver.status = 200
    cluster.run("dev", "start", "1")
    receiver.expect(("Put", "in/waiting", version), ("Delete", "in/two/", None), ("Delete", "in/two/below/file", None))
    until("the doctor still names the webhook", lambda: not is_reported())


def renamed_bucket(cluster, s3, receiver):
    def subscribed():
        return set(cluster.json("webhook", "list")["webhooks"][0]["buckets"]) - {"/photos"}

    put(s3, "/first")
    expect_status(subscribe(s3, "app", bucket="/first"), 200, "subscribe")
    receiver.status = 500
    put(s3, "/first/in/first")
    cluster.run("mv", "/first", "/second")
    put(s3, "/first")
    put(s3, "/first/in/of-another-bucket")
    put(s3, "/second/in/second")
    expect(s3.ask("GET", "/second", SETTING).texts("Value") == ["in/"] and subscribed() == {"/second"}, "the rules follow at once")
    receiver.status = 200
    receiver.expect(("Put", "in/first", None), ("Put", "in/second", None))
    for name in ("first", "second"):
        expect(receiver.events["Put", "in/" + name, None]["bucket"] == name, "an event has the name of its time")
    cluster.run("tenant", "create", "rival")
    cluster.run("mv", "/second", "/tenants/rival/second")
    cluster.run("store", "-", "/tenants/rival/second/in/of-a-tenant")
    until("the rules follow to another tenant", lambda: not subscribed())
    until("the ledger does not show their end", lambda: b"ended-webhook" in cluster.run("--json", "ledger", "show"))


def removed_bucket(cluster, s3, receiver):
    expect_status(subscribe(s3, "app", bucket="/other"), 200, "subscribe")
    put(s3, "/other/in/last")
    cluster.run("backup", "create", "/other", cluster.file("backup"))
    cluster.run("rm", "-r", "/other")
    cluster.run("mkdir", "/other")
    put(s3, "/other/in/of-the-next-owner")
    expect(s3.ask("GET", "/other", SETTING).texts("Queue") == [], "a new bucket has no rules")
    expect_status(s3.ask("PUT", "/photos", SETTING, body=b"<NotificationConfiguration/>"), 200, "remove the rules")
    until("a subscription stays", lambda: cluster.json("webhook", "list")["webhooks"][0]["buckets"] == [])
    receiver.expect(("Put", "in/last", None), ("Delete", "in/last", None))
    cluster.run("webhook", "remove", "app")


def restored_bucket(cluster, s3):
    def restore():
        cluster.run("rm", "-r", "/other")
        return str(cluster.json("restore", cluster.file("backup"), "/other"))

    expect("app:webhook' is no webhook" in restore(), "a restore names the missing webhook")
    cluster.run("webhook", "set", "app", "http://127.0.0.1:1/")
    restore()
    expect(s3.ask("GET", "/other", SETTING).texts("Value") == ["in/"], "the rules are restored")


def main(programs):
    with Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
        s3, receiver = s3_of(cluster), Receiver()
        cluster.run("mkdir", "/photos")
        configuration(cluster, s3, receiver)
        objects_and_files(cluster, s3, receiver)
        versions(s3, receiver)
        watching(cluster, s3)
        outage(cluster, s3, receiver)
        renamed_bucket(cluster, s3_of(cluster), receiver)
        removed_bucket(cluster, s3_of(cluster), receiver)
        restored_bucket(cluster, s3_of(cluster))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
