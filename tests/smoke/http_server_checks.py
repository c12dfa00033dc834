"""Checks of the HTTP server itself, for http_test.py: hostile requests, the access log, and stopping."""

import base64
import contextlib
import os
import re
import signal
import socket
import time

from cluster import WAIT_SECONDS, until
from s3_client import S3
from sample_tree import expect

# For so many seconds a node that stops waits for requests.
STOP_TIMEOUT = 10
# The Combined Log Format, then the host and the seconds.
LOG_LINE = re.compile(r'(\S+) - (\S+) \[\d\d/\w{3}/\d{4}(?::\d\d){3} \+0000\] "([^"]*)" (\d{3}) \d+ "([^"]*)" "([^"]*)" "[^"]*" \d+\.\d{3}')


def password(s3):
    return "Authorization: Basic " + base64.b64encode(f"{s3.key}:{s3.secret}".encode()).decode() + "\r\n"


def opened(address):
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), timeout=WAIT_SECONDS)


def statuses(address, text):
    """Of all responses until the server closes the connection."""
    received = b""
    with opened(address) as connection:
        # A server that has not read everything resets the connection, after its response.
        with contextlib.suppress(ConnectionError):
            connection.sendall(text.encode())
        with contextlib.suppress(ConnectionError):
            while more := connection.recv(65536):
                received += more
                # Otherwise the server waits for the rest of a request that it has refused.
                with contextlib.suppress(OSError):
                    connection.shutdown(socket.SHUT_WR)
    return [int(status) for status in re.findall(rb"HTTP/1\.1 (\d{3})", received)]


def smuggling_and_floods(s3):
    put = "PUT /photos/outer HTTP/1.1\r\nHost: h\r\n" + password(s3)
    hidden = f"DELETE /photos/o HTTP/1.1\r\nHost: h\r\n{password(s3)}\r\n"
    for headers in ("Content-Length: 5\r\nTransfer-Encoding: chunked", "Transfer-Encoding: chunked\r\nContent-Length: 5",
                    "Content-Length: 5\r\nContent-Length: 0", "Transfer-Encoding : chunked", "Content-Length: 5\nA: b",
                    "Content-Length: 18446744073709551621"):
        found = statuses(s3.address, f"{put}{headers}\r\n\r\n0\r\n\r\n{hidden}")
        expect(found == [400], f"one refusal, and the end of the connection, for {headers!r}: {found}")
    for cut_off in ("Content-Length: 5\r\n\r\nab", "Transfer-Encoding: chunked\r\n\r\n5\r\nab"):
        with opened(s3.address) as connection:
            connection.sendall((put + cut_off).encode())
            connection.shutdown(socket.SHUT_WR)
            answer = connection.makefile("rb").readline()
        expect(answer.startswith(b"HTTP/1.1 400"), f"a body that is cut off is the client's fault: {answer}")
    last = "GET /_/health HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"
    found = statuses(s3.address, f"GET /photos/o HTTP/1.1\r\nHost: h\r\nContent-Length: {len(hidden)}\r\n\r\n{hidden}{last}")
    expect(found == [401, 200], f"a body that is not read is no request, and the pipelined request behind it is one: {found}")
    for flood in ("GET / HTTP/1.1\r\n" + "A: b\r\n" * 8000, "GET /" + "a" * 48_000):
        expect(statuses(s3.address, flood) == [431], "a header without an end")
    expect(s3.ask("GET", "/photos/o").status == 200 and s3.ask("GET", "/photos/outer").status == 404, "nothing has changed")


def oversized(s3):
    for code, answer in (("MetadataTooLarge", s3.ask("PUT", "/photos/x", headers={"x-amz-meta-a": "a" * 9000})),
                         ("MalformedXML", s3.ask("POST", "/photos", {"delete": ""}, body=b"<Delete>" + b"<Object><Key>o</Key></Object>" * 1001 + b"</Delete>")),
                         ("MalformedXML", s3.ask("POST", "/photos", {"delete": ""}, body=b"<Delete>" + b"<a>" * 300_000)),
                         ("EntityTooLarge", s3.ask("POST", "/photos", {"delete": ""}, body=b" " * ((4 << 20) + 1))),
                         ("InvalidArgument", s3.ask("PUT", "/photos/x", {"uploadId": "0" * 32, "partNumber": "10001"}))):
        expect((answer.status, answer.code()) == (400, code), f"{code}: {answer.status} {answer.body[:300]}")


def paths_and_signatures(s3, limited):
    """`limited` may use /photos/mine only."""
    for target in ("/photos/mine/../o", "/photos/mine/%2e%2e/o", "/photos/mine%2f..%2fo", "/photos/mine/..%5co", "/photos/o%00/mine"):
        found = statuses(s3.address, f"GET {target} HTTP/1.1\r\nHost: h\r\n{password(limited)}Connection: close\r\n\r\n")
        expect(found in ([400], [403], [404]), f"{target} is refused: {found}")
    for source in ("/photos/o", "/photos/mine/../o"):
        expect(limited.ask("PUT", "/photos/mine/copy", headers={"x-amz-copy-source": source}).status in (403, 404), "a copy of another object")
    url = s3.presigned("GET", "/photos/o")
    for method, target, host, more in (("DELETE", url, s3.address, ""), ("GET", url.replace("/o?", "/p?"), s3.address, ""),
                                       ("GET", url + "&acl", s3.address, ""), ("GET", url.replace("Expires=60", "Expires=61"), s3.address, ""),
                                       ("GET", url.replace(s3.key, limited.key), s3.address, ""), ("GET", url, "elsewhere", ""),
                                       ("PUT", s3.presigned("PUT", "/photos/x"), s3.address, "x-amz-copy-source: /photos/o\r\n")):
        found = statuses(s3.address, f"{method} {target} HTTP/1.1\r\nHost: {host}\r\n{more}Connection: close\r\n\r\n")
        expect(found == [403], f"a signature is used again for {method} {target} {more}: {found}")


def empty_body(s3):
    request = f"PUT /empty-body HTTP/1.1\r\nHost: h\r\n{password(s3)}Content-Length: 0\r\nExpect: 100-continue\r\n\r\n"
    expect(statuses(s3.address, request)[0] == 100, "an empty body is asked for like any other, which botocore relies on")


def hostile_requests(cluster, s3):
    made = cluster.json("key", "create", "rw:/photos/mine")
    smuggling_and_floods(s3)
    oversized(s3)
    empty_body(s3)
    paths_and_signatures(s3, S3(s3.address, made["s3_access_key_id"], made["s3_secret_access_key"]))


def access_log(path, s3, pid):
    def text(name=path):
        with open(name, encoding="ascii") as file:
            return file.read()

    os.rename(path, path + ".1")
    os.kill(pid, signal.SIGHUP)
    until("the access log is not reopened", lambda: os.path.exists(path))
    url = s3.presigned("GET", "/photos/o", valid_s=3600)
    request = f'GET {url} HTTP/1.1\r\nHost: {s3.address}\r\nReferer: http://h{url}\r\nUser-Agent: "ä\r\nConnection: close\r\n\r\n'
    until("no request is logged", lambda: statuses(s3.address, request) == [200] and text().endswith("\n"))
    peer, user, line, status, referrer, agent = LOG_LINE.match(text().splitlines()[-1]).groups()
    expect((peer, user, status, referrer, agent) == ("127.0.0.1", s3.key, "200", "http://h/photos/o", r"\x22\xc3\xa4"), text())
    expect(line.startswith("GET /photos/o?") and line.endswith("X-Amz-Signature=- HTTP/1.1"), line)
    everything = text(path + ".1") + text()
    odd = [line for line in everything.splitlines() if not LOG_LINE.fullmatch(line)]
    expect(not odd, f"all lines have the format: {odd[:3]}")
    expect(s3.secret not in everything and not re.search("Signature=[^-]|Basic|Bearer", everything), "no secrets are logged")


def graceful_stop(s3, pid):
    def refuses():
        try:
            opened(s3.address).close()
        except ConnectionError:
            return True
        return False

    with opened(s3.address) as connection:
        connection.sendall(f"PUT /last HTTP/1.1\r\nHost: h\r\n{password(s3)}Content-Length: 4\r\nExpect: 100-continue\r\n\r\n".encode())
        expect(connection.recv(25, socket.MSG_WAITALL).startswith(b"HTTP/1.1 100"), "the request is in progress")
        signalled = time.monotonic()
        os.kill(pid, signal.SIGTERM)
        until("the node accepts connections while it stops", refuses)
        answer = b""
        with contextlib.suppress(ConnectionError):
            connection.sendall(b"last")
            answer = connection.recv(65536)
        too_slow = time.monotonic() - signalled >= STOP_TIMEOUT
        expect(answer.startswith(b"HTTP/1.1 201") or too_slow, f"a node that stops finishes the request: {answer}")
