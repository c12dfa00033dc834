#!/usr/bin/env python3
"""The ledger: what it records through each interface, its witness, its proofs, and forgeries.

usage: ledger_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import base64
import os
import shutil
import sys
import tempfile

import transparency
from cluster import Cluster, CommandFailed, until
from mounts import expect, read, write
from people import Holder, can_mount


def fails(cluster, because, *words):
    try:
        cluster.run(*words)
    except CommandFailed as failure:
        expect(because in str(failure), f"another failure than '{because}': {failure}")
    else:
        raise AssertionError(f"vortex {' '.join(words)} succeeds")


class Witness:
    """Follows the ledger through the hook, and verifies each step."""

    def __init__(self, cluster):
        self.cluster, self.state, self.known = cluster, cluster.file("witness"), (0, b"")
        self.signer = cluster.json("ledger", "checkpoint")["signer"]

    def news(self):
        self.cluster.run("ledger", "checkpoint", "--state", self.state, "--hook", f"cat >{self.state}.request")
        head, _, note = read(self.state + ".request").partition(b"\n\n")
        old, *proof = head.split(b"\n")
        before, self.known = self.known, transparency.open_checkpoint(note, self.signer)
        expect(old == b"old %d" % before[0], "the request names the last checkpoint")
        expect(transparency.is_consistent(*before, list(map(base64.b64decode, proof)), *self.known), "the proof is valid")
        return self.cluster.json("ledger", "show", "--last", str(self.known[0] - before[0]), "--before", str(self.known[0]))["entries"]

    def sees(self, *expected, user=""):
        news = [entry for entry in self.news() if entry["key"]]
        found = sorted(f"{entry['action']} {entry['path']}".strip() for entry in news)
        expect(found == sorted(expected), f"the ledger has {found} instead of {expected}")
        expect(all(entry["user"] == user for entry in news), f"the entries name {user}: {news}")


def begin_acts_of_nodes(cluster):
    cluster.run("mkdir", "/timed")
    cluster.run("store", "-", "/timed/brief", stdin=b"x")
    cluster.run("policy", "set", "/timed", "trash=1s", "snapshots=10s:1", "audit=on")
    cluster.run("rm", "/timed/brief")


def acts_of_nodes(cluster):
    def acts():
        entries = cluster.json("ledger", "show", "--last", "1000")["entries"]
        return [f"{entry['action']} {entry['path']}".strip() for entry in entries if not entry["key"]]

    timed = {"snapshot create /timed", "snapshot delete /timed", "trash expire /timed/brief"}
    until("the ledger lacks what the nodes have done", lambda: timed <= set(acts()))
    expect([acts().count(each) for each in ("join", "token use", "trash expire /timed/brief")] == [2, 2, 1], f"each once: {acts()}")
    cluster.run("policy", "set", "/timed", "snapshots=none")


def administration(cluster, witness):
    cluster.run("mkdir", "-p", "/books/old", "/free/tree/deep")
    for name in ("locked", "gone"):
        cluster.run("store", "-", "/free/" + name, stdin=b"x")
    cluster.run("rm", "/free/gone")
    cluster.run("store", "-", "/books/shared", stdin=b"x")
    cluster.run("ln", "/books/shared", "/free/older-name")
    witness.sees()
    key, token = cluster.json("key", "create", "r:/"), cluster.json("token", "create")
    witness.sees("key create", "token create")
    node = cluster.address(3)
    for action, rest in (("key set", key["id"] + " --label new"), ("key revoke", key["id"]), ("token revoke", token["id"]),
                         ("group create", "staff rw:/"), ("user create", "ada --groups staff"), ("quota set /free", "--files 999"),
                         ("policy set /free", "compression=none"), ("snapshot create /free", "one"), ("snapshot delete /free", "one"),
                         ("retention set /free/locked", "--mode governance --for 1h"), ("trash empty /free", ""),
                         ("scrub start", ""), ("repair pause", ""), ("repair resume", ""), ("cluster set", "heartbeat=400ms"),
                         ("policy set /books", "audit=on")):
        cluster.run(*action.split(), *rest.split())
        witness.sees(action)
    shutil.copy(witness.state, cluster.file("early"))
    for words in (("maintenance", "start", node, "--force"), ("maintenance", "stop", node), ("drain", node, "--force"), ("undrain", node)):
        cluster.run(*words)
    cluster.run("secret", "replace")
    cluster.wait_healthy()
    fails(cluster, "hook has failed", "ledger", "checkpoint", "--state", witness.state, "--hook", "exit 1")
    witness.sees("maintenance start", "maintenance stop", "drain", "undrain", "secret replace")
    expect(cluster.json("policy", "get", "/books/old")["audit_inherited"], "existing subdirectories are audited")


def interfaces(witness, ada):
    ada.refused("ledger", "show")
    ada.refused("policy", "set", "/books", "audit=off")
    ada.refused("mv", "/books", "/elsewhere", because="audit=on")
    ada.run("mkdir", "/parent")
    ada.run("mv", "/parent", "/renamed")
    witness.sees("rename /renamed", user="ada")
    ada.run("store", "-", "/books/old/a\n\n\t%", stdin=b"odd")
    ada.s3.ask("PUT", "/books/s3", body=b"one")
    ada.s3.ask("PUT", "/books/s3", body=b"two")
    ada.dav("DELETE", "/books/s3")
    ada.run("trash", "restore", "/books/s3")
    ada.run("chmod", "600", "/books/s3")
    witness.sees("create /books/old/a\n\n\t%", *(f"{verb} /books/s3" for verb in ("create", "write", "remove", "restore", "attributes")), user="ada")
    ada.run("rm", "-r", "/books/old")
    witness.sees("remove /books/old/a\n\n\t%", "remove /books/old", user="ada")
    ada.run("ln", "/books/s3", "/free/other-name")
    ada.run("chmod", "644", "/free/other-name")
    ada.run("store", "--offset", "0", "-", "/free/other-name", stdin=b"three")
    witness.sees("link /free/other-name", "attributes /free/other-name", "write /free/other-name", user="ada")
    ada.run("store", "-", "/free/alone", stdin=b"old")
    for name in ("older-name", "alone"):
        ada.run("store", "--offset", "0", "-", "/free/" + name, stdin=b"new")
    witness.sees("write /free/older-name", user="ada")
    if not can_mount():
        return
    with ada.mount("/") as top:
        write(top + "/free/tree/deep/before", b"")
        os.rename(top + "/free/tree", top + "/books/tree")
        for number in range(300):
            write(f"{top}/books/tree/deep/{number}", b"%d" % number)
        with open(top + "/free/open", "wb", buffering=0) as file:
            os.fsync(file.fileno())
            ada.run("mv", "/free/open", "/books/open")
            file.write(b"after the move")
        with open(top + "/books/trashed", "wb", buffering=0) as file:
            os.fsync(file.fileno())
            ada.run("rm", "/books/trashed")
            file.write(b"t" * 1111)
            os.fsync(file.fileno())
        ada.run("trash", "restore", "/books/trashed")
        ada.run("mkdir", "/books/unnamed")
        with tempfile.TemporaryFile(dir=top + "/books/unnamed", buffering=0) as file:
            file.write(b"u" * 2222)
            os.fsync(file.fileno())
    news = witness.news()
    written = [entry["detail"] for entry in news if entry["action"] == "write moved" and entry["user"] == "ada"]
    expect("size=1111" in str(written) and "size=2222" in str(written), f"files without a name are followed: {written}")
    created = sorted(entry["path"] for entry in news if entry["action"] == "create" and "/tree/" in entry["path"])
    expect(created == sorted(f"/books/tree/deep/{number}" for number in range(300)), f"buffered entries are recorded once: {created}")
    expect(any(entry["action"].startswith("write") and "size=14" in entry["detail"] for entry in news), "an open file is followed")


def tenants(cluster):
    for name in ("acme", "rival"):
        cluster.run("tenant", "create", name)
        cluster.run("user", "create", name + "/boss", "--groups", name + "/admins")
    boss = Holder(cluster, "--user", "acme/boss")
    before = boss.json("ledger", "show")
    boss.run("mkdir", "/tenants/acme/probe")
    boss.run("mv", "/tenants/acme/probe", "/tenants/acme/moved")
    cluster.run("mv", "/books/shared", "/tenants/acme/linked")
    boss.run("store", "-", "/tenants/acme/linked", stdin=b"x")
    expect(boss.json("ledger", "show") == before, "a tenant cannot tell that others audit")
    boss.run("policy", "set", "/tenants/acme", "audit=on")
    cluster.run("store", "-", "/tenants/rival/plan", stdin=b"x")
    cluster.run("mv", "/tenants/rival/plan", "/tenants/acme/gift")
    shown = boss.json("ledger", "show")
    actions = [entry["action"] for entry in shown["entries"]]
    expect(actions[0] == "tenant create" and actions[-3:] == ["key create", "policy set", "rename"], f"a tenant has its events: {actions}")
    expect("rival" not in str(shown) and "/books" not in str(shown), f"and no others: {shown}")
    cluster.run("user", "create", "rival/clerk")
    expect(boss.json("ledger", "show") == shown, "not even their number")
    write(cluster.file("salted"), os.urandom(100_000))
    boss.run("store", cluster.file("salted"), "/tenants/acme/salted")
    boss.run("policy", "set", "/tenants/acme", "audit=off")
    boss.run("mv", "/tenants/acme/moved", "/tenants/acme/bucket")
    policy = b'{\r\n\t"Statement":\n  {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::bucket/*"}\n}'
    expect(boss.s3.ask("PUT", "/bucket", {"policy": ""}, body=policy).status == 204, "the policy is set")
    shown = boss.run("ledger", "show", "/tenants/acme/bucket")
    expect(b"rename" in shown, "a tenant that has audited gets the renames of its directories")
    expect(b'{ ""Statement"": {' in shown and b"\\x" not in shown, f"a policy is shown in one line: {shown}")
    boss.run("ledger", "export", cluster.file("acme"))
    prove = "ledger", "prove", cluster.file("acme"), "/tenants/acme/salted", cluster.file("salted")
    boss.run(*prove)
    fails(cluster, "no entry says", *prove, "--at", "2200-01-01")
    expect(transparency.is_intact(read(cluster.file("acme")), boss.json("ledger", "checkpoint")["signer"]), "its ledger is complete")


def store_evidence(cluster):
    for name, size, path in (("small", 100, "/books/report"), ("large", 9_000_000, "/books/report"), ("attested", 100_000, "/free/attested")):
        write(cluster.file(name), os.urandom(size))
        cluster.run("store", cluster.file(name), path)
    cluster.run("ledger", "attest", "/free/attested")
    expect([entry["action"] for entry in cluster.json("ledger", "show", "/books/report")["entries"]] == ["create", "write"], "one path")
    cluster.run("ledger", "export", cluster.file("export"))


def proofs(cluster, witness):
    export, proof = cluster.file("export"), cluster.file("proof")
    for name, path in (("small", "/books/report"), ("large", "/books/report"), ("attested", "/free/attested")):
        copy = cluster.file(name)
        write(proof, cluster.run("ledger", "prove", export, path, copy))
        head, _, note = read(proof).partition(b"\n\n")
        _, extra, index, *hashes = (line.split()[-1] for line in head.split(b"\n"))
        entry, checkpoint = base64.b64decode(extra), transparency.open_checkpoint(note, witness.signer)
        expect(transparency.is_included(entry, int(index), list(map(base64.b64decode, hashes)), *checkpoint), "the proof is valid")
        cluster.run("ledger", "verify", proof, "--signer", witness.signer, "--content", copy)
        cluster.run("ledger", "prove", export, path, copy, "--at", entry.split(b"\t")[0].decode())
        write(cluster.file("other"), read(copy)[:-1] + bytes([read(copy)[-1] ^ 1]))
        fails(cluster, "does not have the content", "ledger", "verify", proof, "--content", cluster.file("other"))
        write(proof, read(proof).replace(extra, base64.b64encode(b"1" + entry[1:])))
        fails(cluster, "does not lead", "ledger", "verify", proof)
    for time, because in (("2001-01-01", "no entry says"), ("2200-01-01", "no entry says"), ("noon", "invalid value")):
        fails(cluster, because, "ledger", "prove", export, "/books/report", cluster.file("small"), "--at", time)


def forgeries(cluster, witness):
    export, forged = cluster.file("export"), cluster.file("forged")
    cluster.run("ledger", "verify", export, "--checkpoint", cluster.file("early"), "--checkpoint", witness.state)
    expect(transparency.is_intact(read(export), witness.signer), "the export is intact")
    text, _, note = read(export).partition(b"\n\n")
    entries = text.split(b"\n")
    for at in (0, 17, len(entries) - 2):
        one, two = entries[at:at + 2]
        for instead in ([one], [two], [two, one], [one, one, two], [one, b"1" + two[1:]]):
            changed = entries[:at] + instead + entries[at + 2:]
            origin, _, _, signature = note.split(b"\n", 3)
            recomputed = b"\n".join((origin, b"%d" % len(changed), base64.b64encode(transparency.tree_hash(changed)), signature))
            for checkpoint, because in ((note, "covers"), (recomputed, "no valid signature")):
                write(forged, b"\n".join(changed) + b"\n\n" + checkpoint)
                fails(cluster, because, "ledger", "verify", forged)
                expect(not transparency.is_intact(read(forged), witness.signer), "the independent verifier notices it")
    fails(cluster, "another key", "ledger", "verify", cluster.file("acme"), "--signer", witness.signer)


def rewritten_history(programs):
    """The owner of the machine restores its disk, and so has another history signed with the real key."""
    with Cluster(programs, 1, flags=("--partitions", "1")) as cluster:
        state, disk = cluster.file("state"), cluster.json("dev", "status")["nodes"][0]["data"]
        signer = cluster.json("ledger", "checkpoint")["signer"]
        cluster.run("dev", "kill", "1")
        shutil.copytree(disk, cluster.file("before"))
        cluster.run("dev", "start", "1")
        cluster.run("group", "create", "embarrassing")
        cluster.run("ledger", "checkpoint", "--state", state)
        cluster.run("dev", "kill", "1")
        shutil.rmtree(disk)
        os.rename(cluster.file("before"), disk)
        cluster.run("dev", "start", "1")
        for name in ("shorter", "as-long", "longer"):
            fails(cluster, "does not continue", "ledger", "checkpoint", "--state", state)
            cluster.run("ledger", "export", cluster.file(name))
            cluster.run("ledger", "verify", cluster.file(name), "--signer", signer)
            fails(cluster, "does not continue", "ledger", "verify", cluster.file(name), "--checkpoint", state)
            cluster.run("group", "create", name)
        first = read(cluster.file("longer")).split(b"\n")[:1]
        expect(transparency.open_checkpoint(read(state), signer)[1] != transparency.tree_hash(first), "the independent verifier agrees")


def main(programs):
    with Cluster(programs, 3, flags=("--partitions", "8")) as cluster:
        cluster.wait_healthy()
        witness = Witness(cluster)
        administration(cluster, witness)
        ada = Holder(cluster, "--user", "ada")
        begin_acts_of_nodes(cluster)
        witness.sees("key create", "policy set /timed", "remove /timed/brief")
        interfaces(witness, ada)
        tenants(cluster)
        acts_of_nodes(cluster)
        store_evidence(cluster)
        cluster.check_deeply()
        cluster.run("dev", "down")
        proofs(cluster, witness)
        forgeries(cluster, witness)
    rewritten_history(programs)
    print("the ledger has all events, and reveals forgeries")


if __name__ == "__main__":
    main(sys.argv[1])
