"""What the tests of users and of object lock share: one key, used through each interface."""

import base64
import contextlib
import http.client
import json
import os

from cluster import CommandFailed
from mounts import expect, mounted
from s3_client import S3

REFUSED = 6


def can_mount():
    return os.geteuid() == 0 and os.path.exists("/dev/fuse")


def basic(address, name, password, method, path, body=None, headers=None):
    """A request of WebDAV or plain HTTP. Returns its status and body."""
    credentials = base64.b64encode(f"{name}:{password}".encode()).decode()
    with contextlib.closing(http.client.HTTPConnection(address, timeout=300)) as connection:
        connection.request(method, path, body, {"Authorization": "Basic " + credentials, **(headers or {})})
        response = connection.getresponse()
        return response.status, response.read()


class Holder:
    """The holder of a new access key."""

    def __init__(self, cluster, *words):
        self.cluster = cluster
        made = cluster.json("key", "create", *words)
        self.id, self.key_file = made["id"], cluster.file(made["id"] + ".key")
        with open(self.key_file, "w", encoding="utf-8") as file:
            file.write(made["key"])
        self.address = cluster.json("dev", "status")["nodes"][:2][-1]["http"]
        self.credentials = made["s3_access_key_id"], made["s3_secret_access_key"]
        self.s3 = S3(self.address, *self.credentials)

    def run(self, *words, stdin=None):
        return self.cluster.run("--key", self.key_file, *words, stdin=stdin)

    def json(self, *words):
        return json.loads(self.run("--json", *words))

    def refused(self, *words, because="", stdin=b"ransom", status=REFUSED):
        try:
            self.run(*words, stdin=stdin)
        except CommandFailed as failure:
            expect(failure.status == status and because in str(failure), f"another failure than '{because}': {failure}")
        else:
            raise AssertionError(f"vortex {' '.join(words)} succeeds")

    def dav(self, method, path, body=None, **headers):
        return basic(self.address, *self.credentials, method, path, body, headers)[0]

    def mount(self, path):
        return mounted(self.cluster, self.cluster.file("mount-" + self.id), "--key", self.key_file, "--path", path)

    def upload_in_parts(self, path, content, headers=None):
        upload = {"uploadId": self.s3.ask("POST", path, {"uploads": ""}, headers).texts("UploadId")[0]}
        etag = self.s3.ask("PUT", path, {**upload, "partNumber": "1"}, body=content).headers["etag"]
        parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
        return self.s3.ask("POST", path, upload, body=parts.encode())
