#!/usr/bin/env python3
"""What a stolen key, a hostile tenant and a denied administrator cannot do.

usage: credentials_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import concurrent.futures
import json
import os
import stat
import sys

from bucket_policy_test import ask, fill, set_policy, statement
from cluster import Cluster, until
from mounts import expect
from people import Holder, basic, can_mount


def stolen_key(cluster):
    cluster.run("user", "create", "ada", "--home", "/ada")
    thief, honest = Holder(cluster, "--user", "ada"), Holder(cluster, "--user", "ada")
    expect(not thief.json("key", "show", honest.id)["s3_secret_access_key"], "the secret of another key is hidden")
    thief.refused("user", "set", "ada", "--password-file", "-", stdin=b"of the thief", because="first password")
    spare = thief.json("key", "create")["key"]
    expect(basic(thief.address, "", spare, "GET", "/ada/")[0] == 200, "a user creates a key")
    honest.run("key", "revoke", thief.id)
    expect(basic(thief.address, "", spare, "GET", "/ada/")[0] in (401, 403), "it is revoked with its parent")
    honest.run("store", "-", "/ada/guess", stdin=os.urandom(100000))
    expect(set(honest.json("where", "/ada/guess")["extents"][0]) == {"offset", "length", "chunk"}, "holders are hidden")


def privileged_files(cluster, acme):
    tree = "/tenants/acme/bin"
    acme.run("mkdir", tree)
    for name, size in ("small", 10), ("large", 100000):
        acme.run("store", "-", f"{tree}/{name}", stdin=os.urandom(size))
    acme.run("chown", "--recursive", "0:0", tree)
    acme.run("chmod", "--recursive", "6755", tree)
    for flag, mode in ("-r", 0o755), ("--resume", 0o755), ("--privileged", 0o6755):
        here = cluster.file("bin" + flag)
        fetched = cluster.json("fetch", *{"-r", flag}, tree, here)
        expect({stat.S_IMODE(each.stat().st_mode) for each in os.scandir(here)} == {mode}, f"the modes with {flag}")
        expect(fetched["set_id_left_out"] == (2 if mode == 0o755 else 0), "what was left out is reported")
    if can_mount():
        with acme.mount(tree) as top:
            os.mknod(top + "/disk", stat.S_IFBLK | 0o666, os.makedev(8, 0))
        acme.refused("fetch", "-r", tree, cluster.file("dev"), because="it is a device", status=1)
        expect(sorted(os.listdir(cluster.file("dev"))) == ["large", "small"], "no device is created")


def tiers(cluster, acme):
    os.mkdir(cluster.file("tier"))
    fill(acme, "data")
    ask(acme, 200, "PUT", "/data/early", headers={"x-amz-storage-class": "GLACIER"}, body=os.urandom(100000))
    cluster.run("tier", "add", "glacier", cluster.file("tier"))

    def applied_class():
        cluster.run("policy", "apply", "/tenants/acme/data", node=2)
        return cluster.json("where", "/tenants/acme/data/early")["extents"][0]["class"]

    setting, header = ("policy", "set", "--force", "/tenants/acme/data", "after=1d:glacier"), {"x-amz-storage-class": "GLACIER"}
    expect(acme.json("tier", "list")["tiers"] == [], "a tenant does not see other tiers")
    acme.refused(*setting, because="cannot use the tier")
    ask(acme, 403, "PUT", "/data/x", headers=header, body=os.urandom(100000))
    expect(applied_class() == "", "a class that is older than the tier does not lead there")
    extent = acme.json("where", "/tenants/acme/data/early")["extents"][0]
    expect(set(extent) == {"chunk", "length", "offset"}, "a limited key sees nothing that depends on other files")
    acme.refused("tenant", "set", "acme", "--tiers", "glacier")
    expect(cluster.json("tenant", "set", "acme", "--tiers", "glacier")["tiers"] == ["glacier"], "the tier is offered")
    until("the class of a file does not apply with the offer", lambda: applied_class() == "glacier")
    acme.run(*setting)
    ask(acme, 200, "PUT", "/data/x", headers=header, body=os.urandom(100000))


def only_tls(cluster, admin):
    fill(admin, "tls", "x")
    fill(admin, "open")
    cluster.run("ln", "-s", "/tls/x", "/open/link")
    set_policy(admin, "tls", statement("Deny", "*", "*", "tls tls/*", Bool={"aws:SecureTransport": "false"}))
    for holder in Holder(cluster, "rw:/tls", "rw:/open"), Holder(cluster, "rwa:/"):
        expect(holder.run("cat", "/tls/x") == b"x", "a command has TLS")
        with open(holder.key_file, encoding="utf-8") as file:
            bearer = {"Authorization": "Bearer " + file.read()}
        for status, proxy in (403, {}), (200, {"x-forwarded-proto": "https"}):
            for path in "/tls/x", "/_/api/content?path=/tls/x", "/webhdfs/v1/tls/x?op=GETFILESTATUS":
                expect(holder.dav("GET", path, **bearer, **proxy) == status, f"{path} with {proxy}")
            for path in "/tls/x", "/open/link":
                ask(holder, status, "GET", path, headers=proxy)
        ask(holder, 200, "PUT", "/open/large", body=os.urandom(300000))
        expect(holder.dav("GET", "/open/large") == 200, "other buckets need no TLS")


def denied_administrator(cluster, admin):
    fill(admin, "kept", "x")
    set_policy(admin, "kept", statement("Deny", "*", "*", "kept kept/*"))
    for words in "cat /kept/x", "rm /kept/x", "rm -r /kept":
        admin.refused(*words.split())
    expect(admin.dav("DELETE", "/kept/x") == 403, "removing through WebDAV")
    expect("holders" in json.dumps(admin.json("where", "/open/large")), "the cluster stays visible")
    for words in "snapshot create / all", "cat /.snapshots/all/open/large", "trash list /":
        admin.run(*words.split())
    admin.refused("cat", "/.snapshots/all/kept/x")
    admin.run("snapshot", "delete", "/", "all")
    admin.run("backup", "create", "/", cluster.file("backup"))
    admin.run("restore", cluster.file("backup"), "/copy")
    expect(admin.run("cat", "/copy/kept/x") == b"x", "no policy stops a backup")
    ask(admin, 204, "DELETE", "/kept", {"policy": ""})
    admin.run("rm", "/kept/x")


def restored_directories(cluster):
    cluster.run("mkdir", "-p", "/top/private/in")
    cluster.run("store", "-", "/top/private/in/x", stdin=b"x")
    for number, path in enumerate(("/top/private/in/x", "/top")):
        cluster.run("rm", "/top/private/in/x")
        cluster.run("mv", "/top/private", f"/top/{number}")
        cluster.run("trash", "restore", path)
        modes = {cluster.json("stat", each)["mode"] for each in ("/top/private", "/top/private/in")}
        expect(modes == {"0700"}, f"directories without a record are private: {modes}")


def owners_of_restored_directories(cluster):
    for number, (path, owners) in enumerate((("a/in/x", {"": 0, "a": 7, "a/in": 7}), ("", {"": 0, "a": 0, "a/in": 7, "a/in2": 8}))):
        top = f"/owned{number}/"
        for directory, user in ("a/in", "7"), ("a/in2", "8"):
            cluster.run("mkdir", "-p", top + directory)
            cluster.run("store", "-", top + directory + "/x", stdin=b"x")
            cluster.run("chown", user, top + directory + "/x")
            cluster.run("rm", top + directory + "/x")
        cluster.run("chown", "0", top)
        cluster.run("mv", top + "a", top + "b")
        cluster.run("trash", "restore", top + path)
        found = {each: cluster.json("stat", top + each)["uid"] for each in owners}
        expect(found == owners, f"a new directory belongs to the user who owns all files in it: {found}")


def guesses_for_many_names(cluster, address):
    cluster.run("user", "create", "grace", "--home", "/grace", "--password-file", "-", stdin=b"her password")
    with concurrent.futures.ThreadPoolExecutor(100) as pool:
        guesses = [pool.submit(basic, address, f"name{number}", "a password", "GET", "/") for number in range(100)]
        expect(basic(address, "grace", "her password", "GET", "/grace/")[0] == 200, "a user signs in among guesses")
        expect({each.result()[0] for each in guesses} == {401}, "which are refused")


def long_list_of_keys(cluster):
    rules = [f"r:/{number}" + ("/" + "n" * 250) * 15 for number in range(8)]
    made = [cluster.json("key", "create", *rules)["id"] for _ in range(40)]
    listed = [key["id"] for key in cluster.json("key", "list")["keys"]]
    expect(all(listed.count(each) == 1 for each in made), "more than 1 MiB of keys are listed")


def main(programs):
    with Cluster(programs, 3) as cluster:
        cluster.run("tenant", "create", "acme")
        cluster.run("user", "create", "acme/boss", "--groups", "acme/admins")
        acme, admin = Holder(cluster, "--user", "acme/boss"), Holder(cluster, "rwa:/")
        stolen_key(cluster)
        privileged_files(cluster, acme)
        tiers(cluster, acme)
        only_tls(cluster, admin)
        denied_administrator(cluster, admin)
        restored_directories(cluster)
        owners_of_restored_directories(cluster)
        guesses_for_many_names(cluster, admin.address)
        long_list_of_keys(cluster)
    print("stolen keys, tenants and administrators stay within their limits")


if __name__ == "__main__":
    main(sys.argv[1])
