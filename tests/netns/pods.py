"""Nodes as a container platform runs them: each start has a new address, and a name resolves only while it runs."""

import contextlib
import http.client
import itertools
import json
import os
import shutil
import sys
from pathlib import Path

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "smoke"))

from cluster import until
from netns_world import World, run


class Pod:
    def __init__(self, platform, machine, name):
        self.platform, self.machine, self.name = platform, machine, name
        self.volume = platform.directory / machine.name
        self.log = platform.directory / f"{machine.name}.log"
        self.arguments, self.process = [], None
        self.keeps_address = False
        self.environment = {"PATH": os.environ["PATH"]}

    def start(self, *more):
        if not self.keeps_address:
            self.machine.address = f"10.77.0.{next(self.platform.addresses)}"
        self.machine.run("ip", "addr", "flush", "dev", "net")
        self.machine.run("ip", "addr", "add", f"{self.machine.address}/24", "dev", "net")
        with open(self.log, "w") as log:
            self.process = self.machine.start(f"{self.platform.programs}/vortex-node", *self.arguments, *more,
                                              stdout=log, stderr=log, env=self.environment)
        self.platform.publish()

    def kill(self):
        self.machine.end()
        self.process = None
        self.platform.publish()

    def lose_volume(self):
        self.kill()
        shutil.rmtree(self.volume)

    def wait_log(self, text):
        until(f"{self.name} does not say '{text}'", lambda: text in self.log.read_text())

    def probe(self, path, port=9000):
        """The HTTP status, or None."""
        assert self.process.poll() is None, f"{self.name} has exited"
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(self.machine.address, port, 5)) as to:
            to.request("GET", path)
            return to.getresponse().status
        return None

    def vortex(self, *words, **more):
        return self.machine.run(f"{self.platform.programs}/vortex", *words, env=self.environment, **more)

    def members(self):
        listed = json.loads(self.vortex("--json", "nodes", check=False).stdout or "{}")
        return [node["health"] for node in listed.get("nodes", [])]


class Platform(World):
    def __init__(self, programs, names):
        super().__init__(len(names))
        self.programs, self.directory = os.path.abspath(programs), Path(self.directory)
        self.addresses = itertools.count(20)
        self.pods = [Pod(self, machine, name) for machine, name in zip(self.machines, names)]
        run("mount", "-t", "tmpfs", "none", str(self.directory))
        self.publish()
        run("mount", "--bind", str(self.directory / "hosts"), "/etc/hosts")

    def publish(self):
        (self.directory / "hosts").write_text("".join(f"{it.machine.address} {it.name}\n" for it in self.pods if it.process))

    def wait_one_cluster(self, nodes):
        """Every running pod sees these many members, with its own key."""
        running = [pod for pod in self.pods if pod.process]
        for pod in running:
            until(f"{pod.name} is not ready", lambda: pod.probe("/_/ready") == 200)
            until(f"{pod.name} does not see {nodes} members", lambda: pod.members() == ["alive"] * nodes)
        running[0].vortex("wait", "healthy", "--timeout", "300")

    def __exit__(self, failure, *unused):
        for pod in self.pods:
            if failure and pod.log.exists():
                print(f"--- {pod.name}", *pod.log.read_text().splitlines()[-15:], sep="\n")
        run("umount", "--lazy", "/etc/hosts", str(self.directory))
        super().__exit__()
