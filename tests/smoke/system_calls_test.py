#!/usr/bin/env python3
"""No request of S3 needs more system calls than it should. Each figure is the lower quartile of requests that are sent one
after the other, and the sum over three nodes. A gateway reaches its own node without a socket, so that the bytes of an
upload are sent only twice. The scenario s3-costs counts round trips, frames, commits and allocations.

usage: system_calls_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import bisect
import contextlib
import itertools
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from cluster import Cluster, until
from s3_client import S3

REQUESTS, TRIES, SKIPPED = 101, 5, 77
SENT_COPIES_MAX = 2.1
# Their number depends on the load of the machine, so it has no limit.
WAITING = {"epoll_wait", "epoll_ctl", "futex", "timerfd_settime"}
# The name, the method, the key, the size, and the limit.
KINDS = (("PUT", "PUT", "flat/{}", 4096, 40),
         ("PUT, existing key", "PUT", "flat/{}", 4096, 40),
         ("PUT, new prefix", "PUT", "own/{}/data", 4096, 45),
         ("PUT 256 KiB", "PUT", "flat/large-{}", 256 << 10, 95),
         ("GET", "GET", "flat/{}", 0, 15),
         ("HEAD", "HEAD", "flat/{}", 0, 15),
         ("GET 256 KiB", "GET", "flat/large-{}", 0, 22),
         ("list", "GET", None, 0, 22),
         ("DELETE", "DELETE", "flat/{}", 0, 42),
         ("DELETE, last of a prefix", "DELETE", "own/{}/data", 0, 45))


@contextlib.contextmanager
def traced(pids, output):
    with open(output + ".errors", "w", encoding="utf-8") as errors:
        strace = subprocess.Popen(["strace", "-f", "-ttt", "-e", "raw=all", "-o", output, "-p", ",".join(map(str, pids))], stderr=errors)

    def is_attached():
        said = Path(errors.name).read_text(encoding="utf-8")
        if "not permitted" in said:
            print("skipped: this user may not trace processes")
            sys.exit(SKIPPED)
        return all(f"Process {pid} attached" in said for pid in pids)
    try:
        until("strace is attached", is_attached)
        yield
    finally:
        strace.terminate()
        strace.wait()


def send_requests(s3, bucket, kind):
    """Returns when each request began, and when the last one ended."""
    name, method, key, size, _ = kind
    times = [time.time()]
    for number in range(REQUESTS):
        if key:
            answer = s3.ask(method, f"{bucket}/{key.format(number)}", body=os.urandom(size))
        else:
            answer = s3.ask(method, bucket, {"list-type": "2", "prefix": "own/"})
        assert answer.status < 300, f"{name}: status {answer.status}"
        times.append(time.time())
    return times


def usual_calls(calls, times):
    return sorted(bisect.bisect(calls, end) - bisect.bisect(calls, begin) for begin, end in itertools.pairwise(times))[REQUESTS // 4]


def count_calls(cluster, s3, pids, bucket):
    """For each kind, the calls that do work."""
    assert s3.ask("PUT", bucket).status == 200
    with traced(pids, output := cluster.file("calls")):
        times = [send_requests(s3, bucket, kind) for kind in KINDS]
    calls = sorted((float(at), name) for at, name in re.findall(r"^\d+ +([\d.]+) (\w+)\(", Path(output).read_text(encoding="utf-8"), re.M))
    working, waiting = ([at for at, name in calls if (name in WAITING) == waits] for waits in (False, True))
    counts = [usual_calls(working, each) for each in times]
    for kind, count, each in zip(KINDS, counts, times):
        print(f"{kind[0]}: {count} calls (limit {kind[-1]}), and {usual_calls(waiting, each)} to wait and wake")
        assert count > 0, "strace has seen the request"
    return counts


def sockets_to_itself(pid):
    """The connections of which both ends belong to the process."""
    own = set()
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            own.add(os.readlink(descriptor))
    sockets = (line.split() for table in ("tcp", "tcp6") for line in Path(f"/proc/{pid}/net/{table}").read_text().splitlines()[1:])
    ends = {(fields[1], fields[2]) for fields in sockets if f"socket:[{fields[9]}]" in own}
    assert ends, "the node has connections"
    return [(local, remote) for local, remote in ends if (remote, local) in ends]


def sent_copies(cluster, s3, pids):
    """How often the nodes send the bytes of an upload."""
    size = 2 << 20
    assert s3.ask("PUT", "/sent").status == 200
    with traced(pids, output := cluster.file("sent")):
        for number in range(8):
            assert s3.ask("PUT", f"/sent/{number}", body=os.urandom(size)).status == 200
    sent = re.findall(r"^\d+ +[\d.]+ (?:<\.\.\. )?send(?:msg|to)\b.* = (0x\w+)$", Path(output).read_text(encoding="utf-8"), re.M)
    return sum(int(count, 16) for count in sent) / (8 * size)


def main(programs):
    with Cluster(programs, 3, transport="plain") as cluster:
        cluster.wait_healthy()
        nodes, key = cluster.json("dev", "status")["nodes"], cluster.json("key", "create", "rw:/")
        s3 = S3(nodes[0]["http"], key["s3_access_key_id"], key["s3_secret_access_key"])
        pids = [node["pid"] for node in nodes]
        copies = sent_copies(cluster, s3, pids)
        print(f"the bytes of an upload are sent {copies:.2f} times")
        assert 1 <= copies <= SENT_COPIES_MAX
        assert not sockets_to_itself(pids[0])
        # Heartbeats and leaders that move add calls, above all on a slow machine. So the best try counts.
        exceeding = set(KINDS)
        for turn in range(TRIES):
            counts = count_calls(cluster, s3, pids, f"/bucket-{turn}")
            exceeding -= {kind for kind, count in zip(KINDS, counts) if count <= kind[-1]}
            if not exceeding:
                return
        sys.exit(f"too many system calls: {', '.join(sorted(kind[0] for kind in exceeding))}")


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
