"""Clients of NFS 4.0: libnfs, and single requests for the file handles and offsets that libnfs hides."""

import ctypes
import ctypes.util
import io
import os
import socket
import struct

from mounts import expect

USER = 2001
STALE, ACCESS = 70, 13
TRY_LOCK, UNLOCK = 1, 2


class Libnfs:
    def __init__(self, address):
        self.library = ctypes.CDLL(ctypes.util.find_library("nfs"))
        self.library.nfs_init_context.restype = ctypes.c_void_p
        self.library.nfs_get_error.restype = ctypes.c_char_p
        self.context = ctypes.c_void_p(self.library.nfs_init_context())
        self.library.nfs_set_uid(self.context, USER)
        self.library.nfs4_set_client_name(self.context, os.urandom(8).hex().encode())
        self.call("set_version", 4)
        self.call("mount", address.encode(), b"/shared")

    def call(self, name, *arguments):
        result = getattr(self.library, "nfs_" + name)(self.context, *arguments)
        if result < 0:
            raise OSError(-result, f"{name}: {self.library.nfs_get_error(self.context)}")
        return result

    def open(self, path, flags):
        file = ctypes.c_void_p()
        self.call("open2", path, flags, 0o644, ctypes.byref(file))
        return file

    def write(self, path, content, flags=os.O_CREAT):
        file, at = self.open(path, os.O_WRONLY | flags), 0
        while part := content[at:at + 2048]:
            at += self.call("pwrite", file, ctypes.c_uint64(at), ctypes.c_uint64(len(part)), part)
        self.call("close", file)

    def read(self, path):
        file, content, part = self.open(path, os.O_RDONLY), b"", ctypes.create_string_buffer(65536)
        while size := self.call("pread", file, ctypes.c_uint64(len(content)), ctypes.c_uint64(len(part)), part):
            content += part.raw[:size]
        self.call("close", file)
        return content

    def lock(self, file, operation=TRY_LOCK):
        """Concerns the first ten bytes. False if another owner has them."""
        try:
            return self.call("lockf", file, operation, ctypes.c_uint64(10)) == 0
        except OSError as error:
            expect("NFS4ERR_DENIED" in str(error), error)
            return False


def words(*numbers):
    return struct.pack(f">{len(numbers)}I", *numbers)


def opaque(content):
    return words(len(content)) + content + bytes(-len(content) % 4)


class Reply(io.BytesIO):
    def word(self):
        return int.from_bytes(self.read(4), "big")

    def opaque(self):
        size = self.word()
        return self.read(size + -size % 4)[:size]


class Requests:
    """See RFC 7531. A failure is an OSError with the status of NFS."""
    GETFH, LOOKUP, LOOKUPP, PUTFH, PUTROOTFH, READ, READDIR = map(words, (10, 15, 16, 22, 24, 25, 26))

    def __init__(self, address, user=USER, group=USER):
        self.address, self.credentials = address, words(1) + opaque(words(0, 0, user, group, 0)) + words(0, 0)

    def compound(self, *operations):
        """Returns the result of the last operation; the others must have none."""
        call = words(1, 0, 2, 100003, 4, 1) + self.credentials + words(0, 0, len(operations)) + b"".join(operations)
        with socket.create_connection((self.address, 2049)) as server, server.makefile("rb") as stream:
            server.sendall(words(1 << 31 | len(call)) + call)
            reply = Reply(stream.read(Reply(stream.read(4)).word() - (1 << 31)))
        expect(reply.read(24) == words(1, 1, 0, 0, 0, 0), "the call is accepted")
        if status := reply.word():
            raise OSError(status, "status of NFS")
        reply.read(8 + 8 * len(operations))
        return reply

    def handle(self, path):
        steps = [self.LOOKUP + opaque(name.encode()) for name in ["shared", *path.split("/")]]
        return self.compound(self.PUTROOTFH, *steps, self.GETFH).opaque()

    def parent(self, handle):
        return self.compound(self.PUTFH + opaque(handle), self.LOOKUPP, self.GETFH).opaque()

    def read(self, handle):
        reply = self.compound(self.PUTFH + opaque(handle), self.READ + bytes(24) + words(4096))
        reply.word()
        return reply.opaque()

    def names(self, handle):
        """Asks for the next few only when the caller has taken those before."""
        cookie, ended = bytes(8), False
        while not ended:
            reply = self.compound(self.PUTFH + opaque(handle), self.READDIR + cookie + bytes(8) + words(1024, 1024, 1, 2))
            reply.read(8)
            while reply.word():
                cookie = reply.read(8)
                yield reply.opaque().decode()
                reply.read(4 * reply.word())
                reply.opaque()
            ended = reply.word()
