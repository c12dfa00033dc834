#!/usr/bin/env python3
"""WebHDFS as docs/reference/webhdfs.md describes it, and the versions that WebHDFS, WebDAV and REST keep.

usage: webhdfs_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import concurrent.futures
import contextlib
import json
import os
import sys
from urllib.parse import quote, urlencode

from cluster import Cluster, until
from http_test import connect, expect, expect_status, list_keys
from s3_client import S3, Answer, Connection

AWKWARD = "a b+c%20=ü;&?#"
LARGE = os.urandom(5 * 2**20 + 17)
ENABLED = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
METHODS = {"PUT": ("CREATE", "MKDIRS", "RENAME", "SET", "REMOVE"), "POST": ("APPEND", "TRUNCATE", "CONCAT"), "DELETE": ("DELETE",), "GET": ("",)}


class RemoteException(Exception):
    pass


class Hdfs:
    def __init__(self, address, headers=None, **always):
        self.address, self.headers, self.always = address, headers or {}, always

    def send(self, method, target, body=None):
        with contextlib.closing(Connection(self.address)) as connection:
            connection.request(method, target, body, self.headers)
            return Answer(connection.getresponse())

    def target(self, op, path, **query):
        return f"/webhdfs/v1{quote(path)}?{urlencode({'op': op, **self.always, **query})}"

    def __call__(self, op, path, body=None, **query):
        """Returns the value of the response's only field, or its bytes. A body is sent in chunks, as Hadoop does."""
        method = next(method for method, names in METHODS.items() if op.startswith(names))
        answer = self.send(method, self.target(op, path, **query))
        if answer.status == 307:
            answer = self.send(method, answer.headers["location"].removeprefix("http://" + self.address), body and iter([body]))
        if answer.status >= 400:
            raise RemoteException(json.loads(answer.body)["RemoteException"])
        expect_status(answer, 201 if op == "CREATE" else 200, op)
        return json.loads(answer.body).popitem()[1] if answer.headers.get("content-type") == "application/json" else answer.body

    def exception(self, *words, **query):
        try:
            self(*words, **query)
        except RemoteException as error:
            return error.args[0]["exception"].removesuffix("Exception")
        return None

    def refuses(self, wanted, *words, **query):
        found = self.exception(*words, **query)
        expect(found == wanted, f"{words[:2]} {query}: {found} instead of {wanted}")

    def names(self, path):
        return [each["pathSuffix"] for each in self("LISTSTATUS", path)["FileStatus"]]


def token_for(address, key, **query):
    return Hdfs(address, {"Authorization": "Bearer " + key})("GETDELEGATIONTOKEN", "/", **query)["urlString"]


def credentials(cluster, fs):
    key = cluster.json("key", "create", "r:/lake")
    token = token_for(fs.address, key["key"])
    reader = Hdfs(fs.address, delegation=token)
    expect(reader.names("/lake") == fs.names("/lake"), "a token reads")
    for op, path in (("CREATE", "/lake/f"), ("DELETE", "/lake"), ("LISTSTATUS", "/kept"), ("GETDELEGATIONTOKEN", "/")):
        reader.refuses("AccessControl", op, path)
    reader.refuses("AccessControl", "CHECKACCESS", "/lake", fsaction="rw-")
    fs.refuses("AccessControl", "RENAME", "/lake", destination="/elsewhere")
    extended = bytearray(base64.urlsafe_b64decode(token + "=="))
    extended[extended[0] - 2] ^= 1  # the last byte of its end
    for wrong in ({"user.name": "root"}, {"delegation": "x"}, {"delegation": base64.urlsafe_b64encode(extended)}, {"delegation": token, "doas": "ada"},
                  {"headers": {"Authorization": "Bearer " + key["key"], "Origin": "http://example.org"}}):
        Hdfs(fs.address, **wrong).refuses("AccessControl", "LISTSTATUS", "/lake")
    brief = Hdfs(fs.address, delegation=token_for(fs.address, key["key"], expires="1s"))
    until("a token does not expire", lambda: brief.exception("LISTSTATUS", "/lake") == "AccessControl")
    cluster.run("key", "revoke", key["id"])
    until("a token outlives its key", lambda: reader.exception("LISTSTATUS", "/lake") == "AccessControl")


def contents(cluster, fs, top):
    path = f"{top}/new/{AWKWARD}"
    fs.refuses("FileNotFound", "CREATE", path, createparent="false")
    fs("CREATE", path, b"one", permission="600")
    fs("APPEND", path, LARGE)
    fs("APPEND", path, b"end")
    expect(fs("OPEN", path) == cluster.run("cat", path) == b"one" + LARGE + b"end", "appends")
    expect(fs("OPEN", path, offset=3, length=9) == LARGE[:9] and fs("OPEN", path, offset=len(LARGE) + 6) == b"", "ranges")
    status = fs("GETFILESTATUS", path)
    expect((status["type"], status["length"], status["permission"]) == ("FILE", len(LARGE) + 6, "600"), status)
    expect([each["length"] for each in fs("GETFILEBLOCKLOCATIONS", path)["BlockLocation"]] == [status["length"]], "blocks")
    expect(fs("TRUNCATE", path, newlength=2) and fs("OPEN", path) == b"on", "truncate")
    fs.refuses("IllegalArgument", "TRUNCATE", path, newlength=3)
    fs.refuses("EOF", "OPEN", path, offset=3)
    for wanted, op, at in (("FileAlreadyExists", "CREATE", path), ("FileAlreadyExists", "CREATE", top), ("ParentNotDirectory", "MKDIRS", path),
                           ("ParentNotDirectory", "CREATE", path + "/a/b"), ("ParentNotDirectory", "MKDIRS", path + "/a"),
                           ("FileNotFound", "GETFILESTATUS", path + "/a"), ("FileNotFound", "OPEN", top), ("FileNotFound", "APPEND", top + "/none"),
                           ("FileNotFound", "LISTSTATUS", top + "/none"), ("UnsupportedOperation", "SETACL", path)):
        fs.refuses(wanted, op, at)
    fs("CREATE", top + "/new/tail", LARGE)
    fs.refuses("IllegalArgument", "CONCAT", path, sources=path)
    fs("CONCAT", path, sources=top + "/new/tail")
    expect(fs("OPEN", path) == b"on" + LARGE and fs.names(top + "/new") == [AWKWARD] and fs.names(path) == [""], "concat")
    for content, of_hdfs in ((b"", "70bc8f4b72a86921468bf8e8441dce51"), (b"bar\n", "27c076e4987344253650d3335a5d08ce")):
        fs("CREATE", path, content, overwrite="true")
        expect(fs("GETFILECHECKSUM", path)["bytes"].endswith(of_hdfs), f"the checksum of {content}")


def renames_and_deletions(fs, top):
    for name in ("a/deep/f", "a/g", "h"):
        fs("CREATE", f"{top}/{name}", name.encode())
    expect(fs("MKDIRS", top + "/b") and fs("MKDIRS", top + "/b"), "a directory that exists")
    for source, to, result in (("none", "x", False), ("h", "a/g", False), ("h", "none/x", False), ("h", "a/g/x", False), ("a", "a/deep", False),
                               ("h", "h", True), ("a", "a", True), ("a", "b", True), ("h", "i", True)):
        expect(fs("RENAME", f"{top}/{source}", destination=f"{top}/{to}") == result, f"rename {source} to {to}")
    fs.refuses("FileAlreadyExists", "RENAME", top + "/i", destination=top + "/b/a/g", renameoptions="NONE")
    fs("RENAME", top + "/i", destination=top + "/b/a/g", renameoptions="OVERWRITE")
    expect(fs("OPEN", top + "/b/a/g") == b"h" and fs.names(top) == ["b"], "a rename replaces")
    fs.refuses("PathIsNotEmptyDirectory", "DELETE", top + "/b")
    expect([fs("DELETE", top + "/b", recursive="true") for _ in range(2)] == [True, False] and fs.names(top) == [], "delete")
    fs.refuses("FileNotFound", "GETFILESTATUS", top + "/b")
    fs("CREATE", top + "/next/a/new", b"new")
    expect(fs("RENAME", top + "/next", destination=top + "/b") and fs.names(top + "/b/a") == ["new"] and fs.names(top) == ["b"], "its name is free")
    expect(fs("MKDIRS", top + "/b/a/deep") and fs.names(top + "/b/a/deep") == [] and fs("DELETE", top + "/b/a/deep"), "also for a new directory")


def attributes(cluster, fs):
    path = "/lake/limited/f"
    fs("CREATE", path, b"12345")
    fs("SETPERMISSION", path, permission="1750")
    fs("SETOWNER", path, owner="7", group="8")
    fs("SETTIMES", path, modificationtime=1234, accesstime=-1)
    expect({"permission": "1750", "owner": "7", "group": "8", "modificationTime": 1234}.items() <= fs("GETFILESTATUS", path).items(), "attributes")
    fs("SETXATTR", path, **{"xattr.name": "user.a", "xattr.value": '"b"'})
    expect(fs("GETXATTRS", path, encoding="hex") == [{"name": "user.a", "value": "0x62"}], "extended attributes")
    fs("REMOVEXATTR", path, **{"xattr.name": "user.a"})
    expect(fs("LISTXATTRS", path) == "[]", "are removed")
    fs("CREATESYMLINK", "/lake/link", destination="limited/f")
    expect(fs("GETFILELINKSTATUS", "/lake/link")["symlink"] == "limited/f" and fs("OPEN", "/lake/link") == b"12345", "a link")
    expect(fs("OPEN", fs("CREATESNAPSHOT", "/lake/limited") + "/f") == b"12345", "a snapshot")
    fs("DELETESNAPSHOT", "/lake/limited", snapshotname=fs.names("/lake/limited/.snapshots")[0])
    expect(fs.names("/lake/limited/.snapshots") == [], "is deleted")
    cluster.run("quota", "set", "/lake/limited", "--bytes", "1KiB")
    summary = fs("GETCONTENTSUMMARY", "/lake/limited")
    expect({"length": 5, "fileCount": 1, "directoryCount": 1, "spaceQuota": 1024, "quota": -1}.items() <= summary.items(), summary)
    expect(fs("GETSTATUS", "/lake/limited")["capacity"] == 1024, "the space")
    fs.refuses("DSQuotaExceeded", "APPEND", path, bytes(5000))


def long_listing(cluster, fs):
    names = [f"{number:04}" for number in range(1003)]
    os.mkdir(cluster.file("many"))
    for name in names:
        open(cluster.file("many/" + name), "wb").close()
    cluster.run("store", "-r", cluster.file("many"), "/lake/many")
    found, page = [""], {"remainingEntries": 1}
    while page["remainingEntries"]:
        page = fs("LISTSTATUS_BATCH", "/lake/many", startAfter=found[-1])
        found += [each["pathSuffix"] for each in page["partialListing"]["FileStatuses"]["FileStatus"]]
    expect(found[1:] == fs.names("/lake/many") == names, "a long listing")


def races(nodes, path):
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        results = list(pool.map(lambda fs: fs.exception("CREATE", path, b"-"), nodes))
        expect(results.count(None) == 1, f"one client creates the file: {results}")
        list(pool.map(lambda fs, letter: fs("APPEND", path, letter), nodes, (b"a", b"b", b"c")))
        results = list(pool.map(lambda fs: fs("RENAME", path, destination=path + "-taken"), nodes))
        expect(results.count(True) == 1, f"one client renames the file: {results}")
    expect(bytes(sorted(nodes[0]("OPEN", path + "-taken"))) == b"-abc", "each append counts once")


def stores_during_renames(fs, key):
    s3, stored = S3(fs.address, key["s3_access_key_id"], key["s3_secret_access_key"]), set()

    def rename():
        for _ in range(25):
            fs("CREATE", "/kept/source", b"moved", overwrite="true")
            expect(fs.exception("RENAME", "/kept/source", destination="/kept/target", renameoptions="OVERWRITE") in (None, "Retriable"), "a rename")

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        renames = pool.submit(rename)
        while not renames.done() and len(stored) < 200:
            answer = s3.ask("PUT", "/kept/target", body=os.urandom(8))
            if answer.status == 200:
                stored.add(answer.headers["etag"])
        renames.result()
    lost = stored - set(s3.ask("GET", "/kept", {"versions": "", "prefix": "target"}).texts("ETag"))
    expect(not lost, f"renames have destroyed {len(lost)} of {len(stored)} versions")


def versions(cluster, fs, key):
    s3, plain = S3(fs.address, key["s3_access_key_id"], key["s3_secret_access_key"]), connect(fs.address)

    def ask(status, method, name, body=None, **headers):
        found, text, _ = plain(method, "/kept/v/" + name, body, Authorization="Bearer " + key["key"], **headers)
        expect(found == status, f"{method} {name}: {found} {text}")

    def command(method, line):
        status, text, _ = plain(method, "/_/api/" + line.replace("@", "/kept/v/"), None, Authorization="Bearer " + key["key"])
        expect(status == 200, f"{line}: {status} {text}")
        return json.loads(text)

    def expect_history(name, wanted):
        """From the earliest version on; - is a delete marker."""
        ids = s3.ask("GET", "/kept", {"versions": "", "prefix": "v/" + name}).texts("VersionId")
        answers = [s3.ask("GET", "/kept/v/" + name, {"versionId": each}) for each in reversed(ids)]
        found = " ".join(each.body.decode() if each.status == 200 else "-" for each in answers)
        expect(found == wanted, f"the versions of {name}: {found}")

    ask(201, "MKCOL", "")
    for name in ("one", "two"):
        fs("CREATE", "/kept/v/page/" + name, name.encode())
    command("POST", "mv?arg=@page/one&arg=@page/two")
    expect(command("POST", "rm?arg=@page&recursive")["removed"] == 1 and command("GET", "list?path=@")["entries"] == [], "commands")
    expect_history("page/two", "two one -")
    command("POST", "mkdir?arg=@page")
    cluster.run("store", "-", "/kept/v/a", stdin=b"command")
    ask(412, "PUT", "a", b"wrong", **{"If-Match": '"other"'})
    ask(204, "PUT", "a", b"rest", **{"If-Match": s3.ask("HEAD", "/kept/v/a").headers["etag"]})
    ask(204, "PATCH", "a?offset=0", b"b")
    fs("CREATE", "/kept/v/a", b"log", overwrite="true")
    fs("APPEND", "/kept/v/a", b"1")
    fs("APPEND", "/kept/v/a", b"2")
    ask(204, "DELETE", "a")
    ask(404, "DELETE", "a")
    expect_history("a", "command rest best log log12 -")
    cluster.run("store", "-", "/kept/v/b", stdin=b"old")
    s3.ask("PUT", "/kept/v/c", body=b"moved")
    s3.ask("PUT", "/kept/v/d/f", body=b"copied")
    ask(204, "MOVE", "c", Destination="/kept/v/b")
    expect_history("b", "old moved")
    expect_history("c", "moved -")
    ask(204, "COPY", "d/f", Destination="/kept/v/b")
    s3.ask("PUT", "/kept/v/e/f", body=b"replaced")
    ask(204, "COPY", "d/", Destination="/kept/v/e")
    ask(204, "DELETE", "d/")
    s3.ask("PUT", "/kept/v/implied/f")
    expect(fs("RENAME", "/kept/v/implied", destination="/kept/v/d"), "an implied directory gets the name of a deleted one")
    s3.ask("PUT", "/kept/v/x//y", body=b"escaped")
    ask(204, "DELETE", "")
    ask(404, "PROPFIND", "", Depth="0")
    expect(list_keys(s3, "kept", prefix="v")[0] == [], "no key is left")
    for name, wanted in (("b", "old moved copied -"), ("e/f", "replaced - copied -"), ("x//y", "escaped -"), (".vortex", "")):
        expect_history(name, wanted)
    fs.refuses("PathIsNotEmptyDirectory", "DELETE", "/kept", recursive="true")


def killed_node(cluster, fs, other):
    fs("CREATE", "/lake/before", LARGE)
    with contextlib.closing(Connection(fs.address)) as stream:
        stream.request("POST", fs.target("APPEND", "/lake/before", data="true"), LARGE, {"Content-Length": len(LARGE) + 1})
        cluster.run("dev", "kill", "1")
    until("no other node takes over", lambda: other.exception("CREATE", "/lake/after", b"x", overwrite="true") is None)
    expect(other("OPEN", "/lake/before") == LARGE, "an interrupted stream changes nothing")


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", "8")) as cluster:
        cluster.wait_healthy()
        cluster.run("mkdir", "/lake", "/kept")
        key = cluster.json("key", "create", "rwa:/")
        addresses = [node["http"] for node in cluster.json("dev", "status")["nodes"]]
        s3 = S3(addresses[0], key["s3_access_key_id"], key["s3_secret_access_key"])
        expect_status(s3.ask("PUT", "/kept", {"versioning": ""}, body=ENABLED), 200, "versioning")
        nodes = [Hdfs(address, delegation=token_for(addresses[0], key["key"])) for address in addresses]
        attributes(cluster, nodes[0])
        long_listing(cluster, nodes[0])
        # Versions need no right to manage.
        writer = cluster.json("key", "create", "rw:/lake", "rw:/kept")
        fs = Hdfs(addresses[1], delegation=token_for(addresses[1], writer["key"]))
        credentials(cluster, fs)
        for top in ("/lake", "/kept"):
            contents(cluster, fs, top)
            renames_and_deletions(fs, top + "/names")
            races(nodes, top + "/raced")
        versions(cluster, fs, writer)
        stores_during_renames(fs, writer)
        killed_node(cluster, *nodes[:2])


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
