"""A client of the network protocol without TLS, written from docs/formats/network-protocol.md. It sends what the real
client would never send."""

import base64
import collections
import ctypes
import hashlib
import hmac
import os
import socket
import struct

from cluster import WAIT_SECONDS, until

VERSION = 2
REQUEST, RESPONSE, ERROR, CANCEL, PING, PONG, GOODBYE = range(1, 8)
# From base/error.h.
OK, PERMISSION_DENIED, EXPIRED, NOT_FOUND = 0, 16, 17, 18
TIMED_OUT, BUSY, NOT_LEADER = 3, 4, 32
POLICY_BYTES = 37

XXH3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
XXH3.argtypes, XXH3.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64

# `code`: OK or that of the error; `body`: the fields of the response, or the text of the error.
CHECKED_BLOCK = 64 * 1024
Answer = collections.namedtuple("Answer", "code body payload")


def checksum(data):
    return XXH3(data, len(data)) if data else 0


def payload_checksum(data):
    if len(data) <= CHECKED_BLOCK:
        return checksum(data)
    return checksum(b"".join(struct.pack("<Q", checksum(data[at:at + CHECKED_BLOCK])) for at in range(0, len(data), CHECKED_BLOCK)))


def sized(data):
    """A text or a byte string as a field."""
    data = data.encode() if isinstance(data, str) else data
    return struct.pack("<I", len(data)) + data


class Fields:
    """Reads the fields of a body, one after another."""

    def __init__(self, body):
        self.rest = body

    def take(self, size):
        taken, self.rest = self.rest[:size], self.rest[size:]
        return taken

    def number(self, size):
        return int.from_bytes(self.take(size), "little")

    def sized(self):
        return self.take(self.number(4))

    def skip_inode(self):
        """Of a regular file or a directory."""
        self.take(32 + 1 + 8 + 4 + 44)  # id, type, version, links, attributes
        for _ in range(2 * self.number(4)):
            self.sized()  # the name or value of an extended attribute
        self.take(self.number(1))  # extensions of the attributes
        self.take(8 + 16), self.sized()  # size, ETag, target
        if self.number(1):
            self.take(10), self.take(45 * self.number(4)), self.take(8 + 16)  # a manifest
        self.take(32 * self.number(4))  # uploads
        self.take(POLICY_BYTES * self.number(1) + 2)  # also no device; whether it is patched
        self.take(self.number(1))  # extensions


class NativeClient:
    """One connection with an access key, which is given as text."""

    def __init__(self, address, key):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=WAIT_SECONDS)
        self.stream = self.socket.makefile("rb")
        self.last_request = 0
        text = key.strip().removeprefix("vxkey1").upper()
        secret = base64.b32decode(text + "=" * (-len(text) % 8))[32:64]
        key_id = hmac.digest(secret, b"vortex access key id", "sha256")[:16].hex()
        hello = self.send_hello(1, struct.pack("<HH32xBB", VERSION, VERSION, 1, 0) + sized(key_id) + bytes(32 + 8 + 4 + 2) +
                                os.urandom(32) + sized(b""))
        transcript = b"vortex handshake 1" + bytes(33) + hello + self.read_hello(2)
        statement = b"vortex handshake proof of the initiator" + hashlib.sha256(transcript).digest()
        self.send_hello(3, struct.pack("<II", 1, 0) + hmac.digest(secret, statement, "sha256") + b"\0")
        self.read_hello(4)

    def close(self):
        self.stream.close()
        self.socket.close()

    def read(self, size):
        data = self.stream.read(size)
        if len(data) < size:
            raise ConnectionError("the node has closed the connection")
        return data

    def send_hello(self, kind, body):
        message = b"VXNH" + struct.pack("<BxH", kind, len(body)) + body
        self.socket.sendall(message)
        return message

    def read_hello(self, kind):
        header = self.read(8)
        body = self.read(struct.unpack("<H", header[6:])[0])
        if header[4] != kind:
            raise ConnectionError(f"the handshake was refused: {body[10:]}")
        return header + body

    @staticmethod
    def frame(kind, request, method=0, body=b"", payload=b"", deadline_ms=0):
        header = b"VXNF" + struct.pack("<BBHH2xIQIIQQ", VERSION, kind, method, bool(payload), deadline_ms, request,
                                       len(body), len(payload), checksum(body), payload_checksum(payload))
        return header + struct.pack("<Q", checksum(header)) + body + payload

    def receive(self):
        """The id of a request and its answer."""
        while True:
            kind, request, body_size, payload_size = struct.unpack("<5xB10xQII24x", self.read(56))
            body, payload = self.read(body_size), self.read(payload_size)
            if kind == RESPONSE:
                return request, Answer(OK, body, payload)
            if kind == ERROR:
                return request, Answer(body[0], body[10:], b"")
            if kind == GOODBYE:
                raise ConnectionError(f"the node has closed the connection: {body[14:]}")
            if kind == PING:
                self.socket.sendall(self.frame(PONG, request))

    def send_all(self, method, bodies):
        """Sends the requests at once, and returns their ids."""
        requests = range(self.last_request + 1, self.last_request + 1 + len(bodies))
        self.last_request += len(bodies)
        self.socket.sendall(b"".join(self.frame(REQUEST, request, method, body, deadline_ms=WAIT_SECONDS * 1000)
                                     for request, body in zip(requests, bodies)))
        return requests

    def call_all(self, method, bodies):
        """Returns the answers in the order of the requests, which are repeated while the node is busy: for example until
        it has confirmed a key that it could not look up at once."""
        answers = []

        def answered():
            requests = self.send_all(method, bodies)
            received = dict(self.receive() for _ in requests)
            answers[:] = [received[request] for request in requests]
            return not any(answer.code in (TIMED_OUT, BUSY, NOT_LEADER) for answer in answers)

        until(f"message {method} is not answered", answered)
        return answers

    def call(self, method, body=b""):
        return self.call_all(method, [body])[0]
