"""A slow line between this network namespace and a new one. It carries IP packets, so TCP behaves as on a real line,
and it needs no netem in the kernel."""

import collections
import fcntl
import os
import select
import struct
import threading
import time

from netns_world import run

NEAR, FAR = "10.80.0.1", "10.80.0.2"
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
QUEUE_SECONDS, QUEUE_BYTES_MIN = 0.1, 32 * 1024


def at(host):
    """What precedes a command that runs on this side."""
    return ["nsenter", "--net=/run/netns/far"] if host == FAR else []


class End:
    def __init__(self, name, host):
        self.device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        fcntl.ioctl(self.device, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TUN | IFF_NO_PI))
        if host == FAR:
            run("ip", "link", "set", name, "netns", "far")
        run(*at(host), "ip", "addr", "add", f"{host}/24", "dev", name)
        for device in name, "lo":
            run(*at(host), "ip", "link", "set", device, "up")
        self.arriving = collections.deque()
        self.busy_until = 0
        self.received = 0


class Line:
    """Each direction has this rate, half of the round trip, and a queue that drops packets when it is full."""

    def __init__(self, bytes_per_second, round_trip):
        run("ip", "netns", "add", "far")
        self.rate, self.delay = bytes_per_second, round_trip / 2
        self.queue_seconds = max(QUEUE_SECONDS, QUEUE_BYTES_MIN / self.rate)
        self.ends = {NEAR: End("near", NEAR), FAR: End("far", FAR)}
        threading.Thread(target=self.carry, daemon=True).start()

    def accept(self, source, target):
        while True:
            try:
                packet = os.read(source.device, 2048)
            except BlockingIOError:
                return
            now = time.monotonic()
            if target.busy_until - now < self.queue_seconds:
                target.busy_until = max(target.busy_until, now) + len(packet) / self.rate
                target.arriving.append((target.busy_until + self.delay, packet))

    def carry(self):
        near, far = self.ends.values()
        while True:
            for source, target in (near, far), (far, near):
                self.accept(source, target)
                while target.arriving and target.arriving[0][0] <= time.monotonic():
                    target.received += os.write(target.device, target.arriving.popleft()[1])
            if near.arriving or far.arriving:
                time.sleep(0.004)
            else:
                select.select([near.device, far.device], [], [])
