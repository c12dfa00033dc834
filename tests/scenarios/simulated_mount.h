// A mount on a simulated machine, with the system calls of its programs. Like the kernel, it keeps the pages of files
// until it is told to drop them.
#pragma once

#include <map>
#include <string>

#include "node/client/mount/mount.h"
#include "tests/scenarios/full_node.h"

namespace vnetfs::sim {

class SimulatedMount final : public node::KernelCache {
 public:
  using File = node::OpenFiles::Use;
  using Descriptor = node::OpenFiles::Descriptor;

  SimulatedMount(Env& env, const ClusterPlan& plan, const node::AccessKeyText& key, node::MountOptions options)
      : client_(env, plan, key),
        session_(env, client_.session, client_.files, node::ClientDescription()),
        mount_(env, client_.files, client_.names, session_, client_.holders, *this, std::move(options)) {}

  // May be repeated until it succeeds.
  Task<Status> start() {
    if (!connected_) CO_RETURN_IF_ERROR(co_await client_.session.connect(seconds(60)));
    connected_ = true;
    co_return co_await mount_.start();
  }
  Task<void> stop() {
    (void)(co_await mount_.stop()).ok();
    co_await session_.stop();
    co_await client_.session.stop();
  }

  node::Mount& names() { return mount_; }
  node::OpenFiles& files() { return mount_.files(); }

  Task<Result<Descriptor>> open(node::MountedInode& inode) {
    CO_ASSIGN_OR_RETURN(node::OpenFiles::Opened opened, co_await files().open(inode, false));
    if (!opened.keep_pages) drop(inode);
    files().watched().watch(*opened.descriptor);
    co_return std::move(opened.descriptor);
  }
  // The whole content.
  Task<Result<ByteVector>> read(File& file) {
    CO_ASSIGN_OR_RETURN(const node::FileStatus status, co_await mount_.status(file.inode()));
    Pages& pages = pages_[file.inode().id];
    if (pages.bytes && pages.bytes->size() == status.size && pages.missing.empty()) co_return *pages.bytes;
    const std::uint64_t drops = pages.drops;
    CO_ASSIGN_OR_RETURN(const std::vector<Buffer> parts, co_await files().read(file, 0, kFileMax));
    ByteVector bytes;
    for (const Buffer& part : parts) bytes.insert(bytes.end(), part.data(), part.data() + part.size());
    if (pages.drops != drops) co_return bytes;
    pages.fill(std::move(bytes));
    co_return *pages.bytes;
  }
  Task<Status> write(File& file, node::OpenFiles::WritePosition place, ByteVector bytes) {
    drop(file.inode());
    if (files().try_write(file, place, bytes)) co_return Status();
    co_return co_await files().write(file, place, std::move(bytes));
  }
  Task<Status> truncate(File& file, std::uint64_t size) {
    drop(file.inode());
    return files().resize(file.inode(), size);
  }

  Task<void> drop_pages(node::MountedInode& inode) override { co_return drop(inode); }
  Task<void> drop_ranges(node::MountedInode& inode, std::vector<node::FileRange> ranges) override {
    Pages& pages = pages_[inode.id];
    pages.missing.insert(pages.missing.end(), ranges.begin(), ranges.end());
    ++pages.drops;
    co_return;
  }
  Task<void> drop_attributes(node::MountedInode&) override { co_return; }
  Task<void> expire(std::vector<node::MountedInode*>) override { co_return; }

 private:
  static constexpr std::uint64_t kFileMax = 4 * kMiB;
  struct Pages {
    // Takes only what is missing.
    void fill(ByteVector read) {
      if (!bytes || bytes->size() != read.size()) bytes = read;
      for (const auto& [offset, length] : std::exchange(missing, {}))
        for (std::size_t at = offset; at < std::min(offset + length, read.size()); ++at) (*bytes)[at] = read[at];
    }
    std::optional<ByteVector> bytes;
    std::vector<node::FileRange> missing;  // from `bytes`
    std::uint64_t drops = 0;
  };
  void drop(const node::MountedInode& inode) {
    Pages& pages = pages_[inode.id];
    pages.bytes.reset();
    pages.missing.clear();
    ++pages.drops;
  }

  std::map<Id, Pages> pages_;
  FullClient client_;
  node::ClientSession session_;
  node::Mount mount_;
  bool connected_ = false;
};

}  // namespace vnetfs::sim
