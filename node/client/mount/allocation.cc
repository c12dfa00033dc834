// Space for statfs() and fallocate(). Chunks are never overwritten, so space cannot be set aside for later writes:
// allocate() finds out whether the range would fit now. A quota counts the sizes of files, so there a new size is a
// reservation.
#include <algorithm>

#include "node/client/mount/mount.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kHolesCountedMax = 1024;
constexpr Duration kHeadroomValid = seconds(1);

// The bytes of the range that are in holes or behind the end of the file; at least that many.
Task<Result<std::uint64_t>> bytes_without_data(OpenFiles& files, OpenFiles::Use& use, std::uint64_t offset,
                                               std::uint64_t end) {
  const std::uint64_t inside = std::clamp(use->size(), offset, end);
  std::uint64_t bytes = end - inside;
  for (std::size_t holes = 0; offset < inside && holes < kHolesCountedMax; ++holes) {
    auto data = co_await files.find(use, offset, false);
    if (data.is(Code::not_found)) data = inside;
    if (!data.ok()) co_return data.error();
    bytes += std::min(*data, inside) - offset;
    if (*data >= inside) break;
    CO_ASSIGN_OR_RETURN(offset, co_await files.find(use, *data, true));
  }
  co_return bytes;
}

}  // namespace

Task<Result<QuotaHeadroom>> Mount::headroom_at(MountedInode& inode) {
  MountedInode& directory = inode.nearest_directory(root());
  if (directory.id == quotas_.directory && env_.now() < quotas_.until) co_return quotas_.headroom;
  const InodePin stays(table_, directory);
  MountClient::Request<std::vector<net::QuotaReport>> request = [this](std::string path) {
    return get_quotas(client_.files(), std::move(path), true, client_.timeout());
  };
  CO_ASSIGN_OR_RETURN(const auto reports, co_await client_.at(directory, std::move(request)));
  quotas_ = {directory.id, headroom_under(reports), env_.now() + kHeadroomValid};
  co_return quotas_.headroom;
}

Task<Result<FilePolicy>> Mount::policy_of(MountedInode& file) {
  MountedInode& directory = file.nearest_directory(root());
  const InodePin stays(table_, directory);
  if (policy_.directory != directory.id || env_.now() >= policy_.until) {
    CO_ASSIGN_OR_RETURN(const LookedUp found, co_await client_.find(directory, false));
    policy_ = {directory.id, found.inode.policy.value_or(FilePolicy()), env_.now() + kHeadroomValid};
  }
  co_return policy_.policy;
}

Task<Status> Mount::allocate(OpenFiles::Use& use, Allocation wanted) {
  const std::uint64_t end = wanted.offset + wanted.length;
  // What fits with the most copies needs no request for the policy.
  if (wanted.space && wanted.length > wanted.space->left({.replicas = kReplicasMax}).for_files) {
    CO_ASSIGN_OR_RETURN(const FilePolicy policy, co_await policy_of(use.inode()));
    const std::uint64_t left = wanted.space->left(policy).for_files;
    std::uint64_t needed = wanted.length;
    if (needed > left) {
      CO_ASSIGN_OR_RETURN(needed, co_await bytes_without_data(files_, use, wanted.offset, end));
    }
    if (needed > left) co_return Code::no_space;
  }
  if (end <= use->size()) co_return Status();
  auto headroom = co_await headroom_at(use.inode());
  if (!wanted.keep_size) {
    if (!headroom.ok() || headroom->limit.bytes != kUnlimited) co_return co_await files_.store_size(use, end);
    files_.extend(use, end);
    co_return co_await files_.leases().publish(use.inode());
  }
  if (headroom.ok() && end - std::min(end, use->size()) > headroom->left.bytes)
    co_return quota_exceeded("the directory", headroom->limit, true);
  co_return Status();
}

}  // namespace vnetfs::node
