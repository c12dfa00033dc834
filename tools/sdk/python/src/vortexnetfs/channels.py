"""The gRPC channels of this process. In the child of a fork(), gRPC hangs unless all of them were closed before."""

import contextlib
import os
import pathlib
import threading
import time

import grpc

OPTIONS = {"grpc.keepalive_time_ms": 10_000, "grpc.keepalive_timeout_ms": 10_000,
           "grpc.http2.max_pings_without_data": 0, "grpc.max_reconnect_backoff_ms": 1000,
           "grpc.max_receive_message_length": 64 << 20}
THREAD_NAMES, SHUTDOWN_SECONDS = ("grpc", "event_engine", "timer_manager", "lifeguard"), 5

# Older versions never close their epoll descriptor, and children would take each other's events from it.
if tuple(map(int, grpc.__version__.split(".")[:2])) < (1, 80):
    os.environ.setdefault("GRPC_POLL_STRATEGY", "poll")


def grpc_has_threads():
    for thread in pathlib.Path("/proc/self/task").glob("*"):
        with contextlib.suppress(OSError):
            if (thread / "comm").read_text(errors="replace").startswith(THREAD_NAMES):
                return True
    return False


class Channels:
    def __init__(self):
        self._lock = threading.RLock()  # a finalizer may need it at any time
        self._open = {}                 # by owner and address
        self._users, self._running, self._inherited = 0, False, False
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(before=self._before_fork, after_in_parent=self._lock.release,
                                after_in_child=self._after_fork)

    @contextlib.contextmanager
    def in_use(self):
        """Keeps the channels open."""
        if self._inherited:
            raise RuntimeError("gRPC does not work in a process that was forked while a call, a lock or another library "
                               "was using it: start processes earlier, or with the method 'spawn'")
        with self._lock:
            self._users += 1
        try:
            yield
        finally:
            with self._lock:
                self._users -= 1

    def get(self, owner, address, credentials):
        with self._lock:
            if (owner, address) not in self._open:
                self._running, options = True, list(OPTIONS.items())
                self._open[owner, address] = (grpc.secure_channel(address, credentials, options) if credentials
                                              else grpc.insecure_channel(address, options))
            return self._open[owner, address]

    def close(self, owner=None):
        with self._lock:
            for key in list(self._open):
                if owner in (None, key[0]) and key in self._open and not self._inherited:
                    self._open.pop(key).close()

    def _before_fork(self):
        self._lock.acquire()
        if self._users or self._inherited or not self._running:
            return
        # After its last channel, gRPC shuts down in the background.
        deadline = time.monotonic() + (SHUTDOWN_SECONDS if self._open else SHUTDOWN_SECONDS / 100)
        self.close()
        while grpc_has_threads() and time.monotonic() < deadline:
            time.sleep(0.002)
        self._running = grpc_has_threads()

    def _after_fork(self):
        self._inherited = self._running
        self._lock.release()


CHANNELS = Channels()
