"""The AWS command line, and boto3."""

import json
import os

from commands import AWKWARD, LARGE, SMALL, Commands, TreeCommands, download
from http_test import expect
from real_clients import Aws


class AwsCommands(TreeCommands, Aws):
    def check_objects(self, _):
        top = f"s3://{self.bucket}-2"
        self.run("mb", top)
        self.run("cp", "-", f"{top}/{AWKWARD}", input=LARGE)
        expect(self.run("cp", f"{top}/{AWKWARD}", "-") == LARGE, "a stream")
        self.expect_output(AWKWARD, "ls", top)
        expect(download(self.text("presign", f"{top}/{AWKWARD}")) == LARGE, "a presigned URL")
        self.run("rb", "--force", top)

    def check_encryption(self, _):
        top = f"s3://{self.bucket}/"
        first, second = (["--sse-c", "AES256", "--sse-c-key", letter * 32] for letter in "ab")
        for content in (SMALL, LARGE):
            self.run("cp", self.local("file", content), top + "managed", "--sse")
            expect(self.ask("HEAD", "managed").headers.get("x-amz-server-side-encryption") == "AES256", "the object has SSE-S3")
            self.run("cp", self.local("file", content), top + "first", *first)
            expect(self.ask("GET", "first").status == 400, "the object needs its key")
            self.run("cp", top + "first", top + "second", *second, "--sse-c-copy-source", "AES256", "--sse-c-copy-source-key", first[-1])
            expect(self.run("cp", top + "second", "-", *second) == content, "a copy with another key")

    def check_limited_keys(self, cluster):
        for permissions in ("rw", "w"):
            key = cluster.json("key", "create", f"{permissions}:/{self.bucket}/{permissions}")
            self.environment.update(AWS_ACCESS_KEY_ID=key["s3_access_key_id"], AWS_SECRET_ACCESS_KEY=key["s3_secret_access_key"])
            self.run("cp", self.local(AWKWARD, LARGE), f"s3://{self.bucket}/{permissions}/")
            self.expect_object(f"{permissions}/{AWKWARD}", LARGE)


class Boto3Commands(Commands):
    """It sends the same requests as `aws s3api`, and starts only once for all of them."""

    program = "python3"
    probe = ["-c", "import boto3"]

    def call(self, name):
        self.store_decoys()
        script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "boto3_calls.py")
        self.run("-B", script, name, json.dumps([self.url, self.bucket, AWKWARD]))

    def check_objects(self, _):
        self.call("objects")
        self.expect_object("form " + AWKWARD, SMALL)

    def check_checksums(self, _):
        self.call("checksums")

    def check_buckets(self, _):
        self.call("buckets")
