#include "node/client/mount/quota_reader.h"

namespace vnetfs::node {

namespace {
constexpr Duration kHeadroomValid = seconds(1);
}  // namespace

Task<Result<QuotaHeadroom>> QuotaReader::headroom_at(MountedInode& inode) {
  MountedInode* directory = &inode;
  if (!inode.directory()) directory = inode.names != nullptr ? inode.names->directory : &table_.root();
  if (directory->id == directory_ && env_.now() < until_) co_return write_memory_;
  const InodePin stays(table_, *directory);
  using Reports = std::vector<net::QuotaReport>;
  MountClient::Request<Reports> request = [this](std::string path) {
    return get_quotas(client_.files(), std::move(path), true, client_.timeout());
  };
  CO_ASSIGN_OR_RETURN(const Reports quotas, co_await client_.at<Reports>(*directory, std::move(request)));
  directory_ = directory->id;
  write_memory_ = headroom_under(quotas);
  until_ = env_.now() + kHeadroomValid;
  co_return write_memory_;
}

}  // namespace vnetfs::node
