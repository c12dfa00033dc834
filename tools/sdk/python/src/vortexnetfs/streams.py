"""File objects and locks."""

import contextlib
import io
import queue
import tempfile
import threading

import grpc

from . import messages
from .errors import error_of, make_error

PIECE, SPOOL_MEMORY = 1 << 20, 8 << 20


def upload(nodes, target, source):
    """Sends a seekable file from its position on."""
    start, reading, failures = source.tell(), threading.Lock(), []

    def requests(attempt):
        """Runs on a thread of gRPC, which may outlive its attempt."""
        offset = start
        while not attempt.sent:
            try:
                with reading:
                    source.seek(offset)
                    data = source.read(PIECE)
                    last = not source.read(1)
                request = messages.WriteRequest(target=target if offset == start else None, data=data, commit=last)
            except Exception as failure:
                failures.append(failure)
                return
            attempt.sent = last
            offset += len(data)
            yield request

    def send(attempt):
        try:
            return attempt.invoke("Write", requests(attempt))
        except grpc.RpcError:
            if failures:
                raise failures[0] from None
            raise

    return nodes.run(target.path, send)


def download(nodes, path, offset, end=None, etag=""):
    """Yields the pieces of one content. After a failure it continues at another node."""

    def start(attempt):
        wanted = messages.Range(offset=offset, length=None if end is None else end - offset)
        call = attempt.invoke("Read", messages.ReadRequest(path=path, range=wanted, if_etag=etag))
        return call, next(call).info.etag, next(call, None)

    while True:
        responses, etag, response = nodes.run(path, start)
        try:
            while response is not None:
                data = response.data
                offset += len(data)
                yield data
                response = next(responses, None)
            return
        except grpc.RpcError:
            continue
        finally:
            responses.cancel()


class Reader(io.RawIOBase):
    """Reads the content that `info` describes, or raises PreconditionFailed if that was changed."""

    def __init__(self, nodes, path, info):
        self.name, self.info, self._nodes = path, info, nodes
        self._position, self._pieces, self._rest = 0, None, b""

    def readable(self):
        return True

    def seekable(self):
        return True

    def seek(self, offset, whence=io.SEEK_SET):
        position = offset + (0, self._position, self.info.size)[whence]
        if position < 0:
            raise ValueError("negative position")
        if position != self._position:
            self._position, self._pieces, self._rest = position, None, b""
        return position

    def readinto(self, buffer):
        if not self._rest and self._position < self.info.size:
            pieces = self._pieces or download(self._nodes, self.name, self._position, etag=self.info.etag)
            self._pieces = None  # a generator that has failed cannot continue
            self._rest, self._pieces = memoryview(next(pieces)), pieces
        count = min(len(buffer), len(self._rest))
        buffer[:count], self._rest = self._rest[:count], self._rest[count:]
        self._position += count
        return count

    def close(self):
        self._pieces = None
        super().close()


class Writer(io.BufferedIOBase):
    """Collects data, and writes them atomically in close(). An exception in a with-block discards them."""

    def __init__(self, nodes, target):
        self.name, self.info = target.path, None
        self._nodes, self._target, self._spool = nodes, target, tempfile.SpooledTemporaryFile(SPOOL_MEMORY)

    def writable(self):
        return True

    def tell(self):
        return self._spool.tell()

    def write(self, data):
        try:
            return self._spool.write(data)
        except OSError:
            self.discard()  # or close() would store a part
            raise

    def close(self):
        try:
            if not self.closed:
                self._spool.seek(0)
                self.info = upload(self._nodes, self._target, self._spool)
        finally:
            self.discard()

    def discard(self):
        super().close()
        self._spool.close()

    def __exit__(self, kind, *_):
        return self.discard() if kind else self.close()

    def __del__(self):
        self.discard()


@contextlib.contextmanager
def hold_lock(nodes, path, shared, wait):
    def acquire(attempt):
        requests = queue.SimpleQueue()
        requests.put(messages.OpenRequest(open={"path": path, "create": True}))
        requests.put(messages.OpenRequest(lock={"shared": shared, "wait": wait}))
        call = attempt.invoke("Open", iter(requests.get, None))
        try:
            next(call)
            if not next(call).locked:
                raise make_error("in_use", "the file is locked", path)
        except BaseException:
            call.cancel()
            requests.put(None)
            raise
        return requests, call

    pending, responses = nodes.run(path, acquire)
    try:
        yield
    finally:
        pending.put(None)
        try:
            next(responses, None)
        except grpc.RpcError as failure:
            raise make_error("expired", "the lock was lost", path) from error_of(failure, path)
