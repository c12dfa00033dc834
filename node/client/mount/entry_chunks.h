// Sends the contents of buffered files that are too large for their entries. Each becomes one chunk, whose record is
// committed with the entry, as in a direct upload (docs/design/direct-uploads.md). A node syncs all its copies at once.
#pragma once

#include <vector>

#include "node/client/mount/mount_client.h"
#include "node/model/protocol/chunk_holders.h"

namespace vnetfs::node {

// Serves one request, over all its attempts.
class EntryChunks {
 public:
  // The arguments must outlive it. The directory has a lease.
  EntryChunks(Env& env, MountClient& client, ChunkHolders& holders, MountedInode& directory)
      : env_(env), client_(client), holders_(holders), directory_(directory) {}

  // `entry`: its index in the request. The content must outlive this object.
  void add(std::size_t entry, ByteView content) { files_.push_back({entry, content}); }
  // Makes the chunks durable, and gives the request their receipts and terms, unless it has them.
  Task<Status> send(op::ChangeEntries& request);
  // The request has failed. If its receipts may be the reason, the next send() renews them.
  void note_failure(const Error& error);

 private:
  struct File {
    std::size_t entry = 0;
    ByteView content;
  };
  class Attempt;

  Env& env_;
  MountClient& client_;
  ChunkHolders& holders_;
  MountedInode& directory_;
  std::vector<File> files_;
  unsigned attempts_ = 0;
  bool sent_ = false;
};

}  // namespace vnetfs::node
