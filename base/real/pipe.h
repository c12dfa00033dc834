// A connection between two event loops of one process, without a socket.
#pragma once

#include <memory>
#include <utility>

#include "base/loop.h"
#include "base/network.h"

namespace vnetfs {

// Returns the end for each loop. Any thread may create them, and destroy one that was never used. Otherwise an end is
// used only on its loop, which must outlive it. Both have `address` as their own and as that of the peer.
std::pair<std::unique_ptr<Connection>, std::unique_ptr<Connection>> make_pipe(Loop& first, Loop& second,
                                                                              const Address& address);

}  // namespace vnetfs
