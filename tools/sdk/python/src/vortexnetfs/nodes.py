"""Failover and retries, by the rules in the README of the SDKs."""

import random
import time
import uuid
import weakref

import grpc

from . import messages
from .channels import CHANNELS
from .errors import Unavailable, error_of, make_error

PING_AFTER, PING_TIMEOUT, TIMEOUT_MAX = 1, 5, 120


def message_class(name):
    return getattr(messages, name.rpartition(".")[2])


class Attempt:
    def __init__(self, channel, metadata):
        self.channel, self.metadata = channel, metadata
        self.sent = False  # a complete change may have reached the node

    def invoke(self, name, request, timeout=None):
        path, method = messages.METHODS[name]
        kind = "_".join("stream" if each else "unary" for each in (method.client_streaming, method.server_streaming))
        call = getattr(self.channel, kind)(path, message_class(method.input_type).SerializeToString,
                                           message_class(method.output_type).FromString)
        return call(request, timeout=timeout, metadata=self.metadata)


class Nodes:
    def __init__(self, addresses, key, credentials, timeout):
        if not addresses or not 0 < timeout <= TIMEOUT_MAX:
            raise ValueError(f"a client needs an address, and a timeout of at most {TIMEOUT_MAX} s")
        self.addresses, self.credentials, self.owner = list(addresses), credentials, object()
        self.close = weakref.finalize(self, CHANNELS.close, self.owner)
        self.close.atexit = False
        self.key, self.timeout = key.strip(), timeout
        self.current, self.answered = 0, [-PING_AFTER] * len(addresses)

    def channel(self, node):
        if not self.close.alive:
            raise ValueError("the client is closed")
        return CHANNELS.get(self.owner, self.addresses[node], self.credentials)

    @CHANNELS.in_use()
    def run(self, path, action):
        """Repeats action(attempt) until a node answers."""
        metadata = [("authorization", "Bearer " + self.key), ("vortex-operation-id", uuid.uuid4().hex)]
        in_doubt, deadline, pause = False, None, 0.01
        while True:
            node = self.current
            attempt = Attempt(self.channel(node), metadata + ([("vortex-retry", "1")] if in_doubt else []))
            try:
                if time.monotonic() - self.answered[node] >= PING_AFTER:
                    attempt.invoke("Ping", messages.Empty(), PING_TIMEOUT)
                result = action(attempt)
                self.answered[node] = time.monotonic()
                return result
            except grpc.RpcError as failure:
                error = error_of(failure, path)
            if not isinstance(error, Unavailable):
                break
            in_doubt = in_doubt or (attempt.sent and error.code != "busy")
            self.current, self.answered[node] = (node + 1) % len(self.addresses), -PING_AFTER
            deadline = deadline or time.monotonic() + self.timeout
            time.sleep(random.uniform(pause / 2, pause))
            pause = min(2 * pause, 1)
            if time.monotonic() >= deadline:
                break
        if in_doubt and error.code != "precondition_failed":
            raise make_error("outcome_unknown", "the change may have been made", path) from error
        raise error
