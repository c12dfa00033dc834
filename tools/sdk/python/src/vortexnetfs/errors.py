"""Errors. They are also those of Python's own files where one fits."""

import errno

import grpc


class VortexError(OSError):
    """`code` is the exact reason, such as "quota_exceeded"."""

    code = "internal"


class NotFound(VortexError, FileNotFoundError):
    """The path or one of its directories does not exist."""


class Exists(VortexError, FileExistsError):
    """The name is taken."""


class IsDirectory(VortexError, IsADirectoryError):
    """The call needs a file."""


class NotDirectory(VortexError, NotADirectoryError):
    """The call needs a directory."""


class PermissionDenied(VortexError, PermissionError):
    """The key is not valid, or lacks the right."""


class NotEmpty(VortexError):
    """The directory has entries."""


class PreconditionFailed(VortexError):
    """The file has another version."""


class InUse(VortexError):
    """Another lock blocks the call."""


class NoSpace(VortexError):
    """The cluster is full, or a quota is used up."""


class Unavailable(VortexError):
    """No node has served the call in time. Nothing was changed."""


class OutcomeUnknown(VortexError):
    """The change may have been made, or may still be."""


_KINDS = {
    "not_found": (NotFound, errno.ENOENT),
    "exists": (Exists, errno.EEXIST),
    "is_directory": (IsDirectory, errno.EISDIR),
    "not_directory": (NotDirectory, errno.ENOTDIR),
    "permission_denied": (PermissionDenied, errno.EACCES),
    "unauthenticated": (PermissionDenied, errno.EACCES),
    "not_empty": (NotEmpty, errno.ENOTEMPTY),
    "precondition_failed": (PreconditionFailed, errno.ESTALE),
    "in_use": (InUse, errno.EBUSY),
    "no_space": (NoSpace, errno.ENOSPC),
    "quota_exceeded": (NoSpace, errno.EDQUOT),
    "outcome_unknown": (OutcomeUnknown, errno.EIO),
}
_LOST = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED,
         grpc.StatusCode.INTERNAL, grpc.StatusCode.UNKNOWN)


def make_error(code, message, path, transient=False):
    kind, number = (Unavailable, errno.EAGAIN) if transient else _KINDS.get(code, (VortexError, errno.EIO))
    error = kind(number, message, path)
    error.code = code
    return error


def error_of(failure, path):
    """Converts an error of gRPC."""
    code = dict(failure.trailing_metadata() or ()).get("vortex-error")
    if code:
        return make_error(code, failure.details(), path, failure.code() == grpc.StatusCode.UNAVAILABLE)
    lost = failure.code() in _LOST
    return make_error("unreachable" if lost else "failed", failure.details(), path, lost)
