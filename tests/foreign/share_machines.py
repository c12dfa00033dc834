"""Machines for Samba and NFS-Ganesha: namespaces with their own address, /etc, /var and mount of the cluster."""

import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess

from cluster import WAIT_SECONDS, until
from mounts import expect

ROOT = pathlib.Path(__file__).resolve().parents[2]

NETWORK = """ip link set lo up
ip link add name switch type bridge
ip address add 10.0.0.254/24 dev switch
ip link set switch up"""

INSTALL = """hostname {name}
for top in etc usr var; do
  mkdir -p {folder}/$top {folder}/$top.work
  mount -t overlay -o lowerdir=/$top,upperdir={folder}/$top,workdir={folder}/$top.work overlay /$top
done
for empty in /run /mnt /var/lib/samba /var/lib/nfs; do mkdir -p $empty; mount -t tmpfs -o mode=755 tmpfs $empty; done
mkdir -p /run/samba /run/ctdb /run/ganesha /var/lib/samba/private /etc/vortex /usr/share/vortex
echo {address} {name} >> /etc/hosts
cp -r {root}/scripts/package.d/shares /usr/share/vortex/
install {root}/tools/mount/mount.vortex /usr/sbin/
ln -sf {vortex} /usr/bin/vortex
cp $VORTEX_CONFIG /etc/vortex/
ip link add name to{pid} type veth peer name eth0 netns {pid}
ip link set to{pid} master switch up
nsenter -t {pid} -n sh -ec 'ip link set lo up; ip address add {address}/24 dev eth0; ip link set eth0 up'"""


class Machine(contextlib.AbstractContextManager):
    """Only servers run in its network namespace. Commands stay outside, where the nodes listen on the loopback."""

    def __init__(self, cluster, name, address):
        self.name, self.address, self.environment, self.servers = name, address, cluster.environment, {}
        self.holder = subprocess.Popen(["unshare", "--mount", "--net", "--uts", "sh", "-c", "echo; exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.holder.stdout.readline()
        self.enter = ["nsenter", "--target", str(self.holder.pid), "--mount", "--uts"]
        self.root = f"/proc/{self.holder.pid}/root"
        self.shared = self.root + "/mnt/vortex/shared"
        self.folder = cluster.file(name)
        self.run(INSTALL.format(name=name, address=address, folder=self.folder, root=ROOT, pid=self.holder.pid,
                                vortex=cluster.vortex_program))

    def __exit__(self, kind, value, trace):
        for program in reversed(list(self.servers)):
            self.stop(program)
            if kind is not None:
                print(f"--- {program} on {self.name}", self.run(f"tail -n 15 {self.folder}/{program}.log"), sep="\n")
        self.run(f"vortex unmount --force /mnt/vortex || true; ip link delete to{self.holder.pid}")
        self.holder.communicate()

    def run(self, command, check=True):
        done = subprocess.run([*self.enter, "sh", "-ec", command], env=self.environment, stdin=subprocess.DEVNULL, text=True,
                              errors="replace", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=3 * WAIT_SECONDS)
        expect(done.returncode == 0 or not check, f"{self.name}$ {command}\n{done.stdout}")
        return done.stdout

    def start(self, port, program, *arguments):
        with open(f"{self.folder}/{program}.log", "a") as log:
            server = subprocess.Popen([*self.enter, "--net", program, *arguments], stdin=subprocess.DEVNULL, stdout=log,
                                      stderr=log, start_new_session=True)
        self.servers[program] = server

        def listens():
            expect(server.poll() is None, f"{program} has ended")
            with socket.socket() as probe:
                return probe.connect_ex((self.address, port)) == 0

        until(f"{program} does not listen", listens)

    def stop(self, program):
        server = self.servers.pop(program)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(server.pid, signal.SIGKILL)
        server.wait()


class Guide(contextlib.AbstractContextManager):
    """The blocks of a page that are marked as run by shares.py. A command without a machine runs on all."""

    def __init__(self, page, *machines):
        text = (ROOT / "docs/guides" / page).read_text()
        self.blocks = re.findall(r"<!-- run by: tests/foreign/shares.py -->\n```console\n(.*?)```", text, re.S)
        self.machines = machines

    def __exit__(self, kind, value, trace):
        expect(kind is not None or not self.blocks, f"not run: {self.blocks}")

    def run_block(self):
        parts = re.split(r"^(\w*)\$ (.*)\n", self.blocks.pop(0), flags=re.M)
        for name, command, shown in zip(parts[1::3], parts[2::3], parts[3::3]):
            for machine in self.machines:
                if name in ("", machine.name):
                    output = machine.run(command)
                    expect(shown in output, f"{command} prints {output}")
