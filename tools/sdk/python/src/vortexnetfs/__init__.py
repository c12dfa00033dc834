"""A client of VortexNetFS, over gRPC."""

from . import messages
from .client import Client
from .errors import (Exists, InUse, IsDirectory, NoSpace, NotDirectory, NotEmpty, NotFound, OutcomeUnknown,
                     PermissionDenied, PreconditionFailed, Unavailable, VortexError)
