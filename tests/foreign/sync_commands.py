"""s5cmd, rclone, s3cmd and restic."""

import os

from commands import AWKWARD, DECOYS, LARGE, SMALL, TreeCommands, download
from http_test import expect
from real_clients import Rclone, Restic, S3cmd


class S5cmdCommands(TreeCommands):
    program = "s5cmd"

    def configure(self):
        self.command += ["--endpoint-url", self.url, "--numworkers", "8"]
        self.top = "s3://" + self.bucket
        self.object = f"{self.top}/{AWKWARD}"

    def store(self, tree):
        self.run("sync", "--delete", "--part-size", "5", tree + "/", self.top + "/tree/")

    def copy(self):
        self.run("cp", self.top + "/tree/*", self.top + "/moved/")
        self.run("mv", self.top + "/moved/*", self.top + "/copy/")

    def fetch(self, name, into):
        self.run("sync", f"{self.top}/{name}/*", into + "/")

    def remove(self):
        self.run("rm", self.top + "/*")

    def check_changes(self, cluster):
        self.expect_changes_fetched(cluster, lambda into: self.fetch("tree", into))

    def check_objects(self, _):
        self.store_decoys()
        for content in (LARGE, SMALL):
            self.run("pipe", "--part-size", "5", "--metadata", "colour=red", self.object, input=content)
            expect(self.run("cat", "--part-size", "5", self.object) == content, "s5cmd cat")
        self.expect_output("red", "head", self.object)
        self.expect_output(AWKWARD, "ls", "--etag", self.top + "/")
        self.expect_output("4 objects", "du", self.top + "/*")
        expect(download(self.text("presign", self.object)) == SMALL, "a presigned URL")
        self.run("run", input=f'mv "{self.object}" {self.top}/moved\n'.encode())
        self.expect_object("moved", SMALL)
        expect(self.keys() == sorted([*DECOYS, "moved"]), f"the object was moved: {self.keys()}")

    def check_versions(self, _):
        top = self.top + "-2"
        self.run("mb", top)
        self.run("bucket-version", "--set", "Enabled", top)
        self.expect_output("Enabled", "bucket-version", top)
        for content in (b"1", b"2"):
            self.run("pipe", f"{top}/{AWKWARD}", input=content)
        listed = [line.split()[-1] for line in self.text("ls", "--all-versions", top + "/*").splitlines()]
        expect(sorted(self.run("cat", "--version-id", one, f"{top}/{AWKWARD}") for one in listed) == [b"1", b"2"], "both versions")
        self.run("rm", "--all-versions", top + "/*")
        self.run("rb", top)


class RcloneCommands(TreeCommands, Rclone):
    def configure(self):
        super().configure()
        self.top = "s3:" + self.bucket
        self.object = f"{self.top}/{AWKWARD}"

    def check_changes(self, cluster):
        self.expect_changes_fetched(cluster, lambda into: self.run("sync", self.top + "/tree", into))

    def check_changes_by_checksum(self, cluster):
        self.expect_changes_fetched(cluster, lambda into: self.run("sync", "--checksum", self.top + "/tree", into))

    def check_objects(self, _):
        self.store_decoys()
        self.run("rcat", self.object, input=LARGE)
        expect(self.run("cat", "--offset", "5", "--count", "7", self.object) == LARGE[5:12], "a range")
        self.run("moveto", "--s3-copy-cutoff", "5M", self.object, self.top + "/moved")
        self.expect_object("moved", LARGE)
        self.run("copyto", "--metadata", "--metadata-set", "colour=red", self.local("file", SMALL), self.object)
        self.run("touch", "--timestamp", "2001-02-03T04:05:06", self.object)
        for wanted in ("2001-02-03", '"red"'):
            self.expect_output(wanted, "lsjson", "--metadata", self.object)
        for command in ("ls", "lsl", "lsf", "tree", "md5sum"):
            self.expect_output(AWKWARD, command, self.top)
        self.expect_output("objects: 5", "size", self.top)
        expect(download(self.text("link", "--expire", "1h", self.object)) == SMALL, "a link")
        self.run("deletefile", self.object)
        self.ask("POST", AWKWARD, {"uploads": ""})
        self.expect_output(AWKWARD, "backend", "list-multipart-uploads", self.top)
        self.run("backend", "cleanup", "-o", "max-age=0s", self.top)
        expect(AWKWARD not in self.text("backend", "list-multipart-uploads", self.top), "the upload is aborted")

    def check_versions(self, _):
        top = self.top + "-2"
        self.run("mkdir", top)
        self.expect_output("Enabled", "backend", "versioning", top, "Enabled")
        for content in (b"1", b"22"):
            self.run("rcat", f"{top}/{AWKWARD}", input=content)
        expect(len(self.text("lsf", "--s3-versions", top).splitlines()) == 2, "both versions")
        self.run("backend", "cleanup-hidden", top)
        expect(self.text("lsf", "--s3-versions", top).splitlines() == [AWKWARD], "the current version")
        self.run("purge", top)
        expect(self.bucket + "-2" not in self.text("lsd", "s3:"), "the bucket is deleted")


class S3cmdCommands(TreeCommands, S3cmd):
    def check_changes(self, cluster):
        self.expect_changes_fetched(cluster, lambda into: self.fetch("tree", into))

    def check_objects(self, _):
        top = "s3://" + self.bucket
        self.store_decoys()
        self.run("put", "-", f"{top}/{AWKWARD}", input=LARGE)
        self.run("modify", "--add-header", "x-amz-meta-colour:red", f"{top}/{AWKWARD}")
        self.expect_output("red", "info", f"{top}/{AWKWARD}")
        self.expect_output(AWKWARD, "ls", top)
        self.expect_output("4 objects", "du", top)
        expect(download(self.text("signurl", f"{top}/{AWKWARD}", "+3600")) == LARGE, "a signed URL")
        self.run("mv", f"{top}/{AWKWARD}", top + "/moved")
        self.expect_object("moved", LARGE)
        self.run("expire", "--expiry-days", "30", "--expiry-prefix", "a b", top)
        self.expect_output("a b", "getlifecycle", top)
        self.run("dellifecycle", top)


class ResticCommands(TreeCommands, Restic):
    def check_repository(self, _):
        self.run("backup", "--stdin", "--stdin-filename", AWKWARD, input=LARGE)
        expect(self.run("dump", "latest", "/" + AWKWARD) == LARGE, "restic dump")
        self.run("tag", "--add", "moon", "latest")
        self.expect_output("moon", "snapshots")
        self.expect_output(AWKWARD, "ls", "latest")
        self.run("key", "add", "--new-password-file", self.local("password", b"another"))
        for words in (["stats"], ["list", "packs"], ["rebuild-index"], ["unlock", "--remove-all"]):
            self.run(*words)
        self.environment["RESTIC_FROM_PASSWORD"] = self.environment["RESTIC_PASSWORD"]
        source, self.command[-1] = self.command[-1], os.path.join(self.command[-1], "a b+ü")
        for words in (["init"], ["copy", "--from-repo", source], ["check", "--read-data"]):
            self.run(*words)
