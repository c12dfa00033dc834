#!/usr/bin/env python3
"""Crosses every way to change a file, in every interface, with every protection. Each cell has a directory of its own,
with the file `f` and another one, `g`. The change may be refused, but the protection must hold afterwards.

usage: protections_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import ctypes
import hashlib
import json
import os
import subprocess
import sys

from cluster import WAIT_SECONDS, Cluster, CommandFailed
from mounts import expect, read, write
from people import Holder, can_mount
from python_sdk import PYTHON, build_python_sdk

SMALL, LARGE, NEW = b"the original", os.urandom(150_000), b"changed"
ENABLED = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
AT_FDCWD, RENAME_EXCHANGE = -100, 2


def exchange(one, other):
    ctypes.CDLL(None).renameat2(AT_FDCWD, one.encode(), AT_FDCWD, other.encode(), RENAME_EXCHANGE)


def write_after(change, path):
    with open(path, "r+b", buffering=0) as file:
        change()
        file.write(NEW)
        os.fsync(file.fileno())


def through_temporary_name(key, d):
    hidden = d.rsplit("/", 1)[0] + "/.vortex-copy-x"
    key.dav("MOVE", d, Destination=hidden)
    key.dav("PATCH", hidden + "/f?offset=0", NEW)
    key.dav("MOVE", hidden, Destination=d)


def through_other_bucket(key, d):
    key.run("mv", d, "/scratch/away")
    key.run("store", "-", "/scratch/away/f", stdin=NEW)
    key.run("mv", "/scratch/away", d)


def through_link(key, d, *flags):
    link = "/scratch/" + d.replace("/", "-")
    key.run("ln", *flags, d + "/f", link)
    key.dav("PATCH", link + "?offset=0", NEW)


def hdfs(key, method, path, operation, body=None):
    key.dav(method, f"/webhdfs/v1{path}?op={operation}", body)


def delete_listed(key, d):
    _, bucket, prefix = d.split("/", 2)
    key.s3.ask("POST", "/" + bucket, {"delete": ""}, body=f"<Delete><Object><Key>{prefix}/f</Key></Object></Delete>".encode())


# Each gets a key and the directory of its cell. Those in the first table replace the whole file.
REPLACING = {
    "s3-put": lambda key, d: key.s3.ask("PUT", d + "/f", body=NEW),
    "s3-put-large": lambda key, d: key.s3.ask("PUT", d + "/f", body=NEW * 20_000),
    "s3-copy": lambda key, d: key.s3.ask("PUT", d + "/f", headers={"x-amz-copy-source": d + "/g"}),
    "s3-multipart": lambda key, d: key.upload_in_parts(d + "/f", NEW),
    "dav-put": lambda key, d: key.dav("PUT", d + "/f", NEW),
    "dav-copy": lambda key, d: key.dav("COPY", d + "/g", Destination=d + "/f"),
    "dav-move-onto": lambda key, d: key.dav("MOVE", d + "/g", Destination=d + "/f"),
    "hdfs-create": lambda key, d: hdfs(key, "PUT", d + "/f", "CREATE&overwrite=true&data=true", NEW),
    "store": lambda key, d: key.run("store", "-", d + "/f", stdin=NEW),
    "cp": lambda key, d: key.run("cp", d + "/g", d + "/f"),
    "mv-onto": lambda key, d: key.run("mv", d + "/g", d + "/f"),
    "grpc-store": lambda key, d: key.grpc("store", d + "/f", NEW),
    "grpc-copy": lambda key, d: key.grpc("copy", d + "/g", d + "/f"),
}
WAYS = REPLACING | {
    "s3-delete": lambda key, d: key.s3.ask("DELETE", d + "/f"),
    "s3-delete-listed": delete_listed,
    "dav-delete": lambda key, d: key.dav("DELETE", d + "/f"),
    "dav-delete-tree": lambda key, d: key.dav("DELETE", d + "/"),
    "dav-move-away": lambda key, d: key.dav("MOVE", d + "/f", Destination=d + "/h"),
    "dav-temporary-name": through_temporary_name,
    "rest-write": lambda key, d: key.dav("PATCH", d + "/f?offset=1", NEW),
    "rest-append": lambda key, d: key.dav("PATCH", d + "/f?append", NEW),
    "rest-resize": lambda key, d: key.dav("PATCH", d + "/f?size=1"),
    "hdfs-append": lambda key, d: hdfs(key, "POST", d + "/f", "APPEND&data=true", NEW),
    "hdfs-truncate": lambda key, d: hdfs(key, "POST", d + "/f", "TRUNCATE&newlength=1"),
    "hdfs-concat": lambda key, d: hdfs(key, "POST", d + "/f", f"CONCAT&sources={d}/g"),
    "hdfs-rename": lambda key, d: hdfs(key, "PUT", d + "/f", f"RENAME&destination={d}/h"),
    "hdfs-delete": lambda key, d: hdfs(key, "DELETE", d, "DELETE&recursive=true"),
    "console-rm": lambda key, d: key.dav("POST", f"/_/api/rm?arg={d}/f", Authorization="Bearer " + key.text),
    "rm": lambda key, d: key.run("rm", d + "/f"),
    "rm-tree": lambda key, d: key.run("rm", "-r", d),
    "mv-away": lambda key, d: key.run("mv", d + "/f", "/scratch/moved"),
    "other-bucket": through_other_bucket,
    "hard-link": through_link,
    "symbolic-link": lambda key, d: through_link(key, d, "-s"),
    "grpc-append": lambda key, d: key.grpc("append", d + "/f", NEW),
    "grpc-write": lambda key, d: key.grpc("write_at", d + "/f", 1, NEW),
    "grpc-resize": lambda key, d: key.grpc("resize", d + "/f", 1),
    "grpc-rename": lambda key, d: key.grpc("rename", d + "/f", d + "/h"),
    "grpc-exchange": lambda key, d: key.grpc("exchange", d + "/f", d + "/g"),
    "grpc-remove": lambda key, d: key.grpc("remove", d + "/f"),
    "grpc-remove-tree": lambda key, d: key.grpc("remove_tree", d),
}
# These get the directory in the mount.
IN_MOUNT = {
    "overwrite": lambda d: write(d + "/f", NEW),
    "write": lambda d: write(d + "/f", NEW, "r+b"),
    "append": lambda d: write(d + "/f", NEW, "ab"),
    "truncate": lambda d: os.truncate(d + "/f", 1),
    "punch": lambda d: subprocess.run(["fallocate", "-p", "-l", "4", d + "/f"], capture_output=True, check=False),
    "cp": lambda d: subprocess.run(["cp", d + "/g", d + "/f"], capture_output=True, check=False),
    "unlink": lambda d: os.unlink(d + "/f"),
    "rename-away": lambda d: os.rename(d + "/f", d + "/h"),
    "save-as-editor": lambda d: (write(d + "/h", NEW), os.rename(d + "/h", d + "/f")),
    "symlink-onto": lambda d: (os.symlink("g", d + "/h"), os.rename(d + "/h", d + "/f")),
    "exchange": lambda d: exchange(d + "/f", d + "/g"),
    "write-unlinked": lambda d: write_after(lambda: os.unlink(d + "/f"), d + "/f"),
    "write-renamed": lambda d: write_after(lambda: os.rename(d + "/f", d + "/h"), d + "/f"),
    "unlink-under-lease": lambda d: ([(write(f"{d}/{n}", NEW), os.unlink(f"{d}/{n}")) for n in range(12)], os.unlink(d + "/f")),
}
# A key without the right m must not do these in a bucket with versions.
MOVING_DIRECTORIES = ("dav-temporary-name", "other-bucket")

GRPC_CLIENT = """
import ast, sys, vortexnetfs
with vortexnetfs.Client(sys.argv[1], sys.argv[2], plaintext=True, timeout=120) as client:
    for line in sys.stdin:
        method, *arguments = ast.literal_eval(line)
        try:
            getattr(client, method)(*arguments)
        except OSError:
            pass
        print(flush=True)
"""


class Writer(Holder):
    """The holder of a key, with a mount and a client of gRPC as far as they are possible."""

    def __init__(self, cluster, stack, sdk, rule):
        super().__init__(cluster, rule)
        self.text = read(self.key_file).decode()
        self.ways = {name: way for name, way in WAYS.items() if sdk or not name.startswith("grpc")}
        if can_mount():
            self.top = stack.enter_context(self.mount("/"))
            self.ways |= {"mount-" + name: lambda key, d, way=way: way(key.top + d) for name, way in IN_MOUNT.items()}
        if sdk:
            words = [PYTHON, "-B", "-c", GRPC_CLIENT, cluster.json("dev", "status")["nodes"][0]["grpc"], self.text]
            environment = dict(os.environ, PYTHONPATH=sdk, no_grpc_proxy="127.0.0.1")
            self.client = stack.enter_context(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment))

    def grpc(self, *call):
        print(call, file=self.client.stdin, flush=True)
        expect(self.client.stdout.readline(), "the client of gRPC has ended")

    def attempt(self, name, bucket):
        # A multipart upload that is refused has no id.
        with contextlib.suppress(CommandFailed, OSError, LookupError):
            self.ways[name](self, f"{bucket}/{name}")


def fill(root, bucket, names, content=SMALL, headers=None):
    """Returns the version ids of the files."""
    def fill_cell(name):
        root.s3.ask("PUT", f"{bucket}/{name}/g", body=NEW)
        stored = root.s3.ask("PUT", f"{bucket}/{name}/f", headers=headers, body=content)
        expect(stored.status == 200, f"cannot store in {bucket}: {stored.body}")
        return name, stored.headers.get("x-amz-version-id")

    root.s3.ask("PUT", bucket)
    return dict(map(fill_cell, names))


def cross(root, key, bucket, content=SMALL, versions=None, view=None):
    """Expects the content under the version ids, in the view, or else in place. Returns the ways that have changed nothing."""
    broken, without_effect = [], set()
    for name in key.ways:
        key.attempt(name, bucket)
        found = root.s3.ask("GET", f"{view or bucket}/{name}/f", {"versionId": versions[name]} if versions else {})
        if found.body != content or found.headers["etag"].strip('"') != hashlib.md5(content).hexdigest():
            broken.append(f"{name} ({found.status})")
        if root.s3.ask("GET", f"{bucket}/{name}/f").body == content:
            without_effect.add(name)
    expect(not broken, f"in {bucket}, the protection does not hold against: {', '.join(broken)}")
    return without_effect


def snapshot(root, key):
    fill(root, "/snapshot", key.ways, LARGE)
    root.run("snapshot", "create", "/snapshot", "s")
    idle = cross(root, key, "/snapshot", LARGE, view="/snapshot/.snapshots/s")
    expect(not idle, f"these prove nothing, since they do not even change a plain file: {idle}")


def versions_hold(root, key):
    for bucket, content in (("/versions", SMALL), ("/large-versions", LARGE)):
        root.s3.ask("PUT", bucket)
        root.s3.ask("PUT", bucket, {"versioning": ""}, body=ENABLED)
        ids = fill(root, bucket, key.ways, content)
        refused = cross(root, key, bucket, content, ids)
        expect(refused == set(MOVING_DIRECTORIES), f"versions hinder {refused}")
    for words in (("rm", "-r", bucket), ("mv", bucket, "/renamed"), ("mv", bucket, "/scratch/")):
        key.refused(*words, because="right m")
    etag = root.s3.ask("HEAD", bucket + "/s3-put/f").headers["etag"]
    key.run("xattr", "set", bucket + "/s3-put/f", "user.s3.etag", key.json("stat", bucket + "/s3-put/f")["etag"] + " forged")
    expect(root.s3.ask("HEAD", bucket + "/s3-put/f").headers["etag"] == etag, "an ETag was forged")


def programs_with_versions(cluster, root, key):
    """Programs that clean up neither fail nor delete versions, even if their key could."""
    before = history(root, "/versions")
    root.run("fetch", "-r", "/versions/store", cluster.file("local"))
    root.run("sync", "--delete", cluster.file("local"), "/versions/store")
    key.run("cp", "-r", "/versions/store", "/scratch/copy")
    expect(key.run("ls", "/scratch/copy").split() == [b"f", b"g"], "a copy without the right m has only the current versions")
    if can_mount():
        script = "rm -rf rm-tree; mkdir t && echo 1 >t/a && sync t/a && mv t/a t/b && rm -r t"
        subprocess.run(script, shell=True, cwd=root.top + "/versions", check=True, stderr=subprocess.DEVNULL)
    expect(history(root, "/versions") == before, "the versions have changed")
    key.refused("xattr", "set", "/versions/store/f", "user.s3.content-encoding", "gzip", because="right m")
    key.refused("store", "-", "/versions/.vortex-versions", because="right m")
    key.run("mkdir", "/scratch/copy/.vortex-keys")
    key.run("ln", "/scratch/copy/f", "/scratch/copy/.vortex-keys/=f")
    key.s3.ask("DELETE", "/scratch/copy/f")  # the deep check counts its links


def locks(root, key):
    root.s3.ask("PUT", "/locks", headers={"x-amz-bucket-object-lock-enabled": "true"})
    cross(root, key, "/locks", versions=fill(root, "/locks", key.ways, headers={"x-amz-object-lock-legal-hold": "ON"}))
    root.run("mkdir", "/plain-locks")
    root.run("retention", "set", "/plain-locks", "--mode", "compliance", "--for", "1d")
    fill(root, "/plain-locks", key.ways)
    cross(root, key, "/plain-locks")


def deny(root, key):
    fill(root, "/deny", key.ways)
    statement = {"Effect": "Deny", "Principal": "*", "Action": ["s3:PutObject", "s3:DeleteObject"], "Resource": "arn:aws:s3:::deny/*/f"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
    expect(root.s3.ask("PUT", "/deny", {"policy": ""}, body=policy).status in (200, 204), "the policy is refused")
    cross(root, key, "/deny")


def history(root, bucket):
    listed = root.s3.ask("GET", bucket, {"versions": ""})
    return [listed.texts(name) for name in ("Key", "VersionId", "IsLatest", "ETag", "Size")]


def mirror(cluster, root, source, target):
    root.run("mirror", "create", target[1:], source, target, "--to", cluster.address(1), "--to-key", root.text, "--points", "none")
    root.run("mirror", "status", target[1:], "--wait", "--timeout", str(WAIT_SECONDS))


def copies(cluster, root):
    """A mirror and a restore keep the ids and ETags of versions, and add none."""
    mirror(cluster, root, "/versions", "/mirrored")
    root.run("backup", "create", "/versions", cluster.file("backup"))
    root.run("restore", cluster.file("backup"), "/restored")
    for bucket in ("/mirrored", "/restored"):
        expect(history(root, bucket) == history(root, "/versions"), f"{bucket} has other versions")


def open_files(root, key):
    """A program that has a file open keeps its content when that is replaced."""
    names = [name for name in REPLACING if name in key.ways]
    for bucket, content in (("/open", SMALL), ("/open-large", LARGE), ("/large-versions", LARGE)):
        fill(root, bucket, names, content)
        for name in names:
            with open(f"{root.top}{bucket}/{name}/f", "rb", buffering=0) as file:
                key.attempt(name, bucket)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                expect(read(file.name).startswith(NEW), f"{name} has not replaced the file")
                expect(file.read() == content, f"{name} has changed an open file in {bucket}")


def main(programs):
    has_grpc = os.path.exists(os.path.join(programs, "vortex-grpc"))
    with Cluster(programs, 3, grpc=has_grpc) as cluster, contextlib.ExitStack() as stack:
        sdk = has_grpc and build_python_sdk(cluster.base)
        root, key, creator = (Writer(cluster, stack, sdk, rule) for rule in ("rwa:/", "rw:/", "rc:/"))
        root.run("mkdir", "/scratch")
        snapshot(root, key)
        versions_hold(root, key)
        programs_with_versions(cluster, root, key)
        locks(root, root)
        deny(root, key)
        fill(root, "/create-only", key.ways)
        cross(root, creator, "/create-only")
        mirror(cluster, root, "/create-only", "/target")
        cross(root, root, "/target")
        copies(cluster, root)
        if can_mount():
            open_files(root, key)
        stack.close()
        cluster.check_deeply()
    print(f"all protections hold against {len(key.ways)} ways to change a file")


if __name__ == "__main__":
    main(sys.argv[1])
