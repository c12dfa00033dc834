#!/usr/bin/env python3
"""On a single server, recursive commands handle every file beside a damaged, encrypted or forbidden one, and tell what
they have left out.

usage: damaged_tree_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import contextlib
import functools
import glob
import json
import os
import random
import sys

from backup_test import ends_with
from cluster import Cluster, until
from mounts import read
from people import Holder
from s3_encryption_test import key
from s3_test import put
from salvage_test import find
from sample_tree import expect, flip, write
from tables_test import CONTENT, ENTRY, checkpoint_of, table_reader

DENIED, DAMAGED = 6, 7
FILES = {f"/tree/{i // 400}/{i:04}": random.Random(i).randbytes(300 if i % 2 else 12_000) for i in range(1200)}


def local_files(top):
    return {path[len(top):]: read(path) for path in glob.glob(top + "/**", recursive=True) if os.path.isfile(path)}


def fetched_files(cluster, status, path, *flags):
    top = cluster.file(os.urandom(8).hex())
    ends_with(cluster, status, *flags, "fetch", "-r", path, top + path)
    return local_files(top)


def forbidden_files(cluster, s3):
    cluster.run("mkdir", "/site")
    for name in ("a", "secret", "z"):
        put(s3, "/site/" + name, name.encode())
    cluster.run("user", "create", "ada", "rw:/site")
    deny = {"Effect": "Deny", "Principal": {"AWS": "arn:aws:iam:::user/ada"}, "Action": "s3:*", "Resource": "arn:aws:s3:::site/secret"}
    expect(s3.ask("PUT", "/site", {"policy": ""}, body=json.dumps({"Statement": [deny]}).encode()).status == 204, "the policy is set")
    ada = "--key", Holder(cluster, "--user", "ada").key_file
    done = ends_with(cluster, DENIED, *ada, "verify", "/site")
    expect(done["checked"] == 2 and "/site/secret" in str(done["omitted"]), f"verify: {done}")
    expect(fetched_files(cluster, DENIED, "/site", *ada).keys() == {"/site/a", "/site/z"}, "the other files are fetched")
    expect(ends_with(cluster, DENIED, *ada, "backup", "create", "/site", cluster.file("site"))["files"] == 2, "and saved")
    ends_with(cluster, DENIED, *ada, "chmod", "-R", "700", "/site")
    expect(cluster.json("stat", "/site/z")["mode"] != cluster.json("stat", "/site/secret")["mode"], "and changed")


def damaged_chunks(cluster, s3):
    content = os.urandom(200_000)
    cluster.run("mkdir", "/chunks")
    put(s3, "/chunks/encrypted", content, **key("a"))
    put(s3, "/chunks/large", content)
    put(s3, "/chunks/z", content[::-1])
    cluster.run("ln", "/chunks/large", "/chunks/link")
    expect(cluster.json("verify", "/chunks")["checked"] == 4, "an object with SSE-C is verified without its key")
    flip(*find(cluster.data, "node-1/chunks/segment-*", content[1000:1064])[0])
    done = ends_with(cluster, DAMAGED, "verify", "/chunks")
    expect(sorted(done["damaged"]) == ["/chunks/large", "/chunks/link"] and done["checked"] == 4, f"verify: {done}")
    expect(fetched_files(cluster, DAMAGED, "/chunks") == {"/chunks/z": content[::-1]}, "the intact file is fetched")


def number_of(record):
    name = bytes(record[0][33:])
    return int(name[1:]) if name[0] == ENTRY and len(name) == 5 and name[1:].isdigit() else None


@functools.cache
def has_ballast(checkpoint):
    return any(record[0][34:] == b"ballast" for _, _, records in table_reader.data_blocks(checkpoint) for record in records)


def damage_tables(cluster):
    """Damages a block of entries and one of contents. Returns the numbers of the lost names, and how many contents are lost."""
    replica = glob.glob(cluster.data + "/node-1/meta/ck/*")[0]
    for i in range(40):
        write(cluster.file(f"ballast/{i}"), os.urandom(60_000))

    def has_checkpoint():
        cluster.run("store", "-r", cluster.file("ballast"), "/")
        with contextlib.suppress(FileNotFoundError, ValueError):
            return has_ballast(checkpoint_of(replica))

    until("no checkpoint has the whole tree", has_checkpoint)
    cluster.run("dev", "stop", "1")
    blocks = list(table_reader.data_blocks(checkpoint_of(replica)))
    # No other table has a name in the range of this block, which a listing could not reach.
    for before, entries, behind in zip(blocks, blocks[1:], blocks[2:]):
        records = [before[2][-1], *entries[2], behind[2][0]]
        numbers = list(map(number_of, records))
        if None not in numbers and numbers == list(range(numbers[0], numbers[-1] + 1)) and records[0][0][:33] == records[-1][0][:33]:
            break
    else:
        raise AssertionError("no block has consecutive names")
    # Other tables have the most contents in the range of this one.
    keys = [(path, bytes(record[0])) for path, _, records in blocks for record in records if record[0][33] == CONTENT]
    directories = {bytes(records[0][0][1:33]) for _, _, records in blocks if number_of(records[0])}
    inner = [block for before, block, behind in zip(blocks, blocks[1:], blocks[2:])
             if before[2][-1][0][:34] == behind[2][0][0][:34] and block[2][0][0][33] == CONTENT and bytes(block[2][0][0][1:33]) in directories]
    contents = max(inner, key=lambda block: sum(path != block[0] and bytes(block[2][0][0]) < one < bytes(block[2][-1][0]) for path, one in keys))
    for path, offset, _ in (entries, contents):
        flip(path, offset + 60)
    cluster.run("dev", "start", "1")
    return numbers[1:-1], len(contents[2])


def damaged_tables(cluster, other):
    numbers, contents = damage_tables(cluster)
    listed = {path for path in FILES if int(path[-4:]) not in numbers}
    done = ends_with(cluster, DAMAGED, "find", "/tree", "--type", "f")
    expect(sorted(one["path"] for one in done["entries"]) == sorted(listed), f"{len(done['entries'])} of {len(listed)} names are found")
    expect(len(done["omitted"]) == 1 and f"after '{numbers[0] - 1:04}'" in done["omitted"][0], f"the gap is named: {done['omitted']}")
    expect(len(ends_with(cluster, DAMAGED, "ls", f"/tree/{numbers[0] // 400}")["entries"]) == 400 - len(numbers), "ls has the others")
    done = ends_with(cluster, DAMAGED, "verify", "/tree")
    # The filter of a table lets a few other keys pass.
    expect(done["checked"] == len(listed) and 0 < len(done["damaged"]) < 2 * contents, f"verify: {done}")
    intact = {path: FILES[path] for path in listed - set(done["damaged"])}
    expect(fetched_files(cluster, DAMAGED, "/tree") == intact, "all intact files are fetched")
    done = ends_with(cluster, DAMAGED, "backup", "create", "/tree", cluster.file("backup"))
    expect(done["consistent"] and done["files"] == len(intact), f"{done['files']} of {len(intact)} intact files are saved")
    expect(ends_with(other, DAMAGED, "restore", cluster.file("backup"), "/tree")["files_left_out"] > 0, "the restore is incomplete")
    expect(fetched_files(other, 0, "/tree") == intact, "all intact files are restored")
    ends_with(cluster, DAMAGED, "cp", "-r", "/tree", "/copy")
    expect(cluster.json("verify", "/copy")["checked"] == len(intact), "all intact files are copied")


def main(programs):
    flags = "--partitions", "1", "--metadata-memory", "16MiB"
    with Cluster(programs, 1, transport="plain", flags=flags) as cluster, Cluster(programs, 1, transport="plain", flags=flags) as other:
        for path, content in FILES.items():
            write(cluster.base + path, content)
        cluster.run("store", "-r", cluster.file("tree"), "/tree")
        s3 = Holder(other, "rwa:/").s3
        forbidden_files(other, s3)
        damaged_chunks(other, s3)
        damaged_tables(cluster, other)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
