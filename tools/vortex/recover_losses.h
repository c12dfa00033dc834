// The part of `vortex recover` that names what is lost, and accepts the loss of chunks. All partitions need a leader.
#pragma once

#include "net/messages/recovery.h"
#include "tools/cli/output.h"
#include "tools/remote/remote.h"

namespace vnetfs {

// Reads all chunk records, unless nothing is to be given up and the leaders count no lost chunk.
Task<Result<net::ReviewLostChunksResponse>> review_lost_chunks(remote::Remote& at, bool give_up);
// Lists the files of these chunks, and the losses of the recoveries whose check is complete.
Task<Status> show_losses(remote::Remote& at, std::vector<net::Recovery> recoveries,
                         net::ReviewLostChunksResponse chunks, cli::Output& out);
// Succeeds also if it is too early for that, and says so.
Task<Status> release_lost_files(remote::Remote& at, cli::Output& out);

}  // namespace vnetfs
