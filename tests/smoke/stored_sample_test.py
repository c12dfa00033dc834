#!/usr/bin/env python3
"""This build reads the data directories and backups that earlier ones have written: those in tests/formats/samples/.

usage: stored_sample_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import hashlib
import json
import pathlib
import sys
import tarfile
import tempfile
import time
import traceback

from mounts import expect
from stored_sample import CHUNKED, TRASH_DAYS, Server

SAMPLES = pathlib.Path(__file__).resolve().parents[1] / "formats" / "samples"
ADVICE = """
This build cannot read {sample}.
If that version was released, users have such data: convert it (docs/design/format-levels.md), and keep the sample.
Otherwise, if the format has changed on purpose, raise the format of `identity` (docs/formats/node-state.md), and run:

    tests/smoke/stored_sample.py {programs} {sample}"""


def expect_content(server, path, content, *options):
    expect(server.run(*options, "fetch", path, "-") == content, f"the content of {path}")


def check_files_and_accounts(server, chosen):
    """What both the data directory and the backup have."""
    for name, content in (("small", b"after"), ("soft", b"after"), ("chunked", CHUNKED), ("linked", b"linked"), ("hard", b"linked")):
        expect_content(server, "/files/" + name, content)
    expect(len(server.json("where", "/files/chunked")["extents"]) == 3, "the file has its chunks")
    expect(server.json("stat", "/files/hard")["links"] == 2, "the hard link")
    expect(b"soft -> small" in server.run("ls", "-l", "/files"), "the symbolic link")
    expect(b"blue" in server.run("xattr", "list", "/files/chunked"), "the extended attribute")
    expect(server.json("quota", "list")["quotas"][0]["files_max"] == 100, "the quota")
    expect(server.s3.ask("GET", "/bucket/object").headers.get("x-amz-delete-marker") == "true", "the delete marker")
    for text, version in chosen["versions"].items():
        got = server.s3.ask("GET", "/bucket/object", {"versionId": version})
        expect((got.body, got.headers.get("x-amz-meta-text")) == (text.encode(), text), f"version {text}")
        expect(got.headers["etag"].strip('"') == hashlib.md5(got.body).hexdigest(), f"the ETag of version {text}")
    users = {user["name"]: (user["uid"], user["groups"]) for user in server.json("user", "list")["users"]}
    expect(users == {"ada": (1234, ["staff"]), "acme/bob": (2345, [])}, f"the users: {users}")


def check_data_directory(programs, folder, chosen):
    with Server(programs, folder) as server:
        check_files_and_accounts(server, chosen)
        expect_content(server, "/files/.snapshots/first/small", b"before")
        for user, path, content in (("ada", "/files/small", b"after"), ("acme/bob", "/tenants/acme/own", b"own")):
            (folder / "key").write_text(chosen["keys"][user])
            expect_content(server, path, content, "--key", str(folder / "key"))
        # The server purges the trash of an older sample.
        if time.time() < chosen["time"] + (TRASH_DAYS - 1) * 86400:
            server.run("trash", "restore", "/files/removed")
            expect_content(server, "/files/removed", b"removed")
        server.run("ledger", "export", str(folder / "ledger"))
        server.run("ledger", "verify", str(folder / "ledger"))
        server.run("doctor", "--deep")


def check_backup(programs, folder, chosen):
    (folder / "new").mkdir()
    with Server(programs, folder / "new") as server:
        server.run("backup", "verify", str(folder / "backup"))
        server.run("restore", str(folder / "backup"), "/")
        check_files_and_accounts(server, chosen)


def check_sample(programs, sample):
    with tempfile.TemporaryDirectory() as name, tarfile.open(sample) as packed:
        folder = pathlib.Path(name)
        packed.extractall(folder)
        chosen = json.loads((folder / "chosen.json").read_text())
        check_backup(programs, folder, chosen)
        check_data_directory(programs, folder, chosen)


def main(programs):
    samples = sorted(SAMPLES.glob("*.tar.xz"))
    expect(samples, f"{SAMPLES} has a sample")
    for sample in samples:
        try:
            check_sample(programs, sample)
        except Exception:
            traceback.print_exc()
            sys.exit(ADVICE.format(programs=programs, sample=sample))


if __name__ == "__main__":
    main(sys.argv[1])
