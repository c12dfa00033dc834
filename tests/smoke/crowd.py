"""Many clients at once at one gateway: slow uploads and downloads, small requests, and one with wrong secrets."""

import asyncio
import base64
import collections
import concurrent.futures
import contextlib
import dataclasses
import hashlib
import json
import os
import random
import socket
import time

from cluster import WAIT_SECONDS, until
from s3_client import S3

PIECE = 64 << 10
GUESSER = "127.9.9.9"


@dataclasses.dataclass
class Shape:
    users: int
    uploads: int
    downloads: int
    size: int  # of a slow transfer
    slow_pieces: int  # that each takes, one a second, once all have begun; the rest is fast


class Signer(S3):
    """Returns the headers of a request instead of sending it."""

    def send(self, method, path, query, headers, body):
        return headers


def create_user(cluster, number):
    """Its bucket has its name, and an object that is compressed for every other user."""
    name = f"user{number}"
    cluster.run("user", "create", name, "--home", "/" + name)
    cluster.run("cp", f"/public/large{number % 2}", f"/{name}/large{number % 2}")
    made = cluster.json("key", "create", "--user", name)
    return name, (made["s3_access_key_id"], made["s3_secret_access_key"])


class Crowd:
    def __init__(self, cluster, shape, address=None, tls=None):
        """`address`: of a proxy. Without one, each client says itself what a proxy would."""
        self.cluster, self.shape, self.tls = cluster, shape, tls
        self.node = cluster.json("dev", "status")["nodes"][0]
        self.address = address or self.node["http"]
        self.contents = [os.urandom(shape.size), b"".join(os.urandom(512) * 8 for _ in range(shape.size >> 12))]
        cluster.run("mkdir", "/public")
        for number, content in enumerate(self.contents):
            cluster.run("store", "-", f"/public/large{number}", stdin=content)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.users = list(pool.map(lambda number: create_user(cluster, number), range(shape.users)))
        made = cluster.json("key", "create", "rwm:/public")
        self.common_key = made["s3_access_key_id"], made["s3_secret_access_key"]
        policy = json.dumps({"Version": "2012-10-17", "Statement": [{
            "Effect": "Allow", "Principal": "*", "Action": ["s3:GetObject", "s3:PutObject"], "Resource": "arn:aws:s3:::public/*"}]})
        owner = S3(self.node["http"], *self.common_key)
        until("the bucket is not public", lambda: owner.ask("PUT", "/public", {"policy": ""}, body=policy.encode()).status < 300)

    @contextlib.asynccontextmanager
    async def request(self, source, credentials, method, path, length=0, more=None):
        """Sends the header, and yields both directions of the connection."""
        host, port = self.address.split(":")
        headers = {"host": self.address}
        if credentials:
            headers = Signer(self.address, *credentials).ask(method, path, payload="UNSIGNED-PAYLOAD")
        headers |= {"content-length": length, **(more or {})}
        with socket.socket() as plain:
            plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2 * PIECE)
            plain.setblocking(False)
            if self.address == self.node["http"]:
                headers["x-forwarded-for"] = source
            else:
                plain.bind((source, 0))
            await asyncio.get_running_loop().sock_connect(plain, (host, int(port)))
            reader, writer = await asyncio.open_connection(sock=plain.dup(), ssl=self.tls, server_hostname=self.tls and "localhost")
        try:
            writer.write((f"{method} {path} HTTP/1.1\r\n" + "".join(f"{n}: {v}\r\n" for n, v in headers.items()) + "\r\n").encode())
            yield reader, writer
        finally:
            writer.transport.abort()

    @staticmethod
    async def success(reader):
        head = await reader.readuntil(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 200"), f"{head[:12]}: {(await reader.read(1000))[39:200]}"
        return head

    async def pieces(self):
        """The offsets of a slow transfer, at its pace. None ends before all are under way."""
        slow = self.shape.slow_pieces
        for offset in range(0, self.shape.size, PIECE):
            yield offset
            if offset == 0:
                continue
            self.begun += offset == PIECE
            if self.begun == self.shape.uploads + self.shape.downloads and self.served == self.others:
                self.all_begun.set()
            if not self.all_begun.is_set():
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(self.all_begun.wait(), 2)
            elif (slow := slow - 1) >= 0:
                await asyncio.sleep(1)

    async def upload(self, number, source, bucket, credentials):
        piece, md5 = os.urandom(PIECE - 8), hashlib.md5()
        async with self.request(source, credentials, "PUT", f"/{bucket}/upload{number}", self.shape.size) as (reader, writer):
            async for offset in self.pieces():
                md5.update(sent := offset.to_bytes(8, "big") + piece)
                writer.write(sent)
                await writer.drain()
            assert md5.hexdigest().encode() in await self.success(reader), "an upload has another ETag"

    async def download(self, number, source, bucket, credentials):
        async with self.request(source, credentials, "GET", f"/{bucket}/large{number % 2}") as (reader, _):
            await self.success(reader)
            async for offset in self.pieces():
                assert await reader.readexactly(PIECE) == self.contents[number % 2][offset:offset + PIECE], "wrong bytes"

    async def small_requests(self, number, source, bucket, credentials):
        """Goes on until the slow transfers have ended. At least one round runs while all of them are under way."""
        counted, path = False, f"/{bucket}/small{number}"
        while not self.ended.is_set():
            beside_all = self.begun == self.shape.uploads + self.shape.downloads
            content, began = os.urandom(random.choice((4000, 4000, 200_000))), time.monotonic()
            async with self.request(source, credentials, "PUT", path, len(content)) as (reader, writer):
                writer.write(content)
                await self.success(reader)
            async with self.request(source, credentials, "GET", path) as (reader, _):
                await self.success(reader)
                assert await reader.readexactly(len(content)) == content, "wrong bytes"
            self.times.append(time.monotonic() - began)
            self.served += beside_all and not counted
            counted |= beside_all
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.ended.wait(), random.uniform(0, self.others / 20))

    async def guess(self):
        """Wrong signatures for keys that are in use, unknown keys, and wrong passwords."""
        while not self.ended.is_set() or self.guesses < 32:
            attempts = [((key, "wrong"), None) for key in (self.common_key[0], self.users[-1][1][0], os.urandom(8).hex())]
            if self.guesses % 8 == 0:
                attempts.append((None, {"authorization": "Basic " + base64.b64encode(b"user0:%d" % self.guesses).decode()}))
            for credentials, more in attempts:
                async with self.request(GUESSER, credentials, "GET", "/user0/large0", more=more) as (reader, _):
                    assert (await reader.readline())[9:12] in (b"401", b"403", b"503"), "a wrong secret is accepted"
            self.guesses += 1

    async def visit(self, accounts):
        shape = self.shape
        slow = [self.upload] * shape.uploads + [self.download] * shape.downloads
        self.others, self.begun, self.served, self.guesses, self.times = shape.users - len(slow), 0, 0, 0, []
        self.all_begun, self.ended = asyncio.Event(), asyncio.Event()
        tasks = [asyncio.create_task(kind(number, f"127.1.{number // 200}.{number % 200 + 1}", *accounts[number]))
                 for number, kind in enumerate(slow + [self.small_requests] * self.others)]
        tasks.append(asyncio.create_task(self.guess()))
        asyncio.gather(*tasks[:len(slow)], return_exceptions=True).add_done_callback(lambda _: self.ended.set())
        tasks, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_EXCEPTION)
        failures = collections.Counter(f"{task.get_coro().__name__}: {task.exception()!r}"[:250] for task in tasks if task.exception())
        assert not failures, f"requests have failed: {failures.most_common(5)}"

    def run(self, kind):
        """Returns the largest size that the process of the gateway has had, in MiB."""
        common = {"one-key": self.common_key, "anonymous": None}
        accounts = self.users if kind == "own-keys" else [("public", common[kind])] * self.shape.users
        asyncio.run(asyncio.wait_for(self.visit(accounts), 2 * WAIT_SECONDS))
        with open(f"/proc/{self.node['pid']}/status", encoding="ascii") as status:
            peak = next(int(line.split()[1]) >> 10 for line in status if line.startswith("VmHWM"))
        times = sorted(self.times)
        print(f"{kind}: no failure; {len(times)} times PUT and GET, median {times[len(times) // 2]:.2f} s, longest {times[-1]:.1f} s; "
              f"{self.guesses} rounds of guesses; peak {peak} MiB", flush=True)
        return peak


KINDS = ("own-keys", "one-key", "anonymous")
