"""The operations on files."""

import io
import operator
import shutil

import grpc

from . import messages
from .errors import make_error
from .nodes import Nodes, message_class
from .streams import PIECE, Reader, Writer, download, hold_lock, upload


class Client:
    """A connection to a cluster, for any number of threads. Files are described by messages.FileInfo.

    addresses: the gRPC addresses of some nodes, as a list or separated by commas.
    root_certificates: PEM as bytes; by default those of grpcio. With `plaintext`, nothing is encrypted.
    timeout: seconds for a short call, and for retries after the first failure.
    """

    def __init__(self, addresses, key, *, plaintext=False, root_certificates=None, timeout=30):
        credentials = None if plaintext else grpc.ssl_channel_credentials(root_certificates)
        self._nodes = Nodes(addresses.split(",") if isinstance(addresses, str) else addresses, key, credentials, timeout)

    def close(self):
        self._nodes.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def call(self, method, **fields):
        """Calls any method of vortex.proto that takes one request: call("SetAttributes", path="/a", mode=0o600)."""
        description = messages.METHODS[method][1]
        request = message_class(description.input_type)(**fields)
        long = description.server_streaming or method in ("Changes", "Copy", "RemoveTree", "RestoreTrash", "EmptyTrash")

        def send(attempt):
            attempt.sent = description.options.idempotency_level != description.options.NO_SIDE_EFFECTS
            response = attempt.invoke(method, request, None if long else self._nodes.timeout)
            return list(response) if description.server_streaming else response

        return self._nodes.run(fields.get("path"), send)

    def _write(self, data, **target):
        if data is None:
            raise TypeError("the data must be bytes or a binary file, not None")
        source = data if hasattr(data, "read") else io.BytesIO(data)
        if hasattr(source, "seekable") and source.seekable():
            return upload(self._nodes, messages.WriteTarget(**target), source)
        with Writer(self._nodes, messages.WriteTarget(**target)) as writer:
            shutil.copyfileobj(source, writer, PIECE)
        return writer.info

    def store(self, path, data, *, if_absent=False, if_version=None):
        """Creates or replaces a file atomically. `data` is bytes or a binary file, as in the next two methods."""
        return self._write(data, path=path, if_absent=if_absent, if_version=if_version)

    def append(self, path, data, *, if_version=None):
        """Appends in one piece, and creates a missing file."""
        return self._write(data, path=path, append=True, if_version=if_version)

    def write_at(self, path, offset, data, *, if_version=None):
        return self._write(data, path=path, offset=operator.index(offset), if_version=if_version)

    def resize(self, path, size, *, if_version=None):
        return self.call("Resize", path=path, size=operator.index(size), if_version=if_version)

    def fetch(self, path, offset=0, length=None, *, if_etag=""):
        """Returns the bytes of a file or a range."""
        return b"".join(download(self._nodes, path, offset, None if length is None else offset + length, if_etag))

    def open(self, path, mode="rb"):
        """Returns a file object, for "rb", "wb", "xb" or "ab". What is written takes effect when it is closed."""
        if mode in ("wb", "xb", "ab"):
            return Writer(self._nodes, messages.WriteTarget(path=path, if_absent=mode == "xb", append=mode == "ab"))
        if mode != "rb":
            raise ValueError(f"the mode {mode!r} is not one of rb, wb, xb and ab")
        info = self.stat(path)
        if info.type == messages.FILE_TYPE_DIRECTORY:
            raise make_error("is_directory", "is a directory", path)
        return io.BufferedReader(Reader(self._nodes, path, info))

    def stat(self, path, *, follow=True):
        return self.call("Stat", path=path, no_follow=not follow)

    def list(self, path):
        """Yields the entries of a directory, with `name` and `info`."""
        page = self.call("List", path=path)
        yield from page.entries
        while page.more:
            page = self.call("List", path=path, after=page.entries[-1].name)
            yield from page.entries

    def make_directory(self, path, *, parents=False):
        return self.call("MakeDirectory", path=path, parents=parents)

    def rename(self, path, to, *, replace=True, if_version=None):
        mode = messages.RENAME_MODE_REPLACE if replace else messages.RENAME_MODE_NO_REPLACE
        self.call("Rename", path=path, to=to, mode=mode, if_version=if_version)

    def exchange(self, path, other):
        self.call("Rename", path=path, to=other, mode=messages.RENAME_MODE_EXCHANGE)

    def copy(self, path, to):
        """Copies a file without transferring data."""
        return self.call("Copy", path=path, to=to)

    def remove(self, path, *, if_version=None):
        self.call("Remove", path=path, if_version=if_version)

    def remove_directory(self, path):
        self.call("RemoveDirectory", path=path)

    def remove_tree(self, path):
        self.call("RemoveTree", path=path)

    def create_snapshot(self, path, name):
        """Keeps a directory as it is now, at PATH/.snapshots/NAME."""
        return self.call("CreateSnapshot", path=path, name=name)

    def delete_snapshot(self, path, name):
        self.call("DeleteSnapshot", path=path, name=name)

    def changes(self, path, cursor="", wait=0):
        """Returns the `changes` below a directory and the next `cursor`. Waits up to `wait` seconds for some."""
        return self.call("Changes", path=path, cursor=cursor, wait_ms=int(wait * 1000))

    def lock(self, path, *, shared=False, wait=True):
        """An advisory lock for a with-block. Creates a missing file. The end of the block fails if it was lost."""
        return hold_lock(self._nodes, path, shared, wait)
