"""The messages and enums of vortex.proto, such as FileInfo and FILE_TYPE_DIRECTORY."""

import pkgutil

from google.protobuf import descriptor_pb2, descriptor_pool
from google.protobuf import timestamp_pb2  # noqa: F401 (registers an import of vortex.proto)
from google.protobuf.internal import builder

_file = descriptor_pb2.FileDescriptorSet.FromString(pkgutil.get_data(__package__, "vortex.binpb")).file[0]
DESCRIPTOR = descriptor_pool.Default().AddSerializedFile(_file.SerializeToString())
builder.BuildMessageAndEnumDescriptors(DESCRIPTOR, globals())
builder.BuildTopDescriptorsAndMessages(DESCRIPTOR, __name__, globals())

# The full name and the description of each method, by its name.
METHODS = {method.name: (f"/{_file.package}.{service.name}/{method.name}", method)
           for service in _file.service for method in service.method}
