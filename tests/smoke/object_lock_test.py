#!/usr/bin/env python3
"""Attacks with the keys of backup clients and of an administrator, through each interface: locked files, snapshots,
versions and the trash survive them.

usage: object_lock_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import errno
import os
import subprocess
import sys
import time

from cluster import Cluster, until
from mounts import expect, fails, read, write
from people import Holder, can_mount

LOCKED, MANAGE = "object lock", "right m"
BYPASS = {"x-amz-bypass-governance-retention": "true"}
LARGE = os.urandom(300_000)


def versioning(state):
    return f"<VersioningConfiguration><Status>{state}</Status></VersioningConfiguration>".encode()


def in_seconds(count):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(time.time() + count))


def retention(mode, until_time):
    return f"<Retention><Mode>{mode}</Mode><RetainUntilDate>{until_time}</RetainUntilDate></Retention>".encode()


def attack_file(attacker, path, because):
    """Through all interfaces but S3."""
    directory, name = path.rsplit("/", 1)
    content = attacker.run("cat", path)
    attacker.run("store", "-", f"{path}-{attacker.id}", stdin=b"ransom")
    for words in (("store", "-", path), ("rm", path), ("mv", path, path + "-moved"), ("mv", f"{path}-{attacker.id}", path),
                  ("cp", f"{path}-{attacker.id}", path), ("ln", path, path + "-link"), ("rm", "-r", directory)):
        attacker.refused(*words, because=because)
    for method, headers in (("PUT", {}), ("DELETE", {}), ("MOVE", {"Destination": path + "-moved"})):
        expect(attacker.dav(method, path, b"ransom" if method == "PUT" else None, **headers) == 403, f"{method} of {path}")
    if can_mount():
        with attacker.mount(directory) as top:
            fails(errno.EACCES, os.truncate, f"{top}/{name}", 0)
            fails(errno.EACCES, write, f"{top}/{name}", b"ransom", "r+b")
            fails(errno.EACCES, os.unlink, f"{top}/{name}")
            fails(errno.EACCES, os.rename, f"{top}/{name}", top + "/renamed")
            fails(errno.EACCES, os.utime, f"{top}/{name}", (1, 1))
            expect(read(f"{top}/{name}") == content, "the mount shows what was refused")
    expect(attacker.run("cat", path) == content, f"{path} has changed")


def right_to_manage(cluster, root):
    root.run("mkdir", "/backups")
    root.run("policy", "set", "/backups", "trash=1d")
    expect(root.s3.ask("PUT", "/backups", {"versioning": ""}, body=versioning("Enabled")).status == 200, "versioning")
    client = Holder(cluster, "rw:/backups")
    first = client.s3.ask("PUT", "/backups/a", body=b"first").headers["x-amz-version-id"]
    second = client.s3.ask("PUT", "/backups/a", body=b"second").headers["x-amz-version-id"]
    client.run("store", "-", "/backups/gone", stdin=b"gone")
    client.run("rm", "/backups/gone")
    root.run("snapshot", "create", "/backups", "monday")
    version = "/backups/.vortex-versions/=a/" + first
    for words in (("snapshot", "delete", "/backups", "monday"), ("trash", "empty", "/backups"), ("policy", "set", "/backups", "trash=0"),
                  ("policy", "set", "/backups", "replicas=1", "min-replicas=1"), ("policy", "set", "/backups", "versioning=inherit"),
                  ("rm", version), ("store", "-", version), ("ln", version, "/backups/link"), ("mv", version, "/backups/out"),
                  ("mv", "/backups/.vortex-versions", "/backups/plain"),
                  ("rm", "-r", "/backups/.vortex-versions"), ("retention", "set", "/backups", "--mode", "compliance", "--for", "9000d"),
                  ("retention", "hold", "on", "/backups/a"), ("xattr", "set", version, "user.s3.content-encoding", "gzip")):
        client.refused(*words, because=MANAGE)
    rules = b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"
    for method, path, query, body in (("PUT", "/backups", {"versioning": ""}, versioning("Suspended")), ("PUT", "/backups", {"lifecycle": ""}, rules),
                                      ("DELETE", "/backups/a", {"versionId": first}, b""), ("DELETE", "/backups/a", {"versionId": second}, b"")):
        expect(client.s3.ask(method, path, query, body=body).status == 403, f"{method} {path} {query}")
    expect(client.dav("DELETE", version) == 403 and client.s3.ask("DELETE", "/backups/a").status == 204, "only a marker")
    expect([client.s3.ask("GET", "/backups/a", {"versionId": each}).body for each in (first, second)] == [b"first", b"second"], "versions")
    root.run("mkdir", "-p", "/backups/old", "/backups/.vortex-uploads", "/own")
    client.refused("mv", "/backups/old", "/backups/.vortex-uploads/old", because=MANAGE)
    Holder(cluster, "rw:/backups", "rwm:/own").refused("mv", "/backups/old", "/own/old", because=MANAGE)
    manager = Holder(cluster, "rwm:/backups")
    for words in (("snapshot", "delete", "/backups", "monday"), ("trash", "empty", "/backups"), ("policy", "set", "/backups", "trash=0")):
        manager.run(*words)
    expect(manager.s3.ask("DELETE", "/backups/a", {"versionId": first}).status == 204, "the right to manage deletes a version")


def right_to_create(cluster, root):
    root.run("mkdir", "/drop")
    client = Holder(cluster, "rc:/drop")
    client.run("store", "-", "/drop/large", stdin=LARGE)
    os.makedirs(cluster.file("tree/inner"))
    write(cluster.file("tree/inner/file"), b"file")
    client.run("store", "-r", cluster.file("tree"), "/drop/tree")
    os.chmod(cluster.file("tree/inner/file"), 0o400)
    client.refused("sync", cluster.file("tree"), "/drop/tree")
    for holder in (client, Holder(cluster, "c:/drop")):
        expect([holder.s3.ask("PUT", f"/drop/{holder.id}/object", body=b"x").status for _ in range(2)] == [200, 403], "only the first PUT")
        expect([holder.upload_in_parts(f"/drop/{holder.id}/parts", b"x").status for _ in range(2)] == [200, 403], "and upload in parts")
        expect([holder.dav("PUT", f"/drop/{holder.id}/dav", b"x") for _ in range(2)] == [201, 403], "and PUT of WebDAV")
        expect(holder.s3.ask("DELETE", f"/drop/{holder.id}/object").status == 403, "no DELETE")
    attack_file(client, "/drop/large", "permission denied")
    client.run("ln", "-s", "large", "/drop/trap")
    root.refused("store", "-", "/drop/trap", because="symbolic link")
    if not can_mount():
        return
    with client.mount("/drop") as top:
        with open(top + "/.part", "wb", buffering=0) as file:
            for _ in range(3):
                file.write(LARGE)
                os.fsync(file.fileno())
                root.run("stat", "/drop/.part")
        os.rename(top + "/.part", top + "/written")
    expect(root.run("cat", "/drop/written") == 3 * LARGE, "a key that may only create writes its new file in a mount")
    attack_file(Holder(cluster, "rc:/drop"), "/drop/written", "permission denied")


def locked_directory(cluster, root):
    root.run("mkdir", "-p", "/archive/old")
    root.run("store", "-", "/archive/old/earlier", stdin=b"earlier")
    root.run("store", "-", "/loose", stdin=b"loose")
    root.run("retention", "set", "/archive", "--mode", "compliance", "--for", "30d")
    expect(not root.json("retention", "get", "/archive/old/earlier")["locked"], "an existing file is locked only with -r")
    root.run("retention", "set", "-r", "/archive/old", "--mode", "compliance", "--for", "40d")
    root.run("store", "-", "/archive/old/large", stdin=LARGE)
    root.run("mv", "/loose", "/archive/moved")
    if can_mount():
        with Holder(cluster, "rw:/archive").mount("/archive") as top:
            os.mkdir(top + "/mounted")
            for number in range(30):
                write(f"{top}/mounted/{number}", b"%d" % number)
                write(f"{top}/mounted/{number}", b" and more", "ab")
        attack_file(root, "/archive/mounted/29", LOCKED)
    for path in ("/archive/old/earlier", "/archive/old/large", "/archive/moved"):
        attack_file(root, path, LOCKED)
        for options in (("--mode", "none"), ("--mode", "compliance", "--for", "1d"), ("--mode", "governance", "--for", "90d")):
            root.refused("retention", "set", path, "--bypass-governance", *options, because=LOCKED)
        expect([root.s3.ask(method, path).status for method in ("PUT", "DELETE")] == [403, 403], "S3 without versions")
    root.run("store", "-", "/archive/old/unique", stdin=os.urandom(len(LARGE)))
    root.run("policy", "set", "/archive/old", "replicas=1", "min-replicas=1", "--force")
    root.run("policy", "apply", "/archive/old")
    until("a locked file keeps two copies", lambda: len(root.json("where", "/archive/old/unique")["extents"][0]["owners"]) == 2)
    root.run("mkdir", "/outside")
    for source, target in (("/archive", "/renamed"), ("/archive/old", "/archive/new"), ("/outside", "/archive/inside")):
        root.refused("mv", source, target, because=LOCKED)
    root.run("backup", "create", "/archive", cluster.file("backup"))
    root.run("restore", cluster.file("backup"), "/restored")
    for path in ("/old", "/old/large"):
        restored, original = (root.json("retention", "get", top + path) for top in ("/restored", "/archive"))
        expect({**restored, "path": ""} == {**original, "path": ""}, f"a restored lock: {restored}")


def governance_and_holds(cluster, root):
    root.run("mkdir", "/cases")
    root.run("retention", "set", "/cases", "--mode", "governance", "--for", "30d")
    client = Holder(cluster, "rw:/cases")
    client.refused("rm", "-r", "/cases", because=MANAGE)
    client.run("store", "-", "/cases/file", stdin=b"evidence")
    client.run("retention", "set", "/cases/file", "--mode", "governance", "--for", "60d")
    client.run("retention", "hold", "on", "/cases/file")
    client.refused("retention", "set", "/cases/file", "--mode", "none", "--bypass-governance", because=MANAGE)
    client.refused("retention", "hold", "off", "/cases/file", because=MANAGE)
    root.refused("retention", "set", "/cases/file", "--mode", "none", because=LOCKED)
    root.run("retention", "set", "/cases/file", "--mode", "none", "--bypass-governance")
    root.refused("rm", "/cases/file", because="legal hold")
    root.run("retention", "hold", "off", "/cases/file")
    client.run("rm", "/cases/file")
    client.run("trash", "restore", "/cases/file")
    expect(client.json("retention", "get", "/cases/file")["locked"], "a file from the trash gets the default")


def forged_versions(client, directory, name, label):
    """A locked file is not superseded because of a copy that its writer can still change."""
    path, place = f"{directory}/{name}", f".vortex-versions/={name}/{label}"
    client.run("mkdir", "-p", f"{directory}/.vortex-keys", f"{directory}/.vortex-versions/={name}")
    client.refused("mv", path, f"{directory}/.vortex-keys/={name}", because=LOCKED)
    if not can_mount():
        return
    with client.mount(directory) as top:
        write(top + "/draft", read(f"{top}/{name}"))
        for attribute in os.listxattr(f"{top}/{name}"):
            os.setxattr(top + "/draft", attribute, os.getxattr(f"{top}/{name}", attribute))
        os.utime(top + "/draft", ns=(0, os.stat(f"{top}/{name}").st_mtime_ns))
        os.link(top + "/draft", f"{top}/{place}")
        client.refused("store", "-", path, because=LOCKED)
        client.refused("rm", path, because=LOCKED)
        for leftover in ("draft", place):
            os.unlink(f"{top}/{leftover}")


def honest_copies(cluster, root):
    """They work although each file is protected as soon as it exists."""
    root.run("mkdir", "-p", "/work/source/inner", "/work/locking")
    root.run("retention", "set", "/work/locking", "--mode", "compliance", "--for", "1d")
    root.run("store", "-", "/work/source/inner/file", stdin=LARGE)
    root.run("ln", "/work/source/inner/file", "/work/source/link")
    for client, target in ((Holder(cluster, "rw:/work"), "/work/locking"), (Holder(cluster, "rc:/work"), "/work")):
        client.run("cp", "-r", "/work/source", target + "/tree")
        copies = ["/tree/link", "/tree/inner/file", "/dav-file", "/dav-tree/link"]
        for source, name in (("/work/source/link", "/dav-file"), ("/work/source", "/dav-tree")):
            expect(client.dav("COPY", source, Destination=target + name) == 201, f"COPY to {target}{name}")
        expect(client.dav("COPY", "/work/source/link", Destination=target + "/dav-file") == 403, "COPY replaces a file")
        lock = b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>"
        expect(client.dav("LOCK", target + "/office", lock) == 201, "LOCK of a new file")
        client.run("store", "-", target + "/office", stdin=LARGE)
        if can_mount():
            with client.mount("/work") as top:
                there = top + target.removeprefix("/work")
                subprocess.run(["cp", "-p", top + "/source/link", there + "/part"], check=True)
                os.rename(there + "/part", there + "/mounted")
            copies.append("/mounted")
        expect(all(root.run("cat", target + name) == LARGE for name in copies), f"the copies in {target}")
        expect(b".vortex-copy" not in root.run("ls", target), "a temporary file stays")


def locked_bucket(cluster, root):
    expect(root.s3.ask("PUT", "/vault", headers={"x-amz-bucket-object-lock-enabled": "true"}).status == 200, "a bucket with object lock")
    expect(root.s3.ask("PUT", "/vault", {"versioning": ""}, body=versioning("Suspended")).code() == "InvalidBucketState", "stays versioned")
    client = Holder(cluster, "rw:/vault")
    until_time = in_seconds(3600)
    lock = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": until_time}
    stores = [client.s3.ask("PUT", "/vault/dir/key", headers=lock, body=LARGE), client.upload_in_parts("/vault/dir/key", b"parts", lock)]
    versions = [{"versionId": stored.headers["x-amz-version-id"]} for stored in stores]
    expect(client.s3.ask("PUT", "/vault/dir/key/below", body=b"").status == 403, "a locked object makes no room for a directory")
    forged_versions(client, "/vault/dir", "key", versions[1]["versionId"])
    marker = {"versionId": client.s3.ask("DELETE", "/vault/dir/key").headers["x-amz-version-id"]}
    for version, content in zip(versions, (LARGE, b"parts")):
        expect(client.s3.ask("DELETE", "/vault/dir/key", version, BYPASS).status == 403, "bypassing needs the right to manage")
        expect(root.s3.ask("DELETE", "/vault/dir/key", version).status == 403, "and the header")
        root.refused("rm", "/vault/dir/.vortex-versions/=key/" + version["versionId"], because=LOCKED)
        found = client.s3.ask("GET", "/vault/dir/key", version)
        expect(found.body == content and lock.items() <= found.headers.items(), f"a locked version: {found.headers}")
    expect(root.s3.ask("DELETE", "/vault/dir/key", marker).status == 204, "a marker is not locked")
    expect(client.s3.ask("GET", "/vault/dir/key").body == b"parts", "a locked version becomes current again")
    expect(root.s3.ask("DELETE", "/vault/dir/key", versions[1], BYPASS).status == 204, "bypassing")
    expect(client.s3.ask("GET", "/vault/dir/key", {"retention": ""}).texts("RetainUntilDate") == [until_time], "the earlier version")
    expiry(root, client)


def expiry(root, client):
    """Lifecycle rules remove the unlocked version at once, and the other one after its retention."""
    stores = [client.s3.ask("PUT", "/vault/logs/day", body=b"%d" % number) for number in range(3)]
    locked, unlocked = ({"versionId": stored.headers["x-amz-version-id"]} for stored in stores[:2])
    held = client.s3.ask("PUT", "/vault/logs/day", {"legal-hold": "", **locked}, body=b"<LegalHold><Status>ON</Status></LegalHold>")
    rules = (b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter><NoncurrentVersionExpiration>"
             b"<NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")
    expect(held.status == 200 and root.s3.ask("PUT", "/vault", {"lifecycle": ""}, body=rules).status == 200, "lifecycle rules")
    until("an unlocked version does not expire", lambda: client.s3.ask("HEAD", "/vault/logs/day", unlocked).status == 404)
    ends = time.time() + 5
    kept = client.s3.ask("PUT", "/vault/logs/day", {"retention": "", **locked}, body=retention("COMPLIANCE", in_seconds(10)))
    released = root.s3.ask("PUT", "/vault/logs/day", {"legal-hold": "", **locked}, body=b"<LegalHold><Status>OFF</Status></LegalHold>")
    expect((kept.status, released.status) == (200, 200), "a retention follows the hold")
    until("a version outlives its retention", lambda: client.s3.ask("HEAD", "/vault/logs/day", locked).status == 404)
    expect(time.time() > ends, "a version has expired during its retention")


def main(programs):
    with Cluster(programs, 3, flags=("--http-lifecycle-day", "1s")) as cluster:
        root = Holder(cluster, "rwa:/")
        for part in (right_to_manage, right_to_create, locked_directory, governance_and_holds, honest_copies, locked_bucket):
            part(cluster, root)
        counts = [line for line in cluster.run("metrics").decode().splitlines() if line.startswith("vortex_object_lock_refusals_total")]
        expect(counts, "the metrics count refusals")
        cluster.check_deeply()
    print("locked files, snapshots, versions and the trash survive the attacks")


if __name__ == "__main__":
    main(sys.argv[1])
