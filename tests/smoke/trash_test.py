#!/usr/bin/env python3
"""The ways back after a mistake, on real processes: the trash, snapshots on a schedule, and `cp -r`; through the command
line, over HTTP, and through a mount where FUSE is available.

usage: trash_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import errno
import fcntl
import json
import os
import subprocess
import sys

from cluster import Cluster, CommandFailed, until
from console_test import Api
from http_test import connect
from mount_test import expect, fails, read, write

LARGE = os.urandom(300_000)


def refused(cluster, status, *words):
    try:
        cluster.run(*words)
    except CommandFailed as failed:
        expect(failed.status == status, f"exit status {status}: {failed}")
    else:
        raise AssertionError(f"vortex {' '.join(words)} succeeded")


def trashed(cluster, path):
    return [item["path"] for item in cluster.json("trash", "list", path)["items"]]


def plant(cluster, top):
    cluster.run("mkdir", "-p", top + "/in/empty")
    cluster.run("store", "-", top + "/small", stdin=b"small")
    cluster.run("store", "-", top + "/in/large", stdin=LARGE)
    cluster.run("ln", top + "/in/large", top + "/second")
    cluster.run("ln", "-s", "small", top + "/link")
    cluster.run("chmod", "750", top + "/in")
    cluster.run("chown", "7:8", top + "/in")
    cluster.run("xattr", "set", top + "/small", "user.colour", "red")


def described(cluster, top):
    """What must be the same after a tree was restored."""
    expect(cluster.run("cat", top + "/second") == LARGE and cluster.run("cat", top + "/link") == b"small", "the contents")
    expect(cluster.json("xattr", "list", top + "/small")["xattrs"] == {"user.colour": "red"}, "the extended attribute")
    return {entry["path"][len(top):]: [entry[field] for field in ("type", "size", "mode", "uid", "gid", "links")] +
            [entry["mtime"] if entry["type"] == "file" else 0] for entry in cluster.json("ls", "-R", top)["entries"]}


def trees(cluster):
    plant(cluster, "/work/tree")
    before = described(cluster, "/work/tree")
    cluster.run("quota", "set", "/work/tree", "--files", "100")
    cluster.run("rm", "-r", "/work")
    expect(len(trashed(cluster, "/work")) == 8 and trashed(cluster, "/wor") == [], "all removed names are listed")
    until("df does not show the trash", lambda: cluster.json("df")["bytes_trash"] >= len(LARGE))
    report = cluster.check_deeply()
    expect(report["trash"] == 8 and report["files"] == 0, f"the deep check knows the trash: {report}")
    cluster.run("trash", "restore", "/work/tree/in/large", node=2)
    expect(cluster.json("stat", "/work/tree/in")["uid"] == 7, "the directories above a file are restored with it")
    expect(cluster.json("trash", "restore", "/work", node=3)["restored"] == 4, "the rest is restored")
    expect(described(cluster, "/work/tree") == before and trashed(cluster, "/") == [], "the tree is as it was")
    refused(cluster, 3, "trash", "restore", "/work")
    quotas = [(quota["path"], quota["files_max"]) for quota in cluster.json("quota", "list")["quotas"]]
    expect(quotas == [("/work/tree", 100)], f"the quota is restored with its directory: {quotas}")


def long_paths(cluster):
    chain = ("/" + "n" * 250) * 12
    for top in ("/one", "/two", "/long"):
        cluster.run("mkdir", "-p", top + chain)
        cluster.run("store", "-", top + chain + "/file", stdin=top.encode())
    cluster.run("mv", "/one", "/two" + chain)
    cluster.run("mv", "/two", "/long" + chain)
    cluster.run("rm", "-r", "/long")
    files = [path for path in trashed(cluster, "/long") if path.endswith("/file")]
    cluster.run("trash", "restore", "/long")
    expect(sorted(cluster.run("cat", path) for path in files) == [b"/long", b"/one", b"/two"], "files beyond the longest path are restored")
    cluster.run("chmod", "700", "/long")
    modes = [cluster.json("stat", os.path.dirname(path))["mode"] for path in files if "/deep-" in path]
    expect(modes == [cluster.json("stat", "/long")["mode"]] * 2, f"in private directories: {modes}")
    cluster.run("rm", "-r", "/long")


def versions(cluster):
    for content in (b"first", b"second"):
        cluster.run("store", "-", "/note", stdin=content)
        cluster.run("rm", "/note")
    refused(cluster, 3, "trash", "restore", "--since", "0", "/note")
    cluster.run("trash", "restore", "/note")
    refused(cluster, 4, "trash", "restore", "/note")
    (older,) = cluster.json("trash", "list", "/note")["items"]
    cluster.run("trash", "restore", "--id", older["id"], "--to", "/older", "/note")
    expect(cluster.run("cat", "/note") == b"second" and cluster.run("cat", "/older") == b"first", "both versions")
    for wrong in (("empty", "."), ("empty", ""), ("list", "--since", "soon"), ("restore", "--id", "xyz", "/note")):
        refused(cluster, 2, "trash", *wrong)


def policies(cluster):
    cluster.run("mkdir", "-p", "/scratch/below")
    expect(cluster.json("policy", "get", "/scratch")["trash_s"] == 86400, "a day by default")
    cluster.run("policy", "set", "/scratch", "trash=0")
    cluster.run("store", "-", "/scratch/below/gone", stdin=b"x")
    cluster.run("rm", "/scratch/below/gone", node=2)
    expect(trashed(cluster, "/scratch") == [], "the policy applies to existing subdirectories")
    for wrong in ("trash=soon", "trash=400d", "snapshots=1h", "snapshots=1s:3", "snapshots=1h:0", "snapshots=1h:401"):
        refused(cluster, 2, "policy", "set", "/scratch", wrong)


def schedule(cluster):
    plant(cluster, "/album")
    before = described(cluster, "/album")
    cluster.run("policy", "set", "/album", "snapshots=365d:300")
    refused(cluster, 2, "policy", "set", "/scratch", "snapshots=364d:300")
    cluster.run("policy", "set", "/scratch", "snapshots=365d:300")
    until("no snapshot is shared", lambda: cluster.json("snapshot", "list", "/scratch")["snapshots"])
    cluster.run("policy", "set", "/scratch", "snapshots=none")
    cluster.run("snapshot", "delete", "/scratch", os.path.basename(cluster.json("snapshot", "list", "/scratch")["snapshots"][0]["path"]))
    until("no snapshot is taken", lambda: cluster.json("snapshot", "list", "/album")["snapshots"])
    cluster.run("policy", "set", "/album", "snapshots=none")
    snapshot = cluster.json("snapshot", "list", "/album")["snapshots"][0]["path"]
    cluster.run("rm", "-r", "/album/in", "/album/link")
    cluster.run("store", "-", "/album/small", stdin=b"changed")
    cluster.run("cp", "-r", snapshot, "/copy")
    expect(described(cluster, "/copy") == before, "a copy of the snapshot is as the directory was")
    for path in ("/album", "/album/small"):  # a list that was added since the snapshot is removed
        cluster.run("xattr", "set", path, "system.posix_acl_access", "later")
    cluster.run("cp", "-r", snapshot + "/.", "/album")
    expect(not cluster.json("xattr", "list", "/album")["xattrs"], "the directory has no access control list")
    expect(described(cluster, "/album") == before, "the snapshot is restored in place")
    refused(cluster, 2, "cp", "-r", "/copy", "/copy/in")
    cluster.run("ln", "-s", snapshot, "/latest")
    errors = cluster.start("cat", "/latest/small").communicate()[1]
    expect(b"cannot lead into snapshots" in errors, f"a link into a snapshot is explained: {errors}")
    return snapshot


def limited_copies(cluster):
    """`cp -r` into a directory with a quota, and with a key that may not read the target."""
    for directory, content in (("/from", LARGE), ("/to", b"old")):
        cluster.run("mkdir", directory)
        cluster.run("store", "-", directory + "/file", stdin=content)
    cluster.run("ln", "/to/file", "/to/other")
    cluster.run("quota", "set", "/to", "--bytes", "1KiB")
    refused(cluster, 10, "cp", "-r", "/from/.", "/to")
    expect(cluster.run("cat", "/to/file") == b"old", "a refused copy leaves its target")
    cluster.run("quota", "set", "/to", "--bytes", "1GiB")
    cluster.run("cp", "-r", "/from/.", "/to")
    expect(cluster.run("cat", "/to/file") == LARGE and cluster.run("cat", "/to/other") == b"old", "one name is replaced")
    expect(len(cluster.json("ls", "/to")["entries"]) == 2, "no temporary file is left")
    write(cluster.file("writer.key"), cluster.run("key", "create", "r:/from", "w:/to"))
    cluster.run("--key", cluster.file("writer.key"), "cp", "-r", "/from/file", "/to/new")


def over_http(cluster, snapshot):
    """Plain HTTP, WebDAV and the console read a snapshot, and cannot change it. S3 is in s3_test.py."""
    address, key = cluster.json("dev", "status", "--data", cluster.data)["nodes"][0]["http"], cluster.json("key", "create", "rw:/")
    own = {"Authorization": "Basic " + base64.b64encode(f"{key['id']}:{key['s3_secret_access_key']}".encode()).decode()}
    ask, name = connect(address), os.path.basename(snapshot)
    expect(ask("GET", snapshot + "/in/large", **own)[:2] == (200, LARGE), "a file over HTTP")
    listed = json.loads(ask("GET", snapshot + "/", Accept="application/json", **own)[1])["entries"]
    expect(snapshot + "/small" in [entry["path"] for entry in listed], f"a listing over HTTP: {listed}")
    for path, inside in (("/album/.snapshots/", name), (snapshot + "/in/", "large")):
        status, body, _ = ask("PROPFIND", path, Depth="1", **own)
        expect(status == 207 and (path + inside).encode() in body, f"WebDAV lists {path}: {status} {body}")
    expect(ask("COPY", snapshot + "/small", Destination="/from-webdav", **own)[0] == 201, "WebDAV copies from it")
    for method, path in (("PUT", "/small"), ("DELETE", "/small"), ("DELETE", ""), ("MKCOL", "/new")):
        expect(ask(method, snapshot + path, b"x" if method == "PUT" else None, **own)[0] >= 400, f"{method} {path} is refused")
    console = Api(address).with_key(key["key"])
    expect(name.encode() in console.ask("GET", "list", path="/album/.snapshots").body, "the console lists the snapshots")
    expect(console.ask("GET", "content", path=snapshot + "/small").body == b"small", "the console reads a file")


def trash_in_mount(cluster, here):
    """`small` is in the trash."""
    view = here + "/.vortex-trash"
    subprocess.run(["rm", "-r", here + "/in"], check=True)
    os.unlink(here + "/again/large")
    expect({"again", "in", "small"} <= set(os.listdir(view)) and ".vortex-trash" not in os.listdir(here), "the view is hidden")
    expect(os.listdir(view + "/again") == os.listdir(here + "/again/.vortex-trash") == ["large"], "each directory has a view")
    expect(os.stat(view + "/small").st_size == len(b"present"), "the size")
    for call, *arguments in ((os.unlink, view + "/small"), (os.mkdir, view + "/new"), (os.chmod, view + "/small", 0o600),
                             (write, view + "/new", b""), (os.rename, here + "/second", view + "/second")):
        fails(errno.EROFS, call, *arguments)
    fails(errno.EACCES, read, view + "/small")
    fails(errno.EEXIST, os.rename, view + "/small", here + "/second")
    subprocess.run(["mv", view + "/in", view + "/small", here], check=True)
    os.rename(view + "/again/large", here + "/other name")
    expect(read(here + "/small") == b"present" and read(here + "/in/large") == LARGE, "moving restores files and trees")
    expect(read(here + "/other name") == LARGE + b"more" and os.stat(here + "/in").st_uid == 7, "with their attributes")
    expect("again" not in os.listdir(view), "what is restored leaves the view")
    cluster.run("store", "-", "/album/in/empty/.vortex-trash", stdin=b"stored")
    expect(read(here + "/in/empty/.vortex-trash") == b"stored", "a file with the name of the view hides it")


def in_mount(cluster, here, snapshot):
    old = here + snapshot[len("/album"):]
    write(here + "/small", b"present")
    expect(".snapshots" not in os.listdir(here) and os.path.basename(old) in os.listdir(here + "/.snapshots"), "hidden")
    expect(read(old + "/link") == b"small" and read(old + "/in/large") == LARGE, "the files of the snapshot")
    numbers = [os.stat(top + name).st_ino for top in (here, old) for name in ("", "/small", "/in")]
    expect(len(set(numbers)) == 6 and os.path.samefile(old + "/second", old + "/in/large"), "the inode numbers")
    expect({e.name: e.inode() for e in os.scandir(old)}["small"] == numbers[4], "the numbers in listings")
    for call, *arguments in ((write, old + "/small", b""), (os.open, old + "/small", os.O_RDWR), (os.unlink, old + "/small"),
                             (os.mkdir, here + "/.snapshots/new"), (os.rmdir, old), (os.chmod, old + "/small", 0o600),
                             (os.rename, old + "/small", here + "/moved"), (os.link, old + "/small", here + "/linked")):
        fails(errno.EROFS, call, *arguments)
    with open(old + "/small") as file:
        fcntl.lockf(file, fcntl.LOCK_SH)
    subprocess.run(["cp", "-r", old + "/in", here + "/again"], check=True)
    # A file that is removed and restored while it is open keeps what is written to it afterwards.
    with open(here + "/again/large", "rb"):
        subprocess.run(["rm", "-r", here + "/again"], check=True)
        expect(cluster.start("trash", "restore", "again", cwd=here).wait() == 0, "a relative path in a mount is restored")
        until("the file is not restored", lambda: os.path.exists(here + "/again/large"))
        write(here + "/again/large", b"more", "ab")
    expect(cluster.run("cat", "/album/again/large") == LARGE + b"more", "the restored file")
    os.unlink(here + "/small")
    expect(trashed(cluster, here + "/small") == ["/album/small"], "a local path is translated")


def mounted(cluster, snapshot):
    here = cluster.file("mount")
    os.mkdir(here)
    if not os.access("/dev/fuse", os.R_OK | os.W_OK) or os.geteuid() != 0:
        return print("no mount: it needs FUSE, and root for the files of other users")
    try:
        cluster.run("mount", "--path", "/album", here)
    except CommandFailed as failure:
        if "cannot mount at" not in str(failure):
            raise
        return print(f"no mount: {failure}")
    try:
        in_mount(cluster, here, snapshot)
        trash_in_mount(cluster, here)
    finally:
        cluster.start("unmount", "--force", here).wait()


def emptied(cluster):
    for snapshot in cluster.json("snapshot", "list", "/album")["snapshots"]:
        cluster.run("snapshot", "delete", "/album", snapshot["name"])
    cluster.run("rm", "-r", *(entry["path"] for entry in cluster.json("ls", "/")["entries"]))
    expect(cluster.json("trash", "empty", "/")["purged"] > 20 and trashed(cluster, "/") == [], "the trash is empty")
    until("chunks are left", lambda: cluster.json("status")["chunks"] == 0)


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", "16")) as cluster:
        cluster.wait_healthy()
        trees(cluster)
        versions(cluster)
        policies(cluster)
        snapshot = schedule(cluster)
        over_http(cluster, snapshot)
        mounted(cluster, snapshot)
        limited_copies(cluster)
        long_paths(cluster)
        emptied(cluster)
    print("trash: ok")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
