#!/usr/bin/env python3
"""One flipped bit or one lost sector on a single server costs what it held, and no more.

usage: damage_test.py PROGRAMS [FIRST LAST]   (the folder with vortex and vortex-node)

Each trial damages a copy of the same data directory. The server starts, and returns no wrong byte. Each file that is
missing or outdated after `vortex recover` was named by it. Then the server is healthy and consistent, makes a backup,
frees the space of deleted files, and grows. A lost sector is zeroed, or cannot be read.

Without numbers, the damage is in known records. With them, these trials choose any file and any place that is in use.
They follow one with a sector that is slow to fail, which takes a minute.
"""

import collections
import contextlib
import json
import os
import pathlib
import random
import shutil
import sys
import tempfile

from cluster import WAIT_SECONDS, until
from ports import reserve_ports
from standalone_test import PROGRAMS, Server

SECTOR = 4096
# Builds with a sanitizer lack it. Then the sector only has wrong bytes.
BAD_SECTORS, BAD_MARK = pathlib.Path(PROGRAMS, "libbad_sector.so"), b"BAD SECTOR"
KINDS = ("bit", "zeros", "unreadable")
KEY_REFUSED = 6  # exit status
# A sector touches at most three compressed blocks of a table.
LOST_MAX = 120
SETTINGS = {"VORTEX_NODE_PARTITIONS": "4", "VORTEX_NODE_METADATA_MEMORY": "16MiB", "VORTEX_NODE_RECLAIM_GRACE": "1s"}
DELETED, IN_VALUE_FILE = "/t/0/deleted", "/t/1/in-value-file"


def files_below(directory):
    return {"/" + str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


class Image:
    """Has files in tables, in value files, in chunks and in the log. Some were replaced or deleted, and some have
    hard links. It also has a snapshot, a quota and a ledger."""

    def __init__(self, server, scratch):
        self.server, self.scratch, self.data = server, scratch, pathlib.Path(server.disks[0])
        self.dice, self.files, self.history = random.Random(1), {}, collections.defaultdict(list)
        server.start()
        sizes = [30] * 6 + [700, 3000, 20_000]
        self.store({f"/t/{n % 4}/f{n:03}": sizes[n % 9] if n % 97 else 200_000 for n in range(600)} | {IN_VALUE_FILE: 2000})
        for path, link in (("/t/1/f097", "/t/2/large-link"), ("/t/3/f103", "/t/0/small-link")):
            server.vortex("ln", path, link)
            self.files[link], self.history[link] = self.files[path], self.history[path]
        server.vortex("quota", "set", "/t", "--files", "5000")
        server.vortex("snapshot", "create", "/t", "old")
        self.snapshot = dict(self.files)
        self.store({f"/t/{n % 4}/f{n:03}": 60_000 for n in range(0, 600, 11)})
        until("no checkpoint", lambda: self.find("meta/ck/*/values-*", self.files[IN_VALUE_FILE]) and self.find("meta/ck/*/state-*[0-9]", b""))
        self.store({DELETED: 500})
        for path in (DELETED, "/t/1/f001", "/t/2/f002"):
            server.vortex("rm", path)
            del self.files[path]
        for directory, files in (("/t/0", "4000"), ("/t", "6000")):
            server.vortex("quota", "set", directory, "--files", files)
            server.vortex("ledger", "checkpoint")
        self.store({f"/t/{n % 5}/f{n:03}": 400 for n in range(20, 50)})
        server.stop()
        shutil.copytree(self.data, scratch / "image")

    def store(self, sizes):
        with tempfile.TemporaryDirectory() as source:
            for path, size in sizes.items():
                self.files[path] = self.dice.randbytes(size)
                self.history[path].append(self.files[path])
                pathlib.Path(source + path).parent.mkdir(parents=True, exist_ok=True)
                pathlib.Path(source + path).write_bytes(self.files[path])
            self.server.vortex("store", "-r", source + "/t", "/")

    def find(self, pattern, content):
        with contextlib.suppress(FileNotFoundError):
            for path in self.data.glob(pattern):
                if (offset := path.read_bytes().find(content)) >= 0:
                    return path, offset
        return None

    def restore(self):
        self.server.stop()
        shutil.rmtree(self.data)
        shutil.copytree(self.scratch / "image", self.data)

    def any_place(self, dice):
        """Each kind of file is hit equally often, however small it is."""
        kinds = collections.defaultdict(list)
        for path in sorted(self.data.rglob("*")):
            if path.is_file() and (used := len(path.read_bytes().rstrip(b"\0"))):
                kinds[path.name.split("-")[0].lstrip("0123456789") if used > 2 * SECTOR else "small"].append((path, used))
        path, used = dice.choice(dice.choice(list(kinds.values())))
        return path, dice.randrange(used)


def damage(path, offset, kind):
    begin = offset - offset % SECTOR
    with open(path, "r+b") as file:
        sector = bytearray(os.pread(file.fileno(), SECTOR, begin))
        sector[offset - begin] ^= 1 << offset % 8
        if kind != "bit":
            sector = ((BAD_MARK if kind == "unreadable" else b"") + bytes(SECTOR))[:len(sector)]
        os.pwrite(file.fileno(), sector, begin)


def diagnose(server, *words):
    """Runs a command with the key that needs no metadata."""
    done = server.attempt("--timeout", str(WAIT_SECONDS), "--key", server.disks[0] + "/recovery.key", "--json", *words)
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(done.stdout)


def recover(server):
    """Returns what it says about each path. The empty path stands for whole partitions."""
    result = diagnose(server, "recover", "--all", "--yes-lose-data")
    assert not any(each["empty"] for each in result["rebuilt"]), result
    until("the damaged files are not kept", lambda: not result["rebuilt"] or list(pathlib.Path(server.disks[0]).glob("meta/damaged/*/*")))
    named = collections.defaultdict(str)
    for each in result.get("losses", []):
        named[each["path"]] += each["what"] + "\n"
    if result["chunks_given_up"]:
        named[""] += "has given up chunks"
    return dict(named)


def starts(server, **variables):
    server.launch(**variables)
    until("the server neither starts nor ends", lambda: "Access key" in server.log() or server.process.poll() is not None)
    return server.process.poll() is None


def follow_advice(image):
    """Does what an administrator is told to. Returns what `recover` has said in the end."""
    server = image.server
    if not starts(server):
        assert "--accept-old-data" in server.log() and starts(server, VORTEX_NODE_ACCEPT_OLD_DATA="true"), server.log()
    recover(server)
    listed = server.attempt("ls", "/")
    if listed.returncode == KEY_REFUSED or "--new-root-key" in listed.stderr:
        server.stop()
        server.start(VORTEX_NODE_NEW_ROOT_KEY="true")
    server.vortex("scrub", "start")
    until("the scrub does not end", lambda: not json.loads(server.vortex("--json", "scrub", "status"))["nodes"][0]["active"])
    named = recover(server)
    server.vortex("wait", "healthy")
    for path in json.loads(server.attempt("--json", "verify", "/").stdout)["damaged"]:
        # Of a file with hard links, it names one.
        assert any(image.files.get(each) == image.files[path] for each in named), f"{path} was not named: {named}"
        named[path] = "is damaged"
        server.vortex("rm", path)
    server.vortex("trash", "empty", "/")
    return named


def check_snapshot(image, named, target):
    fetched = image.server.attempt("fetch", "-r", "/t/.snapshots/old", f"{target}/t")
    assert fetched.returncode == 0 or (named and "timed out" not in fetched.stderr), fetched.stderr
    found = files_below(pathlib.Path(target))
    assert all(content == image.snapshot[path] for path, content in found.items()), "the snapshot has wrong bytes"
    assert found == image.snapshot or named, "the snapshot has silently lost files"
    image.server.attempt("snapshot", "delete", "/t", "old")


def trial(image):
    """Returns the files that are not as they were, and the paths that were named."""
    server = image.server
    named = follow_advice(image)
    with tempfile.TemporaryDirectory() as target:
        check_snapshot(image, named, target)
    with tempfile.TemporaryDirectory() as target:
        server.vortex("fetch", "-r", "/t", target)
        found = {path: content for path, content in files_below(pathlib.Path(target)).items() if "lost+found" not in path}
        server.vortex("backup", "create", "/", target + "/backup")
    changed = {path for path in image.files | found if found.get(path) != image.files.get(path)}
    for path in changed:
        assert path not in found or found[path] in image.history[path], f"{path} has wrong bytes"
        assert path in named or path.rsplit("/", 1)[0] in named, f"{path} was not named: {named}"
    assert len(changed) <= LOST_MAX, f"{len(changed)} files are lost"
    reported = "/t" in named or "quotas" in named.get("", "")
    assert reported or "6000" in server.vortex("--json", "quota", "list"), "the quota is silently outdated"
    checked = server.attempt("doctor", "--deep")
    assert checked.returncode == 0, checked.stdout
    return changed, set(named) - {""}


def frees_space_and_grows(image, port):
    def used():
        with contextlib.suppress(FileNotFoundError):
            return sum(path.stat().st_size for path in image.data.glob("meta/ck/*/*"))
        return sys.maxsize

    server = image.server
    for name in server.vortex("ls", "/").split():
        server.vortex("rm", "-r", "/" + name)
    server.vortex("trash", "empty", "/")
    until("the space does not return", lambda: used() < 1_000_000)
    until("chunks stay in use", lambda: json.loads(server.vortex("--json", "status"))["chunks"] == 0)
    with contextlib.ExitStack() as cleanup:
        for other in (1, 2):
            Server(cleanup, port + other).launch(VORTEX_NODE_JOIN=json.loads(server.vortex("--json", "token", "create"))["token"])
        until("the partitions do not grow", lambda: [sum(one["voter"] for one in each["members"]) for each in json.loads(
            server.vortex("--json", "partitions"))["partitions"]] == [3] * 4)


def gap_in_ledger(image):
    """Later entries can be exported and proven, but the export does not pass for complete."""
    server, export, copy = image.server, image.scratch / "export", image.scratch / "copy"
    assert "of the ledger" in server.attempt("ledger", "show").stderr
    server.vortex("ledger", "attest", IN_VALUE_FILE)
    server.vortex("ledger", "export", export)
    copy.write_bytes(image.files[IN_VALUE_FILE])
    server.vortex("ledger", "prove", export, IN_VALUE_FILE, copy)
    verified = server.attempt("ledger", "verify", export)
    assert verified.returncode != 0 and "The later ones match" in verified.stderr, verified.stderr


def known_places(image, port):
    shutil.rmtree(image.data / "meta/wal")
    for _ in range(2):
        image.server.refuses("vortex salvage")
    assert image.find("meta/ck/*/values-*", image.files[IN_VALUE_FILE]), "a missing log costs the tables"
    image.restore()
    damage(*image.find("meta/wal/*.wal", image.history[DELETED][0]), "bit")
    assert trial(image)[0] == set()
    image.restore()
    damage(*image.find("meta/wal/*.wal", b"\tquota set\t/t/0\t"), "bit")
    for path in (image.data / "identity", image.data / "meta/starts"):
        damage(path, 0, "unreadable")
    log = image.find("meta/wal/*.wal", image.files["/t/4/f049"])[0]
    damage(log, len(log.read_bytes().rstrip(b"\0")) - 1, "unreadable")
    assert trial(image)[0] == set()
    gap_in_ledger(image)
    image.restore()
    # Among the directory entries, which `recover` is the first to read after a start.
    table = max(image.data.glob("meta/ck/*/table-*"), key=os.path.getsize)
    damage(table, table.stat().st_size // 4, "bit")
    trial(image)
    image.restore()
    damage(*image.find("meta/ck/*/values-*", image.files[IN_VALUE_FILE]), "bit")
    assert trial(image) == ({IN_VALUE_FILE}, {IN_VALUE_FILE})
    frees_space_and_grows(image, port)


def slow_sector(image):
    """The replay of the log needs a sector that fails only after `recover` has found all partitions in order."""
    server, copy = image.server, image.scratch / "copy"
    path = next(path for path, content in image.files.items() if image.find("meta/ck/*/table-*", content))
    copy.write_bytes(image.files[path])
    server.start().vortex("store", "--offset", "0", copy, path)
    server.stop()
    damage(*image.find("meta/ck/*/table-*", image.files[path]), "unreadable")
    server.start(BAD_SECTOR_SECONDS="10")
    until("the partitions have no leaders", lambda: len(diagnose(server, "partitions")["partitions"]) == 4)
    assert recover(server), "the damage was overlooked"
    server.stop()
    trial(image)


def random_places(image, port, first, last):
    for number in range(first, last + 1):
        image.restore()
        path, offset = image.any_place(random.Random(number))
        print(f"{number}: {KINDS[number % 3]} at {offset} of {path.relative_to(image.data)}:", end=" ", flush=True)
        damage(path, offset, KINDS[number % 3])
        lost = len(trial(image)[0])
        frees_space_and_grows(image, port)
        print(lost, "files lost", flush=True)


def main(numbers):
    with contextlib.ExitStack() as cleanup:
        port = reserve_ports()
        server = Server(cleanup, port, LD_PRELOAD=str(BAD_SECTORS) if BAD_SECTORS.exists() else "", **SETTINGS)
        try:
            image = Image(server, pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory())))
            if numbers:
                slow_sector(image)
                random_places(image, port, *numbers)
            else:
                known_places(image, port)
        except BaseException:
            print(server.log()[-4000:])
            raise


if __name__ == "__main__":
    main([int(word) for word in sys.argv[2:]])
