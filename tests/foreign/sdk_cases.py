"""The conformance cases that every SDK must pass. Each has a directory of its own."""

import contextlib
import filecmp
import os
import pathlib
import select
import signal
import socket
import threading

from cluster import until
from sdk_driver import MIB, Driver, process_figure, write_random

NAMES = ["with space", " edges ", "a+b%20c&d=e?f#g", "quote\"'`$", "back\\slash", "tab\tand\nline", "-rf", "...", "*[a]",
         "é", "e\u0301", "日本語", "🌀", "\ufeffmark", "x" * 255]


class MutingProxy(threading.Thread):
    """Passes connections on, and drops the responses once it is muted."""

    def __init__(self, target):
        super().__init__(daemon=True)
        self.target, self.muted, self.ended = tuple(target.split(":")), False, False
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = "127.0.0.1:%d" % self.listener.getsockname()[1]
        self.start()

    def run(self):
        other, clients = {}, set()
        while not self.ended:
            for ready in select.select([self.listener, *other], [], [], 0.05)[0]:
                if ready is self.listener:
                    client, server = ready.accept()[0], socket.create_connection(self.target)
                    other.update({client: server, server: client})
                    clients.add(client)
                    continue
                with contextlib.suppress(OSError):
                    if not (data := ready.recv(MIB)):
                        other.pop(ready).shutdown(socket.SHUT_RDWR)
                    elif ready in clients or not self.muted:
                        other[ready].sendall(data)
        for each in (self.listener, *other):
            each.close()

    def close(self):
        self.ended = True
        self.join()


class Cases(contextlib.ExitStack):
    def __init__(self, cluster, sdk, driver, top, large):
        super().__init__()
        self.cluster, self.sdk, self.do, self.top, self.large = cluster, sdk, driver, top, large
        self.a, self.b = top + "/a", top + "/b"
        self.fetched = cluster.file("fetched")
        self.nodes = cluster.json("dev", "status")["nodes"]

    def driver(self, **options):
        return self.enter_context(contextlib.closing(Driver(self.sdk, self.cluster, **options)))

    def local(self, size):
        return write_random(self.cluster.file("local"), size)

    def expect_content(self, path, local):
        self.do("fetch", path, self.fetched)
        assert filecmp.cmp(local, self.fetched, shallow=False), f"{os.path.getsize(local)} bytes came back different"

    def check_contents_of_all_sizes(self):
        for size in (0, 1, 65536, 65537, MIB // 4, MIB - 1, MIB, MIB + 1, 4 * MIB + 1, self.large):
            local = self.local(size)
            version, = self.do("store", self.a, local, "any")
            assert self.do("stat", self.a) == ["file", str(size), version]
            self.expect_content(self.a, local)
        self.cluster.run("fetch", self.a, self.fetched)
        assert filecmp.cmp(local, self.fetched, shallow=False)

    def check_source_that_cannot_seek(self):
        pipe = self.cluster.file("pipe")
        os.mkfifo(pipe)
        self.callback(os.remove, pipe)
        for size in (0, 5, 9 * MIB):
            local = self.local(size)
            self.do.send("store", self.a, pipe, "any")
            pathlib.Path(pipe).write_bytes(pathlib.Path(local).read_bytes())
            self.do.receive()
            self.expect_content(self.a, local)

    def check_ranges(self):
        data = os.urandom(5 * MIB)
        self.cluster.run("store", "-", self.a, stdin=data)
        for offset, length in ((0, 1), (7, 0), (4 * MIB - 9, 300_000), (5 * MIB - 3, 10), (5 * MIB, 1), (1 << 40, 1)):
            assert self.do.read(self.a, offset, length) == data[offset:offset + length], (offset, length)

    def check_changes_in_place(self):
        self.do("append", self.a, "one ")
        self.do("append", self.a, "two")
        self.do("write", self.a, 0, "ONE")
        self.do("write", self.a, 9, "!")
        assert self.do.read(self.a) == b"ONE two\0\0!"
        self.do("resize", self.a, 2)
        self.do("append", self.a, "x" * 100_000)
        assert self.cluster.run("cat", self.a) == b"ON" + b"x" * 100_000
        self.do("write", self.a, 5 << 30, "far")
        assert self.do("stat", self.a)[1] == str((5 << 30) + 3)
        assert self.do.read(self.a, (5 << 30) - 2) == b"\0\0far"

    def check_awkward_names(self):
        for name in NAMES:
            self.do("append", self.a, name)
            self.do("rename", self.a, f"{self.top}/{name}", "no_replace")
            assert self.do.read(f"{self.top}/{name}") == name.encode() == self.cluster.run("cat", f"{self.top}/{name}")
        assert self.do.list(self.top) == sorted(NAMES, key=str.encode)

    def check_listing_of_several_pages(self):
        names, folder = [f"{number:04}" for number in range(1100)], pathlib.Path(self.cluster.file("many"))
        folder.mkdir(exist_ok=True)
        for name in names:
            (folder / name).touch()
        assert self.do.list(self.top) == []
        self.cluster.run("store", "-r", str(folder), self.a)
        assert self.do.list(self.a) == names
        self.do("rmtree", self.a)
        assert self.do.list(self.top) == []

    def check_conditions(self):
        for size in (3, 3 * MIB):
            first, = self.do("store", self.a, self.local(size), "absent")
            self.do.refuses("exists", "store", self.a, self.local(size), "absent")
            second, = self.do("store", self.a, self.local(size), first)
            self.do.refuses("precondition_failed", "store", self.a, self.local(size), first)
            assert self.do("stat", self.a)[2] == second != first
            self.do("remove", self.a)

    def check_renames_copies_and_snapshots(self):
        self.do("append", self.a, "a")
        self.do("copy", self.a, self.b)
        self.do("append", self.b, "b")
        self.do("snapshot", self.top, "before")
        self.callback(self.cluster.run, "snapshot", "delete", self.top, "before")
        self.do.refuses("exists", "rename", self.a, self.b, "no_replace")
        self.do("rename", self.a, self.b, "exchange")
        assert (self.do.read(self.a), self.do.read(self.b)) == (b"ab", b"a")
        self.do("rename", self.a, self.b, "replace")
        assert (self.do.list(self.top), self.do.read(self.b)) == (["b"], b"ab")
        assert self.do.read(self.top + "/.snapshots/before/a") == b"a"

    def check_errors(self):
        self.do("append", self.a, "a")
        for code, *command in (
                ("not_found", "stat", self.b), ("not_found", "fetch", self.b, self.fetched), ("not_found", "remove", self.b),
                ("not_found", "write", self.b, 0, "x"), ("not_found", "store", self.b + "/c", self.local(20 * MIB), "any"),
                ("exists", "mkdir", self.a), ("not_empty", "rmdir", self.top), ("not_directory", "list", self.a),
                ("is_directory", "fetch", self.top, self.fetched), ("is_directory", "remove", self.top),
                ("invalid_path", "stat", "/a/../b"), ("invalid_path", "mkdir", self.a + "x" * 255)):
            self.do.refuses(code, *command)

    def check_rights(self):
        self.do("append", self.a, "a")
        key = self.cluster.json("key", "create", "r:" + self.top)
        reader = self.driver(key=key["key"])
        assert reader.read(self.a) == b"a"
        reader.refuses("permission_denied", "append", self.a, "b")
        reader.refuses("permission_denied", "stat", "/elsewhere")
        self.cluster.run("key", "revoke", key["id"])
        until("a revoked key is accepted", lambda: reader("stat", self.a, expected=None) == ["error", "unauthenticated"])

    def check_locks(self):
        self.do("append", self.a, "a")
        other = self.driver()
        self.do("trylock", self.a)
        other.refuses("in_use", "trylock", self.a)
        self.do("unlock")
        other("trylock", self.a)
        other.process.kill()
        until("a dead client keeps its lock", lambda: self.do("trylock", self.a, expected=None) == ["ok"])
        self.do("unlock")

    def check_lost_responses(self):
        """The change is made, its response is lost, and the SDK repeats it at another node."""
        addresses = [node[self.sdk.port] for node in self.nodes]
        for name, *command in (("a", "append", self.a, "once"), ("b", "rename", self.a, self.b, "no_replace")):
            with contextlib.closing(MutingProxy(addresses[0])) as proxy:
                driver = self.driver(addresses=[proxy.address, *addresses[1:]])
                driver("stat", self.top)
                proxy.muted = True
                driver.send(*command)
                until("the change is not made", lambda: self.do.list(self.top) == [name])
            driver.receive()
        assert self.do.read(self.b) == b"once"

    def kill_first_node(self, driver):
        assert not driver.has_answered(), "the call has ended too early"
        os.kill(self.nodes[0]["pid"], signal.SIGKILL)
        self.callback(self.cluster.wait_healthy)
        self.callback(self.cluster.run, "dev", "start", "1")
        self.cluster.run("dev", "kill", "1")

    def check_node_killed_during_a_store(self):
        driver, local = self.driver(), self.local(self.large)
        driver("append", self.b, "the code for writing is loaded")
        third = process_figure(driver.process.pid, "io", "rchar") + self.large // 3
        driver.send("store", self.a, local, "absent")
        while process_figure(driver.process.pid, "io", "rchar") < third and not driver.has_answered(0.001):
            pass
        self.kill_first_node(driver)
        driver.receive()
        self.expect_content(self.a, local)

    def check_node_killed_during_a_fetch(self):
        driver, local, pipe = self.driver(), self.local(self.large), self.cluster.file("pipe")
        driver("store", self.a, local, "any")
        os.mkfifo(pipe)
        self.callback(os.remove, pipe)
        driver.send("fetch", self.a, pipe)
        with open(pipe, "rb") as got, open(local, "rb") as wanted:
            assert got.read(MIB) == wanted.read(MIB)
            self.kill_first_node(driver)
            while piece := wanted.read(MIB):
                assert got.read(MIB) == piece
            assert got.read() == b""
        driver.receive()
        assert self.driver().list(self.top) == ["a"], "a new client must skip the dead node"
