"""The gRPC server of real nodes, through the Python SDK, single calls and raw HTTP/2. grpc_test.py starts this."""

import contextlib
import io
import os
import pathlib
import queue
import random
import resource
import signal
import socket
import struct
import subprocess
import sys
import time
import uuid
import zlib
from unittest import mock

import fsspec
import grpc
import vortexnetfs
from grpc import StatusCode
from vortexnetfs import messages as pb
from vortexnetfs.nodes import Attempt

import http2_client as h2
from bucket_policy_test import fill, set_policy, statement
from cluster import WAIT_SECONDS, Cluster, memory_of_nodes, until
from people import Holder
from python_sdk import grpc_server_of

MIB = 1 << 20
HEALTH, SERVING = "/grpc.health.v1.Health/", b"\x08\x01"


def raised(kind, function, *arguments, **options):
    try:
        function(*arguments, **options)
    except kind as error:
        return error
    raise AssertionError(f"{function} did not raise {kind}")


def refusal(function, *arguments):
    error = raised(grpc.RpcError, function, *arguments)
    return error.code(), dict(error.trailing_metadata() or ()).get("vortex-error")


class Checks:
    def __init__(self, cluster):
        self.cluster, self.nodes = cluster, cluster.json("dev", "status")["nodes"]
        self.addresses = [node["grpc"] for node in self.nodes]
        self.key = cluster.json("key", "create", "rwa:/")["key"]
        self.client = self.connect(self.key)

    def connect(self, key):
        return vortexnetfs.Client(self.addresses, key, plaintext=True, timeout=120)

    def channel(self, node=0):
        return grpc.insecure_channel(self.addresses[node], [("grpc.use_local_subchannel_pool", 1)])

    def single(self, node=0, key=None, operation=None):
        """Makes calls without retries."""
        metadata = [("authorization", "Bearer " + (key or self.key))]
        return Attempt(self.channel(node), metadata + ([("vortex-operation-id", operation)] if operation else [])).invoke

    def check_contents(self):
        data = os.urandom(5 * MIB + 3)
        stored = self.client.store("/large", data)
        assert stored.size == len(data) and self.cluster.run("cat", "/large") == data == self.client.fetch("/large")
        self.client.call("PunchHole", path="/large", offset=0, length=4 * MIB, if_version=stored.version)
        assert self.client.fetch("/large", 1) == bytes(4 * MIB - 1) + data[4 * MIB:]
        assert self.client.call("Seek", path="/large").offset == 4 * MIB
        raised(vortexnetfs.PreconditionFailed, self.client.fetch, "/large", if_etag=stored.etag)
        raised(vortexnetfs.PreconditionFailed, self.client.resize, "/large", 0, if_version=stored.version)
        assert self.client.call("Resize", path="/large", size=1, only_extend=True).size == len(data)

    def check_unfinished_writes_change_nothing(self):
        class Failing(io.BytesIO):
            def read(self, size):
                return super().read(size) if self.tell() < 2 * MIB else 1 / 0

        request = pb.WriteRequest(target={"path": "/unfinished"}, data=b"half")
        assert refusal(self.single(), "Write", iter([request])) == (StatusCode.INVALID_ARGUMENT, "invalid_argument")
        raised(ZeroDivisionError, self.client.store, "/unfinished", Failing(bytes(3 * MIB)))
        raised(TypeError, self.client.store, "/unfinished", None)
        raised(TypeError, self.client.write_at, "/unfinished", None, b"not the whole file")
        with mock.patch("tempfile.tempdir", "/missing"), contextlib.closing(self.client.open("/unfinished", "wb")) as file:
            raised(OSError, file.write, bytes(9 * MIB))
        raised(FileNotFoundError, self.client.stat, "/unfinished")

    def check_names_and_attributes(self):
        call = self.client.call
        call("MakeDirectory", path="/names", attributes={"mode": 0o700})
        self.cluster.run("store", "-", os.fsdecode(b"/names/\xff\xed\xa0\x80\xc3\xa9"), stdin=b"bytes")
        name, = (entry.name for entry in self.client.list("/names"))
        assert name == "\0ff\0ed\0a0\x0080é"
        assert call("Link", path="/names/" + name, to="/names/a").links == 2
        assert raised(OSError, self.client.stat, "/names\x002fa").code == "invalid_path"
        call("MakeSymlink", path="/names/link", target="a")
        call("SetAttributes", path="/names/link", mode=0o600, modified={"seconds": -1, "nanos": 5}, set_xattrs={"user.a": b"\xff"})
        info = self.client.stat("/names/a")
        assert (info.mode, info.modified.ToNanoseconds(), dict(info.xattrs)) == (0o600, 5 - 10**9, {"user.a": b"\xff"})
        assert self.client.stat("/names/link", follow=False).target == "a" and self.client.stat("/names").mode == 0o700
        assert call("MakeSpecial", path="/names/fifo", type=pb.FILE_TYPE_FIFO).type == pb.FILE_TYPE_FIFO

    def check_snapshots_and_trash(self):
        self.client.make_directory("/past")
        self.cluster.run("policy", "set", "/past", "trash=1d")
        self.client.store("/past/a", b"old")
        snapshot = self.client.create_snapshot("/past", "first")
        self.client.remove("/past/a")
        assert self.client.fetch(snapshot.path + "/a") == b"old"
        self.client.delete_snapshot("/past", "first")
        assert [item.path for item in self.client.call("ListTrash", path="/past")] == ["/past/a"]
        self.client.call("RestoreTrash", path="/past/a", to="/past/b")
        self.client.remove("/past/b")
        self.client.call("EmptyTrash", path="/past")
        assert self.client.call("ListTrash", path="/past") == []

    def check_changes(self):
        self.client.make_directory("/watched")
        page, changes = self.client.changes("/watched"), []
        self.client.store("/watched/a", b"a")
        self.client.rename("/watched/a", "/watched/b")
        while page.more or not changes:
            page = self.client.changes("/watched", page.cursor, wait=1)
            changes += [(each.kind, each.old_path, each.path) for each in page.changes]
        assert changes[-2:] == [(pb.Change.CREATED, "", "/watched/a"), (pb.Change.RENAMED, "/watched/a", "/watched/b")], changes

    def check_a_change_is_executed_once_at_all_nodes(self):
        def everywhere(method, request):
            operation = uuid.uuid4().hex
            for node in range(3):
                self.single(node, operation=operation)(method, iter([request]) if method == "Write" else request)

        everywhere("MakeDirectory", pb.MakeDirectoryRequest(path="/once"))
        everywhere("Write", pb.WriteRequest(target={"path": "/once/a", "if_absent": True}, data=b"a", commit=True))
        everywhere("Write", pb.WriteRequest(target={"path": "/once/a", "append": True}, data=b"b", commit=True))
        target = {"path": "/once/a", "append": True, "if_version": self.client.stat("/once/a").version}
        everywhere("Write", pb.WriteRequest(target=target, data=b"c" * MIB, commit=True))
        everywhere("Rename", pb.RenameRequest(path="/once/a", to="/renamed"))
        assert self.client.fetch("/renamed") == b"ab" + b"c" * MIB
        everywhere("Remove", pb.RemoveRequest(path="/renamed"))
        everywhere("CreateSnapshot", pb.SnapshotRequest(path="/once", name="s"))
        request = pb.WriteRequest(target={"path": "/once/b", "append": True}, data=b"x", commit=True)
        for key in (self.key, self.client.call("CreateKey", rules=["rw:/once"]).key):
            self.single(key=key, operation="the same for two keys")("Write", iter([request]))
        assert self.client.fetch("/once/b") == b"xx"

    def check_open_files_and_locks(self):
        def opened(*more):
            return iter([pb.OpenRequest(open={"path": "/locked"}), *(pb.OpenRequest(**each) for each in more)])

        with self.client.lock("/locked"):
            self.client.store("/locked", self.client.fetch("/locked"))
            raised(vortexnetfs.InUse, self.client.lock("/locked", wait=False).__enter__)
            refusal(list, self.single(1)("Open", opened({"lock": {"wait": True}}), timeout=1))
            waiting = self.single(2)("Open", opened({"lock": {"wait": True}}, {"write": {"data": b"mine!"}}, {"resize": 4},
                                                    {"read": {"offset": 1}}, {"unlock": {}}), WAIT_SECONDS)
        responses = list(waiting)
        assert responses[1].locked and responses[4].data == b"ine" and self.cluster.run("cat", "/locked") == b"mine"

    def check_keys_and_administration(self):
        call = self.client.call
        call("MakeDirectory", path="/own")
        call("SetQuota", path="/own", limits={"bytes": MIB})
        made = call("CreateKey", rules=["rw:/own"], label="limited")
        assert "limited" in [key.label for key in call("ListKeys").keys]
        limited, first = self.connect(made.key), call("GetStatus").nodes[0].id
        assert limited.call("GetQuotas", path="/own").quotas[0].limits.bytes == MIB == call("GetSpace", path="/own").total
        assert [quota.path for quota in call("ListQuotas").quotas] == ["/own"] and call("CreateToken").token
        assert raised(vortexnetfs.NoSpace, limited.store, "/own/a", os.urandom(3 * MIB)).code == "quota_exceeded"
        raised(PermissionError, limited.store, "/other", b"")
        raised(PermissionError, limited.call, "CreateKey", rules=["rwa:/"])
        raised(PermissionError, limited.call, "StartMaintenance", nodes=[first])
        raised(vortexnetfs.PreconditionFailed, call, "Drain", nodes=[first])
        call("RevokeKey", id=made.id)
        until("a revoked key is accepted", lambda: raised(OSError, limited.stat, "/own/none").code == "unauthenticated")
        for name, (path, _) in pb.METHODS.items():
            assert refusal(self.channel().unary_unary(path), b"") == (StatusCode.UNAUTHENTICATED, "unauthenticated"), name

    def check_tenants(self):
        self.cluster.run("tenant", "create", "acme")
        self.cluster.run("user", "create", "acme/ada", "--groups", "acme/admins")
        self.client.store("/secret", b"secret")
        tenant = self.connect(self.cluster.json("key", "create", "--user", "acme/ada")["key"])
        assert tenant.store("/tenants/acme/a", b"a").uid != 0
        tenant.call("MakeSymlink", path="/tenants/acme/link", target="/secret")
        raised(PermissionError, tenant.fetch, "/tenants/acme/link")
        raised(PermissionError, tenant.copy, "/secret", "/tenants/acme/b")
        raised(PermissionError, tenant.lock("/secret", shared=True).__enter__)
        raised(PermissionError, tenant.call, "SetQuota", path="/tenants/acme")
        for method in ("List", "Changes", "ListTrash"):
            raised(PermissionError, tenant.call, method, path="/")
        assert {key.user for key in tenant.call("ListKeys").keys} == {"acme/ada"}
        requests = queue.SimpleQueue()
        requests.put(pb.OpenRequest(open={"path": "/tenants/acme/a"}))
        idle = self.single(key=tenant.call("CreateKey").key)("Open", iter(requests.get, None))
        next(idle)
        self.cluster.run("tenant", "set", "acme", "--disable")
        until("the open file of a disabled tenant stays", idle.done)
        requests.put(None)
        until("a disabled tenant is served", lambda: raised(OSError, tenant.stat, "/secret").code == "unauthenticated")

    def check_fsspec(self):
        options = {"addresses": self.addresses, "key": self.key, "plaintext": True, "timeout": 120}
        with fsspec.open("vortex://table/part/0.csv", "w", **options) as file:
            file.write("a,b\n1,2\n")
        system = fsspec.filesystem("vortex", **options)
        system.mv("/table/part", "/table/done")
        system.cp_file("/table/done/0.csv", "/table/new/1.csv")
        system.mv("/table/new/1.csv", "/table/done")
        assert system.glob("/table/*/*.csv") == ["/table/done/0.csv", "/table/done/1.csv"]
        assert system.cat_file("vortex://table/done/1.csv", 4, 7) == b"1,2"
        raised(FileExistsError, system.open, "/table/done/0.csv", "xb")
        system.rm("/table", recursive=True)
        assert not system.exists("/table")

    def check_python_files(self):
        script = pathlib.Path(__file__).with_name("python_file_checks.py")
        subprocess.run([sys.executable, "-B", script, ",".join(self.addresses), self.key], check=True)

    def check_health_and_reflection(self):
        channel = self.channel()
        until("the node is not healthy", lambda: channel.unary_unary(HEALTH + "Check")(b"") == SERVING)
        reflect = channel.stream_stream("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo")
        services, file = reflect(iter([b"\x3a\x00", b"\x22\x0fvortex.v1.Files"]))
        assert b"vortex.v1.Admin" in services and b"RenameRequest" in file

    def check_wrong_messages(self):
        """Each method gets the ends of the ranges of its numbers, and random bytes."""
        server, channel, dice = grpc_server_of(self.nodes[0]), self.channel(), random.Random(1)
        self.client.make_directory("/w")
        metadata = [("authorization", "Bearer " + self.client.call("CreateKey", rules=["rw:/w"]).key)]
        for path, _ in pb.METHODS.values():
            self.client.store("/w/a", b"a")
            largest = [b"\x0a\x04/w/a" + bytes([field << 3]) + b"\xff" * 9 + b"\x01" for field in (2, 3)]
            for request in (b"", dice.randbytes(9), *largest):
                with contextlib.suppress(grpc.RpcError):
                    list(channel.unary_stream(path)(request, metadata=metadata, timeout=1))
        assert refusal(channel.unary_unary("/vortex.v1.Files/Other"), b"")[0] == StatusCode.UNIMPLEMENTED
        assert refusal(channel.unary_unary(HEALTH + "Check"), bytes(2 * MIB))[0] == StatusCode.RESOURCE_EXHAUSTED
        assert grpc_server_of(self.nodes[0]) == server and all(node["alive"] for node in self.cluster.json("dev", "status")["nodes"])

    def raw_connection(self):
        return socket.create_connection(tuple(self.addresses[0].split(":")), WAIT_SECONDS)

    def check_endless_message(self):
        for headers in (h2.headers_of(HEALTH + "Check"), h2.headers_of(pb.METHODS["Write"][0], ("authorization", "Bearer " + self.key))):
            assert MIB < h2.call(self.addresses[0], headers, b"\0\x7f" + bytes(16 * MIB)) < 8 * MIB

    def check_messages_that_grow_in_memory(self):
        def peak():
            return int(pathlib.Path(f"/proc/{grpc_server_of(self.nodes[0])}/status").read_text().split("VmHWM:")[1].split()[0]) << 10

        packer, before = zlib.compressobj(), peak()
        first, further = (packer.compress(bytes(MIB)) + packer.flush(zlib.Z_FULL_FLUSH) for _ in range(2))
        bomb = first + 900 * further
        h2.call(self.addresses[0], h2.headers_of(HEALTH + "Check", ("grpc-encoding", "deflate")), struct.pack(">BI", 1, len(bomb)) + bomb)
        assert peak() - before < 400 * MIB, "the message was decompressed"
        unknown_fields = b"\x7a\0" * 200_000
        assert refusal(self.channel().unary_unary(HEALTH + "Check"), unknown_fields[:10_000])[1] == "too_large"
        assert refusal(self.single(), "Ping", pb.Empty.FromString(unknown_fields))[1] == "too_large"

    def check_floods_of_frames(self):
        """They cost only their own connection. The server counts the streams of this address for a moment longer."""
        address, headers = self.addresses[1], h2.headers_of(HEALTH + "Check")
        begun = h2.frame(h2.HEADERS, 0, 1, headers)
        with vortexnetfs.Client(address, self.key, plaintext=True, timeout=120) as client, client.lock("/kept"):
            for frames, accepted in ((10, True), (10_000, False)):
                more = frames * h2.frame(h2.CONTINUATION, 0, 1) + h2.frame(h2.CONTINUATION, h2.END_HEADERS, 1)
                assert h2.accepts(address, begun + more) == accepted
            resets = (h2.frame(h2.HEADERS, h2.END_HEADERS, each) + h2.frame(h2.RESET, 0, each, bytes(4)) for each in range(1, 200_000, 2))
            assert not h2.accepts(address, b"".join(resets))
            client.stat("/kept")
        until("the address stays locked out", lambda: h2.accepts(address, h2.frame(h2.HEADERS, h2.END_HEADERS, 1, headers)))

    def check_limits_of_calls_and_connections(self):
        channel = self.channel()
        watches = [channel.unary_stream(HEALTH + "Watch")(b"") for _ in range(129)]
        assert refusal(lambda: [next(each) for each in watches]) == (StatusCode.UNAVAILABLE, "busy")
        with self.client.lock("/kept"), contextlib.ExitStack() as stack:
            for _ in range(600):
                stack.enter_context(self.raw_connection())
            self.single()("Stat", pb.StatRequest(path="/"))
            assert sum(each.done() for each in watches) == 1, "one address can use all connections"

            def replaced():
                """Goes on connecting, since silent connections time out while the machine stalls."""
                for _ in range(100):
                    stack.enter_context(self.raw_connection())
                return all(each.done() for each in watches)

            until("connections without a key are not replaced", replaced)
            self.single()("Stat", pb.StatRequest(path="/"))
        channel.close()

    def check_clients_behind_a_proxy(self):
        def watch(*hops):
            return channel.unary_stream(HEALTH + "Watch")(b"", metadata=[("x-forwarded-for", each) for each in hops])

        def stat(protocol):
            metadata = [("authorization", "Bearer " + self.key), ("x-forwarded-proto", protocol)]
            return Attempt(channel, metadata).invoke("Stat", pb.StatRequest(path="/tls/x"))

        with self.channel(1) as channel:
            watches = [watch("192.0.2.1") for _ in range(128)]
            assert all(next(each) for each in watches)
            assert refusal(next, watch("192.0.2.2", "192.0.2.1"))[1] == "busy", "a client cannot name another address"
            assert next(watch("192.0.2.2"))
            owner = Holder(self.cluster, "rwa:/")
            fill(owner, "tls", "x")
            set_policy(owner, "tls", statement("Deny", "*", "*", "tls tls/*", Bool={"aws:SecureTransport": "false"}))
            assert stat("https").size == 1 and refusal(stat, "http")[0] == StatusCode.PERMISSION_DENIED

    def slow_clients(self):
        self.client.store("/sparse", b"")
        self.client.resize("/sparse", 1 << 40)
        invoke, silence = self.single(key=self.client.call("CreateKey", rules=["rw:/"]).key), queue.SimpleQueue()
        writing = self.channel().stream_unary(HEALTH + "Check").future(iter(silence.get, None))
        stalled = [invoke("Read", pb.ReadRequest(path="/sparse")) for _ in range(33)]
        assert all(next(each).info.size == 1 << 40 for each in stalled), "slow readers of one key are all served"
        self.client.fetch("/sparse", 0, 2 * MIB)
        assert refusal(writing.result, WAIT_SECONDS) == (StatusCode.UNAVAILABLE, "timed_out")
        until("stalled readers stay", lambda: 'method="Read",result="timed_out"} 33' in self.metrics())

    def metrics(self):
        return self.cluster.run("metrics", node=1).decode()

    def check_failures(self):
        until("calls are not counted", lambda: "vortex_grpc_calls_total" in self.metrics())
        os.kill(grpc_server_of(self.nodes[0]), signal.SIGKILL)
        self.client.append("/failover", b"a")
        until("the failure is not reported", lambda: b"gRPC server has failed" in self.cluster.start("doctor").communicate()[0])
        assert self.single()("Stat", pb.StatRequest(path="/failover")).size == 1
        self.cluster.run("dev", "kill", "2")
        self.client.append("/failover", b"b")
        assert self.client.fetch("/failover") == b"ab"
        server = grpc_server_of(self.nodes[2])
        self.cluster.run("dev", "stop", "3")
        assert not os.path.exists(f"/proc/{server}")


def check_tls_on_a_machine_with_disks(programs):
    certificate = pathlib.Path(__file__).with_name("localhost.pem")
    flags = ["--http-cert", str(certificate), "--http-key", str(certificate), "--partitions", "4", "--nodes-per-disk", "2"]
    with Cluster(programs, 1, flags=flags, grpc=True) as cluster:
        address = cluster.json("dev", "status")["nodes"][0]["grpc"].replace("127.0.0.1", "localhost")
        key = cluster.json("key", "create", "rw:/")["key"]
        with vortexnetfs.Client(address, key, root_certificates=certificate.read_bytes(), timeout=120) as client:
            assert client.store("/a", b"secret").size == 6
        raised(vortexnetfs.Unavailable, vortexnetfs.Client(address, key, plaintext=True, timeout=0.1).stat, "/a")


def main(programs, *more):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    flags = ["--partitions", "8", "--http-trusted-proxies", "127.0.0.1"]
    with memory_of_nodes(2048 * MIB), Cluster(programs, 3, flags=flags, grpc=True) as cluster:
        cluster.wait_healthy()
        checks = Checks(cluster)
        for name, check in vars(Checks).items():
            if name.startswith("check_") or (name == "slow_clients" and "--slow" in more):
                began = time.monotonic()
                check(checks)
                print(f"{name}: {time.monotonic() - began:.1f} s", flush=True)
    check_tls_on_a_machine_with_disks(programs)


if __name__ == "__main__":
    main(*sys.argv[1:])
