"""A part of commands_test.py: the workloads of `vortex bench`, and commands and options that are rarely used."""

import functools
import http.server
import json
import os
import re
import socket
import subprocess
import threading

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


@functools.cache
def s3_variables(cluster):
    key = cluster.json("key", "create", "rwm:/")
    return {"AWS_ACCESS_KEY_ID": key["s3_access_key_id"], "AWS_SECRET_ACCESS_KEY": key["s3_secret_access_key"],
            "AWS_ENDPOINT_URL": f"http://127.0.0.1:{cluster.base_port + 1000}"}


def s3_bench(cluster, *words, **variables):
    """The runs or the error of `vortex bench`, which gets nothing but the variables for S3."""
    variables = s3_variables(cluster) | variables
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("VORTEX_", "AWS_"))} | variables
    report = json.loads(subprocess.run([cluster.vortex_program, "--json", "bench", *map(str, words)], env=environment,
                                       capture_output=True, check=False).stdout)
    return report["error"]["message"] if "error" in report else [(run["ops"], run["bytes"]) for run in report["runs"]]


def s3_workloads(cluster):
    endpoints = [f"--endpoint=http://127.0.0.1:{cluster.base_port + 1000 + node}" for node in range(3)]
    for words, wanted in (("s3-put s3-overwrite s3-get s3-head s3-delete --count 20 --size 5000", [(20, 100_000)] * 3 + [(20, 0)] * 2),
                          ("s3-list --count 1010", [(1010, 0)]),
                          ("s3-list s3-list-delimiter --count 30 --keys tens", [(30, 0), (3, 0)]),
                          ("s3-list-delimiter --count 10 --keys own --prefix a&b+c", [(10, 0)]),
                          ("s3-list --count 3 --keys deep", [(3, 0)]),
                          ("s3-overwrite s3-delete --count 5 --versioned", [(5, 5 * 4096), (5, 0)]),
                          ("s3-multipart --count 1 --size 9MiB", [(1, 9 << 20)])):
        runs = s3_bench(cluster, *words.split(), *endpoints)
        expect(runs == wanted, f"{words}: {runs}")
    runs = s3_bench(cluster, "s3-mixed", "--count", 20, "--size", "1MiB")
    expect(runs[0][0] == 20, f"mixed sizes: {runs}")
    expect(b"vortex-bench" not in cluster.run("ls", "/"), "the benchmark leaves no buckets")


class EmptyListing(http.server.BaseHTTPRequestHandler):
    """Answers everything with a listing in chunks, and closes the connection."""

    def do_GET(self):
        self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n4\r\n<R/>\r\n0\r\n\r\n")


def s3_failures(cluster):
    def fails(says, *words, **variables):
        message = s3_bench(cluster, *words, **variables)
        expect(says in message, f"{words} fails with '{says}': {message}")

    kept = ("--keep", "--prefix", "kept")
    s3_bench(cluster, "s3-put", "--count", 2, *kept)
    expect(s3_bench(cluster, "s3-get", "--filled", 2, "--count", 4, "--prefix", "kept") == [(4, 4 * 4096)], "objects can be used again")
    expect(s3_bench(cluster, "s3-list", "--filled", 2, "--count", 3, *kept) == [(6, 0)], "and are not removed by that")
    fails("the listing ends before", "s3-list", "--filled", 2, "--keys", "own", "--prefix", "none")
    fails("need --prefix", "s3-put", "--keep")
    fails("of the listing should be", "s3-list", "--filled", 1, *kept)
    for workload in ("s3-get", "s3-head"):
        fails("wrong size", workload, "--filled", 2, "--size", 4097, *kept)
    cluster.run("store", "-", cluster.json("ls", "/vortex-bench/kept")["entries"][0]["path"], stdin=bytes(4096))
    fails("the content is wrong", "s3-get", "--filled", 2, *kept)
    fails("has no versioning", "s3-put", "--versioned", "--bucket", "vortex-bench")
    cluster.run("rm", "-r", "/vortex-bench")

    fails("SignatureDoesNotMatch", "s3-put", AWS_SECRET_ACCESS_KEY="wrong")
    fails("expected http://", "s3-put", "--endpoint", "ftp://localhost")
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        fails("refused", "s3-put", "--endpoint", url)
        silent.listen()
        fails("has not responded", "s3-put", "--endpoint", url, "--timeout", 0.2)
    with http.server.HTTPServer(("127.0.0.1", 0), EmptyListing) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        fails("the listing ends before", "s3-list", "--filled", 1, *kept, "--endpoint", f"http://127.0.0.1:{server.server_port}")
        server.shutdown()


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


PARTS = (workloads, s3_workloads, s3_failures, replaced_entries, single_files, unnamed_snapshot, distribution)
