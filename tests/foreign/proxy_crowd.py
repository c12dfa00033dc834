#!/usr/bin/env python3
"""proxy_crowd.py PROGRAMS [own-keys|one-key|anonymous…]: a thousand users reach one of three nodes through HAProxy with TLS.

100 upload and 500 download slowly, and one more sends wrong secrets. No other request may fail, and the node, with its
gateway, must stay below 1 GiB. Meanwhile a download at 8 KiB/s without the proxy must not be cut off.
"""

import concurrent.futures
import http.client
import os
import resource
import shutil
import socket
import ssl
import subprocess
import sys
import threading

SMOKE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke")
sys.path.insert(0, SMOKE)

from cluster import Cluster
from crowd import KINDS, Crowd, Shape

# As in docs/guides/proxies.md.
CONFIGURATION = """
global
    maxconn 4000
defaults
    mode http
    timeout connect 10s
    timeout client 10m
    timeout server 10m
listen vortex
    bind fd@{listener} ssl crt {certificate}
    option forwardfor
    http-request set-header X-Forwarded-Proto https
    server alpha {node}
"""


def trickle(address, ended):
    connection = http.client.HTTPConnection(address)
    connection.request("GET", "/public/large0")
    response, content = connection.getresponse(), b""
    while not ended.wait(1):
        content += response.read(8 << 10)
    return content + response.read()


def main(programs, *kinds):
    if not shutil.which("haproxy"):
        print("skipped: haproxy is not in the PATH")
        sys.exit(77)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    certificate = os.path.join(SMOKE, "localhost.pem")
    with (Cluster(programs, 3, flags=("--http-trusted-proxies", "127.0.0.1"), folder="/var/tmp") as cluster,
          socket.create_server(("127.0.0.1", 0), backlog=4096) as listener, concurrent.futures.ThreadPoolExecutor() as pool):
        crowd = Crowd(cluster, Shape(users=1000, uploads=100, downloads=500, size=12 << 20, slow_pieces=64),
                      "%s:%d" % listener.getsockname(), ssl.create_default_context(cafile=certificate))
        with open(cluster.file("haproxy.cfg"), "w", encoding="utf-8") as file:
            file.write(CONFIGURATION.format(listener=listener.fileno(), certificate=certificate, node=crowd.node["http"]))
        ended = threading.Event()
        with subprocess.Popen(["haproxy", "-f", file.name], pass_fds=[listener.fileno()]) as proxy:
            trickled = pool.submit(trickle, crowd.node["http"], ended)
            try:
                peak = max(crowd.run(kind) for kind in kinds or KINDS)
            finally:
                ended.set()
                proxy.terminate()
        assert trickled.result() == crowd.contents[0], "the download at 8 KiB/s has other bytes"
        assert peak < 1024, f"the node has used {peak} MiB"


if __name__ == "__main__":
    main(*sys.argv[1:])
