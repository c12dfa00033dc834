#!/usr/bin/env python3
"""Three nodes are killed, and files are salvaged from their disks: from all, from each one, from damaged ones, and without
metadata.

usage: salvage_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import fcntl
import glob
import json
import os
import random
import shutil
import signal
import sys

from cluster import Cluster, until
from sample_tree import MIB, chunk_id, describe, expect, expect_same, fetched, flip, store_sample, write

BLOCK = 4096
REMOVED = random.Random(3).randbytes(100_000)


def salvage(cluster, status, disks, *words):
    """Returns what the command prints with --json, and the directory with the files."""
    out = cluster.file("out")
    shutil.rmtree(out, ignore_errors=True)
    process = cluster.start("--json", "salvage", "--privileged", "--from", *disks, "--to", out, *words)
    output = process.communicate()[0]
    expect(process.returncode == status, f"salvage ends with {status}, not with {process.returncode}: {output[:3000]}")
    return json.loads(output), out


def unlocked(path):
    with open(path) as file, contextlib.suppress(BlockingIOError):
        fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        return True
    return False


def kill_all(cluster):
    """Returns when the nodes have released their disks, which is later than their processes seem dead."""
    nodes = cluster.json("dev", "status", "--data", cluster.data)["nodes"]
    for node in nodes:
        os.kill(node["pid"], signal.SIGKILL)
    until("nodes survive", lambda: all(unlocked(node["data"] + name) for node in nodes for name in ("/LOCK", "/meta/meta.lock")))


def fill(cluster, disks):
    """So much that a checkpoint has many blocks and values in files, and the logs have only the later changes."""
    draw = random.Random(2)
    for i in range(2500):
        write(cluster.file(f"bulk/{i // 500}/{i}"), draw.randbytes(500 if i % 5 else 20_000))
    cluster.run("store", "-r", cluster.file("bulk"), "/bulk")
    cluster.run("snapshot", "create", "/bulk", "before")
    cluster.run("rm", "-r", "/bulk/4")
    for i in range(50):
        write(cluster.file(f"ballast/{i}"), draw.randbytes(60_000))

    # The log is truncated soon if both partitions write checkpoints.
    ballast = {}
    while len(ballast) < 2:
        path = f"/ballast-{draw.getrandbits(32):x}"
        cluster.run("mkdir", path)
        cluster.run("store", "-", path + "/first", stdin=b"")
        ballast[cluster.json("where", path + "/first")["partition"]["id"]] = path

    def log_truncated():
        for path in ballast.values():
            cluster.run("store", "-r", cluster.file("ballast"), path)
        logs = [cluster.start("--json", "wal", "inspect", disk + "/meta/wal").communicate()[0] for disk in disks]
        return all(json.loads(log).get("segments", [{"segment": 1}])[0]["segment"] > 1 for log in logs)

    until("the logs are not truncated", log_truncated)
    store_sample(cluster, "/data")
    cluster.run("mv", "/bulk/3", "/data/moved")
    cluster.run("rm", "/bulk/0/5")
    for content in (b"earlier", REMOVED):
        cluster.run("store", "-", "/bulk/0/twice", stdin=content)
        cluster.run("rm", "/bulk/0/twice")
    cluster.run("store", "-", "/bulk/0/10", stdin=b"replaced")


def expect_everything(cluster, disks, wanted, what, status=0):
    report, out = salvage(cluster, status, disks)
    found = describe(out + "/files")
    expect_same({path: facts for path, facts in found.items() if path}, {path: facts for path, facts in wanted.items() if path}, what)
    expect(report["files"]["partial"] == report["files"]["lost"] == 0, f"{what}: {report}")
    return report, out


def change_times(disks):
    return {path: os.stat(path).st_ctime_ns for disk in disks for path in glob.glob(disk + "/**", recursive=True)}


@contextlib.contextmanager
def damaged(places):
    for path, offset in places:
        flip(path, offset, BLOCK)
    yield
    for path, offset in places:
        flip(path, offset, BLOCK)


@contextlib.contextmanager
def without(paths):
    for path in paths:
        os.rename(path, path + "-gone")
    yield
    for path in paths:
        os.rename(path + "-gone", path)


def find(disk, pattern, content):
    """The files that have these bytes, with the offsets."""
    places = []
    for path in glob.glob(os.path.join(disk, pattern)):
        with open(path, "rb") as file:
            if (offset := file.read().find(content)) >= 0:
                places.append((path, offset))
    return places


def largest_table(disk):
    return max(glob.glob(disk + "/meta/ck/*/table-*"), key=os.path.getsize)


def intact(cluster, disks, wanted):
    before = change_times(disks)
    report, out = expect_everything(cluster, disks, wanted, "all disks")
    expect(report["damage"] == [] and report["chunks"] >= report["chunks_in_files"] > 0, f"no damage: {report}")
    with open(out + "/report.txt", errors="replace") as text:
        expect(f"whole\t{9 * MIB}\t/data/large\n" in text.read(), "the report names each file")
    expect(report["trash"] == {"whole": 503, "partial": 0, "lost": 0} and len(os.listdir(out + "/trash/bulk/4")) == 500, f"{report}")
    for name, content in (("twice", REMOVED), ("twice.~1~", b"earlier")):
        with open(f"{out}/trash/bulk/0/{name}", "rb") as file:
            expect(file.read() == content, f"{name} in the trash")
    listed, out = salvage(cluster, 0, disks, "--list")
    expect(listed["files"] == report["files"] and not os.path.exists(out), f"the list is the forecast: {listed['files']}")
    for disk in disks:
        expect_everything(cluster, [disk], wanted, disk)
    inside = cluster.start("salvage", "--from", disks[0], "--to", disks[0] + "/out")
    inside.communicate()
    expect(inside.returncode == 2 and change_times(disks) == before, "the sources are unchanged")


def damage_on_each_disk(cluster, disks, wanted, large):
    """Each copy of a chunk, the largest table and each log is damaged, at different positions. So are the first blocks of a
    log and a value store on one disk, and all its small files."""
    places = [(disks[0] + "/chunks/STORE", 0)]
    for number, disk in enumerate(disks):
        at = number * MIB + 100_000
        places += find(disk, "chunks/segment-*", large[at:at + 64])
        # What is written last is only in the logs.
        places += [(path, offset // BLOCK * BLOCK) for path, offset in find(disk, "meta/wal/*.wal", (b"changed", b"far behind", b"replaced")[number])]
        path = largest_table(disk)
        places.append((path, os.path.getsize(path) * (1 + 2 * number) // 8 // BLOCK * BLOCK))
    places += [(path, 0) for path in glob.glob(disks[0] + "/meta/wal/*.wal")]
    with damaged(sorted(set(places))), without(glob.glob(disks[0] + "/meta/ck/*/values-*")):
        report, _ = expect_everything(cluster, disks, wanted, "damaged disks")
    for kind in ("/segment-", ".wal", "/table-", "/STORE"):
        expect(any(kind in place["file"] for place in report["damage"]), f"damage of {kind} is reported: {report['damage']}")


def damage_on_the_only_disk(cluster, disk, large):
    with damaged(find(disk, "chunks/segment-*", large[MIB + 100:MIB + 164])):
        report, out = salvage(cluster, 7, [disk])
    detail = f"bytes {MIB - 64}-{MIB + 65536 - 65} are missing"
    expect([(one["state"], one["detail"]) for one in report["entries"]] == [("partial", detail)] * 2, f"both names: {report}")
    with open(out + "/partial/files/data/large", "rb") as file:
        expect(file.read() == large[:MIB - 64] + bytes(65536) + large[MIB + 65536 - 64:], "everything but one block")
    expect(not os.path.exists(out + "/files/data/large"), "a partial file is not among the whole ones")


def damaged_checkpoint_on_the_only_disk(cluster, disk, wanted):
    """The first block has the sessions, which the commands in the log need."""
    with damaged([(largest_table(disk), 0)]):
        report, out = salvage(cluster, 7, [disk])
    found = {facts[-1] for facts in describe(out).values()}
    files = [facts[-1] for facts in wanted.values() if len(facts) > 4]
    expect(report["partitions_incomplete"] and sum(one in found for one in files) > 0.8 * len(files), f"most files: {report}")


def refused_log(cluster, disk, wanted):
    """A node refuses a log in which two files are the same segment. Salvage cannot tell whether it is complete."""
    original = find(disk, "meta/wal/*.wal", b"replaced")[0][0]
    copy = shutil.copy(original, original[:-len("999.wal")] + "999.wal")
    report, _ = expect_everything(cluster, [disk], wanted, "a refused log", 7)
    expect("both claim to be segment" in str(report["damage"]), f"the reason is reported: {report['damage']}")
    os.remove(copy)


def without_log(cluster, disk, wanted):
    """The checkpoints have the earlier files."""
    with without([disk + "/meta/wal"]):
        report, out = salvage(cluster, 7, [disk])
    found = describe(out + "/files")
    expect(len(report["partitions_incomplete"]) == 2, f"later changes may be missing: {report}")
    expect(all(found[f"/bulk/1/{i}"] == wanted[f"/bulk/1/{i}"] for i in range(500, 1000)), "the earlier files")


def without_chunks(cluster, disk):
    report, out = salvage(cluster, 7, [disk + "/meta"])
    lost = {one["path"] for one in report["entries"] if one["state"] == "lost"}
    for path in ("/data/large", "/data/fine/many"):
        expect(path in lost and not os.path.exists(out + "/files" + path), f"{path} is lost: {lost}")
    with open(out + "/files/bulk/0/10", "rb") as file:
        expect(file.read() == b"replaced", "small files need no chunks")


def damaged_record_header(cluster, disk, large):
    """The chunks behind it in the segment are found."""
    intact_chunks = salvage(cluster, 0, [disk], "--list")[0]["chunks"]
    headers = []
    for path, offset in find(disk, "chunks/segment-*", large[:64]):
        with open(path, "rb") as file:
            headers.append((path, file.read(offset).rindex(chunk_id(large[:4 * MIB]))))
    with damaged(headers):
        report, _ = salvage(cluster, 7, [disk], "--list")
    expect(report["chunks"] == intact_chunks - 1 and "no readable record" in str(report["damage"]), f"{report['damage']}")


def mistakes(cluster, programs, disk):
    empty = cluster.file("empty")
    os.mkdir(empty, 0o755)
    with Cluster(programs, 1, flags=["--partitions", "2"]) as other:
        other.run("store", "-", "/file", stdin=b"file")
        kill_all(other)
        foreign = other.data + "/node-1"
        for text, *words in (("--to", disk),
                             ("cannot read", cluster.file("missing"), "--list"),
                             ("neither the data directory", empty, "--list"),
                             ("different clusters", disk, foreign, "--list"),
                             ("not an empty directory", disk, "--to", cluster.file("bulk"))):
            process = cluster.start("salvage", "--from", *words)
            errors = process.communicate()[1].decode()
            expect(process.returncode != 0 and text in errors, f"{words}: {errors}")
        cluster.run("salvage", "--from", foreign, "--to", empty)
    expect(os.listdir(empty + "/files") == ["file"] and os.stat(empty).st_mode & 0o777 == 0o700, "an empty directory becomes private")


def without_salt(chunk):
    return chunk[:40] + chunk[56:]


def without_metadata(cluster, disks, large):
    chunks = cluster.json("chunks", "inspect", disks[0] + "/chunks")
    with without([disk + "/meta" for disk in disks]):
        report, out = salvage(cluster, 7, disks)
    saved = describe(out + "/lost+found/chunks")
    for path in filter(None, saved):
        with open(out + "/lost+found/chunks" + path, "rb") as file:
            expect(without_salt(path[1:]) == without_salt(chunk_id(file.read()).hex()), f"chunk {path} is named by its content")
    expect(len(saved) - 1 == report["unnamed"]["whole"] == report["chunks"] == chunks["chunks_total"], f"all chunks: {report}")
    expect("/" + chunk_id(large[4 * MIB:8 * MIB]).hex() in saved, "a part of the large file")


def main(programs):
    with Cluster(programs, 3, flags=["--partitions", "2"]) as cluster:
        disks = [f"{cluster.data}/node-{i}" for i in (1, 2, 3)]
        fill(cluster, disks)
        wanted, large = fetched(cluster, "/"), cluster.run("cat", "/data/large")
        expect(salvage(cluster, 1, disks)[0]["error"]["code"] == "in_use", "the disks of running nodes are refused")
        cluster.wait_healthy()
        cluster.wait_replicas_equal()
        kill_all(cluster)
        intact(cluster, disks, wanted)
        damage_on_each_disk(cluster, disks, wanted, large)
        damage_on_the_only_disk(cluster, disks[1], large)
        damaged_checkpoint_on_the_only_disk(cluster, disks[1], wanted)
        damaged_record_header(cluster, disks[1], large)
        refused_log(cluster, disks[1], wanted)
        without_log(cluster, disks[1], wanted)
        without_chunks(cluster, disks[1])
        without_metadata(cluster, disks, large)
        mistakes(cluster, programs, disks[1])
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1])))
