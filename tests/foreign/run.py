#!/usr/bin/env python3
"""Runs the commands of the clients of S3 and WebHDFS in the PATH against a cluster of three nodes.

usage: run.py PROGRAMS [CLIENT...]   (PROGRAMS: the folder with vortex and vortex-node)
"""

import os
import shutil
import sys
import time
import traceback

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))

from aws_commands import AwsCommands, Boto3Commands
from clients_test import SKIPPED
from cluster import Cluster, until
from crypt_commands import GocryptfsCommands, RcloneCryptCommands
from duckdb_commands import DuckdbCommands
from hadoop_commands import FsspecCommands, OpenApiCommands, SparkCommands
from mc_commands import McCommands
from s3_client import S3
from s3_encryption_test import with_encrypted_disks
from sync_commands import RcloneCommands, ResticCommands, S3cmdCommands, S5cmdCommands
from tofu_commands import TofuCommands

CLIENTS = {"mc": McCommands, "s5cmd": S5cmdCommands, "rclone": RcloneCommands, "s3cmd": S3cmdCommands, "restic": ResticCommands,
           "awscli": AwsCommands, "boto3": Boto3Commands, "opentofu": TofuCommands, "duckdb": DuckdbCommands,
           "gocryptfs": GocryptfsCommands, "rclone-crypt": RcloneCryptCommands,
           "fsspec": FsspecCommands, "openapi": OpenApiCommands, "spark": SparkCommands}


def passes(cluster, s3, name):
    """Runs all checks of a client, each in a bucket of its own."""
    passed = True
    for check in CLIENTS[name].checks():
        bucket, began = f"{name}-{check}".replace("_", "-"), time.monotonic()
        until("the bucket is not created", lambda: s3.ask("PUT", "/" + bucket).status == 200)
        try:
            getattr(CLIENTS[name](s3, bucket, cluster.file(bucket)), "check_" + check)(cluster)
            print(f"{name}: {check} passed ({time.monotonic() - began:.1f} s)", flush=True)
        except Exception:
            print(f"{name}: {check} FAILED\n{traceback.format_exc()}", flush=True)
            passed = False
        cluster.run("rm", "-r", "/" + bucket)
        shutil.rmtree(cluster.file(bucket))
    return passed


def main(programs, *wanted):
    missing = [name for name in wanted or CLIENTS if not CLIENTS[name].is_installed()]
    names = [name for name in wanted or CLIENTS if name not in missing]
    if missing:
        print("not installed:", *missing, flush=True)
    if not names:
        sys.exit(SKIPPED)
    with with_encrypted_disks(Cluster(os.path.abspath(programs), 3)) as cluster:
        cluster.wait_healthy()
        cluster.run("cluster", "set", "require-encryption=on")
        key = cluster.json("key", "create", "rwa:/")
        s3 = S3(cluster.json("dev", "status")["nodes"][0]["http"], key["s3_access_key_id"], key["s3_secret_access_key"])
        failed = [name for name in names if not passes(cluster, s3, name)]
    if failed:
        sys.exit("failed: " + " ".join(failed))


if __name__ == "__main__":
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(CLIENTS):
        sys.exit(f"{__doc__}clients: {' '.join(CLIENTS)}")
    main(*sys.argv[1:])
