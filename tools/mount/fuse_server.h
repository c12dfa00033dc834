// Connects a mounted file system to the kernel through FUSE. Requests are served by coroutines on the event loop.
#pragma once

#define FUSE_USE_VERSION 314
#include <fuse3/fuse_lowlevel.h>

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/task_group.h"
#include "net/messages/mount_reports.h"
#include "node/client/mount/mount.h"
#include "tools/mount/connection_guard.h"
#include "tools/mount/descriptor_table.h"
#include "tools/mount/interception.h"
#include "tools/mount/kernel_attributes.h"
#include "tools/mount/kernel_inodes.h"
#include "tools/mount/listings.h"
#include "tools/mount/notifier.h"
#include "tools/mount/own_calls.h"

namespace vnetfs::mount {

struct FuseOptions {
  std::string mountpoint;              // an absolute path
  std::string source = "vortex";       // shown as the device in the list of mounts
  std::optional<std::string> handles;  // the path of the HandleTable, if the mount is exported
  bool read_only = false;
  bool executes = true;        // programs may be started from it
  bool access_times = true;    // reading updates them
  bool allows_others = false;  // other users may use it, as in any mount of root
  AttributeOptions attributes;
  std::function<std::string()> location;  // of the mounted directory; see mounted_path.h
  std::function<Task<Result<node::ClusterSpace>>()> space;
  TrashView* trash = nullptr;  // must be set, and outlive the server
};

class FuseServer final : public node::KernelCache {
 public:
  FuseServer(Env& env, FuseOptions options);
  ~FuseServer() override;

  // Fails if FUSE is not available, or if the caller may not mount there.
  Status mount();
  // Serves requests until the file system is unmounted, or the task is cancelled; then it unmounts. `ready` is called
  // once the kernel has accepted the mount.
  Task<Status> serve(node::Mount& mount, std::function<void()> ready);

  Task<void> drop_pages(node::MountedInode& inode) override;
  Task<void> drop_ranges(node::MountedInode& inode, std::vector<node::FileRange> ranges) override;
  Task<void> drop_pages_from(node::MountedInode& inode, off_t offset) { return notify(inode, offset); }
  Task<void> drop_attributes(node::MountedInode& inode) override;
  Task<void> expire(std::vector<node::MountedInode*> inodes) override;

  // The totals and the present state.
  net::MountActivity activity() const;

  // The FUSE operations use the following members.
  net::MountCounts& counts() { return counts_; }
  node::Mount& files() { return *mount_; }
  node::OpenFiles& open_files() { return mount_->files(); }
  KernelInodes& inodes() { return *inodes_; }
  // The kernel must have a reference to it.
  node::MountedInode& inode(fuse_ino_t number);
  DescriptorTable& descriptors() { return descriptors_; }
  Listing open_listing(node::MountedInode& directory);
  ClosedListings& closed_listings() { return closed_listings_; }
  const FuseOptions& options() const { return options_; }
  Instant now() const { return env_.now(); }
  KernelAttributes& attributes() { return *attributes_; }
  OwnCalls& own_calls() { return *own_calls_; }
  Interception& interception() { return *interception_; }
  // The kernel does not take the attributes of the next reply, if it has asked for them before.
  void outdate_request(node::MountedInode& inode);
  // Call it after a reply with attributes, with the time when it began: if this process was suspended meanwhile, the
  // kernel would use them for too long.
  void check_suspended(Instant began, node::MountedInode& told);
  node::FileTime wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }
  // Runs the task, which replies to the request. It is cancelled when the program that waits for it is killed. With
  // `interrupt`, that is called first, and for every signal, until the request is answered.
  void start(fuse_req_t request, Task<void> task, std::function<void()> interrupt = nullptr);
  // Starts the task of a close(). A program that was killed closes its files, and gets no more signals: the task is
  // cancelled if it takes long, so that the program ends although the cluster cannot be reached.
  void start_close(fuse_req_t request, Task<void> task);
  // The kernel and this program agreed on the protocol.
  void initialized();

 private:
  struct Running {
    TaskGroup::Handle handle;
    int thread = 0;  // that made the request
    std::function<void()> interrupt;
    Instant closes_since{};  // set by start_close()
  };
  static ssize_t write_reply(int device, iovec* parts, int count, void* server);
  Task<void> run(std::uint64_t number, Task<void> task);
  static void on_interrupt(fuse_req_t request, void* number);
  Task<void> watch_interrupted(std::uint64_t number);
  Task<void> watch_closes();
  Task<void> notify(node::MountedInode& inode, off_t offset);
  Task<Status> receive();
  Task<void> begin_serving();
  // Programs that still use the mount get errors.
  void unmount();

  Env& env_;
  const FuseOptions options_;
  fuse_session* session_ = nullptr;
  bool mounted_ = false;
  bool replies_to_init_ = false;
  ConnectionGuard guard_;
  node::Mount* mount_ = nullptr;
  HandleTable handles_;
  std::optional<KernelInodes> inodes_;  // these four are set with `mount_`
  std::optional<KernelAttributes> attributes_;
  std::optional<OwnCalls> own_calls_;
  std::optional<Interception> interception_;
  DescriptorTable descriptors_;
  ClosedListings closed_listings_;
  std::function<void()> ready_;
  net::MountCounts counts_;
  Notifier notifier_;
  Notifier expirer_;  // never waits for requests of the kernel, unlike the other one
  std::uint64_t last_ = 0;
  std::map<std::uint64_t, Running> running_;
  TaskGroup group_;
};

const fuse_lowlevel_ops& fuse_operations();

}  // namespace vnetfs::mount
