// The calls of the public API for quotas and space.
#include "net/messages/admin.h"
#include "node/api/core.h"
#include "node/api/operations.h"
#include "node/client/remote/remote_quotas.h"
#include "node/client/remote/space_left.h"

namespace vortex {

namespace {

using node::ClientParts;
using QuotaReports = std::vector<net::QuotaReport>;

}  // namespace

std::vector<Quota> quotas_of(QuotaReports reports) {
  std::vector<Quota> quotas;
  for (net::QuotaReport& report : reports) {
    Quota& quota = quotas.emplace_back();
    quota.path = std::move(report.path);
    if (report.bytes_max != node::kUnlimited) quota.limits.bytes = report.bytes_max;
    if (report.files_max != node::kUnlimited) quota.limits.files = report.files_max;
    if (report.counted) quota.usage = QuotaUsage{report.bytes, report.files};
  }
  return quotas;
}

Task<vnetfs::Result<Space>> space_in(node::ClientParts& parts, std::string path) {
  CO_ASSIGN_OR_RETURN(const QuotaReports quotas, co_await node::get_quotas(parts.files, path, false, parts.timeout));
  CO_ASSIGN_OR_RETURN(const auto report, co_await parts.session.report(net::status::kNodes, parts.timeout));
  // A key that may only write is not told the policy.
  const auto directory = co_await parts.names.stat(path, true, parts.timeout);
  if (!directory.ok() && !directory.is(vnetfs::Code::permission_denied)) co_return directory.error();
  const node::FilePolicy policy = directory.ok() && directory->policy ? *directory->policy : node::FilePolicy();
  const auto left = node::ClusterSpace(node::ring_of(parts.session.members()), report.nodes).left(policy);
  Space space{.available = left.on_disks, .available_for_files = left.for_files};
  for (const net::NodeReport& member : report.nodes) space.total += member.capacity;
  const node::QuotaHeadroom headroom = node::headroom_under(quotas);
  if (headroom.limit.bytes != node::kUnlimited) {
    space.available = std::min(space.available, headroom.left.bytes);
    space.available_for_files = std::min(space.available_for_files, headroom.left.bytes);
    space.total = headroom.limit.bytes;
  }
  if (headroom.limit.files != node::kUnlimited) space.files_available = headroom.left.files;
  co_return space;
}

Status Client::set_quota(std::string path, QuotaLimits limits) {
  return core_->wait<void>([&](auto done) { set_quota_async(path, limits, done); });
}
void Client::set_quota_async(std::string path, QuotaLimits limits, Done<void> done) {
  const std::uint64_t bytes = limits.bytes.value_or(node::kUnlimited), files = limits.files.value_or(node::kUnlimited);
  auto make = [=](ClientParts& parts) { return node::set_quota(parts.names, path, bytes, files, parts.timeout); };
  core_->start(std::move(done), make);
}

Result<std::vector<Quota>> Client::get_quotas(std::string path) {
  return core_->wait<std::vector<Quota>>([&](auto done) { get_quotas_async(path, done); });
}
void Client::get_quotas_async(std::string path, Done<std::vector<Quota>> done) {
  auto make = [=](ClientParts& parts) { return node::get_quotas(parts.files, path, false, parts.timeout); };
  core_->start(std::move(done), make, quotas_of);
}

Result<std::vector<Quota>> Client::list_quotas() {
  return core_->wait<std::vector<Quota>>([&](auto done) { list_quotas_async(done); });
}
void Client::list_quotas_async(Done<std::vector<Quota>> done) {
  auto make = [](ClientParts& parts) { return node::list_quotas(parts.files, parts.timeout); };
  core_->start(std::move(done), make, quotas_of);
}

Result<Space> Client::space(std::string path) {
  return core_->wait<Space>([&](auto done) { space_async(path, done); });
}
void Client::space_async(std::string path, Done<Space> done) {
  core_->start(std::move(done), [=](ClientParts& parts) { return space_in(parts, path); });
}

}  // namespace vortex
