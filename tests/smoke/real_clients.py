"""The programs that clients_test.py tries, behind one interface."""

import contextlib
import hashlib
import json
import os
import shutil
import subprocess
import urllib.error
import urllib.request

from cluster import WAIT_SECONDS, until
from ports import reserve_ports
from sample_tree import write


def read(path):
    with open(path, "rb") as file:
        return file.read()


def contents(top):
    """{path of a file below top: its SHA-256}"""
    paths = [os.path.join(directory, name) for directory, _, names in os.walk(top) for name in names]
    return {os.path.relpath(path, top): hashlib.sha256(read(path)).hexdigest() for path in paths}


class Client:
    """store(tree) makes "tree" in the bucket equal to a local one, copy() copies it to "copy" without transferring it where the
    client can, fetch(name, into) fetches one of the two, and remove() deletes both."""

    program = None
    stores_files = True  # under their own names
    remains = ""  # the keys that remove() leaves

    def __init__(self, s3, bucket, folder):
        self.s3, self.bucket, self.folder = s3, bucket, folder
        self.url = "http://" + s3.address
        self.command = [self.program]
        os.makedirs(folder)
        # Nothing of the user's configuration, and no proxy.
        self.environment = {"PATH": os.environ["PATH"], "HOME": folder, "LC_ALL": "C.UTF-8", "AWS_DEFAULT_REGION": "us-east-1",
                            "AWS_ACCESS_KEY_ID": s3.key, "AWS_SECRET_ACCESS_KEY": s3.secret}
        self.configure()

    def configure(self):
        pass

    def running(self):
        return contextlib.nullcontext()

    def settings(self, name, text):
        path = os.path.join(self.folder, name)
        write(path, text.encode())
        os.chmod(path, 0o600)
        return path

    def run(self, *words, **options):
        ended = subprocess.run([*self.command, *words], env=self.environment, capture_output=True, timeout=WAIT_SECONDS, check=False, **options)
        if ended.returncode != 0:
            raise AssertionError(f"{self.program} {' '.join(words)} ended with {ended.returncode}: {(ended.stdout[-1000:] + ended.stderr[-2000:]).decode(errors='replace')}")
        return ended.stdout


class Rclone(Client):
    program = "rclone"

    def configure(self):
        text = f"[s3]\ntype = s3\nprovider = Other\nenv_auth = true\nendpoint = {self.url}\nregion = us-east-1\nupload_cutoff = 8M\n"
        self.command += ["--config", self.settings("rclone.conf", text)]

    def store(self, tree):
        self.run("sync", tree, f"s3:{self.bucket}/tree")
        self.run("check", tree, f"s3:{self.bucket}/tree")

    def copy(self):
        self.run("copy", f"s3:{self.bucket}/tree", f"s3:{self.bucket}/copy")

    def fetch(self, name, into):
        self.run("copy", f"s3:{self.bucket}/{name}", into)

    def remove(self):
        self.run("delete", f"s3:{self.bucket}")


class S3cmd(Client):
    program = "s3cmd"

    def configure(self):
        self.settings(".s3cfg", f"[default]\naccess_key = {self.s3.key}\nsecret_key = {self.s3.secret}\nhost_base = {self.s3.address}\n"
                                f"host_bucket = {self.s3.address}\nuse_https = False\nmultipart_chunk_size_mb = 8\nstop_on_error = True\n")

    def store(self, tree):
        self.run("sync", "--delete-removed", tree + "/", f"s3://{self.bucket}/tree/")

    def copy(self):
        self.run("cp", "--recursive", f"s3://{self.bucket}/tree/", f"s3://{self.bucket}/copy/")

    def fetch(self, name, into):
        self.run("sync", f"s3://{self.bucket}/{name}/", into + "/")

    def remove(self):
        self.run("del", "--recursive", "--force", f"s3://{self.bucket}")


class Aws(Client):
    program = "aws"

    def configure(self):
        self.command += ["--endpoint-url", self.url, "s3"]

    def store(self, tree):
        self.run("sync", "--delete", tree, f"s3://{self.bucket}/tree")

    def copy(self):
        self.run("cp", "--recursive", f"s3://{self.bucket}/tree", f"s3://{self.bucket}/moved")
        self.run("mv", "--recursive", f"s3://{self.bucket}/moved", f"s3://{self.bucket}/copy")

    def fetch(self, name, into):
        self.run("sync", f"s3://{self.bucket}/{name}", into)

    def remove(self):
        self.run("rm", "--recursive", f"s3://{self.bucket}")


class Restic(Client):
    """It has no copies: both names are the latest snapshot, and copy() prunes the others and checks the repository."""

    program = "restic"
    stores_files = False
    remains = "config|keys/.*|index/.*"

    def configure(self):
        self.environment["RESTIC_PASSWORD"] = "password"
        self.command += ["--no-cache", "--repo", f"s3:{self.url}/{self.bucket}"]
        self.run("init")

    def store(self, tree):
        self.run("backup", ".", cwd=tree)

    def copy(self):
        self.run("forget", "--keep-last", "1", "--prune", "--max-unused", "0")
        self.run("check", "--read-data")

    def fetch(self, name, into):
        self.run("restore", "latest", "--target", into)

    def remove(self):
        self.run("forget", "latest", "--prune")


class Sdk(Client):
    program = "node"

    def configure(self):
        self.environment.update(NODE_PATH=os.environ.get("NODE_PATH", ""), AWS_REGION="us-east-1")
        self.command += [os.path.join(os.path.dirname(os.path.abspath(__file__)), "sdk_client.js"), self.url, self.bucket]

    def store(self, tree):
        self.run("store", tree)

    def copy(self):
        self.run("copy")

    def fetch(self, name, into):
        self.run("fetch", name, into)

    def remove(self):
        self.run("remove")


class Mounted(Client):
    """Each step has a new mount with an empty cache."""

    @contextlib.contextmanager
    def mounted(self):
        point, cache = self.folder + "/mounted", self.folder + "/cache"
        os.makedirs(point, exist_ok=True)
        os.mkdir(cache)
        self.mount(point, cache)
        try:
            until("the mount does not appear", lambda: os.path.ismount(point))
            yield point
        finally:
            subprocess.run(["umount", point], stdout=subprocess.DEVNULL, check=True)
            shutil.rmtree(cache)

    def store(self, tree):
        with self.mounted() as point:
            there, wanted = contents(point + "/tree"), contents(tree)
            for name in there.keys() - wanted.keys():
                os.remove(f"{point}/tree/{name}")
            for name, digest in wanted.items():
                if there.get(name) != digest:
                    write(f"{point}/tree/{name}", read(f"{tree}/{name}"))

    def copy(self):
        with self.mounted() as point:
            subprocess.run(["cp", "-r", point + "/tree", point + "/moved"], check=True)
            os.rename(point + "/moved", point + "/copy")

    def fetch(self, name, into):
        with self.mounted() as point:
            subprocess.run(["cp", "-r", f"{point}/{name}", into], check=True)

    def remove(self):
        with self.mounted() as point:
            subprocess.run(["rm", "-r", point + "/tree", point + "/copy"], check=True)


class S3fs(Mounted):
    program = "s3fs"

    def mount(self, point, cache):
        secret = self.settings("s3fs.secret", f"{self.s3.key}:{self.s3.secret}\n")
        self.run(self.bucket, point, "-o", f"url={self.url},use_path_request_style,passwd_file={secret},tmpdir={cache}")


class Davfs(Mounted):
    program = "mount.davfs"

    def mount(self, point, cache):
        # It continues as a user of its own.
        os.chmod(os.path.dirname(self.folder), 0o755)
        os.chmod(cache, 0o777)
        # With its default buffer it cannot list directories on recent kernels.
        settings = self.settings("davfs2.conf", f"cache_dir {cache}\ndelay_upload 0\ncache_size 1000\nbuf_size 256\n")
        self.run(f"{self.url}/{self.bucket}/", point, "-o", "conf=" + settings, input=f"{self.s3.key}\n{self.s3.secret}\n".encode())


class Registry(Client):
    """A tree is an image, with a layer for each file. Layers are fetched from presigned URLs, to which the registry redirects."""

    program = "docker-registry"
    stores_files = False
    remains = r".*/(link|_uploads/.*)"
    MANIFEST = "application/vnd.oci.image.manifest.v1+json"

    def configure(self):
        s3 = {"region": "us-east-1", "regionendpoint": self.url, "bucket": self.bucket, "secure": False, "chunksize": 5 << 20,
              "accesskey": self.s3.key, "secretkey": self.s3.secret, "multipartcopythresholdsize": 8 << 20}
        self.address = f"127.0.0.1:{reserve_ports()}"
        storage = {"s3": s3, "delete": {"enabled": True}, "maintenance": {"uploadpurging": {"enabled": False}}}
        self.file = self.settings("registry.yml", json.dumps({"version": "0.1", "storage": storage, "http": {"addr": self.address}}))
        self.manifests = set()

    @contextlib.contextmanager
    def running(self):
        def answers():
            with contextlib.suppress(OSError):
                return self.ask("GET", "")

        with subprocess.Popen([self.program, "serve", self.file], env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
            try:
                until("the registry does not start", answers)
                yield
            finally:
                server.terminate()

    def ask(self, method, path, body=None, kind="application/octet-stream"):
        url = path if path.startswith("http:") else f"http://{self.address}/v2/{path}"
        request = urllib.request.Request(url, body, {"Content-Type": kind, "Accept": self.MANIFEST}, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=WAIT_SECONDS) as response:
                return response.headers, response.read()
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{method} {url}: {error.code} {error.read()}") from None

    def push(self, content, kind):
        digest = "sha256:" + hashlib.sha256(content).hexdigest()
        place = self.ask("POST", "tree/blobs/uploads/", b"")[0]["Location"]
        place = self.ask("PATCH", place, content)[0]["Location"]
        self.ask("PUT", f"{place}&digest={digest}", b"")
        return {"mediaType": "application/vnd.oci.image." + kind, "digest": digest, "size": len(content)}

    def tag(self, name):
        headers, _ = self.ask("PUT", name + "/manifests/latest", json.dumps(self.image).encode(), self.MANIFEST)
        self.manifests.add(f"{name}/manifests/{headers['Docker-Content-Digest']}")

    def store(self, tree):
        # The registry completes the upload of an empty layer without a part, which S3 refuses.
        layers = [{**self.push(b"+" + read(f"{tree}/{name}"), "layer.v1.tar"), "annotations": {"name": name}} for name in contents(tree)]
        self.image = {"schemaVersion": 2, "mediaType": self.MANIFEST, "config": self.push(b"{}", "config.v1+json"), "layers": layers}
        self.tag("tree")

    def copy(self):
        for blob in [self.image["config"], *self.image["layers"]]:
            self.ask("POST", f"copy/blobs/uploads/?from=tree&mount={blob['digest']}", b"")
        self.tag("copy")

    def fetch(self, name, into):
        for layer in json.loads(self.ask("GET", name + "/manifests/latest")[1])["layers"]:
            write(f"{into}/{layer['annotations']['name']}", self.ask("GET", f"{name}/blobs/{layer['digest']}")[1][1:])

    def remove(self):
        for manifest in self.manifests:
            self.ask("DELETE", manifest)
        self.run("garbage-collect", self.file)


CLIENTS = {"rclone": Rclone, "s3cmd": S3cmd, "restic": Restic, "awscli": Aws, "sdk": Sdk, "s3fs": S3fs, "davfs2": Davfs, "registry": Registry}
