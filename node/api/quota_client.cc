// The calls of the public API for quotas and space.
#include "net/messages/admin.h"
#include "node/api/core.h"
#include "node/client/remote/remote_quotas.h"
#include "node/client/remote/space_left.h"

namespace vortex {

namespace {

using QuotaReports = std::vector<net::QuotaReport>;

node::Engine::Make<net::SetQuotaResponse> to_set_quota(std::string path, QuotaLimits limits) {
  return [path = std::move(path), limits](node::ClientParts& parts) {
    return node::set_quota(parts.files, path, limits.bytes.value_or(node::kUnlimited),
                           limits.files.value_or(node::kUnlimited), parts.timeout);
  };
}
node::Engine::Make<QuotaReports> to_get_quotas(std::string path) {
  return [path = std::move(path)](node::ClientParts& parts) {
    return node::get_quotas(parts.files, path, false, parts.timeout);
  };
}
Task<vnetfs::Result<QuotaReports>> to_list_quotas(node::ClientParts& parts) {
  return node::list_quotas(parts.files, parts.timeout);
}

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
  Space space;
  for (const net::NodeReport& member : report.nodes) {
    space.total += member.capacity;
    space.available += node::space_left(member);
  }
  const node::QuotaHeadroom headroom = node::headroom_under(quotas);
  if (headroom.limit.bytes != node::kUnlimited) {
    space.available = std::min(space.available, headroom.left.bytes);
    space.total = headroom.limit.bytes;
  }
  if (headroom.limit.files != node::kUnlimited) space.files_available = headroom.left.files;
  co_return space;
}
node::Engine::Make<Space> to_space(std::string path) {
  return [path = std::move(path)](node::ClientParts& parts) { return space_in(parts, path); };
}
Space same_space(Space space) { return space; }

Status without_response(const net::SetQuotaResponse&) { return Status(); }

}  // namespace

Status Client::set_quota(std::string path, QuotaLimits limits) {
  return core_->run<void>(to_set_quota(std::move(path), limits), without_response);
}
void Client::set_quota_async(std::string path, QuotaLimits limits, Done<void> done) {
  core_->engine->start<net::SetQuotaResponse>(
      to_set_quota(std::move(path), limits), answer_to<void, net::SetQuotaResponse>(std::move(done), without_response));
}
Result<std::vector<Quota>> Client::get_quotas(std::string path) {
  return core_->run<std::vector<Quota>>(to_get_quotas(std::move(path)), quotas_of);
}
void Client::get_quotas_async(std::string path, Done<std::vector<Quota>> done) {
  core_->engine->start<QuotaReports>(to_get_quotas(std::move(path)),
                                     answer_to<std::vector<Quota>, QuotaReports>(std::move(done), quotas_of));
}
Result<std::vector<Quota>> Client::list_quotas() {
  return core_->run<std::vector<Quota>, QuotaReports>(to_list_quotas, quotas_of);
}
void Client::list_quotas_async(Done<std::vector<Quota>> done) {
  core_->engine->start<QuotaReports>(to_list_quotas,
                                     answer_to<std::vector<Quota>, QuotaReports>(std::move(done), quotas_of));
}
Result<Space> Client::space(std::string path) { return core_->run<Space>(to_space(std::move(path)), same_space); }
void Client::space_async(std::string path, Done<Space> done) {
  core_->engine->start<Space>(to_space(std::move(path)), answer_to<Space, Space>(std::move(done), same_space));
}

}  // namespace vortex
