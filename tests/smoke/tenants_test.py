#!/usr/bin/env python3
"""Tenants: their administrators, what they cannot learn or destroy, their limits and their usage.

usage: tenants_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import json
import os
import re
import socket
import subprocess
import sys
import time

from cluster import Cluster, CommandFailed, until
from mounts import expect, read, write
from people import Holder, basic, can_mount

USAGE, NOT_FOUND, CONFLICT, NO_SPACE = 2, 3, 4, 10
ACME, RIVAL = "/tenants/acme", "/tenants/rival"
SECRET = os.urandom(300_000) + bytes(300_000)


def new_tenant(cluster, name, *options):
    cluster.run("tenant", "create", name, *options)
    cluster.run("user", "create", name + "/boss", "--groups", name + "/admins")
    return Holder(cluster, "--user", name + "/boss")


def administration(cluster, boss):
    boss.run("group", "create", "acme/staff", f"rw:{ACME}/team")
    ada = boss.json("user", "create", "acme/ada", "--groups", "acme/staff", "--home", ACME + "/home/ada")
    expect(ada["uid"] == 10003, f"ids do not depend on other tenants: {ada}")
    boss.run("user", "set", "acme/ada", "--password-file", "-", stdin=b"correct horse")
    boss.run("quota", "set", ACME + "/home/ada", "--bytes", "10")
    for body, status in (b"fits", 201), (b"exceeds her quota", 507):
        got = basic(boss.address, "acme/ada", "correct horse", "PUT", ACME + "/home/ada/note", body)
        expect(got[0] == status, f"Ada stores {body}: {got}")
    Holder(cluster, "--user", "acme/ada").refused("user", "create", "acme/eve")
    for words in (("user", "create", "eve"), ("tenant", "set", "acme", "--requests", "none"), ("tenant", "create", "more"),
                  ("quota", "remove", ACME), ("token", "create"), ("mv", ACME, ACME + "2")):
        boss.refused(*words)
    for words in (("key", "create", "r:/"), ("group", "set", "acme/staff", "r:" + RIVAL), ("user", "set", "acme/ada", "--home", "/x"),
                  ("user", "set", "acme/ada", "--groups", "rival/admins")):
        boss.refused(*words, status=USAGE)


def outcome(holder, words, stdin=b"ransom"):
    try:
        return holder.run(*words, stdin=stdin).decode()
    except CommandFailed as failure:
        return str(failure)


def isolation(cluster, boss, rival):
    rival.run("store", "-", RIVAL + "/plan", stdin=SECRET)
    boss.run("ln", "-s", "..", ACME + "/up")
    for line in ("ls /tenants/X", "cat /tenants/X/plan", f"cat {ACME}/up/X/plan", "du /tenants/X", "mkdir -p /tenants/X", "rm -r /tenants/X",
                 "store - /tenants/X/plan", f"cp /tenants/X/plan {ACME}/", "quota get /tenants/X", "quota set /tenants/X --files 1",
                 "trash list /tenants/X", "snapshot list /tenants/X", "policy get /tenants/X", "tenant show X", "user show X/boss",
                 "user create X/boss", "key create --user X/boss", "user set acme/ada --groups X/admins"):
        real, invented = (outcome(boss, line.replace("X", name).split()).replace(name, "X") for name in ("rival", "ghost"))
        expect(real == invented and "ended with" in real, f"'{line}' tells whether the tenant exists:\n{real}\n{invented}")
    for line in ("ls /tenants", "ls -R /", "tenant list", "user list", "group list", "key list", "quota list", "status", "events",
                 "metrics", "mounts", "doctor", "trash list"):
        expect("rival" not in outcome(boss, line.split()), f"'{line}' names another tenant")
    boss.refused("ls", "/", because=ACME)
    boss.refused("key", "revoke", rival.id, status=NOT_FOUND)
    for method in "GET", "PROPFIND", "DELETE", "MKCOL":
        answers = {boss.dav(method, f"/tenants/{name}/plan", Depth="infinity" if method == "DELETE" else "0") for name in ("rival", "ghost")}
        expect(answers == {403}, f"{method}: {answers}")
    expect(rival.run("cat", RIVAL + "/plan") == SECRET, "the other tenant's file is as it was")


def private_chunks(cluster, boss):
    """Shared chunks would tell a tenant, by their number of copies, that another one has the same content."""
    def chunk(path):
        return cluster.json("where", path)["extents"][0]["chunk"]

    boss.run("policy", "set", ACME, "compression=none")
    boss.run("mkdir", "-p", ACME + "/a/b")
    boss.run("store", "-", ACME + "/a/b/guess", stdin=SECRET)
    cluster.run("store", "-", ACME + "/a/again", stdin=SECRET)
    expect(chunk(ACME + "/a/b/guess") == chunk(ACME + "/a/again") != chunk(RIVAL + "/plan"), "chunks are shared within a tenant only")
    if can_mount():
        with boss.mount(ACME) as top:
            write(top + "/a/mounted", SECRET)
            expect(read(top + "/a/again") == SECRET, "a tenant's mount reads its files")
        expect(chunk(ACME + "/a/mounted") == chunk(ACME + "/a/again"), "mounts use the salt")
    cluster.run("backup", "create", RIVAL, cluster.file("backup"))
    cluster.run("backup", "verify", cluster.file("backup"))
    cluster.run("restore", cluster.file("backup"), ACME + "/restored")
    expect(boss.run("cat", ACME + "/restored/plan") == SECRET, "salted chunks are backed up")
    # A direct upload also changes the first digits of the salt, to choose the partition.
    restored, again = chunk(ACME + "/restored/plan"), chunk(ACME + "/a/again")
    expect(restored[:40] + restored[46:] == again[:40] + again[46:], "a restored file has the salt of its new place")


def ransomware(cluster, boss):
    boss.run("retention", "set", ACME + "/a/again", "--mode", "compliance", "--for", "1d")
    cluster.run("snapshot", "create", ACME, "before")
    boss.run("rm", "-r", ACME + "/a/b")
    boss.refused("rm", ACME + "/a/again")
    boss.refused("snapshot", "delete", ACME, "before")
    boss.refused("rm", "-r", ACME)
    boss.refused("policy", "set", ACME, "min-replicas=1", "replicas=1", "--force")
    boss.run("trash", "empty", ACME)
    for path in "/a/again", "/.snapshots/before/a/b/guess":
        expect(boss.run("cat", ACME + path) == SECRET, f"{path} survives the tenant's administrator")


def bucket_policies_in_ledger(boss, rival):
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/*"}
    expect(boss.s3.ask("PUT", "/site").status == rival.s3.ask("PUT", "/site").status == 200, "tenants have their own bucket names")
    boss.s3.ask("PUT", "/site", {"policy": ""}, body=json.dumps({"Statement": [statement]}, indent=1).encode())
    until("the ledger has the policy", lambda: b"bucket access create" in boss.run("ledger", "show"))
    expect(b"acme" not in rival.run("ledger", "show"), "each tenant has its own ledger")


def anonymous_requests(boss, rival):
    for holder in boss, rival:
        holder.s3.ask("PUT", "/open", headers={"x-amz-acl": "public-read-write"})
    with contextlib.ExitStack() as stalled:
        for number in range(256):
            upload = stalled.enter_context(socket.create_connection(boss.address.split(":"), 300, (f"127.0.0.{2 + number % 20}", 0)))
            upload.sendall(b"PUT /acme:open/x HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
            if not upload.recv(100).startswith(b"HTTP/1.1 100"):
                break
        status = rival.s3.send("GET", "/rival:open", {"list-type": "2"}, {}, b"").status
        expect(number > 0 and status == 200, f"beside {number} anonymous requests for one tenant, another one gets {status}")


def limits(cluster, boss):
    with subprocess.Popen(["head", "-c", "2G", "/dev/urandom"], stdout=subprocess.PIPE) as stream:
        store = cluster.start("--key", boss.key_file, "store", "-", ACME + "/huge", stdin=stream.stdout)
        store.communicate()
        expect(store.returncode == NO_SPACE and stream.poll() is None, "a stream ends at the quota")
    cluster.run("tenant", "set", "acme", "--bandwidth", "1MiB")
    boss.run("policy", "set", ACME, "chunk=256KiB")
    content, before, began = os.urandom(2 << 20), boss.json("tenant", "show", "acme"), time.monotonic()
    boss.run("store", "-", ACME + "/slow", stdin=content)
    expect(boss.run("cat", ACME + "/slow") == content, "a limited tenant stores and fetches")
    expect(time.monotonic() - began > 1.5, "4 MiB take their time at 1 MiB/s")
    after = boss.json("tenant", "show", "acme")
    expect(after["bytes"] - before["bytes"] == len(content) and after["bytes_per_s"] == 1 << 20 and after["users"] == 2, f"{after}")
    until("the traffic is reported", lambda: boss.json("tenant", "show", "acme")["bytes_out"] - before["bytes_out"] >= len(content))
    for node in "123":
        cluster.run("dev", "stop", node)
        cluster.run("dev", "start", node)
    cluster.wait_healthy()
    expect(boss.json("tenant", "show", "acme")["bytes_in"] >= after["bytes_in"], "the traffic outlasts restarts")


def ending(cluster, rival):
    cluster.run("tenant", "set", "rival", "--disable", "--files", "1")
    until("doctor names a full tenant", lambda: b"tenant rival has used" in cluster.start("doctor").communicate()[0])
    rival.refused("ls", RIVAL, because="disabled")
    until("WebDAV refuses it", lambda: rival.dav("PROPFIND", RIVAL, Depth="0") == 401)
    cluster.run("tenant", "set", "rival", "--enable")
    expect(rival.dav("PROPFIND", RIVAL, Depth="0") == 207, "WebDAV accepts it again at once")
    rival.run("ls", RIVAL)
    cluster.run("tenant", "remove", "rival")
    again = cluster.json("tenant", "create", "rival")
    expect((again["users"], again["requests"], again["bytes"]) == (0, 0, len(SECRET)), f"only its files stay: {again}")
    rival.refused("ls", RIVAL)
    cluster.check_deeply()


def reused_name(cluster):
    root, former = Holder(cluster, "rwa:/"), new_tenant(cluster, "shop")
    former.run("store", "-", "/tenants/shop/plan", stdin=SECRET)
    cluster.run("webhook", "set", "orders", "http://127.0.0.1:9/", "--tenant", "shop")
    to = "--to", cluster.address(1), "--to-key", cluster.json("key", "create", "rwa:/")["key"]
    cluster.run("mirror", "create", "offsite", "/tenants/shop", "/offsite", *to, "--points", "none")
    cluster.run("snapshot", "create", "/tenants", "before")
    root.refused("tenant", "create", "shop", because="the tenant shop exists", status=CONFLICT)
    cluster.run("tenant", "remove", "shop")
    cluster.run("rm", "-r", "/tenants/shop")
    cluster.run("tenant", "create", "sho")
    for advice in "webhook remove --force orders", "mirror remove offsite", "trash empty /tenants/shop":
        root.refused("tenant", "create", "shop", because=advice, status=CONFLICT)
        cluster.run(*advice.split())
    successor = new_tenant(cluster, "shop")
    successor.refused("trash", "restore", "/tenants/shop/plan", status=NOT_FOUND)
    successor.refused("cat", "/tenants/.snapshots/before/shop/plan")
    successor.refused("cat", "/tenants/shop/.snapshots/before/plan", status=NOT_FOUND)


def room(holder, path):
    return json.loads(holder.run("--json", "df", path))["bytes_left"]


def full_trash(cluster):
    """Storing and removing stays within the quota, and would fill the disk until the trash of all is emptied."""
    rival, boss = (new_tenant(cluster, name, "--quota", "8MiB") for name in ("rival", "acme"))

    def churn():
        stored = outcome(boss, ("store", "-", ACME + "/churn"), os.urandom(4_000_000))
        outcome(boss, ("rm", ACME + "/churn"))
        return stored

    rival.run("store", "-", RIVAL + "/plan", stdin=SECRET)
    rival.run("rm", RIVAL + "/plan")
    expect(not any("ended with" in churn() for _ in range(8)), "the trash may take twice the quota and 16 MiB")
    cluster.run("dev", "stop", "1")
    cluster.run("dev", "start", "1")
    cluster.wait_healthy()
    write(cluster.file("beyond"), os.urandom(4_000_000))
    beyond = cluster.start("--key", boss.key_file, "store", cluster.file("beyond"), ACME + "/beyond")
    until("an event names the tenant", lambda: b"the tenant acme" in cluster.run("events"))
    expect(beyond.poll() is None, "its store waits, also after a restart")
    expect(room(boss, ACME) < 4_000_000, "df shows that the trash has taken the room")
    expect(boss.json("tenant", "show", "acme")["bytes_left"] < 4_000_000, "and so does 'tenant show'")
    boss.refused("df", because="vortex df PATH")
    rival.run("store", "-", RIVAL + "/more", stdin=os.urandom(1 << 20))
    rival.run("trash", "restore", RIVAL + "/plan")
    boss.run("trash", "empty", ACME)
    return beyond


def large_attributes(cluster):
    boss = new_tenant(cluster, "tags", "--quota", "256KiB")
    for number in range(5):
        boss.run("store", "-", f"/tenants/tags/{number}", stdin=b"")
    for number in range(4):
        boss.run("xattr", "set", f"/tenants/tags/{number}", "user.a", "x" * 60_000)
    boss.refused("xattr", "set", "/tenants/tags/4", "user.a", "x" * 60_000, because="quota exceeded", status=NO_SPACE)


def unfinished_parts(cluster):
    """Each multipart upload fits the quota, and none is completed."""
    boss = new_tenant(cluster, "parts", "--quota", "1MiB")
    boss.s3.ask("PUT", "/bucket")
    accepted = []
    for number in range(3):
        begun = boss.s3.ask("POST", f"/bucket/{number}", {"uploads": ""})
        part = {"uploadId": re.search(b"<UploadId>(.*)</UploadId>", begun.body)[1].decode(), "partNumber": "1"}
        accepted.append(boss.s3.ask("PUT", f"/bucket/{number}", part, body=os.urandom(400_000)).status == 200)
    expect(accepted == [True, True, False], f"parts count for the quota: {accepted}")


def unfinished_stores(cluster):
    """Each stream fits the quota, and none ends. It measures the whole cluster, which must have no other writers."""
    boss = new_tenant(cluster, "streams", "--quota", "16MiB")

    def stored():
        return cluster.json("df")["bytes_stored"]

    before = stored()
    with contextlib.ExitStack() as stack:
        for number in range(16):
            store = stack.enter_context(
                cluster.start("--key", boss.key_file, "store", "-", f"/tenants/streams/{number}", stdin=subprocess.PIPE))
            stream = stack.enter_context(subprocess.Popen(["head", "-c", "15M", "/dev/urandom"], stdout=store.stdin))
            stack.callback(store.kill)
            stack.callback(stream.kill)
        until("the streams wait", lambda: b"the tenant streams" in cluster.run("events"))
        taken = stored() - before
        expect(16 << 20 < taken <= 48 << 20, f"unfinished stores take {taken >> 20} MiB under a quota of 16 MiB")


def quota_above(cluster):
    cluster.run("tenant", "create", "roomy", "--quota", "1GiB")
    cluster.run("quota", "set", "/tenants", "--bytes", "100MiB")
    until("'tenant show' has what both quotas leave", lambda: cluster.json("tenant", "show", "roomy")["bytes_left"] <= 100 << 20)


def files_that_have_left(cluster):
    """Each of three kinds of files alone would use up the space of the tenant, once its quota is lowered."""
    boss, tree = new_tenant(cluster, "mover", "--quota", "1GiB"), "/tenants/mover"
    cluster.run("policy", "set", tree, "trash=0")
    os.mkdir(cluster.file("leaving"))
    for number, size in enumerate([18 << 20] + [60 << 10] * 310):
        write(cluster.file(f"leaving/{number}"), os.urandom(size))
    boss.run("store", "-r", cluster.file("leaving"), tree + "/moved")
    boss.run("store", "-", tree + "/copied", stdin=os.urandom(18 << 20))
    cluster.run("cp", tree + "/copied", "/copied")
    boss.run("rm", tree + "/copied")
    cluster.run("mv", tree + "/moved", "/moved")
    cluster.run("tenant", "set", "mover", "--quota", "1MiB")
    until("the tenant is full", lambda: room(boss, tree) == 0)
    cluster.run("policy", "apply", "/moved")
    expect(cluster.run("cat", "/moved/1") == read(cluster.file("leaving/1")), "a file stays the same")
    return lambda: room(boss, tree) == 1 << 20


def overwritten_image(cluster):
    """Each write leaves a little of the one before, and their chunks add up to more than the space of the tenant."""
    boss = new_tenant(cluster, "images", "--quota", "2MiB")
    image = bytearray(os.urandom(2 << 20))
    boss.run("store", "-", "/tenants/images/disk", stdin=bytes(image))
    with boss.mount("/tenants/images") as mount, open(mount + "/disk", "r+b") as file:
        for offset in range(0, 26 << 15, 1 << 15):
            image[offset:offset + (1 << 20)] = written = os.urandom(1 << 20)
            os.pwrite(file.fileno(), written, offset)
            os.fsync(file.fileno())
    expect(boss.run("cat", "/tenants/images/disk") == image, "repacking keeps the bytes of a file")


def slow_lifecycle_pass(cluster):
    """Under its rate limit, the pass over the bucket of one tenant takes more than a minute."""
    rules = b"""<LifecycleConfiguration><Rule><Status>Enabled</Status><Prefix></Prefix>
                <Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"""
    slow, swift = new_tenant(cluster, "slow"), new_tenant(cluster, "swift")
    for path in "/logs", *(f"/logs/{number}" for number in range(900)):
        expect(slow.s3.ask("PUT", path).status == 200, "the objects are stored")
    expect(swift.s3.ask("PUT", "/logs").status == 200, "the other bucket is created")
    cluster.run("tenant", "set", "slow", "--requests", "10")
    for boss in slow, swift:
        expect(boss.s3.ask("PUT", "/logs", {"lifecycle": ""}, body=rules).status == 200, "the rules are set")
    until("the slow pass has begun", lambda: slow.s3.ask("HEAD", "/logs/0").status == 404)
    expect(swift.s3.ask("PUT", "/logs/old").status == 200, "the other tenant stores an object")
    until("it expires", lambda: swift.s3.ask("HEAD", "/logs/old").status == 404)
    cluster.run("tenant", "set", "swift", "--disable")
    until("doctor reports its rules", lambda: b"/tenants/swift/logs" in cluster.start("doctor").communicate()[0])
    expect(slow.s3.ask("HEAD", "/logs/99").status == 200, "neither has waited for the end of the slow pass")
    cluster.run("tenant", "set", "slow", "--requests", "none")


def later_bandwidth_limit(cluster):
    """On a single node, all chunks of a gateway stay in the process."""
    boss = new_tenant(cluster, "limited-later")
    boss.s3.ask("PUT", "/bucket")
    cluster.run("tenant", "set", "limited-later", "--bandwidth", "1MiB")
    began = time.monotonic()
    for number in range(100):
        expect(boss.s3.ask("PUT", f"/bucket/{number}", body=os.urandom(200 << 10)).status == 200, "a limited tenant stores")
        if time.monotonic() - began > 2:
            return
    expect(False, "a new limit applies to a gateway that is connected already")


def space(programs):
    with Cluster(programs, 1, flags=("--partitions", "4", "--http-lifecycle-day", "1s")) as cluster:
        waiting = full_trash(cluster)
        slow_lifecycle_pass(cluster)
        has_room = files_that_have_left(cluster)
        large_attributes(cluster)
        unfinished_parts(cluster)
        expect(waiting.wait() == 0, "emptying the trash helps")
        if can_mount():
            overwritten_image(cluster)
        until("files that have left take no space", has_room)
    with Cluster(programs, 1, flags=("--partitions", "4")) as cluster:
        unfinished_stores(cluster)
        quota_above(cluster)
        later_bandwidth_limit(cluster)


def main(programs):
    with Cluster(programs, 3) as cluster:
        rival, boss = new_tenant(cluster, "rival", "--files", "100"), new_tenant(cluster, "acme", "--quota", "20MiB")
        administration(cluster, boss)
        isolation(cluster, boss, rival)
        private_chunks(cluster, boss)
        ransomware(cluster, boss)
        bucket_policies_in_ledger(boss, rival)
        anonymous_requests(boss, rival)
        limits(cluster, boss)
        ending(cluster, rival)
        reused_name(cluster)
    space(programs)
    print("tenants are separate, and keep to their limits")


if __name__ == "__main__":
    main(sys.argv[1])
