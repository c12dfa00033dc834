// The two ends of a mirror.
#pragma once

#include <functional>

#include "base/semaphore.h"
#include "base/token_bucket.h"
#include "node/client/remote/client_parts.h"
#include "node/model/protocol/mirror_messages.h"

namespace vnetfs::node {

// Both clients need administration keys, and must outlive it.
struct MirrorLink {
  // The memory for content in transit. There are two such budgets, so that small files do not wait for large ones.
  static constexpr std::size_t kMemory = 64 * kMiB;

  // `bytes_per_second`: 0 for no limit.
  MirrorLink(ClientParts& source_client, ClientParts& target_client, std::string target_path,
             std::uint64_t bytes_per_second);

  // Takes the token and the progress from the response to `claim` and `seize`. After a failure of this or
  // of advance(), both keep failing: a request that was given up could arrive after the next one.
  Task<Status> control(TargetAction action, Id mirror);
  // Raises the generation at the source, and then at the target. From then on, the target refuses every earlier state
  // of the source.
  Task<Status> advance();
  // Makes the target refuse this source until an administrator decides. Always fails.
  Task<Status> report_rollback();
  // Changes the target.
  Task<Result<Inode>> apply(std::string path, FileOperation operation, bool in_place = false);
  Task<Status> remove(std::string path);
  // Nothing if there is no such name. Does not follow a symbolic link.
  static Task<Result<std::optional<Inode>>> find(ClientParts& at, std::string path);
  // Waits until the rate permits it.
  Task<Status> will_send(std::uint64_t bytes);
  // A file is large if more than this must be sent of it.
  std::uint64_t small_bytes_max() const;

  Env& env;
  ClientParts &from, &to;
  const std::string target;
  std::uint64_t token = 0;
  std::uint64_t generation = 0;
  std::function<Task<Result<std::uint64_t>>()> raise_generation;  // at the source; only advance() needs it
  MirrorProgress progress;
  std::uint64_t bytes_sent = 0;  // through this object
  TokenBucket rate;
  Semaphore small_memory, large_memory;

 private:
  Task<Status> send_control(TargetAction action, Id mirror);

  Semaphore controlling_{env.loop(), 1};  // the requests rewrite one record of the target
  Status control_status_;
};

// Whether the error concerns the connection or a whole cluster, and not one file.
bool interrupts_mirror(const Error& error);
std::string snapshot_address(const std::string& directory, const std::string& name);

}  // namespace vnetfs::node
