"""mc, the client of MinIO."""

import json
import select
import subprocess

from cluster import until
from commands import AWKWARD, LARGE, SMALL, TreeCommands, download
from http_test import expect
from real_clients import read


class McCommands(TreeCommands):
    program = "mc"
    probe = ["mirror", "--help"]  # Midnight Commander has the same name

    def configure(self):
        self.environment.update(MC_HOST_s3=f"http://{self.s3.key}:{self.s3.secret}@{self.s3.address}", MC_UPLOAD_MULTIPART_SIZE="5MiB")
        self.command += ["--quiet", "--no-color"]
        self.top = "s3/" + self.bucket
        self.object = f"{self.top}/{AWKWARD}"

    def store(self, tree):
        self.run("mirror", "--overwrite", "--remove", tree, self.top + "/tree")
        expect(self.text("diff", tree, self.top + "/tree").count("tree/") == 0, "mc diff finds no difference")

    def copy(self):
        self.run("mirror", self.top + "/tree", self.top + "/moved")
        self.run("mv", "--recursive", self.top + "/moved/", self.top + "/copy/")

    def fetch(self, name, into):
        self.run("cp", "--recursive", f"{self.top}/{name}/", into + "/")

    def remove(self):
        self.run("rm", "--recursive", "--force", self.top)

    def check_uploads(self, _):
        for content in (b"", SMALL, LARGE):
            self.run("pipe", "--part-size", "5MiB", self.object, input=content)
            self.expect_object(AWKWARD, content)
            self.run("put", "--part-size", "5MiB", self.local("file", content), self.top + "/put")
            self.expect_object("put", content)
        self.run("od", "if=" + self.local("file", LARGE), f"of={self.top}/od", "size=5MiB", "parts=2")

    def check_checksums(self, _):
        for content in (SMALL, LARGE + LARGE):
            for algorithm in ("CRC32", "CRC32C", "CRC32-FO", "CRC64NVME", "SHA1", "SHA256", "MD5"):
                self.run("cp", "--checksum", algorithm, self.local("file", content), f"{self.top}/{algorithm}")
                self.expect_object(algorithm, content)
            self.expect_output("SHA256:", "stat", self.top + "/SHA256")
            self.run("pipe", "--part-size", "5MiB", "--checksum", "SHA256", self.object, input=content)
            self.expect_object(AWKWARD, content)

    def check_objects(self, _):
        self.store_decoys()
        self.run("cp", "--preserve", "--attr", "Cache-Control=no-cache;colour=red", "--tags", "a=b c", self.local("file", SMALL), self.object)
        self.expect_output("red", "stat", self.object)
        self.expect_output("b c", "tag", "list", self.object)
        for tagged in (self.object, self.top):
            self.run("tag", "set", tagged, "d=e")
            expect(json.loads(self.run("tag", "list", "--json", tagged))["tagset"] == {"d": "e"}, "the new tags")
            self.run("tag", "remove", tagged)
        expect(self.run("cat", "--offset", "4", self.object) == b"two\n" and self.run("head", "-n", "1", self.object) == b"one\n", "a part")
        for words in (["ls"], ["find"], ["tree", "--files"]):
            self.expect_output(AWKWARD, *words, self.top)
        self.expect_output("4 objects", "du", self.top)
        self.run("get", self.object, self.folder + "/got")
        expect(read(self.folder + "/got") == SMALL, "mc get")
        expect(download(json.loads(self.run("share", "download", "--json", self.object))["share"]) == SMALL, "a shared URL")
        self.run("mv", self.object, self.top + "/moved")
        self.expect_object("moved", SMALL)
        self.ask("POST", AWKWARD, {"uploads": ""})
        self.expect_output(AWKWARD, "ls", "--incomplete", self.top)
        # For a single key, mc requires that the object exists, with any server.
        self.run("rm", "--incomplete", "--recursive", "--force", self.top)
        expect(self.text("ls", "--incomplete", self.top) == "", "the upload is aborted")

    def check_buckets(self, _):
        self.run("mb", self.top + "-2/directory")
        self.expect_output(self.bucket + "-2", "ls", "s3")
        self.run("rb", "--force", self.top + "-2")
        self.run("stat", self.top)
        self.run("ilm", "rule", "add", "--prefix", "a b+/", "--expire-days", "30", "--noncurrent-expire-days", "7", self.top)
        rule = json.loads(self.run("ilm", "rule", "export", self.top))["Rules"][0]
        self.run("ilm", "rule", "edit", "--id", rule["ID"], "--expire-days", "31", self.top)
        self.expect_output("a b+/", "ilm", "rule", "ls", self.top)
        self.run("ilm", "rule", "rm", "--all", "--force", self.top)
        rules = b"<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>"
        self.run("cors", "set", self.top, self.local("cors", rules))
        self.expect_output("PUT", "cors", "get", self.top)
        self.run("cors", "remove", self.top)

    def check_public_buckets(self, _):
        self.ask("PUT", "object", body=SMALL)
        self.run("anonymous", "set", "download", self.top)
        self.expect_output("download", "anonymous", "get", self.top)
        expect(download(f"{self.url}/{self.bucket}/object") == SMALL, "a public object")
        expect(b"<Key>object</Key>" in download(f"{self.url}/{self.bucket}"), "a public listing")
        self.run("anonymous", "set", "private", self.top)
        self.expect_output("private", "anonymous", "get", self.top)
        modes = {"download": (200, 401), "upload": (401, 200), "public": (200, 200), "private": (401, 401)}
        for mode in modes:
            self.ask("PUT", mode + "/object", body=SMALL)
            self.run("anonymous", "set", mode, f"{self.top}/{mode}")
        for mode, wanted in modes.items():
            found = tuple(self.s3.send(method, f"/{self.bucket}/{mode}/object", {}, {}, b"").status for method in ("GET", "PUT"))
            expect(found == wanted, f"reading and writing below a prefix with the mode {mode}: {found}")

    def check_watch(self, _):
        with subprocess.Popen([*self.command, "--json", "watch", self.top], env=self.environment, stdout=subprocess.PIPE) as watcher:
            try:
                # It does not tell when it has begun.
                until("mc watch shows nothing", lambda: self.s3.ask("PUT", f"/{self.bucket}/{AWKWARD}") and select.select([watcher.stdout], [], [], 1)[0])
                event = json.loads(watcher.stdout.readline())["events"]
                expect(event["path"].endswith(AWKWARD) and event["type"] == "s3:ObjectCreated:Put", f"the event: {event}")
            finally:
                watcher.kill()

    def check_versions(self, _):
        self.run("version", "enable", self.top)
        self.expect_output("enabled", "version", "info", self.top)
        for content in (b"1", b"2"):
            self.run("pipe", "--part-size", "5MiB", self.object, input=content)
        oldest = json.loads(self.text("ls", "--versions", "--json", self.object).splitlines()[-1])["versionId"]
        expect(self.run("cat", "--version-id", oldest, self.object) == b"1", "a noncurrent version")
        self.run("cp", "--version-id", oldest, self.object, self.top + "/copy")
        self.expect_object("copy", b"1")
        self.run("rm", self.object)
        for content in (b"2", b"1"):
            self.run("undo", self.object)
            self.expect_object(AWKWARD, content)
        self.run("version", "suspend", self.top)
        self.run("rm", "--recursive", "--force", "--versions", self.top)
        expect(self.text("ls", "--versions", self.top) == "", "no version is left")
