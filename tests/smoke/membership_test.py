#!/usr/bin/env python3
"""Joining and leaving with real processes: used, expired and revoked tokens, the loss of the cluster's creator, a change of
the topology, an evicted node that returns, a node with an empty disk, changes of one and of all addresses, two clusters that
must not mix, and the refusal to evict a node whose vote is needed.

usage: membership_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from ports import reserve_ports

WITHIN = 300.0
PARTITIONS = 16
WAIT_SECONDS = 15
TRY_AGAIN = (5, 8)  # unreachable, too few nodes; busy, timed out
PRECONDITION = 4
REFUSED = 6


class Failure(Exception):
    pass


class Node:
    """One vortex-node with its data directory and port."""

    def __init__(self, programs, base, name, port):
        self.program = os.path.join(programs, "vortex-node")
        self.name, self.port = name, port
        self.data = os.path.join(base, name)
        self.log = os.path.join(base, name + ".log")
        self.process = None
        self.id = None

    def address(self):
        return f"127.0.0.1:{self.port}"

    def spawn(self, *flags):
        words = [self.program, "--data", self.data, "--listen", self.address(), "--machine", self.name, *flags]
        with open(self.log, "a", encoding="utf-8") as log:
            self.process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=log, text=True)

    def start(self, *flags):
        self.spawn(*flags)
        line = self.process.stdout.readline()
        if not line.startswith("ready id="):
            raise Failure(f"{self.name} did not start: {self.last_words()}")
        self.id = line.split("id=", 1)[1].split()[0]

    def ends(self, within=WITHIN):
        """Waits for the node to exit and returns its exit status."""
        try:
            return self.process.wait(within)
        except subprocess.TimeoutExpired as late:
            raise Failure(f"{self.name} did not exit") from late

    def end(self, how=signal.SIGKILL):
        if self.process and self.process.poll() is None:
            self.process.send_signal(how)
            self.process.wait(WITHIN)

    def last_words(self, lines=12):
        with open(self.log, encoding="utf-8", errors="replace") as log:
            return "\n".join(log.read().splitlines()[-lines:])


class Test:
    def __init__(self, programs, base):
        self.programs, self.base = programs, base
        self.nodes = []
        self.key = None
        self.base_port = reserve_ports()

    def node(self, name):
        node = Node(self.programs, self.base, name, self.base_port + len(self.nodes))
        self.nodes.append(node)
        return node

    def run_vortex(self, at, *words):
        command = [os.path.join(self.programs, "vortex"), "--connect", at.address(), "--key", self.key, "--json", "--timeout",
                   str(WAIT_SECONDS), *words]
        environment = {k: v for k, v in os.environ.items() if not k.startswith("VORTEX_")}
        return subprocess.run(command, capture_output=True, text=True, env=environment, check=False)

    def vortex(self, at, *words, check=True):
        begun = time.monotonic()
        done = self.run_vortex(at, *words)
        # Repeats commands that fail with "try again".
        while check and done.returncode in TRY_AGAIN and time.monotonic() - begun < WITHIN:
            done = self.run_vortex(at, *words)
        if check and done.returncode != 0:
            raise Failure(f"vortex {' '.join(words)}: {done.returncode}: {done.stdout.strip()} {done.stderr.strip()}")
        return json.loads(done.stdout) if done.returncode == 0 and done.stdout else None

    def seen_by(self, at):
        """The members that this node knows; none if it does not answer."""
        told = self.vortex(at, "nodes", check=False)
        return {node["id"]: node for node in told["nodes"]} if told else {}

    def forgotten(self, id, members):
        """Whether none of these nodes knows this one any more."""
        return all(seen and id not in seen for seen in map(self.seen_by, members))

    def wait(self, condition, what):
        begun = time.monotonic()
        while not condition():
            if time.monotonic() - begun > WITHIN:
                raise Failure(f"not within {WITHIN:.0f} s: {what}")
            time.sleep(0.3)

    def wait_for_members(self, alive, asked=None):
        """Waits until each of these nodes sees exactly these nodes alive."""
        ids = {node.id for node in alive}

        def agreed():
            for at in asked or alive:
                if {one for one, node in self.seen_by(at).items() if node["health"] == "alive"} != ids:
                    return False
            return True

        self.wait(agreed, f"{', '.join(node.name for node in alive)} see each other and no other node")

    def wait_complete(self, at, voters):
        """Waits until every partition has this many voters, so that any node can be lost."""

        incomplete = []

        def complete():
            told = (self.vortex(at, "partitions", check=False) or {}).get("partitions", [])
            incomplete[:] = [p for p in told if sum(m["voter"] for m in p["members"]) < voters]
            return len(told) == PARTITIONS and not incomplete

        try:
            self.wait(complete, f"every partition has {voters} voters")
        except Failure:
            print("not complete:", incomplete)
            raise

    def run(self):
        a, b, c, d = (self.node(name) for name in "abcd")
        a.start("--create", "--partitions", str(PARTITIONS))
        self.key = os.path.join(a.data, "root.key")
        for node in (b, c, d):
            node.start("--join", os.path.join(a.data, "join.token"))
        self.wait_for_members([a, b, c, d])
        self.wait_complete(b, 3)
        print("four nodes are a cluster")
        self.tokens_end(b)
        e = self.creator_dies(a, b, c, d)
        self.evicted_returns(a, b, [b, c, d, e])
        self.disk_is_lost(c, b, [b, c, d, e])
        self.one_moves(d, [b, c, d, e])
        self.all_move([b, c, d, e])
        self.clusters_do_not_mix([b, c, d, e])
        self.needed_stays()

    def tokens_end(self, at):
        """Nodes with used, expired or revoked tokens are told the reason and exit."""
        short = self.vortex(at, "token", "create", "--expires", "1s")
        made = time.monotonic()
        revoked = self.vortex(at, "token", "create", "--uses", "5")
        self.vortex(at, "token", "revoke", revoked["id"])
        once = self.vortex(at, "token", "create")
        guest = self.node("guest")
        guest.start("--join", once["token"])
        with open(f"/proc/{guest.process.pid}/cmdline", encoding="utf-8") as words:
            if once["token"] in words.read():
                raise Failure("the list of processes shows the join token")
        left = [it["uses_left"] for it in self.vortex(at, "token", "list")["tokens"] if it["id"] == once["id"]]
        if left not in ([0], []):
            raise Failure(f"a token for one has {left} uses left after one")
        time.sleep(max(0.0, made + 1.5 - time.monotonic()))
        for why, token in (("run out", short), ("revoked", revoked), ("used up", once)):
            late = self.node("late-" + why.split()[0])
            late.spawn("--join", token["token"])
            status = late.ends()
            if status != REFUSED:
                raise Failure(f"with a token that is {why} a node ended with {status}: {late.last_words()}")
        # The node must hand over its votes, or the next death could take the majority of a group.
        self.vortex(at, "drain", guest.id)
        self.wait(lambda: self.votes(at, guest) == 0, "a drained node hands over its votes")
        self.wait_complete(at, 3)
        guest.end(signal.SIGTERM)
        self.vortex(at, "evict", guest.id)
        print("tokens expire, are used up and can be revoked")

    def creator_dies(self, a, b, c, d):
        a.end()
        token = self.vortex(b, "token", "create")["token"]
        e = self.node("e")
        e.start("--join", token)
        self.wait_for_members([b, c, d, e])
        self.vortex(d, "topology", "ring", "--heartbeat", "200ms")
        self.wait(lambda: all(self.vortex(n, "cluster", "get")["heartbeat_ms"] == 200 for n in (b, c, d, e)), "the settings reach all")
        self.vortex(e, "drain", c.id)
        self.wait(lambda: self.seen_by(b).get(c.id, {}).get("state") == "draining", "c is drained")
        print("without the creator a node joined, another one is drained, and the settings were changed")
        return e

    def evicted_returns(self, a, b, members):
        self.vortex(b, "evict", a.id)
        self.wait(lambda: self.forgotten(a.id, members), "the creator is evicted")
        a.spawn()
        status = a.ends()
        if status == 0 or "evicted" not in a.last_words():
            raise Failure(f"an evicted node ended with {status}: {a.last_words()}")
        a.spawn()
        status = a.ends()
        if status != 6 or "evicted" not in a.last_words():
            raise Failure(f"an evicted node ended its next start with {status}: {a.last_words()}")
        self.wait_for_members(members)
        print("an evicted node cannot return with its old identity")

    def disk_is_lost(self, node, other, members):
        before = node.id
        # It is drained: its votes and the creator's must be handed over before its disk is lost, or groups lose two of three.
        self.wait(lambda: self.votes(other, node) == 0, "a drained node hands over its votes")
        self.wait_complete(other, 3)
        node.end()
        shutil.rmtree(node.data)
        node.start("--join", self.vortex(other, "token", "create")["token"])
        if node.id == before:
            raise Failure("the node has the same identity after losing its disk")
        self.wait_for_members(members)
        self.wait(lambda: self.forgotten(before, members), "the old identity has been removed")
        self.vortex(other, "evict", before)
        print("a node with an empty disk joined as a new one and replaced its old identity, which was evicted")

    def one_moves(self, node, members):
        node.end(signal.SIGTERM)
        node.port += 50
        node.start()
        self.wait_for_members(members)
        self.wait(lambda: all(self.seen_by(one).get(node.id, {}).get("address") == node.address() for one in members),
                  "the new address is known everywhere")
        print("a node returned at another address")

    def all_move(self, members):
        self.wait_complete(members[0], 3)
        for node in members:
            node.end(signal.SIGTERM)
            node.port += 100
        # The first node gets no address: the others contact it.
        members[0].start()
        for node in members[1:]:
            node.start("--contact", members[0].address())
        self.wait_for_members(members)
        addresses = {node.id: node.address() for node in members}
        self.wait(lambda: {one: node["address"] for one, node in self.seen_by(members[0]).items()} == addresses,
                  "only the new addresses are in use")
        print("every address changed at once, and all found each other through one")

    def clusters_do_not_mix(self, members):
        other = self.node("other")
        other.start("--create", "--partitions", str(PARTITIONS))
        mine, self.key = self.key, os.path.join(other.data, "root.key")
        self.wait(lambda: list(self.seen_by(other)) == [other.id], "a new cluster has no other members")
        # One member contacts the other cluster, and a new node uses a token of this cluster with the other's address.
        members[3].end(signal.SIGTERM)
        members[3].start("--contact", other.address())
        stray = self.node("stray")
        stray.spawn("--join", os.path.join(other.data, "join.token"), "--contact", members[0].address())
        theirs = {}

        def joined():
            theirs.update(self.seen_by(other))
            return len(theirs) >= 2

        self.wait(joined, "the new node joins the cluster of its token")
        self.key = mine
        if len(theirs) != 2 or any(node.id in theirs for node in members):
            raise Failure(f"two clusters have mixed: {sorted(theirs)}")
        self.wait_for_members(members)
        stray.end()
        other.end()
        print("two clusters do not mix")

    def needed_stays(self):
        """In a cluster of two each partition has one voter. It can be evicted after it has handed over its votes."""
        first, second = self.node("first"), self.node("second")
        first.start("--create", "--partitions", str(PARTITIONS))
        self.key = os.path.join(first.data, "root.key")
        second.start("--join", os.path.join(first.data, "join.token"))
        self.wait_for_members([first, second])
        self.wait(lambda: self.votes(second, first), "the partitions are counted")
        done = self.run_vortex(second, "evict", first.id)
        while done.returncode in TRY_AGAIN:
            done = self.run_vortex(second, "evict", first.id)
        if done.returncode != PRECONDITION or "copies are required" not in done.stdout + done.stderr:
            raise Failure(f"evicting one of two: {done.returncode}: {done.stdout} {done.stderr}")
        self.vortex(first, "drain", "--force", first.id)
        self.wait(lambda: self.votes(second, first) == 0 and self.votes(second, second) == PARTITIONS, "the votes are handed over")
        self.vortex(second, "evict", first.id)
        first.ends()
        self.wait_for_members([second])
        self.vortex(second, "token", "create")
        print("a node whose votes are needed can only be evicted after it has handed them over")

    def votes(self, at, of):
        """The number of partitions in which the node has a vote; None while the leader of one of them does not answer."""
        told = (self.vortex(at, "partitions", check=False) or {}).get("partitions", [])
        if len(told) < PARTITIONS:
            return None
        members = [m for p in told for m in p["members"]]
        return sum(m["voter"] for m in members if of.id.startswith(m.get("id", m.get("node", "?"))))


def main(programs):
    memory = "/dev/shm"
    base = tempfile.mkdtemp(prefix="vortex-", dir=memory if os.access(memory, os.W_OK) else None)
    test = Test(programs, base)
    try:
        test.run()
    except (Failure, subprocess.TimeoutExpired) as failure:
        for node in test.nodes:
            if os.path.exists(node.log):
                print(f"--- {node.name}\n{node.last_words(25)}")
        print(f"FAILED: {failure}")
        return 1
    finally:
        for node in test.nodes:
            node.end()
        shutil.rmtree(base, ignore_errors=True)
    return 0


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit(main(os.path.abspath(sys.argv[1])))
