#!/usr/bin/env python3
"""A node dies between a change and its response, and the client repeats the request at another one, as Hadoop does.

usage: webhdfs_retry_test.py PROGRAMS LIBRARY   (the folder with vortex and vortex-node; libend_at_point.so)
"""

import contextlib
import os
import pathlib
import sys

from cluster import Cluster, until
from http_test import expect, expect_status
from s3_client import S3
from webhdfs_test import ENABLED, Hdfs, RemoteException, token_for


class PatientHdfs(Hdfs):
    def __call__(self, *words, **query):
        results = []

        def is_answered():
            try:
                results.append(Hdfs.__call__(self, *words, **query))
            except RemoteException as error:
                if error.args[0]["exception"] not in ("StandbyException", "RetriableException"):
                    raise
            return results

        until(f"{words} is not answered", is_answered)
        return results[0]


def with_trap(cluster, library):
    cluster.up += ["--partitions", "4", "--log-level", "debug"]
    cluster.environment.update(LD_PRELOAD=library, END_AT_POINT=cluster.file("trap"))
    return cluster


def main(programs, library):
    with with_trap(Cluster(programs, 3), library) as cluster:
        cluster.wait_healthy()
        cluster.run("mkdir", "/lake", "/kept")
        key, trap = cluster.json("key", "create", "rwa:/"), pathlib.Path(cluster.file("trap"))
        addresses = [node["http"] for node in cluster.json("dev", "status")["nodes"]]
        s3 = S3(addresses[0], key["s3_access_key_id"], key["s3_secret_access_key"])
        expect_status(s3.ask("PUT", "/kept", {"versioning": ""}, body=ENABLED), 200, "versioning")
        token = token_for(addresses[0], key["key"])
        fs, _, victim = (PatientHdfs(address, delegation=token) for address in addresses)
        for path in ("/lake/task/a", "/lake/task/b", "/kept/table/deep/old", "/kept/task/deep/a", "/kept/task/deep/b"):
            fs("CREATE", path, path[-1].encode(), overwrite="true")
        fs("DELETE", "/kept/table", recursive="true")

        def repeated(point, *words, **query):
            def has_died():
                with contextlib.suppress(ConnectionError, RemoteException):
                    victim(*words, **query)
                return not trap.exists()

            cluster.wait_healthy()
            trap.write_text("gateway: " + point)
            until(f"the node does not reach '{point}'", has_died)
            result = fs(*words, **query)
            until("the node does not end", lambda: not cluster.json("dev", "status")["nodes"][2]["alive"])
            cluster.run("dev", "start", "3")
            return result

        expect(repeated("renamed", "RENAME", "/lake/task", destination="/lake/table"), "a repeated rename succeeds")
        repeated("files joined", "CONCAT", "/lake/table/a", sources="/lake/table/b")
        expect(fs("OPEN", "/lake/table/a") == b"ab" and fs.names("/lake/table") == ["a"], "files are joined once")
        expect(repeated("deleted", "DELETE", "/lake/table", recursive="true") and fs.names("/lake") == [], "a repeated deletion succeeds")
        expect(repeated("one entry moved", "RENAME", "/kept/task", destination="/kept/table"), "an interrupted rename succeeds")
        found = [fs.names("/kept" + path) for path in ("", "/table", "/table/deep")]
        expect(found == [["table"], ["deep"], ["a", "b"]], f"and is finished: {found}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*map(os.path.abspath, sys.argv[1:]))
