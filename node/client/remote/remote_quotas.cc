#include "node/client/remote/remote_quotas.h"

#include <algorithm>
#include <iterator>

namespace vnetfs::node {

Task<Result<Inode>> set_quota(RemoteNamespace& names, std::string path, std::optional<std::uint64_t> bytes,
                              std::optional<std::uint64_t> files, Duration timeout) {
  return names.change_settings(std::move(path), SettingsChange::of_quota(bytes, files), timeout);
}

Task<Result<std::vector<net::QuotaReport>>> get_quotas(RemoteMetadataClient& files, std::string path, bool recent,
                                                       Duration timeout) {
  net::GetQuotasRequest request{.path = std::move(path), .recent = recent};
  CO_ASSIGN_OR_RETURN(auto response, co_await files.call<net::GetQuotas>(std::move(request), true, timeout));
  co_return std::move(response.quotas);
}

Task<Result<std::vector<net::QuotaReport>>> list_quotas(RemoteMetadataClient& files, Duration timeout) {
  std::vector<net::QuotaReport> all;
  net::ListQuotasRequest request;
  do {
    CO_ASSIGN_OR_RETURN(auto response, co_await files.call<net::ListQuotas>(request, true, timeout));
    std::ranges::move(response.quotas, std::back_inserter(all));
    request.after = response.next;
  } while (request.after);
  std::ranges::sort(all, std::less<>(), &net::QuotaReport::path);
  co_return all;
}

QuotaHeadroom headroom_under(const std::vector<net::QuotaReport>& quotas) {
  QuotaHeadroom headroom;
  for (const net::QuotaReport& quota : quotas) {
    if (!quota.counted) continue;
    const TreeUsage limit{quota.bytes_max, quota.files_max};
    TreeUsage left = limit - TreeUsage{quota.bytes, quota.files};
    left.bytes = std::min(left.bytes, quota.tenant_room.value_or(kUnlimited));
    for (const auto kind : {&TreeUsage::bytes, &TreeUsage::files}) {
      if (limit.*kind == kUnlimited || left.*kind >= headroom.left.*kind) continue;
      headroom.limit.*kind = limit.*kind;
      headroom.left.*kind = left.*kind;
    }
  }
  return headroom;
}

}  // namespace vnetfs::node
