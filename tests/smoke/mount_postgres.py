#!/usr/bin/env python3
"""pgbench runs in a mount while snapshots and a base backup are taken. Each of these must start as a consistent
database. Prints the rate and the space of each period. Needs root, and Debian's package postgresql.

usage: mount_postgres.py PROGRAMS [--periods N] [--seconds S] [--rate TPS] [--data FOLDER]
"""

import argparse
import contextlib
import glob
import os
import re
import shutil
import subprocess

from cluster import Cluster
from mounts import expect, mounted

# Each transaction of pgbench adds the same amount to all of these.
TOTALS = ("select (select sum(abalance) from pgbench_accounts), (select sum(bbalance) from pgbench_branches), "
          "(select sum(tbalance) from pgbench_tellers), (select coalesce(sum(delta), 0) from pgbench_history), "
          "(select count(*) from pgbench_history)")


def command(program, *words):
    return ["runuser", "-u", "postgres", "--", max(glob.glob(f"/usr/lib/postgresql/*/bin/{program}")), *words]


def postgres(program, *words):
    return subprocess.run(command(program, *words), cwd="/", check=True, stdout=subprocess.PIPE, text=True).stdout


def make_directory(path):
    os.mkdir(path, 0o700)
    shutil.chown(path, "postgres")
    return path


@contextlib.contextmanager
def running(data, sockets):
    """Returns the options with which programs connect to the database."""
    settings = f"-k {sockets} -c listen_addresses="
    postgres("pg_ctl", "-D", data, "-l", sockets + "/log", "-o", settings, "--wait", "--timeout", "600", "start")
    try:
        yield "--host", sockets
    finally:
        postgres("pg_ctl", "-D", data, "--wait", "--timeout", "600", "stop")


def check(name, data, sockets, transactions_min):
    """Starts a copy of a running database, and removes it."""
    with contextlib.suppress(FileNotFoundError):
        os.remove(data + "/postmaster.pid")
    with running(data, sockets) as server:
        *totals, transactions = map(int, postgres("psql", *server, "-At", "-c", TOTALS).split("|"))
        expect(len(set(totals)) == 1, f"{name}: the totals differ: {totals}")
        expect(transactions >= transactions_min, f"{name}: {transactions} of {transactions_min} transactions")
        postgres("pg_amcheck", *server, "--install-missing", "--heapallindexed", "postgres")
    shutil.rmtree(data)
    print(f"{name}: consistent, with {transactions} transactions", flush=True)


def gibibytes(cluster):
    """What the mount has written, what the nodes have written to their disks, and what these hold."""
    metrics = "".join(cluster.run("metrics", node=node).decode() for node in (1, 2, 3))
    by_mount = sum(map(float, re.findall(r"^vortex_mount_written_bytes_total (\S+)", metrics, re.M)))
    by_nodes = 0
    for node in cluster.json("dev", "status")["nodes"]:
        with open(f"/proc/{node['pid']}/io") as counts:
            by_nodes += int(re.search(r"^write_bytes: (\d+)", counts.read(), re.M)[1])
    held = int(subprocess.run(["du", "-sB1", cluster.data], capture_output=True, check=False).stdout.split()[0])
    return [count / 2**30 for count in (by_mount, by_nodes, held)]


def run_periods(cluster, server, backup, options):
    """Returns how many transactions each snapshot has at least. It is taken in the middle of its period."""
    at_least = []
    limit = ["--rate", str(options.rate)] if options.rate else []
    words = command("pgbench", *server, "--no-vacuum", "--client", "8", "--progress", str(options.seconds // 2),
                    "--time", str(options.periods * options.seconds), *limit)
    copying = None
    with subprocess.Popen(words, cwd="/", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as load:
        for number, line in enumerate(line for line in load.stderr if line.startswith("progress:")):
            if number % 2 == 0:
                at_least.append(int(postgres("psql", *server, "-At", "-c", "select count(*) from pgbench_history")))
                cluster.run("snapshot", "create", "/database", str(len(at_least)))
            copying = copying or subprocess.Popen(command("pg_basebackup", *server, "-D", backup, "-c", "fast"), cwd="/")
            print(",".join(line.split(",")[:2]), "GiB written: %.2f, to disks: %.2f, held: %.2f" % (*gibibytes(cluster),),
                  flush=True)
    expect(load.returncode == 0 and copying.wait() == 0, "pgbench or pg_basebackup has failed")
    return at_least


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("programs")
    parser.add_argument("--periods", type=int, default=12)
    parser.add_argument("--seconds", type=int, default=300)
    parser.add_argument("--rate", type=int)
    parser.add_argument("--data", default="/var/tmp")
    options = parser.parse_args()
    with Cluster(options.programs, 3, folder=options.data) as cluster, mounted(cluster, cluster.file("mount")) as top:
        os.chmod(cluster.base, 0o755)
        local = make_directory(cluster.file("local"))
        data = make_directory(top + "/database")
        postgres("initdb", "-D", data)
        with running(data, local) as server:
            postgres("pgbench", *server, "--initialize", "--quiet", "--scale", "8")
            at_least = run_periods(cluster, server, local + "/backup", options)
        check("the base backup", local + "/backup", local, at_least[0])
        for number, transactions in enumerate(at_least, 1):
            subprocess.run(["cp", "-a", f"{data}/.snapshots/{number}", local + "/copy"], check=True)
            check(f"snapshot {number}", local + "/copy", local, transactions)


if __name__ == "__main__":
    main()
