// Copying, encrypting and checksumming large messages would be most of the work of a loop. These functions leave that
// to the transfer threads of a connection. Only the loop waits for the peer, so a slow one occupies no thread.
#pragma once

#include "base/network.h"
#include "net/frame_parser.h"
#include "net/send_queue.h"

namespace vnetfs::net {

// Whether so many bytes are worth two switches between threads.
bool is_large_transfer(const Connection& connection, std::size_t bytes);

// Like Connection::read_some(), for the free space of the parser.
Task<Result<std::size_t>> read_into(Connection& connection, MutableBytes free_space, FrameParser& parser);

// Like Connection::read_some(), for a part of an HTTP body of which so many bytes are still expected.
Task<Result<std::size_t>> read_body_part(Connection& connection, MutableBytes into, std::uint64_t body_left);

// Like Connection::write(). Afterwards, the pieces of the batch are unspecified.
Task<Status> write_batch(Connection& connection, SendQueue::Batch& batch);

}  // namespace vnetfs::net
