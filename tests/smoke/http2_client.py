"""A client of HTTP/2 that sends what the libraries of gRPC would not."""

import contextlib
import socket
import struct

from cluster import WAIT_SECONDS

DATA, HEADERS, RESET, SETTINGS, PING, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 8, 9
END_STREAM = ACK = 1
END_HEADERS = INITIAL_WINDOW_SIZE = 4


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def headers_of(method, *more):
    pairs = ((":method", "POST"), (":scheme", "http"), (":path", method), (":authority", "a"), ("te", "trailers"),
             ("content-type", "application/grpc"), *more)
    return b"".join(b"\0" + b"".join(bytes([len(each)]) + each.encode() for each in pair) for pair in pairs)


@contextlib.contextmanager
def connection(address):
    """Gives a function that sends, and the frames of the server. The block ends if the connection is reset."""
    def frames():
        while len(head := incoming.read(9)) == 9:
            yield *struct.unpack(">BBI", head[3:]), incoming.read(int.from_bytes(head[:3], "big"))

    with (socket.create_connection(tuple(address.split(":")), WAIT_SECONDS) as raw, raw.makefile("rb") as incoming,
          contextlib.suppress(ConnectionError)):
        raw.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0))
        yield raw.sendall, frames()


def accepts(address, sent):
    """Whether the server still answers a ping after these frames."""
    with connection(address) as (send, frames):
        send(sent + frame(PING, 0, 0, bytes(8)))
        return any(each[:2] == (PING, ACK) for each in frames)
    return False


def call(address, headers, body):
    """Sends the bytes as flow control allows, until the call ends. Returns how many were sent."""
    sent, allowed = 0, [65535, 65535]  # for the connection and for the stream
    with connection(address) as (send, frames):
        send(frame(HEADERS, END_HEADERS, 1, headers))
        for kind, flags, stream, payload in frames:
            if kind == RESET or (kind == HEADERS and flags & END_STREAM):
                break
            if kind == SETTINGS and not flags:
                allowed[1] += dict(struct.iter_unpack(">HI", payload)).get(INITIAL_WINDOW_SIZE, 65535) - 65535
                send(frame(SETTINGS, ACK, 0))
            elif kind == WINDOW_UPDATE:
                allowed[stream] += int.from_bytes(payload, "big")
            while piece := body[sent:min(sent + 16384, *allowed)]:
                sent += len(piece)
                send(frame(DATA, END_STREAM if sent == len(body) else 0, 1, piece))
    return sent
