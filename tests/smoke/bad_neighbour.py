#!/usr/bin/env python3
"""A tenant attacks all nodes with expensive requests. Another one must keep half of its throughput, and disabling the
attacker may take 2 s. It measures time, so it needs a quiet machine. Each attack takes about 30 s.

usage: bad_neighbour.py PROGRAMS [ATTACK...]
"""

import contextlib
import functools
import http.client
import itertools
import json
import sys
import threading
import time

from cluster import Cluster, CommandFailed, until
from memory_test import LOOK_UP_FILE
from mounts import expect
from native_client import NativeClient, sized
from s3_client import S3, digest
from tenant_figures import start
from tenants_test import new_tenant

NODES, SECONDS, SHARE_MIN, DISABLING_MAX = 3, 8, 0.5, 2
BUCKET = "/tenants/hostile/bucket"
SLOW_PATTERN = "*" + "?" * 900 + "!"


def policy(bucket, effect, resources):
    return json.dumps({"Statement": {"Effect": effect, "Action": "s3:*Object", "Principal": {"AWS": "arn:aws:iam:::root"},
                                     "Resource": [f"arn:aws:s3:::{bucket}/{each}" for each in resources]}}).encode()


def must(answer):
    expect(answer.status < 300, f"the preparation fails: {answer.body}")
    return answer


def over_s3(boss, method, path, query, bodies=(b"",), connections=30):
    """Returns a function for each connection, which sends the next request."""
    signed = itertools.cycle([(body, digest(body)) for body in bodies])

    def send(s3):
        s3.ask(method, path, query, None, *next(signed))

    return [functools.partial(send, S3(node["http"], *boss.credentials))
            for node in boss.cluster.json("dev", "status")["nodes"] for _ in range(connections)]


def look_ups(boss, path, at_once=300):
    with open(boss.key_file, encoding="utf-8") as file:
        key = file.read()
    requests = [sized(path) + b"\1\0\0\0"] * at_once
    return [functools.partial(NativeClient(boss.cluster.address(node), key).call_all, LOOK_UP_FILE, requests)
            for node in range(1, NODES + 1)]


def policies(boss):
    """The most expensive policies that are accepted change all the time, while 200 keys are connected."""
    clients = []
    for user in (f"hostile/user{number}" for number in range(8)):
        boss.run("user", "create", user)
        for _ in range(25):
            key = boss.json("key", "create", "--user", user)["key"]
            clients += [NativeClient(boss.cluster.address(node), key) for node in range(1, NODES + 1)]
    boss.connected = clients
    for bucket in (f"bucket{number}" for number in range(4)):
        texts = [policy(bucket, "Allow", [letter * 900 + "/*", "*" + "?" * 450 + "!"]) for letter in "ab"]
        must(boss.s3.ask("PUT", "/" + bucket))
        must(boss.s3.ask("PUT", "/" + bucket, {"policy": ""}, body=texts[0]))
    return over_s3(boss, "PUT", "/" + bucket, {"policy": ""}, texts, 5)


def patterns(boss):
    must(boss.s3.ask("PUT", "/bucket", {"policy": ""}, body=policy("bucket", "Deny", [SLOW_PATTERN])))
    return look_ups(boss, BUCKET + ("/" + "a" * 250) * 16)


def deletions(boss):
    must(boss.s3.ask("PUT", "/bucket", {"policy": ""}, body=policy("bucket", "Deny", ["*" + "?" * 500 + "!"] * 2)))
    keys = "".join(f"<Object><Key>{number:01000}</Key></Object>" for number in range(1000))
    return over_s3(boss, "POST", "/bucket", {"delete": ""}, [f"<Delete>{keys}</Delete>".encode()])


def xml(boss, elements=16000):
    body = b"<CORSConfiguration><CORSRule>" + b"<a/>" * elements + b"</CORSRule></CORSConfiguration>"
    return over_s3(boss, "PUT", "/bucket", {"cors": ""}, [body])


def short_xml(boss):
    """Each request takes less than a millisecond, so that it might pass for an ordinary one."""
    return xml(boss, 5000)


def links(boss):
    directory = BUCKET + "/l" * 500
    boss.run("mkdir", "-p", directory + "/d")
    boss.run("ln", "-s", "d/../" * 800 + "loop", directory + "/loop")
    return look_ups(boss, directory + "/loop/x")


def deep(boss):
    chain = BUCKET + "/new" + "/n" * 500
    boss.run("mkdir", BUCKET + "/deep")
    for _ in range(20):
        boss.run("mkdir", "-p", chain)
        boss.run("mv", BUCKET + "/deep", chain + "/below")
        boss.run("mv", BUCKET + "/new", BUCKET + "/deep")
    return [functools.partial(boss.run, "rm", "-r", BUCKET + "/deep")] * 10


def wide(boss):
    for number in range(1000):
        must(boss.s3.ask("PUT", f"/bucket/{number:0250}"))
    return over_s3(boss, "GET", "/bucket", {"list-type": "2"})


def versions(boss):
    enabled = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    must(boss.s3.ask("PUT", "/bucket", {"versioning": ""}, body=enabled))
    for _ in range(1000):
        must(boss.s3.ask("PUT", "/bucket/key"))
    return over_s3(boss, "GET", "/bucket", {"versions": ""})


def parts(boss):
    upload = {"uploadId": must(boss.s3.ask("POST", "/bucket/key", {"uploads": ""})).texts("UploadId")[0]}
    for number in range(1, 1001):
        must(boss.s3.ask("PUT", "/bucket/key", {**upload, "partNumber": str(number)}, body=b"x"))
    return over_s3(boss, "GET", "/bucket/key", upload)


def trifles(boss):
    """It poses as a modest tenant, to which a busy one might have to yield."""
    return [lambda send=send: (send(), time.sleep(0.002)) for send in look_ups(boss, BUCKET, 1)]


ATTACKS = {each.__name__: each
           for each in (policies, patterns, deletions, xml, short_xml, links, deep, wide, versions, parts, trifles)}


def repeat(send, ended):
    while not ended.is_set():
        try:
            send()
        except (OSError, http.client.HTTPException, CommandFailed):
            ended.wait(0.1)


@contextlib.contextmanager
def storing(modest):
    """Yields a function that measures the files per second for some time. All samples come from one run of the
    benchmark: each run has a directory of its own, and its speed depends on which node leads that."""
    stores = start(modest, "/tenants/modest", "store-small", 16, 600)

    def files():
        expect(stores.poll() is None, "a store of the other tenant has failed")
        return modest.json("du", "/tenants/modest")["totals"][0]["files"]

    def throughput(seconds):
        before, begun = files(), time.monotonic()
        time.sleep(seconds)
        return (files() - before) / (time.monotonic() - begun)

    try:
        until("the other tenant stores files", lambda: files() > 5000)
        yield throughput
    finally:
        stores.kill()
        stores.communicate()


def withstands(programs, name):
    ended = threading.Event()
    with Cluster(programs, NODES, transport="plain") as cluster, contextlib.ExitStack() as stack:
        stack.callback(ended.set)
        cluster.wait_healthy()
        modest, boss = new_tenant(cluster, "modest"), new_tenant(cluster, "hostile")
        must(boss.s3.ask("PUT", "/bucket"))
        senders = ATTACKS[name](boss)
        throughput = stack.enter_context(storing(modest))
        before = throughput(SECONDS / 2)
        threads = [threading.Thread(target=repeat, args=(send, ended), daemon=True) for send in senders]
        for thread in threads:
            thread.start()
        beside = throughput(SECONDS)
        begun = time.monotonic()
        cluster.run("tenant", "set", "hostile", "--disable")
        disabling = time.monotonic() - begun
        ended.set()
        for thread in threads:
            thread.join()
        draining = time.monotonic() - begun
        alone = (before + throughput(SECONDS / 2)) / 2
    share = beside / alone
    print(f"| {name} | {alone:,.0f}/s | {share:.0%} | {disabling:.2f} s | {draining:.1f} s |", flush=True)
    return share >= SHARE_MIN and disabling <= DISABLING_MAX


def main(programs, *names):
    print("| attack | stores alone | beside the attack | disabling | its last request ends |\n|---|---|---|---|---|")
    failed = [name for name in names or ATTACKS if not withstands(programs, name)]
    expect(not failed, "the other tenant suffers from: " + ", ".join(failed))


if __name__ == "__main__":
    main(*sys.argv[1:])
