"""Archives whose bytes depend only on their entries and on SOURCE_DATE_EPOCH."""

import collections
import gzip
import io
import os
import tarfile
from pathlib import PurePosixPath

# Without content and link, it is a directory.
Entry = collections.namedtuple("Entry", "content mode owner link", defaults=(None, 0o644, 0, ""))


def epoch():
    return int(os.environ["SOURCE_DATE_EPOCH"])


def tar(entries):
    """`entries` maps relative paths to an Entry. Missing parent directories are added."""
    parents = {str(parent): Entry(mode=0o755) for path in entries for parent in PurePosixPath(path).parents[:-1]}
    result = io.BytesIO()
    with tarfile.open(fileobj=result, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for path, entry in sorted((parents | entries).items()):
            info = tarfile.TarInfo(path)
            info.type = tarfile.SYMTYPE if entry.link else tarfile.DIRTYPE if entry.content is None else tarfile.REGTYPE
            info.mode, info.mtime, info.linkname, info.size = entry.mode, epoch(), entry.link, len(entry.content or b"")
            info.uid = info.gid = entry.owner
            archive.addfile(info, io.BytesIO(entry.content or b""))
    return result.getvalue()


def files_of(tar_bytes):
    with tarfile.open(fileobj=io.BytesIO(tar_bytes)) as archive:
        return {os.path.normpath(info.name):
                Entry(archive.extractfile(info).read() if info.isfile() else None, info.mode, link=info.linkname)
                for info in archive if not info.isdir()}


def compress(content):
    return gzip.compress(content, 6, mtime=0)
