#!/usr/bin/env python3
"""crowd_test.py PROGRAMS: a gateway serves many keys and slow transfers at once, and knows its clients behind a proxy.

tests/foreign/proxy_crowd.py does that with a thousand users and HAProxy.
"""

import json
import sys

from cluster import Cluster, until
from crowd import GUESSER, KINDS, Crowd, Shape
from mounts import expect
from s3_client import S3


def policy_conditions(crowd):
    def status(peer, client, protocol):
        s3 = S3(crowd.address, "", "")
        s3.connection.source_address = peer, 0
        return s3.send("HEAD", "/public/large0", {}, {"x-forwarded-for": client, "x-forwarded-proto": protocol}, None).status

    policy = json.dumps({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::public/*",
        "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}, "Bool": {"aws:SecureTransport": "true"}}}]})
    S3(crowd.address, *crowd.common_key).ask("PUT", "/public", {"policy": ""}, body=policy.encode())
    until("a policy does not see the client behind the proxy", lambda: status("127.0.0.1", "192.0.2.1", "https") == 200)
    expect(status("127.0.0.1", "192.0.2.1", "http") == 401, "it sees the client's protocol")
    expect(status("127.0.0.1", "192.0.2.1, 198.51.100.1", "https") == 401, "a client cannot name another address")
    expect(status("127.0.0.2", "192.0.2.1", "https") == 401, "neither can a proxy that is not trusted")


def main(programs):
    with Cluster(programs, 1, flags=("--partitions", "4", "--http-trusted-proxies", "127.0.0.1")) as cluster:
        crowd = Crowd(cluster, Shape(users=80, uploads=24, downloads=48, size=6 << 20, slow_pieces=0))
        for kind in KINDS:
            crowd.run(kind)
        event = f"wrong secrets for {crowd.common_key[0]} came from {GUESSER}".encode()
        until("no event names the guesses", lambda: event in cluster.run("events"))
        policy_conditions(crowd)


if __name__ == "__main__":
    main(sys.argv[1])
