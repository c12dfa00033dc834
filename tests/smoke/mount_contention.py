"""A file that several clients change at once. A part of mount_options_test.py."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster import until
from mounts import expect
from s3_client import S3


def beside_syncs(cluster, one):
    """Changes from elsewhere get through while a program syncs the file without a pause, and so do its syncs."""
    made = cluster.json("key", "create", "rw:/busy", "rw:/quiet")
    s3 = S3(cluster.json("dev", "status", "--data", cluster.data)["nodes"][1]["http"], made["id"], made["s3_secret_access_key"])
    for directory in "/busy", "/quiet":
        cluster.run("mkdir", directory)
    cluster.run("store", "-", "/busy/table", stdin=os.urandom(1 << 20))
    tags = b"<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"
    syncs, ended = [], threading.Event()

    def sync_until_ended(table):
        while not ended.is_set():
            os.pwrite(table, b"%4096d" % len(syncs), 0)
            syncs.append(os.fsync(table))

    def await_syncs():
        enough = len(syncs) + 20
        until("the syncs do not go on", lambda: writer.done() or len(syncs) >= enough)

    with open(one + "/busy/table", "r+b", buffering=0) as table, ThreadPoolExecutor(1) as threads:
        writer = threads.submit(sync_until_ended, table.fileno())
        try:
            for _ in range(3):
                await_syncs()
                expect(s3.ask("PUT", "/busy/table", {"tagging": ""}, body=tags).status == 200, "the object gets tags")
                for names in ("/busy/table", "/quiet/table"), ("/quiet/table", "/busy/table"):
                    await_syncs()
                    cluster.run("mv", *names)
        finally:
            ended.set()
        writer.result()
    expect(cluster.run("cat", "/busy/table")[:4096] == b"%4096d" % (len(syncs) - 1), "the last page that was synced")
