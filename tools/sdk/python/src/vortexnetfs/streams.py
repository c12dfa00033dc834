"""File objects and locks."""

import atexit
import contextlib
import io
import logging
import os
import queue
import tempfile
import threading
import warnings
import weakref

import grpc

from . import closing, messages
from .channels import CHANNELS
from .errors import error_of, make_error

PIECE, SPOOL_MEMORY = 1 << 20, 8 << 20
WRITERS, LOG = weakref.WeakSet(), logging.getLogger(__package__)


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
    """Collects data, and writes them atomically in close(), or when its last reference is dropped. An exception in a
    with-block discards them, also if the block is that of a wrapper, such as a text file."""

    def __init__(self, nodes, target):
        self.name, self.info = target.path, None
        self._nodes, self._target, self._spool = nodes, target, tempfile.SpooledTemporaryFile(SPOOL_MEMORY)
        self._process, self._failed_blocks, self._interrupted = os.getpid(), closing.failed_blocks(), False
        WRITERS.add(self)

    def writable(self):
        return True

    def tell(self):
        return self._spool.tell()

    def write(self, data):
        if self._process != os.getpid():
            raise ValueError(f"{self.name} was opened by another process")
        self._interrupted = closing.failed_blocks() > self._failed_blocks  # a compressor may be adding its end
        try:
            return self._spool.write(data)
        except OSError:
            self.discard()  # or close() would store a part
            raise

    def close(self):
        if self.closed or self._process != os.getpid() or closing.failed_blocks() > self._failed_blocks:
            return self._give_up("an exception has ended a with-block")
        try:
            self._spool.seek(0)
            self.info = upload(self._nodes, self._target, self._spool)
        except Exception as error:
            LOG.warning("storing %s has failed: %s", self.name, error)  # the finalizer of a wrapper hides exceptions
            raise
        finally:
            self.discard()

    def discard(self):
        super().close()
        self._spool.close()

    def _give_up(self, reason="the file was not closed"):
        is_lost = not self.closed and self._process == os.getpid()
        self.discard()
        if is_lost:
            warnings.warn(f"{self.name} was not stored, since {reason}", RuntimeWarning, stacklevel=3)

    def __exit__(self, kind, exception, _):
        if kind is GeneratorExit:
            return self._give_up("its generator was closed")
        return self.discard() if closing.is_failure(exception) else self.close()

    def __del__(self):
        is_complete = not self.closed and self.tell() > 0 and not self._interrupted and not closing.collects_cycles()
        return self.close() if is_complete else self._give_up()


@atexit.register
def _give_up_writers():
    """Their wrappers may still hold a part of the data."""
    for writer in list(WRITERS):
        writer._give_up()


def _flush_writers():
    """Or the child would write its copies of their buffers, too."""
    for writer in list(WRITERS):
        with contextlib.suppress(OSError, ValueError):
            writer._spool.flush()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_flush_writers)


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

    with CHANNELS.in_use():
        pending, responses = nodes.run(path, acquire)
        try:
            yield
        finally:
            pending.put(None)
            try:
                next(responses, None)
            except grpc.RpcError as failure:
                raise make_error("expired", "the lock was lost", path) from error_of(failure, path)
