"""What the checks of all clients share."""

import os
import random
import shutil
import subprocess
import urllib.request

from clients_test import change_tree, expect_fetched, make_tree
from cluster import WAIT_SECONDS
from http_test import expect, list_keys
from real_clients import Client, contents
from sample_tree import MIB, expect_same, write

AWKWARD = "a b+c%20ü 🌙"
# A client or a node that confuses the encodings of names finds one of these instead.
DECOYS = [AWKWARD.replace(" ", "+"), AWKWARD.replace("+", " "), AWKWARD.replace("%20", " ")]
SMALL = b"one\ntwo\n"
# The clients are configured to upload this in parts.
LARGE = random.Random(1).randbytes(11 * MIB + 17)


def download(url):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url.strip(), timeout=WAIT_SECONDS) as response:
        return response.read()


class Commands(Client):
    """Each method check_NAME(cluster) gets a new instance with an empty bucket."""

    probe = None  # arguments with which the right program succeeds, if its name is not enough

    @classmethod
    def is_installed(cls):
        if not shutil.which(cls.program):
            return False
        return not cls.probe or subprocess.run([cls.program, *cls.probe], capture_output=True, check=False).returncode == 0

    @classmethod
    def checks(cls):
        return [name.removeprefix("check_") for name in dir(cls) if name.startswith("check_")]

    def text(self, *words, **options):
        return self.run(*words, **options).decode()

    def expect_output(self, wanted, *words):
        output = self.text(*words)
        expect(wanted in output, f"{self.program} {' '.join(words)} prints {wanted}: {output}")

    def expect_failure(self, wanted, *words):
        ended = subprocess.run([*self.command, *words], env=self.environment, capture_output=True, timeout=WAIT_SECONDS, check=False)
        output = (ended.stdout + ended.stderr).decode()
        expect(wanted in output, f"{self.program} {' '.join(words)} fails with {wanted}: {output}")

    def local(self, name, content):
        write(f"{self.folder}/{name}", content)
        return f"{self.folder}/{name}"

    def ask(self, method, key, *arguments, **options):
        return self.s3.ask(method, f"/{self.bucket}/{key}", *arguments, **options)

    def keys(self):
        return list_keys(self.s3, self.bucket)[0]

    def expect_object(self, key, content):
        expect(self.ask("GET", key).body == content, f"the content of {key}; the bucket has {self.keys()}")

    def store_decoys(self):
        for key in DECOYS:
            self.ask("PUT", key, body=b"decoy")


class TreeCommands(Commands):
    """For a client with store(), copy(), fetch() and remove()."""

    def check_tree(self, cluster):
        tree = self.folder + "/tree"
        make_tree(tree, len(LARGE) // MIB)
        self.store(tree)
        change_tree(tree)
        self.store(tree)
        self.copy()
        expect_fetched(self, "copy", tree, "the copy of the changed tree")
        self.remove()
        expect(not self.stores_files or not self.keys(), f"everything is deleted: {self.keys()}")

    def expect_changes_fetched(self, cluster, fetch):
        """Objects are changed by other means than S3, and keep their sizes. `fetch(into)` synchronizes a local tree."""
        tree, files = self.folder + "/tree", {AWKWARD: SMALL, "medium": LARGE[:MIB], "large": LARGE}
        for name, content in files.items():
            write(f"{tree}/{name}", content)
            os.utime(f"{tree}/{name}", (1e9, 1e9))
        self.store(tree)
        for name, content in files.items():
            cluster.run("store", self.local("changed/" + name, content[::-1]), f"/{self.bucket}/tree/{name}")
        fetch(tree)
        expect_same(contents(tree), contents(self.folder + "/changed"), "the changed files are fetched")
