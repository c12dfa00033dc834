#!/usr/bin/env python3
"""Users and groups: their rights, keys and passwords, and the owner of what they create through each interface.

usage: users_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import contextlib
import http.client
import json
import os
import struct
import sys

from cluster import Cluster, until
from mounts import expect, mounted, read, write
from people import Holder, basic, can_mount

UNDEFINED = 0xFFFFFFFF
# The owner, user 4711, the group, the mask and others.
DEFAULT_ACL = struct.pack("<I", 2) + b"".join(
    struct.pack("<HHI", *entry) for entry in ((1, 7, UNDEFINED), (2, 7, 4711), (4, 7, UNDEFINED), (16, 7, UNDEFINED), (32, 0, UNDEFINED)))


def owner(cluster, path):
    about = cluster.json("stat", path)
    return about["uid"], about["gid"]


def create_through_each_interface(cluster, ada, directory):
    """Returns the paths."""
    os.makedirs(cluster.file("tree"), exist_ok=True)
    write(cluster.file("tree/file"), b"local")
    os.chmod(cluster.file("tree/file"), 0o644)
    ada.run("store", cluster.file("tree/file"), directory + "/command")
    ada.run("cp", "/public/template", directory + "/copy")
    expect(ada.s3.ask("PUT", directory + "/implied/s3", body=b"small").status == 200, "a user stores an object")
    expect(ada.s3.ask("PUT", directory + "/large", body=os.urandom(200_000)).status == 200, "and a large one")
    expect(ada.upload_in_parts(directory + "/parts", b"parts").status == 200, "and one in parts")
    expect(ada.dav("MKCOL", directory + "/collection") == 201 and ada.dav("PUT", directory + "/collection/dav", b"dav") == 201, "WebDAV")
    names = ["command", "copy", "implied/s3", "large", "parts", "collection/dav"]
    if can_mount():
        with ada.mount(directory) as top:
            write(top + "/mount", b"mount")
        names.append("mount")
    return [f"{directory}/{name}" for name in names]


def ownership(cluster, ada):
    user = cluster.json("user", "show", "ada")
    ids = user["uid"], cluster.json("group", "show", "staff")["gid"]
    expect(owner(cluster, "/home/ada") == ids and cluster.json("stat", "/home/ada")["mode"] == "0700", "the home is the user's")
    paths = create_through_each_interface(cluster, ada, "/home/ada")
    ada.run("store", "-r", cluster.file("tree"), "/home/ada/tree")
    for path in [*paths, "/home/ada/implied", "/home/ada/collection", "/home/ada/tree", "/home/ada/tree/file"]:
        expect(owner(cluster, path) == ids, f"{path} belongs to {owner(cluster, path)}")
    if not can_mount():
        return
    with mounted(cluster, cluster.file("all")) as top:
        # The nodes have just seen the directory without these.
        expect(ada.s3.ask("PUT", "/team/before", body=b"").status == 200, "an object before the list")
        os.chown(top + "/team", 0, 500)
        os.chmod(top + "/team", 0o2777)
        os.setxattr(top + "/team", "system.posix_acl_default", DEFAULT_ACL)
        paths = create_through_each_interface(cluster, ada, "/team")
        lists = {os.getxattr(top + path, "system.posix_acl_access") for path in paths}
        expect(len(lists) == 1, "the files have different access control lists")
        for path in paths:
            expect(owner(cluster, path) == (ids[0], 500) and os.stat(top + path).st_mode & 0o777 == 0o660, f"{path} does not inherit")
        expect(ada.s3.ask("DELETE", "/team/implied/s3").status == 204 and not os.path.exists(top + "/team/implied"),
               "an implied directory with an inherited list goes with its last object")


def changing_rights(cluster, ada):
    ada.refused("store", "-", "/public/x", because='key "ada" cannot write /public/x')
    limited = Holder(cluster, "--user", "ada", "rw:/team", "rw:/public")
    limited.refused("ls", "/home/ada")
    limited.refused("store", "-", "/public/x")
    limited.refused("key", "create", because="administration key")
    expect(limited.s3.ask("PUT", "/team/limited", body=b"").status == 200, "what both the key and its user permit")
    cluster.run("user", "set", "ada", "--groups", "")
    expect(limited.s3.ask("PUT", "/team/limited", body=b"").status == 403, "a connected client loses a right at once")
    cluster.run("user", "set", "ada", "--groups", "staff")
    cluster.run("key", "set", limited.id, "r:/team")
    expect([limited.s3.ask(method, "/team/limited").status for method in ("GET", "PUT")] == [200, 403], "the rules of a key change")
    cluster.run("user", "set", "ada", "--disable")
    expect(ada.s3.ask("GET", "/team/limited").status == 403, "a disabled user is refused")
    ada.refused("ls", "/team", because="disabled")
    cluster.run("user", "set", "ada", "--enable")
    until("an enabled user stays refused", lambda: ada.s3.ask("GET", "/team/limited").status == 200)
    brief = Holder(cluster, "--expires", "5s", "r:/team")
    until("a key does not expire", lambda: brief.s3.ask("GET", "/team/limited").status == 403)
    brief.refused("ls", "/team", because="expired")


def own_keys(cluster, ada):
    made = ada.json("key", "create", "--label", "laptop", "rwa:/")
    expect({key["user"] for key in ada.json("key", "list")["keys"]} == {"ada"}, "a user sees only own keys")
    expect([user["name"] for user in ada.json("user", "list")["users"]] == ["ada"], "and no other user")
    root = next(key["id"] for key in cluster.json("key", "list")["keys"] if key["label"] == "root")
    ada.refused("key", "revoke", root, status=3)
    ada.refused("key", "show", root, status=3)
    ada.refused("key", "create", "--user", "bob")
    ada.refused("user", "set", "ada", "rwa:/")
    ada.refused("user", "set", "bob", "--password-file", "-", stdin=b"that of bob\n")
    expect(basic(ada.address, "", made["key"], "GET", "/home/bob/")[0] == 403, "a key has at most the rights of its user")
    expect(ada.s3.ask("PUT", "/team", {"acl": ""}, {"x-amz-acl": "public-read"}).status == 403, "a user publishes no bucket")
    ada.run("key", "revoke", made["id"])


def imported_credentials(cluster):
    secret = cluster.file("secret")
    for text in (b"wJalrXUtnFEMI/K7MDENG/bPxRfiCY", b"a later secret for the same id"):
        write(secret, text + b"\n")
        moved = Holder(cluster, "--user", "bob", "--s3-id", "AKIAIOSFODNN7EXAMPLE", "--s3-secret-file", secret)
        expect(moved.credentials == ("AKIAIOSFODNN7EXAMPLE", text.decode()), "the credentials are those of the application")
        until("imported credentials are refused", lambda: moved.s3.ask("PUT", "/home/bob/moved", body=text).status == 200)
        expect(moved.s3.ask("PUT", "/home/bob/chunk", body=os.urandom(70_000)).status == 200, "they store an object of one chunk")
        cluster.run("key", "revoke", "AKIAIOSFODNN7EXAMPLE")
        refusal = moved.s3.ask("PUT", "/home/bob/chunk", body=os.urandom(70_000))
        expect(refusal.status == 403, f"a revoked key gets {refusal.status} for an object of one chunk")
        expect(moved.s3.ask("GET", "/home/bob/moved").status == 403, "revoked credentials are refused")


def sign_in(address, name, password):
    credentials = base64.b64encode(f"{name}:{password}".encode()).decode()
    with contextlib.closing(http.client.HTTPConnection(address, timeout=300)) as connection:
        connection.request("POST", "/_/api/session", headers={"Authorization": "Login " + credentials})
        response = connection.getresponse()
        return response.status, json.loads(response.read())


def passwords(cluster, ada):
    def listing(name, password):
        return basic(ada.address, name, password, "GET", "/home/ada/")[0]

    expect(all(listing("ada", "correct horse") == 200 for _ in range(50)), "WebDAV with a password, again and again")
    expect([listing("ada", "wrong horse"), listing("bob", "correct horse"), listing("eve", "correct horse")] == [401] * 3, "wrong ones")
    status, session = sign_in(ada.address, "ada", "correct horse")
    expect(status == 200 and (session["user"], session["home"]) == ("ada", "/home/ada"), f"signing in: {session}")
    expect(sign_in(ada.address, *ada.credentials)[0] == 401, "the secret for S3 does not open the console")
    write(cluster.file("new"), b"battery staple\n")
    change = "user", "set", "ada", "--password-file", cluster.file("new")
    ada.refused(*change, because="requires the old one")
    ada.refused(*change, "--old-password-file", "-", stdin=b"wrong horse\n", because="is wrong")
    ada.refused(*change, because="an administrator can do it for you")
    ada.run(*change, "--old-password-file", "-", stdin=b"correct horse\n")
    expect(listing("ada", "battery staple") == 200 and listing("ada", "correct horse") != 200, "a user changes the password")
    for name in os.listdir(cluster.data):
        expect(not name.endswith(".log") or b"horse" not in read(os.path.join(cluster.data, name)), "a password is in a log")
    answers = [listing("ada", f"guess {number}") for number in range(40)]
    expect(answers[-1] == 503, f"guessing is limited: {answers}")


def last_administrator(cluster):
    cluster.run("user", "create", "boss", "rwa:/")
    boss = Holder(cluster, "--user", "boss")
    for key in boss.json("key", "list")["keys"]:
        if key["rules"] == ["rwa:/"] and not key["user"]:
            boss.run("key", "revoke", key["id"])
    for words in (("user", "remove", "boss"), ("user", "set", "boss", "--disable"), ("user", "set", "boss", "rw:/"),
                  ("key", "set", boss.id, "--expires", "1h")):
        boss.refused(*words, status=4, because="no other key can administer")
    boss.run("user", "remove", "ada")
    expect(not boss.json("key", "list", "--user", "ada")["keys"], "the keys of a removed user are revoked")


def main(programs):
    os.umask(0o022)
    with Cluster(programs, 3) as cluster:
        for directory in ("/team", "/public"):
            cluster.run("mkdir", directory)
        cluster.run("store", "-", "/public/template", stdin=b"template")
        cluster.run("group", "create", "staff", "rw:/team", "r:/public")
        cluster.run("user", "create", "ada", "--groups", "staff", "--home", "/home/ada", "--password-file", "-", stdin=b"correct horse\n")
        cluster.run("user", "create", "bob", "--uid", "1234", "--home", "/home/bob")
        ada = Holder(cluster, "--user", "ada")
        ownership(cluster, ada)
        changing_rights(cluster, ada)
        own_keys(cluster, ada)
        imported_credentials(cluster)
        passwords(cluster, ada)
        last_administrator(cluster)
    print("users, groups, their keys and their files work")


if __name__ == "__main__":
    main(sys.argv[1])
