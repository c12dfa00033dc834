"""vortex:// for fsspec, and so for pandas, Dask and PyArrow."""

import contextlib
import datetime
import glob
import io
import pathlib
import posixpath

from fsspec.compression import compr
from fsspec.core import get_compression
from fsspec.spec import AbstractBufferedFile, AbstractFileSystem
from fsspec.utils import stringify_path

from . import messages
from .client import Client
from .errors import NotDirectory, NotFound, PermissionDenied, make_error

TYPES = {messages.FILE_TYPE_REGULAR: "file", messages.FILE_TYPE_DIRECTORY: "directory",
         messages.FILE_TYPE_SYMLINK: "link"}


def describe(path, info):
    return {"name": path, "size": info.size, "type": TYPES.get(info.type, "other"), "mode": info.mode,
            "mtime": info.modified.ToNanoseconds() / 1e9, "version": info.version, "etag": info.etag}


def outermost(paths):
    """Leaves out what is below another one of the paths."""
    given = set(map(pathlib.PurePosixPath, paths))
    return [path for path in paths if given.isdisjoint(pathlib.PurePosixPath(path).parents)]


class VortexFileSystem(AbstractFileSystem):
    """Takes the arguments of Client. vortex://photos/moon.jpg is the file /photos/moon.jpg."""

    protocol = "vortex"
    root_marker = "/"

    def __init__(self, addresses, key, plaintext=False, root_certificates=None, timeout=30, **options):
        super().__init__(**options)
        self.client = Client(addresses, key, plaintext=plaintext, root_certificates=root_certificates, timeout=timeout)

    @classmethod
    def _strip_protocol(cls, path):
        if isinstance(path, list):
            return [cls._strip_protocol(each) for each in path]
        return "/" + stringify_path(path).removeprefix("vortex://").strip("/")

    def info(self, path, **_):
        path = self._strip_protocol(path)
        return describe(path, self.client.stat(path))

    def exists(self, path, **_):
        """The inherited method would take a cluster that is down for a missing file."""
        try:
            return bool(self.info(path))
        except (NotFound, NotDirectory):
            return False

    def modified(self, path):
        return datetime.datetime.fromtimestamp(self.info(path)["mtime"], datetime.timezone.utc)

    def ls(self, path, detail=True, **_):
        path = self._strip_protocol(path)
        try:
            entries = [describe(f"{path.rstrip('/')}/{each.name}", each.info) for each in self.client.list(path)]
        except NotDirectory:
            entries = [self.info(path)]
        return entries if detail else [entry["name"] for entry in entries]

    def mkdir(self, path, create_parents=True, **_):
        if create_parents:
            self.client.make_directory(self._parent(path), parents=True)
        self.client.make_directory(self._strip_protocol(path))

    def makedirs(self, path, exist_ok=False):
        if exist_ok:
            self.client.make_directory(self._strip_protocol(path), parents=True)
        else:
            self.mkdir(path)

    def _make_parents(self, path):
        """The copies of fsspec rely on this. A key may have the right to write the file, but not its directory."""
        with contextlib.suppress(PermissionDenied):
            self.makedirs(self._parent(path), exist_ok=True)

    def rmdir(self, path):
        self.client.remove_directory(self._strip_protocol(path))

    def rm_file(self, path):
        self.client.remove(self._strip_protocol(path))

    def rm(self, path, recursive=False, maxdepth=None):
        if maxdepth is not None:
            raise ValueError("maxdepth is not supported for removing")
        for each in reversed(self.expand_path(path)):
            (self.client.remove_tree if recursive else self.client.remove)(each)

    def mv(self, path1, path2, **_):
        """Renames a file or directory atomically, or moves it into an existing directory. Several of them, by a pattern
        or a list, move one by one: into a directory, or to the names in a list of equal length."""
        paths, targets = self._strip_protocol(path1), self._strip_protocol(path2)
        if isinstance(paths, list):
            several = True
        else:
            several = glob.has_magic(paths) and not self.exists(paths)
            paths = outermost(self.expand_path(paths)) if several else [paths]
        if isinstance(targets, str):
            if several or stringify_path(path2).endswith("/"):
                self.makedirs(targets, exist_ok=True)
            into = paths != [targets] and self.isdir(targets)
            targets = [posixpath.join(targets, posixpath.basename(path)) if into else targets for path in paths]
        moved = {path: to for path, to in zip(paths, targets) if path != to}
        if not len(paths) == len(targets) == len(set(targets)) or any(to in moved for to in moved.values()):
            raise ValueError("each file needs a new name of its own")
        for path, to in zip(paths, targets):
            self.client.rename(path, to)

    def cp_file(self, path1, path2, **_):
        if self.isdir(path1):
            self.makedirs(path2, exist_ok=True)
        else:
            self._make_parents(path2)
            self.client.copy(self._strip_protocol(path1), self._strip_protocol(path2))

    def open(self, path, mode="rb", block_size=None, cache_options=None, compression=None, **options):
        compression = get_compression(self._strip_protocol(path), compression)
        if compression is None or "r" in mode or "b" not in mode:
            return super().open(path, mode, block_size, cache_options, compression, **options)
        return CompressedWriter(compr[compression], super().open(path, mode, block_size, cache_options, **options))

    def _open(self, path, mode="rb", block_size=None, autocommit=True, cache_options=None, **options):
        if not autocommit and mode != "rb":
            raise NotImplementedError("transactions are not supported: write to a directory, and rename it")
        if mode == "xb" and self.exists(path):
            raise make_error("exists", "the file exists", path)
        if mode != "rb":
            self._make_parents(path)
            return self.client.open(path, mode)
        file = RangeFile(self, path, mode, block_size, cache_options=cache_options, **options)
        if file.details["type"] == "directory":
            raise make_error("is_directory", "is a directory", path)
        return file


class CompressedWriter(io.BufferedIOBase):
    """The compressors leave the file below them open, and so would not report that it cannot be stored."""

    def __init__(self, compress, file):
        self.name, self._file = file.name, file
        self._compressor = self._step(compress, file, mode="w")

    def _step(self, function, *arguments, **options):
        try:
            return function(*arguments, **options)
        except BaseException:
            self.discard()
            raise

    @property
    def info(self):
        return self._file.info

    def discard(self):
        super().close()
        self._file.discard()

    def writable(self):
        return True

    def tell(self):
        return self._compressor.tell()

    def write(self, data):
        return self._compressor.write(data)

    def close(self):
        if not self.closed and not self._file.closed:
            self._step(self._compressor.close)
        super().close()
        self._file.close()


class RangeFile(AbstractBufferedFile):
    def _fetch_range(self, start, end):
        return self.fs.client.fetch(self.path, start, max(end - start, 0), if_etag=self.details["etag"])
