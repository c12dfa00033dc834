"""A part of commands_test.py: the workloads of `vortex bench`, and commands and options that are rarely used."""

import os
import re

from cluster import until
from mounts import expect, read, write


def refused(cluster, says, *words):
    process = cluster.start(*words)
    errors = process.communicate()[1].decode()
    expect(process.returncode != 0 and says in errors, f"{words} fails with '{says}', not with {process.returncode}: {errors}")


def workloads(cluster):
    for names, count, size in ((["store-small"], 200, 4096), (["stat", "delete", "rename-race", "stat-deep"], 200, 0),
                               (["create", "mkdir"], 20, 0), (["fetch-small"], 20, 4096), (["store-large", "fetch-large"], 2, 300_000)):
        runs = cluster.json("bench", *names, "--count", str(count), "--size", str(size), "--clients", "32")["runs"]
        expect([(run["workload"], run["ops"], run["bytes"]) for run in runs] == [(name, count, count * size) for name in names], f"{runs}")
        expect(all(run["cpu_s"]["nodes"] >= 0 and run["latency_ms"]["p50"] > 0 for run in runs), f"{runs}")
    runs = cluster.json("bench", "list", "mixed", "--count", "50")["runs"]
    expect([run["ops"] for run in runs] == [50, 50], f"each entry counts once: {runs}")
    expect(not [e for e in cluster.json("ls", "/")["entries"] if e["path"].startswith("/bench")], "the benchmark leaves no files")


def replaced_entries(cluster):
    """Hard links and pipes replace files, except with --if-absent. A file replaces a directory only with --delete."""
    here = cluster.file("kinds")
    os.mkdir(here)
    write(here + "/a", b"new")
    os.link(here + "/a", here + "/b")
    cluster.run("mkdir", "-p", "/kinds/directory/below")
    for name in ("b", "pipe"):
        cluster.run("store", "-", f"/kinds/{name}", stdin=b"old")
    refused(cluster, "/kinds/b", "store", "-r", "--if-absent", here, "/")
    expect(cluster.run("cat", "/kinds/b") == b"old", "--if-absent keeps a file in the place of a hard link")
    os.mkfifo(here + "/pipe")
    for _ in range(2):
        cluster.run("store", "-r", here, "/")
        expect(cluster.run("find", "/kinds", "--type", "p") == b"/kinds/pipe\n", "a pipe in the place of a file")
        cluster.run("store", "--append", "-", "/kinds/a", stdin=b"er")
        expect(cluster.run("cat", "/kinds/b") == b"newer", "two names of one file")
    write(here + "/directory", b"a file")
    refused(cluster, "/kinds/directory", "sync", here, "/kinds")
    expect(cluster.run("ls", "/kinds/directory") == b"below/\n", "nothing is removed without --delete")
    cluster.run("sync", "--delete", here, "/kinds")
    os.mkdir(here + "/.snapshots")
    write(here + "/z", b"last")
    refused(cluster, "the name is reserved", "sync", here, "/kinds")
    expect(cluster.run("ls", "/kinds") == b"a\nb\ndirectory\npipe\nz\n", "all other entries, and no temporary ones")


def single_files(cluster):
    here, back = cluster.file("digits"), cluster.file("some digits")
    for content in (b"0", b"0123456789"):
        write(here, content)
        skipped = [cluster.json("store", "--resume", here, "/digits")["skipped"] for _ in range(2)]
        expect(skipped == [0, 1], f"--resume stores a new or changed file once: {skipped}")
    for part, wanted in (("2-4", b"234"), ("8-99", b"89"), ("-3", b"789"), ("-99", b"0123456789")):
        cluster.run("fetch", "--range", part, "/digits", back)
        expect(read(back) == wanted, f"--range {part}: {read(back)}")
    expect(cluster.run("ls", "/digits") == b"/digits\n", "ls of a file")
    expect(cluster.json("du", "/digits")["totals"][0]["bytes"] == 10, "du of a file")
    cluster.run("store", "--offset", "64MiB", "-", "/digits", stdin=os.urandom(3_000_000))
    expect(any(extent.get("hole") for extent in cluster.json("where", "/digits")["extents"]), "where shows a hole")
    expect(not cluster.json("verify", "/digits")["damaged"], "a hole is no damage")
    expect(b"directory" in cluster.run("where", "/"), "where of a directory")


def unnamed_snapshot(cluster):
    cluster.run("mkdir", "/unnamed")
    name = cluster.json("snapshot", "create", "/unnamed")["name"]
    expect(re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d", name), f"a snapshot is named after the time: {name}")
    cluster.run("snapshot", "delete", "/unnamed", name)


def distribution(cluster):
    nodes = {node["id"] for node in cluster.json("nodes")["nodes"]}
    preview = cluster.json("ring", "--with", "100TiB,rack-3")
    expect(preview["share"] > 0 and not nodes & {move["to"] for move in preview["moves"]}, f"data moves to a new node only: {preview}")
    expect({node["id"] for node in cluster.json("ring")["nodes"]} == nodes, "a preview adds no node")
    for rate, wanted in (("1MiB", 1 << 20), ("unlimited", 0)):
        expect(cluster.json("rebalance", "rate", rate)["rate_bytes"] == wanted, f"the rate {rate}")
    cluster.run("rebalance", "pause")
    until("doctor does not mention the pause", lambda: b"vortex rebalance resume" in cluster.start("doctor").communicate()[0])
    cluster.run("rebalance", "resume")


PARTS = (workloads, replaced_entries, single_files, unnamed_snapshot, distribution)
