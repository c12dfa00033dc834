// Serves the programs that read and write through shared memory (docs/design/interception.md).
#pragma once

#include <map>
#include <optional>

#include "base/task_group.h"
#include "node/client/mount/open_files.h"
#include "tools/mount/area_writes.h"
#include "tools/mount/shared_areas.h"

namespace vnetfs::mount {

class FuseServer;

class Interception {
 public:
  // The server must be serving, and outlive it.
  Interception(Env& env, FuseServer& server);
  // Takes the last writes, and forgets all programs. No call may be running.
  Task<void> stop();

  // Call it with each request of the kernel, before that is served.
  void before_request(ByteView request);
  // True if the file has grown without the kernel. Then call tell_size() before it opens the file or gets attributes.
  static bool has_untold_size(const node::MountedInode& inode) {
    return inode.file && inode.file->interception.grown && !inode.file->interception.granted;
  }
  Task<void> tell_size(node::MountedInode& inode);

  struct Caller {
    node::FileUse& use;
    std::uint64_t number;  // by which the kernel names the file
    pid_t thread;
    uid_t user;
  };
  Task<Result<preload::Call>> serve(Caller caller, preload::Call call);

 private:
  struct Attachment {
    node::FileUse* use = nullptr;  // of a descriptor that is open
    std::uint64_t number = 0;
    uid_t user = 0;
    SharedAreas::Mapping area;
    Instant used{};
  };
  struct File {
    std::size_t attachments = 0;  // at least one
    std::uint64_t requests = 0;   // counts those that may give the kernel pages or attributes
    bool uncached = false;        // it has neither
    bool read = false;            // it has asked for pages
  };
  // While it lasts, the file has a write lease and no other descriptor, and is uncached.
  struct Grant {
    Attachment& attachment;
    AreaWrites writes;
    Permit reservation;  // for all that the area holds
    pid_t thread;
    Instant until;
  };

  void attach(const Caller& caller, preload::Call& call);
  // Null if the caller has none with this id.
  Attachment* find(const Caller& caller, std::uint64_t id);
  void detach_if(const std::function<bool(const Attachment&)>& matches);
  Task<Status> grant(const Caller& caller, preload::Call& call);
  bool may_grant(node::FileUse& use);
  Task<Status> read(const Caller& caller, preload::Call& call);
  // Returns true if the file is uncached afterwards.
  Task<bool> uncache(const Caller& caller, bool eager);

  AreaWrites::Consumer consumer_for(Grant& grant);
  void revoke(std::uint64_t number);
  void revoke_if(const std::function<bool(const Grant&)>& matches);
  void note_request(std::uint64_t number);
  Task<void> expire_grants();

  Env& env_;
  FuseServer& server_;
  node::OpenFiles& open_files_;
  SharedAreas areas_;
  std::map<std::uint64_t, Attachment> attachments_;  // by their random ids
  std::map<std::uint64_t, File> files_;              // these two by the kernel's numbers
  std::map<std::uint64_t, Grant> grants_;
  bool expiring_ = false;
  TaskGroup group_;
};

}  // namespace vnetfs::mount
