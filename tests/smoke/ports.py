"""Ports for tests that run side by side."""

import socket

# Below the ports that the system gives to outgoing connections.
FIRST, END = 17000, 18000
BLOCK = 20
# `vortex dev` serves HTTP and gRPC this far above a node's port.
HTTP_OFFSET, GRPC_OFFSET = 1000, 2000

_reservations = []


def _listen(port):
    """A listening socket, or None if the port is in use."""
    try:
        return socket.create_server(("127.0.0.1", port))
    except OSError:
        return None


def _is_free(port):
    listener = _listen(port)
    if listener:
        listener.close()
    return listener is not None


def reserve_ports():
    """The first of BLOCK free ports. No other test gets them, or their other ports, until this process ends."""
    for first in range(FIRST, END, BLOCK):
        # Listening on its last gRPC port reserves the block, also while a node is down and its own port is free.
        reservation = _listen(first + GRPC_OFFSET + BLOCK - 1)
        if reservation is None:
            continue
        ports = [first + offset + index for offset in (0, HTTP_OFFSET, GRPC_OFFSET) for index in range(BLOCK)]
        if all(map(_is_free, ports[:-1])):
            _reservations.append(reservation)
            return first
        reservation.close()
    raise OSError(f"no {BLOCK} ports in a row are free between {FIRST} and {END}")
