"""Delays all packets of the network namespace. They pass a TUN device, since not every kernel has netem."""

import collections
import contextlib
import fcntl
import os
import select
import struct
import threading
import time
from pathlib import Path

from systems import MINIO_HOST, Failure, ip

DEVICE, TABLE, PACKET_MAX = "delay", 100, 65535
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000


def relay(device, seconds, ending):
    held = collections.deque()
    while held or not ending.is_set():
        if select.select([device], [], [], max(held[0][0] - time.monotonic(), 0) if held else 0.05)[0]:
            held.append((time.monotonic() + seconds, os.read(device, PACKET_MAX)))
        while held and held[0][0] <= time.monotonic():
            os.write(device, held.popleft()[1])


def open_device():
    try:
        device = os.open("/dev/net/tun", os.O_RDWR)
    except OSError as error:
        raise Failure(f"a delay needs /dev/net/tun: {error.strerror}") from error
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
    for name in ("route_localnet", "accept_local"):
        Path(f"/proc/sys/net/ipv4/conf/{DEVICE}/{name}").write_text("1")
    for name in ("all", DEVICE):
        Path(f"/proc/sys/net/ipv4/conf/{name}/rp_filter").write_text("0")
    ip(f"link set {DEVICE} up mtu {PACKET_MAX} txqueuelen 10000")
    return device


@contextlib.contextmanager
def delayed(round_trip_ms):
    """Applies to connections that exist already, too."""
    if not round_trip_ms:
        yield
        return
    device, ending = open_device(), threading.Event()
    thread = threading.Thread(target=relay, args=(device, round_trip_ms / 2000, ending))
    thread.start()
    try:
        for host in ("127.0.0.1", MINIO_HOST):
            ip(f"route add {host} dev {DEVICE} src {host} table {TABLE} quickack 1")
        ip(f"rule add priority 1 iif lo table {TABLE}")
        yield
    finally:
        ip(f"rule flush table {TABLE}")
        ending.set()
        thread.join()
        os.close(device)
