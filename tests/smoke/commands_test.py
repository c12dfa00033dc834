#!/usr/bin/env python3
"""Commands on a cluster of real processes: trees of small files, parts of files, holes, attributes, policies, the location
of chunks, the JSON fields that scripts rely on, and the deep check.

usage: commands_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import json
import os
import re
import shutil
import signal
import stat
import struct
import subprocess
import sys
import time

import command_corners
from cluster import WAIT_SECONDS, Cluster, CommandFailed, until


def expect(what, wanted):
    if not what:
        raise AssertionError(wanted)


def fails(cluster, status, *words):
    try:
        cluster.run(*words)
    except CommandFailed as failure:
        expect(failure.status == status, f"{words} ends with {status}, not with {failure}")
    else:
        raise AssertionError(f"{words} was done")


def trees(cluster):
    """Names with any valid byte, modes, times, links and holes are preserved by store and fetch."""
    here = cluster.file("tree")
    os.makedirs(here + "/deep/er")
    os.mkdir(here + "/empty")
    for i in range(700):
        with open(f"{here}/deep/{i}", "wb") as file:
            file.write(os.urandom(i % 90) + b"%d" % i)
    with open(here + "/large", "wb") as file:
        file.write(os.urandom(300_000))
    with open(here + "/deep/er/just too large", "wb") as file:
        file.write(os.urandom(65_537))
    every = bytes(byte for byte in range(1, 256) if byte != ord("/"))
    with open(os.path.join(os.fsencode(here), every), "wb") as file:
        file.write(b"odd name")
    os.symlink("deep/1", here + "/link")
    os.chmod(here + "/deep/2", 0o751)
    os.utime(here + "/deep/2", (1_000_000_000, 1_000_000_000))
    with open(here + "/sparse", "wb") as file:
        file.truncate(1 << 40)
        file.seek(1 << 39)
        file.write(b"in the middle")
    os.chmod(here + "/deep/er", 0o700)
    os.utime(here + "/deep/er", (1_100_000_000, 1_100_000_000))
    os.utime(here + "/deep", (-1.5, -1.5))
    os.mkfifo(here + "/fifo", 0o640)
    os.link(here + "/deep/4", here + "/second name")
    owned = os.geteuid() == 0
    if owned:
        os.chown(here + "/deep/5", 1234, 5678)
    done = cluster.json("store", "-r", here, "/tree")
    expect(done["left_out"] == 0 and done["files"] == 705, f"705 files with the pipe, not {done['files']}")
    back = cluster.file("back")
    cluster.run("fetch", "-r", "/tree", back, node=2)
    same = subprocess.run(["diff", "-r", "--no-dereference", "--exclude=sparse", "--exclude=fifo", here, back], check=False, capture_output=True)
    expect(same.returncode == 0, same.stdout.decode(errors="replace"))
    about = os.stat(back + "/deep/2")
    expect(about.st_mode & 0o7777 == 0o751 and about.st_mtime == 1_000_000_000, "mode and time of a file")
    about = os.stat(back + "/fifo")
    expect(stat.S_ISFIFO(about.st_mode) and about.st_mode & 0o7777 == 0o640, "a pipe")
    expect(os.path.samefile(back + "/deep/4", back + "/second name"), "a file with two names")
    if owned:
        about = os.stat(back + "/deep/5")
        expect((about.st_uid, about.st_gid) == (1234, 5678), "the owner of a file")
    about = os.stat(back + "/deep/er")
    expect(about.st_mode & 0o7777 == 0o700 and about.st_mtime == 1_100_000_000, "mode and time of a directory")
    expect(os.stat(back + "/deep").st_mtime == -1.5, "a time before 1970")
    about = os.stat(back + "/sparse")
    expect(about.st_size == 1 << 40 and about.st_blocks * 512 < 1 << 22, "a sparse file that stays sparse")
    with open(back + "/sparse", "rb") as file:
        file.seek((1 << 39) - 3)
        expect(file.read(19) == b"\0\0\0in the middle\0\0\0", "bytes between holes")
    again = cluster.json("store", "-r", "--resume", here + "/deep", "/tree")
    expect(again["files"] == 0 and again["skipped"] == 701, f"unchanged files are skipped: {again}")
    os.utime(here + "/deep/3", (5, 5))
    again = cluster.json("store", "-r", "--resume", here + "/deep", "/tree")
    expect(again["files"] == 1 and again["skipped"] == 700, f"the changed file is stored: {again}")
    again = cluster.json("fetch", "-r", "--resume", "/tree/deep", back)
    expect(again["files"] == 1 and again["skipped"] == 700, f"only the changed file is fetched: {again}")
    cluster.wait_healthy()  # with all three copies
    again = cluster.json("store", here + "/large", "/tree/large")
    expect(again["bytes_sent"] == 0 and again["copies_found"] == 3, f"existing chunks are not sent: {again}")


def synchronized(cluster):
    """sync stores what has changed, and removes with --delete what is gone. --dry-run only tells."""
    here = cluster.file("mirror")
    os.makedirs(here + "/kept/deep")
    for name in ("a", "b", "kept/c", "kept/deep/d"):
        with open(f"{here}/{name}", "w") as file:
            file.write(name)
    first = cluster.json("sync", here, "/mirror")
    expect(first["files"] == 4 and first["skipped"] == 0, f"everything is stored: {first}")
    with open(here + "/a", "w") as file:
        file.write("other content")
    os.chmod(here + "/kept/c", 0o600)
    os.unlink(here + "/b")
    shutil.rmtree(here + "/kept/deep")
    plan = cluster.json("sync", "--delete", "--dry-run", here, "/mirror")["changes"]
    wanted = [("store", "/mirror/a"), ("remove", "/mirror/b"), ("remove", "/mirror/kept/deep/")]
    expect([(change["action"], change["path"]) for change in plan] == wanted, f"the planned changes: {plan}")
    expect(cluster.run("cat", "/mirror/a", "/mirror/b") == b"ab", "a dry run changes nothing")
    kept = cluster.json("sync", here, "/mirror")
    expect((kept["files"], kept["skipped"], kept["removed"]) == (1, 1, 0), f"nothing is removed without --delete: {kept}")
    done = cluster.json("sync", "--delete", here, "/mirror")
    expect((done["files"], done["skipped"], done["removed"]) == (0, 2, 2), f"the rest is removed: {done}")
    expect(cluster.run("tree", "/mirror") == b"/mirror\n  a\n  kept/\n    c\n", "the same tree")
    expect(cluster.json("stat", "/mirror/kept/c")["mode"] == "0600", "a changed mode")


def modes(cluster):
    """chmod and chown change a file and, with -R, everything below a directory."""
    cluster.run("mkdir", "-p", "/modes/in")
    cluster.run("store", "-", "/modes/in/file", stdin=b"x")
    cluster.run("chmod", "640", "/modes/in/file")
    cluster.run("chmod", "-R", "u+x,g=", "/modes")
    cluster.run("chown", "-R", "12:34", "/modes")
    cluster.run("chown", ":56", "/modes/in/file")
    about = cluster.json("stat", "/modes/in/file")
    expect((about["mode"], about["uid"], about["gid"]) == ("0700", 12, 56), f"the changed file: {about}")
    about = cluster.json("stat", "/modes/in")
    expect((about["uid"], about["gid"]) == (12, 34), f"the directory above: {about}")
    fails(cluster, 2, "chmod", "u+z", "/modes")
    fails(cluster, 2, "chown", "root", "/modes")
    fails(cluster, 3, "chmod", "600", "/modes/none")


def resumed(cluster):
    """An interrupted fetch continues, and a store that cannot succeed sends nothing."""
    content = os.urandom(60_000_000)
    with open(cluster.file("long file"), "wb") as file:
        file.write(content)
    cluster.run("store", cluster.file("long file"), "/long file")
    target = cluster.file("fetched")
    os.mkdir(target)
    process = cluster.start("fetch", "--resume", "/long file", target)
    while not sum(entry.stat().st_size for entry in os.scandir(target)) and process.poll() is None:
        time.sleep(0.001)
    process.kill()
    process.communicate()
    kept = sum(entry.stat().st_size for entry in os.scandir(target))
    again = cluster.json("fetch", "--resume", "/long file", target)
    expect(again["bytes"] == len(content) - kept, f"{kept} bytes are not fetched again: {again}")
    with open(target + "/long file", "rb") as file:
        expect(file.read() == content, "the complete file")
    expect(os.listdir(target) == ["long file"], "no partial file is left")
    expect(cluster.json("fetch", "--resume", "/long file", target)["skipped"] == 1, "a complete file is not fetched again")
    # The input has no end: the client must ask before it has read everything.
    refused = cluster.start("store", "--if-absent", "-", "/long file", stdin=subprocess.PIPE, bufsize=0)
    with contextlib.suppress(BrokenPipeError):
        refused.stdin.write(bytes(200_000))
    expect(refused.wait(WAIT_SECONDS) == 4, f"--if-absent refuses an existing file: {refused.returncode}")
    cluster.run("rm", "/long file")


def interrupted(cluster):
    """The first Ctrl-C is answered at once, and the command ends without storing a file."""
    # The input has no end, and more of it is written than fits the pipe: then the command is reading.
    process = cluster.start("store", "-", "/endless", stdin=subprocess.PIPE, bufsize=0)
    process.stdin.write(bytes(1_000_000))
    process.send_signal(signal.SIGINT)
    expect(b"stopping" in process.stderr.readline(), "Ctrl-C is answered")
    expect(process.wait(WAIT_SECONDS) != 0, "an interrupted command fails")
    fails(cluster, 3, "stat", "/endless")


def links(cluster):
    """The target of a link follows the source, and a fetch does not write through an existing link."""
    here, back, elsewhere = cluster.file("links"), cluster.file("links-back"), cluster.file("elsewhere")
    os.makedirs(here + "/dir")
    os.mkdir(elsewhere)
    os.mkdir(back)
    os.symlink("one", here + "/link")
    cluster.run("store", "-r", here, "/")
    cluster.run("fetch", "-r", "/links", back)
    os.unlink(here + "/link")
    os.symlink("two", here + "/link")
    fails(cluster, 4, "store", "-r", "--if-absent", here, "/")
    cluster.run("store", "-r", here, "/")
    cluster.run("fetch", "-r", "/links", back)
    cluster.run("fetch", "-r", "/links", cluster.file("fresh"))
    for place in (back + "/links", cluster.file("fresh")):
        expect(os.readlink(place + "/link") == "two", f"the link is updated: {place}")
    with open(here + "/dir/file", "w") as file:
        file.write("not for elsewhere")
    cluster.run("store", here + "/dir/file", "/links/dir/file")
    os.rmdir(back + "/links/dir")
    os.symlink(elsewhere, back + "/links/dir")
    fails(cluster, 4, "fetch", "-r", "/links", back)
    expect(os.listdir(elsewhere) == [], "nothing is written through a link")


def keys(cluster):
    """A key with write access only can store files but not read them, and cannot redirect what others store."""
    drop = cluster.file("drop.key")
    with open(drop, "wb") as file:
        file.write(cluster.run("key", "create", "w:/inbox"))
    os.chmod(drop, 0o600)
    cluster.run("mkdir", "/inbox")
    with open(cluster.file("letter"), "w") as file:
        file.write("a letter")
    cluster.run("--key", drop, "store", cluster.file("letter"), "/inbox/letter")
    expect(cluster.run("cat", "/inbox/letter") == b"a letter", "the stored letter")
    fails(cluster, 6, "--key", drop, "cat", "/inbox/letter")
    content = os.urandom(9_000_000)
    cluster.run("store", "-", "/known", stdin=content)
    with open(cluster.file("parcel"), "wb") as file:
        file.write(content)
    # Whether others have stored the same content is not revealed.
    for name, found in (("first", 0), ("again", 9)):
        sent = cluster.json("--key", drop, "store", cluster.file("parcel"), f"/inbox/{name}")
        expect(sent["copies_found"] == found, f"a limited key finds only its own chunks: {sent}")
    limited = cluster.file("limited.key")
    with open(limited, "wb") as file:
        file.write(cluster.run("key", "create", "rw:/inbox"))
    os.chmod(limited, 0o600)
    expect(cluster.run("--key", limited, "cat", "/inbox/again") == content, "a file in chunks, with a limited key")
    expect(len(cluster.json("--key", limited, "where", "/inbox/again")["extents"]) == 3, "where it is")
    cluster.run("rm", "/known", "/inbox/first", "/inbox/again")
    cluster.run("--key", drop, "ln", "-s", "/tree/deep/1", "/inbox/trap")
    fails(cluster, 6, "store", cluster.file("letter"), "/inbox/trap")
    expect(cluster.run("cat", "/tree/deep/1") != b"a letter", "a store is not redirected by the link of another key")
    cluster.run("--key", drop, "ln", "-s", "/tree/deep", "/inbox/folder")
    cluster.run("store", "-", "/inbox/1", stdin=b"a letter")
    os.mkdir(cluster.file("no letters"))
    fails(cluster, 6, "sync", "--delete", cluster.file("no letters"), "/inbox/folder")
    fails(cluster, 6, "mv", "/inbox/1", "/inbox/folder/")
    fails(cluster, 6, "rm", "/inbox/folder/1")
    expect(cluster.run("cat", "/tree/deep/1") != b"a letter", "nor are removals and moves")
    cluster.run("rm", "/inbox/1", "/inbox/folder")


def key_epoch(cluster, number):
    """The version of the newest cluster secret that a node has on its disk (docs/formats/node-state.md)."""
    with open(os.path.join(cluster.data, f"node-{number}", "identity"), "rb") as file:
        identity = file.read()
    (private_key_bytes,) = struct.unpack_from("<I", identity, 6)
    # Then follow the boot epoch, the cluster id and the number of secrets.
    return struct.unpack_from("<I", identity, 10 + private_key_bytes + 8 + 32 + 4)[0]


def secrets(cluster):
    """The cluster secret is replaced when an administration key is revoked, and on demand. The first join token expires
    within an hour, and admits few nodes."""
    administrator = cluster.json("key", "create", "rwa:/")["id"]
    for command in (("key", "revoke", administrator), ("secret", "replace")):
        before = max(key_epoch(cluster, number) for number in (1, 2, 3))
        cluster.run(*command)
        until(f"{' '.join(command[:2])} does not replace the secret on all nodes",
              lambda: all(key_epoch(cluster, number) > before for number in (1, 2, 3)))
    tokens = cluster.json("token", "list")["tokens"]
    soon = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(time.time() + 3600))
    first = [token for token in tokens if token["redeemed"] > 0]
    expect(first and all(token["expires"] <= soon and token["uses_left"] < 10 for token in first), f"tokens: {tokens}")


def way_back(cluster):
    """The last administration key cannot be revoked. A node that is started for this purpose writes a new one."""
    root = next(key["id"] for key in cluster.json("key", "list")["keys"] if key["label"] == "root")
    fails(cluster, 4, "key", "revoke", root)
    cluster.run("dev", "stop", "2")
    data = os.path.join(cluster.data, "node-2")
    program = os.path.join(os.path.dirname(cluster.vortex_program), "vortex-node")
    words = [program, *cluster.location(2), "--listen", cluster.address(2), "--new-root-key"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as node:
        try:
            expect(node.stdout.readline().startswith(b"ready"), "the node starts")
            key = os.path.join(data, "root.key")
            expect(os.stat(key).st_mode & 0o777 == 0o600, "only the node's user can read the key")
            cluster.run("--key", key, "key", "revoke", root)
            fails(cluster, 6, "key", "list")
            os.replace(key, os.path.join(cluster.data, "node-1", "root.key"))
        finally:
            node.terminate()
    cluster.run("dev", "start", "2")
    cluster.run("secret", "replace")
    cluster.wait_healthy()
    expect(len(cluster.json("key", "list")["keys"]) > 0, "the new key is valid")


def versions(cluster):
    cluster.run("store", "-", "/versioned", stdin=b"one")
    version = cluster.json("stat", "/versioned")["version"]
    expect(isinstance(version, str), "JavaScript and jq would round a number of this size")
    fails(cluster, 4, "store", "--if-version", str(int(version) + 1), cluster.file("letter"), "/versioned")
    cluster.run("store", "--if-version", version, cluster.file("letter"), "/versioned")
    expect(cluster.run("cat", "/versioned") == b"a letter", "only the expected version was replaced")
    fails(cluster, 2, "store", "--if-version", "18446744073709551616", cluster.file("letter"), "/versioned")


def snapshots(cluster):
    """A snapshot shows a directory as it was, from every node, and files are restored from it."""
    content = os.urandom(3_000_000)
    cluster.run("mkdir", "/album")
    cluster.run("store", "-", "/album/large", stdin=content)
    cluster.run("store", "-", "/album/small", stdin=b"before")
    taken = cluster.json("snapshot", "create", "/album", "one")
    expect(taken["path"] == "/album/.snapshots/one", f"the path of the snapshot, not {taken}")
    fails(cluster, 4, "snapshot", "create", "/album", "one")
    cluster.run("store", "-", "/album/small", stdin=b"after")
    cluster.run("rm", "/album/large")
    expect(cluster.run("cat", "/album/.snapshots/one/small", node=2) == b"before", "the earlier content")
    expect(cluster.run("cat", "/album/.snapshots/one/large", node=3) == content, "a file that was removed")
    cluster.run("cp", "/album/.snapshots/one/large", "/album/large")
    fails(cluster, 1, "rmdir", "/album/.snapshots/one")
    fails(cluster, 1, "mkdir", "/album/.snapshots/mistaken")
    expect([each["name"] for each in cluster.json("snapshot", "list", "/album")["snapshots"]] == ["one"], "one snapshot")
    fails(cluster, 4, "rm", "-r", "/album")
    cluster.run("snapshot", "delete", "/album", "one")
    fails(cluster, 3, "snapshot", "delete", "/album", "one")
    cluster.run("rm", "-r", "/album")


def parts(cluster):
    content = bytearray(os.urandom(9_000_000))
    cluster.run("store", "-", "/part", stdin=bytes(content))
    cluster.run("store", "--offset", "5000000", "-", "/part", stdin=b"x" * 1000)
    content[5_000_000:5_001_000] = b"x" * 1000
    cluster.run("store", "--append", "-", "/part", stdin=b"the end")
    content += b"the end"
    expect(cluster.run("cat", "/part", node=3) == content, "a file after a write and an append")
    expect(cluster.run("fetch", "--range", "-7", "/part", "-") == b"the end", "the last bytes")
    for word in (b"one ", b"two"):
        cluster.run("store", "--append", "-", "/log", stdin=word)
    expect(cluster.run("cat", "/log") == b"one two", "appending to a missing file creates it")
    for size in (0, 1, 65_535, 65_536, 65_537, 4_194_303, 4_194_304, 4_194_305):
        bytes_of_it = os.urandom(size)
        cluster.run("store", "-", "/size", stdin=bytes_of_it)
        expect(cluster.run("cat", "/size", node=2) == bytes_of_it, f"a file of {size} bytes")


def long_names(cluster):
    """The longest valid path, and one that is a byte longer."""
    above = "".join("/" + chr(ord("a") + i) * 255 for i in range(15))
    cluster.run("mkdir", "-p", above)
    longest = above + "/" + "z" * 255
    expect(len(longest) == 4096, "a path of 4096 bytes")
    cluster.run("store", "-", longest, stdin=b"deep down")
    expect(cluster.run("cat", longest, node=3) == b"deep down", "a file below 15 directories of 255 letters")
    try:
        cluster.run("store", "-", longest + "/", stdin=b"too deep")
        raise AssertionError("a path of 4097 bytes was accepted")
    except CommandFailed as failure:
        expect(failure.status == 2, f"a usage error, not {failure.status}")


def places(cluster):
    cluster.wait_healthy()  # with all copies in place
    where = cluster.json("where", "/part")
    expect(where["partition"]["leader"] in where["partition"]["members"], "a partition with a leader")
    expect(sum(extent["length"] for extent in where["extents"]) == 9_000_000, "extents of what was stored first")
    expect(where["small_changes"], "the later changes are small")
    for extent in where["extents"]:
        expect(len(extent["holders"]) == 3 and sorted(extent["holders"]) == sorted(extent["owners"]), f"three holders: {extent}")
    expect(cluster.json("where", "/log")["inline"] is True, "a small file is stored in its directory entry")
    with open(cluster.file("once"), "wb") as file:
        file.write(os.urandom(100_000))
    cluster.run("store", "--replicas", "1", cluster.file("once"), "/once")
    expect(len(cluster.json("where", "/once")["extents"][0]["holders"]) == 1, "one copy, as requested")

    def active():
        # Nodes that do not answer at once are left out.
        nodes = cluster.json("top", "--every", "0.2")["nodes"]
        return len(nodes) == 3 and sum(node["leads"] for node in nodes) > 0

    until("top does not show three active nodes", active)


def metrics(cluster):
    """All metrics are valid in Prometheus' text format, and those of a chosen node are its own."""
    node = cluster.json("nodes")["nodes"][1]["id"]
    lines = cluster.run("metrics", "--node", node).decode().splitlines()
    sample = re.compile(r'(vortex_[a-z0-9_]+)({[a-z_]+="[^"]*"(,[a-z_]+="[^"]*")*})? ([0-9.]+|-[0-9.]+)')
    names = [line.split()[2] for line in lines if line.startswith("# TYPE ")]
    expect(len(names) > 50 and names == sorted(set(names)), f"metrics in order: {names}")
    for line in lines:
        expect(line.startswith(("# HELP vortex_", "# TYPE vortex_")) or sample.fullmatch(line), f"a valid line: {line}")
    expect(any(line.startswith("vortex_node_info{") and f'id="{node}"' in line for line in lines), "the metrics of the chosen node")
    expect("vortex_node_info" in cluster.json("metrics")["text"], "metrics without --node, as JSON")


def apply_policies(cluster):
    content = os.urandom(300_000)
    cluster.run("mkdir", "-p", "/applied/below")
    for path in ("/applied/file", "/applied/below/same"):
        cluster.run("store", "-", path, stdin=content)
    before = cluster.json("stat", "/applied/file")
    cluster.run("policy", "set", "/applied/below", "code=none")
    for code in ("2+1", "none"):
        cluster.run("policy", "set", "/applied", f"code={code}")
        applied = cluster.json("policy", "apply", "/applied", "--wait")
        expect(applied["converted"] and (applied["directories"], applied["files"]) == (int(code == "2+1"), 2), f"{code}: {applied}")
        expect(cluster.run("cat", "/applied/below/same") == content, f"the content with code={code}")
    after = cluster.json("stat", "/applied/file")
    expect(all(before[name] == after[name] for name in ("version", "etag", "mtime")), f"the file has changed: {after}")


def keeping(cluster):
    cluster.run("mkdir", "-p", "/kept/below")
    expect(cluster.json("policy", "get", "/kept")["replicas"] == 3, "three copies by default")
    with_warning = cluster.start("policy", "set", "/kept", "replicas=5")
    expect(b"only 3 nodes store data" in with_warning.communicate()[1], "a policy that the cluster cannot fulfil")
    cluster.run("policy", "set", "/kept", "replicas=2", "min-replicas=1", "inline-max=0", "cut=content", "chunk=64KiB", "trash=3d")
    policy = cluster.json("policy", "get", "/kept/below")
    expect((policy["replicas"], policy["inline_max"], policy["trash_s"]) == (2, 0, 259200) and "cut=content" in policy["chunks"], str(policy))
    cluster.run("store", "-", "/kept/below/small", stdin=b"small")
    cluster.wait_healthy()
    extents = cluster.json("where", "/kept/below/small")["extents"]
    expect(len(extents) == 1 and len(extents[0]["holders"]) == 2, f"a chunk on two nodes: {extents}")
    for words in (["cat", "/kept/below/small"], ["fetch", "/kept/below/small", "-"]):
        expect(cluster.run("--json", *words) == b"small", f"--json adds nothing to the output of {words[0]}")
    apply_policies(cluster)
    cluster.run("xattr", "set", "/kept/below/small", "user.note", "cold")
    expect(cluster.json("xattr", "list", "/kept/below/small")["xattrs"] == {"user.note": "cold"}, "an attribute")
    cluster.run("xattr", "remove", "/kept/below/small", "user.note")
    expect(cluster.json("xattr", "list", "/kept/below/small")["xattrs"] == {}, "no attribute")


def looking_around(cluster):
    """A small tree, shown by each command that lists files."""
    cluster.run("mkdir", "-p", "/look/in/here")
    cluster.run("store", "-", "/look/in/a", stdin=b"12345")
    cluster.run("ln", "/look/in/a", "/look/b")
    cluster.run("ln", "-s", "in/a", "/look/c")
    lines = cluster.run("ls", "-lR", "/look").decode().splitlines()
    names = [line.split(maxsplit=4)[4] for line in lines]
    expect(names == ["/look/b", "/look/c -> in/a", "/look/in/", "/look/in/a", "/look/in/here/"], f"ls -lR: {lines}")
    expect(lines[0].startswith("-rw-r--r--") and lines[0].split()[1] == "5" and lines[2][0] == "d", f"ls -lR: {lines}")
    expect(cluster.run("ls", "/look") == b"b\nc\nin/\n", "ls")
    expect(cluster.run("tree", "/look") == b"/look\n  b\n  c\n  in/\n    a\n    here/\n", "tree")
    expect(cluster.run("find", "/look", "--name", "?", "--type", "f") == b"/look/b\n/look/in/a\n", "find by name and type")
    expect(cluster.run("find", "/look", "--type", "l") == b"/look/c\n", "find links")
    (use,) = cluster.json("du", "/look/in")["totals"]
    expect(use["bytes"] == 5 and use["files"] == 1, f"du: {use}")
    space = cluster.json("df")
    expect(0 < space["bytes_left"] <= space["bytes_capacity"] and "bytes_reclaimable" in space, f"df: {space}")
    cluster.run("mv", "/look/in/a", "/look/in/here")
    expect(cluster.run("cat", "/look/in/here/a") == b"12345", "a file moved into a directory")
    cluster.run("cp", "/look/b", "/look/in")
    expect(cluster.run("cat", "/look/in/b") == b"12345", "a file copied into a directory")
    cluster.run("rm", "-r", "/look")
    fails(cluster, 3, "ls", "/look")


def truth(cluster):
    """status counts new chunks, and shows missing copies and paused repair. doctor says the same."""
    cluster.wait_healthy()
    before = cluster.json("status")["chunks"]
    cluster.run("store", "-", "/thirty", stdin=os.urandom(30_000_000))
    until(f"a store of 30 MB does not add to {before} chunks", lambda: cluster.json("status")["chunks"] >= before + 8)
    cluster.run("mkdir", "/five")
    cluster.run("policy", "set", "/five", "replicas=5")
    cluster.run("store", "-", "/five/file", stdin=os.urandom(100_000))

    def too_few():
        status = cluster.json("status")
        return status["chunks_underreplicated"] == 1 and status["chunks_below_policy"] == 1

    until("three of five copies are not reported", too_few)
    cluster.run("repair", "pause")
    until("a paused repair is not shown", lambda: any("repair is paused" in text for text in cluster.json("status")["warnings"]))

    def diagnosed():
        told = cluster.start("doctor").communicate()[0].decode()
        return "repair is paused" in told and "fewer copies than the policy" in told

    until("doctor does not say the same", diagnosed)
    cluster.run("repair", "resume")
    before = cluster.json("df")["bytes_reclaimable"]
    cluster.run("rm", "-r", "/five", "/thirty")
    for path in ("/five", "/thirty"):
        cluster.run("trash", "empty", path)
    until("df does not show deleted data as reclaimable",
          lambda: cluster.json("df")["bytes_reclaimable"] >= before + 30_000_000)


def started_together(cluster):
    """Nodes that are started at the same time are all recorded, so that `dev down` stops them."""
    for number in ("2", "3"):
        cluster.run("dev", "kill", number)
    starting = [cluster.start("dev", "start", number) for number in ("2", "3")]
    expect([process.communicate() and process.returncode for process in starting] == [0, 0], "both nodes start")
    expect(all(node["alive"] for node in cluster.json("dev", "status")["nodes"]), "both processes are known")
    cluster.wait_healthy()


def fields(cluster):
    """The fields that scripts rely on exist."""
    work = {"active", "done", "left", "rate_bytes", "eta_s"}
    promised = {
        ("status",): {"cluster_id", "nodes_total", "nodes_alive", "partitions", "partitions_without_leader", "chunks",
                      "chunks_underreplicated", "chunks_underreplicated_peak", "chunks_misplaced", "bytes_logical", "bytes_stored",
                      "bytes_capacity", "repair", "rebalance", "warnings"},
        ("repair", "status"): work,
        ("rebalance", "status"): work,
        ("stat", "/part"): {"path", "type", "size", "version", "etag", "mtime", "mode", "policy", "chunks"},
        ("verify", "/log"): {"checked", "damaged"},
        ("token", "create"): {"token", "expires"},
        ("mounts",): {"mounts"},
    }
    lists = {
        ("nodes",): {"id", "name", "machine", "class", "read_only", "maintenance", "address", "zone", "health",
                     "state", "capacity", "used", "leads", "uptime_s", "version"},
        ("partitions",): {"id", "leader", "term", "members", "applied", "lag", "records", "bytes"},
        ("events",): {"time", "node", "name", "kind", "text"},
        ("ls", "/"): {"path", "type", "size", "version", "etag", "mtime", "mode", "policy", "chunks"},
        ("dev", "status", "--data", cluster.data): {"index", "pid", "address", "data", "alive"},
    }
    for words, wanted in promised.items():
        missing = wanted - set(cluster.json(*words))
        expect(not missing, f"{' '.join(words)} --json lacks {missing}")
    for words, wanted in lists.items():
        (entries,) = cluster.json(*words).values()
        missing = wanted - set(entries[0])
        expect(not missing, f"{' '.join(words)} --json lacks {missing}")
    expect(cluster.run("--version") == cluster.run("version"), "--version")


def on_a_terminal(cluster):
    """Long operations show their progress on a terminal, and only results elsewhere."""
    os.mkdir(cluster.file("shown"))
    here = cluster.file("shown/long")
    with open(here, "wb") as file:
        file.write(os.urandom(3_000_000))
    for words, shown in ((("store", here, "/long"), b"copies"), (("fetch", "/long", here), b"100.0%"), (("verify", "/long"), b"/s"),
                         (("store", "-r", cluster.file("shown"), "/"), b"100.0%")):
        mine, theirs = os.openpty()
        process = subprocess.Popen([cluster.vortex_program, *words], env=cluster.environment, stdout=subprocess.DEVNULL, stderr=theirs)
        os.close(theirs)
        told = b""
        try:
            while some := os.read(mine, 4096):
                told += some
        except OSError:  # the other end has closed
            pass
        os.close(mine)
        expect(process.wait() == 0 and shown in told and b"2.9 MiB" in told, f"{words[0]} on a terminal prints {told}")
        quiet = cluster.start(*words)
        output, errors = quiet.communicate()
        expect(errors == b"" and (output == b"" or words[0] == "verify"), f"{words[0]} in a pipe prints {output + errors}")


def examined(cluster):
    """The deep check finds no defects in a healthy cluster, and a file whose only copy is lost."""
    cluster.run("store", "--replicas", "1", "-", "/alone", stdin=os.urandom(100_000))
    cluster.wait_healthy()
    report = cluster.json("doctor", "--deep")
    expect(report["defects"] == 0 and report["files"] > 700 and report["chunks"] > 0, f"no defects: {report}")
    holder = cluster.json("where", "/alone")["extents"][0]["holders"][0]
    nodes = {node["id"]: node["address"] for node in cluster.json("nodes")["nodes"]}
    number = next(i for i in (1, 2, 3) if cluster.address(i) == nodes[holder])
    through = 1 if number != 1 else 2
    cluster.run("dev", "kill", str(number), "--data", cluster.data)
    until("replicas on a dead node are not reported as missing",
          lambda: cluster.json("status", node=through)["partitions_short_of_members"] > 0)
    cluster.run("evict", "--force", holder, node=through)

    def reported():
        report = json.loads(cluster.start("--json", "doctor", "--deep", node=through).communicate()[0])
        return report.get("error", {}).get("code") == "damaged"

    until("a lost chunk is not reported", reported)


def main(programs):
    failures = 0
    with Cluster(programs, 3) as cluster:
        for part in (trees, synchronized, modes, resumed, interrupted, links, keys, secrets, way_back,
                     versions, snapshots, parts, long_names, places, metrics, keeping, looking_around, truth, started_together,
                     fields, on_a_terminal, *command_corners.PARTS, examined):
            try:
                part(cluster)
            except Exception as error:  # each part is reported separately
                failures += 1
                print(f"{part.__name__}: {error}")
    print(json.dumps({"failures": failures}))
    return 1 if failures else 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1])))
