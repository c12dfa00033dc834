"""Encryption with keys that only the client has, as docs/guides/client-encryption.md describes it."""

import contextlib
import os
import shutil
import subprocess

from commands import AWKWARD, LARGE, SMALL, Commands
from http_test import expect
from mounts import mounted
from real_clients import Rclone, contents
from sample_tree import expect_same


class CryptCommands(Commands):
    def make_tree(self):
        for name, content in {AWKWARD: SMALL, "confidential/large": LARGE, "confidential/empty": b""}.items():
            self.local("tree/" + name, content)
        return self.folder + "/tree"

    def expect_only_ciphertext(self):
        stored = b"".join(key.encode() + self.ask("GET", key).body for key in self.keys())
        expect(len(stored) > len(LARGE), "the files are in the bucket")
        for known in (b"confidential", AWKWARD.encode(), SMALL, LARGE[:32]):
            expect(known not in stored, f"the cluster does not see {known}")


class GocryptfsCommands(CryptCommands):
    program = "gocryptfs"

    def configure(self):
        self.command += ["-q", "-passfile", self.settings("password", "full moon")]

    @contextlib.contextmanager
    def opened(self, vault, option):
        plain = self.folder + "/plain"
        os.makedirs(plain, exist_ok=True)
        # Without pipes, which the process in the background would keep open.
        subprocess.run([*self.command, "-nosyslog", "-noprealloc", option, vault, plain], check=True)
        try:
            yield plain + "/tree"
        finally:
            subprocess.run(["fusermount3", "-uz", plain], check=True)

    def check_vault(self, cluster):
        tree = self.make_tree()
        before = contents(tree)
        with mounted(cluster, self.folder + "/first") as top:
            self.run("-init", "-scryptn", "10", f"{top}/{self.bucket}")
            with self.opened(f"{top}/{self.bucket}", "-sharedstorage") as plain:
                shutil.copytree(tree, plain)
                cluster.run("snapshot", "create", "/" + self.bucket, "then")
                for each in (tree, plain):
                    with open(each + "/confidential/large", "r+b") as file:
                        file.seek(5000)
                        file.write(SMALL)
                        file.truncate(len(LARGE) - 3)
                    os.rename(f"{each}/{AWKWARD}", f"{each}/confidential/{'long' * 60}")
        self.expect_only_ciphertext()
        with mounted(cluster, self.folder + "/second") as top:
            for vault, wanted in (("", contents(tree)), ("/.snapshots/then", before)):
                with self.opened(f"{top}/{self.bucket}{vault}", "-ro") as plain:
                    expect_same(contents(plain), wanted, f"the vault{vault} in another mount")
        cluster.run("snapshot", "delete", "/" + self.bucket, "then")


class RcloneCryptCommands(CryptCommands, Rclone):
    def check_vault(self, _):
        tree = self.make_tree()
        self.run("config", "create", "vault", "crypt", "remote=s3:" + self.bucket, "password=full moon")
        self.run("sync", tree, "vault:tree")
        self.run("cryptcheck", tree, "vault:tree")
        self.expect_only_ciphertext()
        self.run("move", "vault:tree", "vault:moved")
        expect(self.run("cat", "--offset", "70000", "--count", "9", "vault:moved/confidential/large") == LARGE[70000:70009], "a range")
        self.run("sync", "vault:moved", self.folder + "/fetched")
        expect_same(contents(self.folder + "/fetched"), contents(tree), "the fetched tree")
