#!/usr/bin/env python3
"""Benchmark: S3 beside the library on the same cluster and, in turns, beside another server; or a long listing. The former needs wrk.

usage: s3_speed.py PROGRAMS [--rounds N] [--mib N] [--seconds N] [--peer HOST:PORT KEY SECRET]
       s3_speed.py PROGRAMS --list N [--per-directory N]

Each round has a new cluster of three nodes in /dev/shm, with plain transport and three copies. Requests are signed, their
bodies are not.
"""

import argparse
import collections
import hashlib
import os
import re
import socket
import statistics
import subprocess
import time

from cluster import Cluster
from http_test import expect, expect_status
from s3_client import S3, encoded
from sample_tree import MIB, write

CONNECTIONS = 64
SMALL = 4096
# Fewer than any server stores in a run.
FETCHED_KEYS = 128
KEYS_PER_SECOND_MAX = 15_000
# Objects that one command stores for a listing.
GROUP = 10_000
# Sends the requests in a file in turn.
WRK_SCRIPT = r"""
local heads, sent, body = {}, 0
function init(words)
  for line in io.lines(words[1]) do heads[#heads + 1] = line:gsub("\t", "\r\n") end
  body = string.rep("x", tonumber(words[2]))
end
function request() sent = sent + 1; return heads[sent % #heads + 1] .. body end
"""


def head(s3, method, path, size):
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": s3.address, "x-amz-date": now, "x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
    scope, names, signature = s3.signature(method, path, {}, headers, "UNSIGNED-PAYLOAD", now)
    headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={s3.key}/{scope}, SignedHeaders={names}, Signature={signature}"
    headers["content-length"] = size
    return f"{method} {encoded(path, '/')} HTTP/1.1\r\n" + "".join(f"{name}: {value}\r\n" for name, value in headers.items()) + "\r\n"


def wrk(cluster, s3, method, paths, size, seconds):
    """Returns the requests per second."""
    with open(cluster.file("script.lua"), "w", encoding="ascii") as file:
        file.write(WRK_SCRIPT)
    with open(cluster.file("requests"), "w", encoding="ascii") as file:
        file.writelines(head(s3, method, path, size).replace("\r\n", "\t") + "\n" for path in paths)
    output = subprocess.run(["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}", "--timeout", "30", "-s", cluster.file("script.lua"),
                             "http://" + s3.address, cluster.file("requests"), str(size)], capture_output=True, text=True, check=True).stdout
    expect("Non-2xx" not in output and "Socket errors" not in output, "all requests succeed: " + output)
    return float(re.search(r"Requests/sec:\s+(\S+)", output)[1])


def large(s3, method, path, mib):
    """Returns MB per second."""
    block = bytearray(os.urandom(MIB))
    host, port = s3.address.split(":")
    with socket.create_connection((host, int(port))) as connection:
        began = time.monotonic()
        connection.sendall(head(s3, method, path, mib * MIB if method == "PUT" else 0).encode())
        for number in range(mib if method == "PUT" else 0):
            block[:8] = number.to_bytes(8, "big")
            connection.sendall(block)
        header, _, rest = connection.recv(65536).partition(b"\r\n\r\n")
        expect(header.startswith(b"HTTP/1.1 200"), f"{method} succeeds: {header}")
        left = mib * MIB - len(rest) if method == "GET" else 0
        while left > 0:
            count = connection.recv_into(block)
            expect(count > 0, "the object is complete")
            left -= count
        return mib * MIB / 1e6 / (time.monotonic() - began)


def md5_speed():
    data, began = bytes(128 * MIB), time.process_time()
    hashlib.md5(data)
    return len(data) / 1e6 / (time.process_time() - began)


def library_fetch(cluster, path, mib):
    began = time.monotonic()
    subprocess.run([cluster.vortex_program, "cat", path], env=cluster.environment, stdout=subprocess.DEVNULL, check=True)
    return mib * MIB / 1e6 / (time.monotonic() - began)


def one_round(cluster, servers, options):
    """Yields what was measured, for whom, and the result."""
    def bench(*words):
        return cluster.json("bench", *map(str, words))["runs"][0]

    bucket = "/speed-" + os.urandom(4).hex()
    paths = [f"{bucket}/{number}" for number in range(KEYS_PER_SECOND_MAX * options.seconds)]
    for s3 in servers.values():
        expect_status(s3.ask("PUT", bucket), 200, "create the bucket")
    yield "MD5, MB/s", "one core", md5_speed()
    for name, s3 in servers.items():
        yield "PUT 4 KiB, per s", name, wrk(cluster, s3, "PUT", paths, SMALL, options.seconds)
        yield "GET 4 KiB, per s", name, wrk(cluster, s3, "GET", paths[2:FETCHED_KEYS], 0, options.seconds)
    yield "PUT 4 KiB, per s", "library", bench("store-small", "--clients", CONNECTIONS, "--count", 20_000, "--seconds", options.seconds)["ops_s"]
    yield "GET 4 KiB, per s", "library", bench("fetch-small", "--clients", CONNECTIONS, "--count", 10_000)["ops_s"]
    for name, s3 in servers.items():
        yield "PUT large, MB/s", name, large(s3, "PUT", bucket + "/large", options.mib)
        yield "GET large, MB/s", name, large(s3, "GET", bucket + "/large", options.mib)
    yield "GET large, MB/s", "library", library_fetch(cluster, bucket + "/large", options.mib)
    yield "PUT large, MB/s", "library", bench("store-large", "--size", f"{options.mib}MiB")["mb_s"]
    for s3 in servers.values():
        s3.ask("DELETE", bucket + "/large")


def clients_of(cluster):
    cluster.wait_healthy()
    key = cluster.json("key", "create", "rwm:/")
    return [S3(node["http"], key["s3_access_key_id"], key["s3_secret_access_key"]) for node in cluster.json("dev", "status")["nodes"]]


def speeds(options):
    results = collections.defaultdict(list)
    for _ in range(options.rounds):
        with Cluster(options.programs, 3, transport="plain") as cluster:
            servers = {"S3": clients_of(cluster)[0], **({"peer": S3(*options.peer)} if options.peer else {})}
            for what, name, result in one_round(cluster, servers, options):
                results[what, name].append(result)
    for (what, name), all_rounds in sorted(results.items()):
        print(f"{what:18} {name:9} {statistics.median(all_rounds):8.0f}   ({', '.join(f'{one:.0f}' for one in all_rounds)})")


def processor_seconds(cluster):
    def of(pid):
        with open(f"/proc/{pid}/stat", encoding="ascii") as file:
            return sum(map(int, file.read().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    return sum(of(node["pid"]) for node in cluster.json("dev", "status")["nodes"])


def list_all(s3):
    """Returns the seconds, which do not include parsing, and the keys with their ETags."""
    pages, query, began = [], {"list-type": "2"}, time.monotonic()
    while True:
        pages.append(expect_status(s3.ask("GET", "/many", query), 200, "a listing").body)
        token = re.search(rb"<NextContinuationToken>(\w+)", pages[-1][:2000])
        if not token:
            seconds = time.monotonic() - began
            return seconds, [found for page in pages for found in re.findall(rb"<Key>([^<]*)</Key><LastModified>[^<]*</LastModified><ETag>([^<]*)", page)]
        query["continuation-token"] = token[1].decode()


def fill(cluster, s3, options):
    """Stores empty files with the library, which is faster than S3, and returns their keys."""
    expect_status(s3.ask("PUT", "/many"), 200, "create the bucket")
    names = [f"object-{number}" for number in range(options.per_directory)]
    directories = [f"directory-{number}/" for number in range(max(GROUP // len(names), 1))]
    for directory in directories:
        for name in names:
            write(cluster.file("group/" + directory + name), b"")
    groups = [f"group-{number}/" for number in range(options.list // (len(directories) * len(names)))]
    for group in groups:
        cluster.run("store", "-r", cluster.file("group"), "/many/" + group[:-1])
    # The directories were created on purpose, so they have keys.
    return groups + [group + directory + name for group in groups for directory in directories for name in ["", *names]]


def listing(options):
    with Cluster(options.programs, 3, transport="plain") as cluster:
        clients, began = clients_of(cluster), time.monotonic()
        wanted = sorted(key.encode() for key in fill(cluster, clients[0], options))
        print(f"stored in {time.monotonic() - began:.0f} s; processor time of the nodes: {processor_seconds(cluster):.0f} s", flush=True)
        listings = []
        for s3 in clients[:2]:
            before = processor_seconds(cluster)
            seconds, listed = list_all(s3)
            print(f"{len(listed)} objects through {s3.address}: {seconds:.2f} s; processor time of the nodes: {processor_seconds(cluster) - before:.2f} s", flush=True)
            listings.append(listed)
        keys = [key for key, _ in listings[0]]
        expect(listings[0] == listings[1], "the listings are equal")
        expect(keys == wanted, f"they are complete and in order: {sorted(set(keys) ^ set(wanted))[:5]}")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("programs", type=os.path.abspath)
    for name, default in (("rounds", 3), ("mib", 1024), ("seconds", 2), ("list", None), ("per-directory", 1000)):
        parser.add_argument("--" + name, type=int, default=default)
    parser.add_argument("--peer", nargs=3)
    options = parser.parse_args()
    (listing if options.list else speeds)(options)


if __name__ == "__main__":
    main()
