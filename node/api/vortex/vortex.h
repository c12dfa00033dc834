// The C++ API of VortexNetFS: a client of a cluster, or a whole node inside your process. It uses standard types only.
//
// Errors are returned as a Result; no function throws. A Client may be used by several threads at once. A blocking call
// waits for its result. An asynchronous call returns immediately and calls `done` exactly once, on a thread of the
// library. `done` must not throw; it may start asynchronous calls, but blocking calls fail there. Destroying a Client
// cancels its calls in flight, which end with `cancelled` before the destructor returns.
#pragma once

#include "admin.h"
#include "backends.h"
#include "changes.h"
#include "client.h"
#include "files.h"
#include "node.h"
#include "quotas.h"
#include "result.h"
#include "session.h"
#include "snapshots.h"
#include "streams.h"
