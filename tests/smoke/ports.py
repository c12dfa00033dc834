"""Ports for tests that run side by side."""

import socket

# Below the ports that the system gives to outgoing connections.
FIRST, END = 17000, 18000
BLOCK = 20
# `vortex dev` serves HTTP this far above a node's port.
HTTP_OFFSET = 1000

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
    """The first of BLOCK free ports. No other test gets them, or their HTTP ports, until this process ends."""
    for first in range(FIRST, END, BLOCK):
        # Listening on one more port reserves the block, also while a node is down and its own port is free.
        reservation = _listen(first + 2 * HTTP_OFFSET)
        if reservation is None:
            continue
        if all(_is_free(port) and _is_free(port + HTTP_OFFSET) for port in range(first, first + BLOCK)):
            _reservations.append(reservation)
            return first
        reservation.close()
    raise OSError(f"no {BLOCK} ports in a row are free between {FIRST} and {END}")
