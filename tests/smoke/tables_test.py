#!/usr/bin/env python3
"""Three nodes with more files than their memory for metadata holds: one misses changes and receives only those, all are
killed, and the tables of one are damaged. A reader that was written from the format description finds every file.

usage: tables_test.py PROGRAMS   (the folder with vortex and vortex-node)
"""

import glob
import os
import sys

from cluster import Cluster, CommandFailed, until

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "formats"))
import table_reader  # noqa: E402

FILES, MISSED, MISSED_SIZE = 200_000, 4000, 16_384
MIB = 1 << 20
ENTRY, CONTENT = 0x20, 0xa0


def expect(what, wanted):
    if not what:
        raise AssertionError(wanted)


def metric(cluster, node, name):
    lines = cluster.run("metrics", node=node).decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.split("{")[0].split()[0] == name)


def all_there(cluster, files):
    cluster.run("bench", "stat-filled", "--filled", str(files), "--count", "3000", "--clients", "16")


def directory_of(cluster, node):
    return cluster.json("dev", "status")["nodes"][node - 1]["data"]


def late_node(cluster):
    """It misses more than a leader keeps in its log."""
    cluster.run("bench", "fill", "--path", "/old", "--count", "10000", "--size", str(MISSED_SIZE))
    cluster.wait_replicas_equal()
    cluster.run("dev", "kill", "3")
    before = sum(metric(cluster, node, "vortex_raft_snapshot_sent_bytes_total") for node in (1, 2))
    cluster.run("bench", "fill", "--path", "/old", "--filled", "10000", "--count", str(MISSED), "--size", str(MISSED_SIZE))
    cluster.run("rm", "-r", "/bench-fill/0/199")
    cluster.run("dev", "start", "3")
    cluster.wait_healthy()
    cluster.wait_replicas_equal()
    sent = sum(metric(cluster, node, "vortex_raft_snapshot_sent_bytes_total") for node in (1, 2)) - before
    expect(0 < sent < 1.2 * MISSED * MISSED_SIZE, f"{sent} bytes of snapshots for {MISSED * MISSED_SIZE} that were missed")


def damaged_tables(cluster, node):
    cluster.run("dev", "stop", str(node))
    tables = glob.glob(directory_of(cluster, node) + "/meta/ck/*/table-*")
    for path in tables:
        with open(path, "r+b") as file:
            file.write(bytes(os.path.getsize(path)))
    cluster.run("dev", "start", str(node))

    def is_replaced():
        cluster.run("scrub", "start")
        all_there(cluster, FILES - 1000)
        cluster.run("store", __file__, "/bench-fill/0/0/" + os.urandom(4).hex() + ".new")
        return not any(os.path.exists(path) for path in tables)

    until("a damaged replica is neither repaired nor replaced", is_replaced)
    expect(metric(cluster, node, "vortex_metadata_damage_total") > 0, "the metrics show the damage")
    cluster.wait_healthy()


def checkpoint_of(replica):
    return max(glob.glob(replica + "/state-*[0-9]"), key=os.path.getmtime)


def refuses_changes_in_damaged_block(cluster, replica, filled):
    """Even if the change is the first to need the block: in the log, it would hold up all later ones."""
    cluster.run("dev", "stop", "1")
    # Only their removal needs the locations of these contents, and no command that the start replays.
    table, offset = next((path, offset) for path, offset, records in table_reader.data_blocks(checkpoint_of(replica))
                         if len(records) > 20 and len({key[:34] for key, *_ in records}) == 1 and records[0][0][33] == CONTENT
                         and bytes(records[0][0][1:33]) in filled)
    with open(table, "r+b") as file:
        file.seek(offset + 100)
        file.write(b"damage")
    cluster.run("dev", "start", "1")
    for directory in cluster.run("ls", "/bench-fill/0").decode().split():
        os.makedirs(cluster.file("0/" + directory))
        for name in cluster.run("ls", "/bench-fill/0/" + directory).decode().split():
            open(cluster.file(f"0/{directory}/{name}"), "w").close()
    # The replaced contents are removed when no mount can have them open any more.
    cluster.run("store", "-r", cluster.file("0"), "/bench-fill")
    until("what needs the block is not refused as damaged",
          lambda: any("trash" in job["name"] and "damaged" in str(job["last_error"]) for job in cluster.json("jobs")["jobs"]))
    cluster.run("store", __file__, "/even-later")


def small_cluster(programs):
    """The reader is slow. Without other replicas, damage is an error for the files that it concerns."""
    with Cluster(programs, 1, transport="plain", flags=("--partitions", "1", "--metadata-memory", "16MiB")) as cluster:
        cluster.run("bench", "fill", "--count", "4000")
        cluster.run("bench", "fill", "--filled", "4000", "--count", "2000", "--size", "2000")
        cluster.run("rm", "-r", "/bench-fill/0/1")
        cluster.run("trash", "empty", "/bench-fill")
        replica = glob.glob(directory_of(cluster, 1) + "/meta/ck/*")[0]
        records = {}

        def has_checkpoint():
            try:
                records.clear()
                records.update(table_reader.present_records(checkpoint_of(replica)))
            except (FileNotFoundError, ValueError):
                return False
            return sum(name[0] == ENTRY and name.endswith(b".dat") for _, name in records) == 5000

        until("the checkpoint of a quiet node lacks changes", has_checkpoint)
        expect(sum(name[0] == CONTENT and len(value) > 2000 for (_, name), value in records.items()) == 2000, "contents")
        cluster.run("dev", "stop", "1")
        with open(max(glob.glob(replica + "/values-*"), key=os.path.getsize), "r+b") as file:
            file.write(b"damage")
        cluster.run("dev", "start", "1")
        cluster.wait_healthy()
        try:
            cluster.run("fetch", "-r", "/bench-fill/0", cluster.file("fetched"))
            expect(False, "a damaged file was fetched")
        except CommandFailed as failed:
            expect(failed.status == 7, f"it is reported as damaged: {failed}")
        report = cluster.start("doctor").communicate()[0].decode()
        expect("cannot read a part of 1 metadata replica" in report, report)
        expect(cluster.json("scrub", "status")["nodes"][0]["damaged"] == 1, "scrub status shows it")
        cluster.run("store", __file__, "/later")
        refuses_changes_in_damaged_block(cluster, replica, {key for key, name in records if name[0] == ENTRY})


def small_files_fill_the_capacity(programs):
    def refusal(*words):
        try:
            cluster.run(*words)
        except CommandFailed as failed:
            return failed.status
        return None

    with Cluster(programs, 1, transport="plain", flags=("--partitions", "4", "--capacity", "16MiB")) as cluster:
        cluster.run("bench", "fill", "--count", "10")
        expect(refusal("bench", "fill", "--count", "10") == 2, "the same files are not filled in again")
        expect(refusal("bench", "fill", "--filled", "10", "--count", "4000", "--size", "16KiB") == 10, "there is no space")
        status = cluster.json("status")
        expect(status["bytes_left"] == 0 and status["bytes_metadata"] < 32 << 20, status)
        with open(cluster.file("large"), "wb") as file:
            file.write(os.urandom(1 << 20))
        expect(refusal("store", cluster.file("large"), "/large") == 10, "nor is there for chunks")
        cluster.run("rm", "-r", "/bench-fill")
        cluster.run("trash", "empty", "/")
        until("the space does not return", lambda: refusal("store", cluster.file("large"), "/large") is None)


def main(programs):
    with Cluster(programs, 3, transport="plain", flags=("--partitions", "4", "--metadata-memory", "16MiB")) as cluster:
        cluster.wait_healthy()
        cluster.run("bench", "fill", "--count", str(FILES))
        all_there(cluster, FILES)
        expect(metric(cluster, 1, "vortex_metadata_memory_bytes") < 22 * MIB, "the memory stays near its budget")
        expect(cluster.json("df")["bytes_metadata"] > 3 * 50 * FILES, "df shows the space of the metadata")
        late_node(cluster)
        for node in "123":
            cluster.run("dev", "kill", node)
        for node in "132":
            cluster.run("dev", "start", node)
        cluster.wait_healthy()
        damaged_tables(cluster, 2)
        damaged_tables(cluster, 3)
    small_cluster(programs)
    small_files_fill_the_capacity(programs)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(os.path.abspath(sys.argv[1]))
