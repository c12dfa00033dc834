"""A driver is a small program that executes commands through one SDK.

It connects to VORTEX_ADDRESSES with VORTEX_ACCESS_KEY, through TLS if VORTEX_TLS names a certificate, and reads one
command per line. Paths, names and data are hexadecimal. It answers `ok` with the results, or `error` with the name of
the code.

    store PATH LOCAL any|absent|VERSION -> VERSION     stat PATH -> file|directory SIZE VERSION
    fetch PATH LOCAL                                   list PATH -> NAME...
    read PATH OFFSET LENGTH -> DATA                    rename PATH TO replace|no_replace|exchange
    append PATH DATA                                   copy PATH TO
    write PATH OFFSET DATA                             snapshot PATH NAME
    resize PATH SIZE                                   mkdir|remove|rmdir|rmtree|trylock PATH
    unlock
"""

import os
import pathlib
import random
import re
import select
import subprocess

from cluster import WAIT_SECONDS

MIB = 1 << 20


def environment_for(sdk, cluster, addresses=None, key=None):
    addresses = addresses or [node[sdk.port] for node in cluster.json("dev", "status")["nodes"]]
    key = key or cluster.json("key", "create", "rwa:/")["key"]
    return dict(os.environ, **sdk.environment, VORTEX_ADDRESSES=",".join(addresses), VORTEX_ACCESS_KEY=key)


def write_random(path, size):
    """No two chunks are equal, and none can be compressed."""
    block = os.urandom(min(size, MIB))
    with open(path, "wb") as file:
        for at in range(0, size, MIB):
            file.write((random.randbytes(16) + block)[:min(MIB, size - at)])
    return path


def process_figure(pid, file, name):
    return int(re.search(name + r":\s*(\d+)", pathlib.Path(f"/proc/{pid}/{file}").read_text())[1])


class Driver:
    def __init__(self, sdk, cluster, addresses=None, key=None):
        self.process = subprocess.Popen(sdk.driver, env=environment_for(sdk, cluster, addresses, key), text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def close(self):
        self.process.kill()
        self.process.communicate()

    def send(self, command, *arguments):
        words = [each.encode().hex() if isinstance(each, str) and at < 2 or command == "write" and at == 2 else each
                 for at, each in enumerate(arguments)]
        print(command, *words, file=self.process.stdin, flush=True)

    def has_answered(self, timeout=0):
        return bool(select.select([self.process.stdout], [], [], timeout)[0])

    def receive(self, expected="ok"):
        """The results. With `expected` None, also the first word."""
        assert self.has_answered(WAIT_SECONDS), "the driver does not answer"
        words = self.process.stdout.readline().split()
        assert expected is None or words[:1] == [expected], words
        return words[1:] if expected else words

    def __call__(self, *command, expected="ok"):
        self.send(*command)
        return self.receive(expected)

    def refuses(self, code, *command):
        answer = self(*command, expected="error")
        assert answer == [code], (command, answer)

    def read(self, path, offset=0, length=MIB):
        return bytes.fromhex("".join(self("read", path, offset, length)))

    def list(self, path):
        return [bytes.fromhex(word).decode() for word in self("list", path)]
