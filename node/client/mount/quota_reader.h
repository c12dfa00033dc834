// The quotas that statfs() shows.
#pragma once

#include "node/client/mount/mount_client.h"
#include "node/client/remote/remote_quotas.h"

namespace vnetfs::node {

class QuotaReader {
 public:
  // The arguments must outlive it.
  QuotaReader(Env& env, InodeTable& table, MountClient& client) : env_(env), table_(table), client_(client) {}

  // The room in a directory, or in that of a file. The last answer is kept for a second.
  Task<Result<QuotaHeadroom>> headroom_at(MountedInode& inode);

 private:
  Env& env_;
  InodeTable& table_;
  MountClient& client_;
  Id directory_;
  QuotaHeadroom write_memory_;
  Instant until_{};
};

}  // namespace vnetfs::node
