// A request that changes the names in a directory. It does not recall this mount's write lease on the directory, so it
// must follow what is buffered there, and tell the lease what it has changed (docs/design/directory-leases.md).
#pragma once

#include "node/client/mount/buffered_entries.h"

namespace vnetfs::node {

// Between begin() and end(), the directory gets no lease, and one that it has neither buffers nor answers anything.
class NameRequest {
 public:
  // The arguments must outlive it.
  NameRequest(Env& env, MountClient& client, BufferedEntries& entries, MountedInode& directory)
      : env_(env), client_(client), entries_(entries), directory_(directory) {}
  // Without end(), the effect of the request is not known, and the lease ends.
  ~NameRequest();
  NameRequest(const NameRequest&) = delete;
  NameRequest& operator=(const NameRequest&) = delete;

  // Returns the error if the buffered entries cannot be stored. The request may be sent all the same.
  Task<Status> begin();
  // After the request has succeeded.
  void note_name(const std::string& name, bool exists);
  // The same, if the response does not tell.
  Task<void> look_up(std::string name);
  // `directory`: its inode after the request, if the response has that.
  Task<void> end(std::optional<Inode> directory);

 private:
  bool keeps_lease() const { return directory_.lease && !directory_.lease->ended; }

  Env& env_;
  MountClient& client_;
  BufferedEntries& entries_;
  MountedInode& directory_;
  bool begun_ = false;
};

}  // namespace vnetfs::node
