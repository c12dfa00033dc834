#!/usr/bin/env python3
"""Writes the data directory and the backup of a small server to an archive, for stored_sample_test.py.

usage: stored_sample.py PROGRAMS ARCHIVE   (the folder with vortex and vortex-node; a file NAME.tar.xz)

The keys in the archive belong to this server only.
"""

import json
import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile
import time

from cluster import WAIT_SECONDS, CommandFailed, until
from mounts import expect
from ports import HTTP_OFFSET, reserve_ports
from s3_client import S3
from s3_test import set_versioning

ROOT_LOGIN = "sample", "sample secret"
TRASH_DAYS = 365  # the maximum
# Three different chunks that compress well.
CHUNKED = b"".join(bytes(range(first, 256)) * 250 for first in range(3))


class Server:
    """A context manager that runs a single node on FOLDER/data."""

    def __init__(self, programs, folder, *flags):
        port = reserve_ports()
        self.programs, self.flags, self.log, self.process = programs, flags, folder / "log", None
        self.http = f"127.0.0.1:{port + HTTP_OFFSET}"
        self.s3 = S3(self.http, *ROOT_LOGIN)
        self.variables = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.variables.update(VORTEX_NODE_DATA=f"{folder}/data,name=disk", VORTEX_NODE_LISTEN=f"127.0.0.1:{port}",
                              VORTEX_NODE_HTTP=self.http, VORTEX_NODE_MACHINE="sample", VORTEX_NODE_NODES_PER_DISK="1",
                              VORTEX_NODE_PARTITIONS="2", VORTEX_ROOT_ACCESS_KEY=ROOT_LOGIN[0],
                              VORTEX_ROOT_SECRET_KEY=ROOT_LOGIN[1])

    def __enter__(self):
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([f"{self.programs}/vortex-node", "--standalone", *self.flags], stdout=log,
                                            stderr=log, env=self.variables)
        try:
            until("the server does not start", lambda: b"Access key" in self.log.read_bytes() or self.process.poll() is not None)
            expect(self.process.poll() is None, "the server starts")
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind, value, trace):
        self.process.terminate()
        self.process.wait(WAIT_SECONDS)
        if kind is not None:
            print(self.log.read_text(errors="replace"))

    def run(self, *words, stdin=b""):
        done = subprocess.run([f"{self.programs}/vortex", "--timeout", str(WAIT_SECONDS), *words], env=self.variables,
                              input=stdin, capture_output=True, check=False)
        if done.returncode != 0:
            raise CommandFailed(words, done.returncode, (done.stdout + done.stderr).decode(errors="replace"))
        return done.stdout

    def json(self, *words):
        return json.loads(self.run("--json", *words))


def fill(server, folder):
    """Returns what differs from one sample to the next."""
    for line in ("mkdir /files", "mkdir /bucket", f"policy set /files chunk=64KiB trash={TRASH_DAYS}d", "quota set /files --files 100",
                 "group create staff r:/files", "user create ada --uid 1234 --groups staff", "tenant create acme",
                 "user create acme/bob --uid 2345 r:/tenants/acme"):
        server.run(*line.split())
    for path, content in (("/files/small", b"before"), ("/files/chunked", CHUNKED), ("/files/linked", b"linked"),
                          ("/files/removed", b"removed"), ("/tenants/acme/own", b"own")):
        server.run("store", "-", path, stdin=content)
    for line in ("ln /files/linked /files/hard", "ln -s small /files/soft", "xattr set /files/chunked user.colour blue",
                 "rm /files/removed", "snapshot create /files first"):
        server.run(*line.split())
    # The sample must have metadata both in tables and in the log. A short log is not worth a checkpoint.
    for letter in "abcdefghij":
        server.run("xattr", "set", "/files", "user.filler", letter * 30_000)
    server.run("xattr", "remove", "/files", "user.filler")
    until("the quiet server writes no checkpoint", lambda: any(folder.glob("data/meta/ck/*/state-*[0-9]")))
    server.run("store", "-", "/files/small", stdin=b"after")
    set_versioning(server.s3, "bucket", "Enabled")
    versions = {text: server.s3.ask("PUT", "/bucket/object", headers={"x-amz-meta-text": text}, body=text.encode())
                .headers["x-amz-version-id"] for text in ("one", "two")}
    expect(server.s3.ask("DELETE", "/bucket/object").status == 204, "the object gets a delete marker")
    return {"time": time.time(), "versions": versions,
            "keys": {user: server.json("key", "create", "--user", user)["key"] for user in ("ada", "acme/bob")}}


def without_owner(member):
    member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
    return member


def main(programs, archive):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        with Server(programs, folder) as server:
            (folder / "chosen.json").write_text(json.dumps(fill(server, folder)))
            server.run("backup", "create", "/", str(folder / "backup"))
        with tarfile.open(archive, "w:xz") as packed:
            for part in ("data", "backup", "chosen.json"):
                packed.add(folder / part, part, filter=without_owner)


if __name__ == "__main__":
    main(*sys.argv[1:])
