#include "node/client/remote/indexed_settings.h"

#include <algorithm>

namespace vnetfs::node {

Task<Result<std::vector<net::ListedPolicy>>> list_indexed_settings(RemoteMetadataClient& files, Duration timeout) {
  std::vector<net::ListedPolicy> all;
  for (net::ListPoliciesRequest request;;) {
    CO_ASSIGN_OR_RETURN(auto page, co_await files.call<net::ListPolicies>(request, true, timeout));
    std::ranges::move(page.policies, std::back_inserter(all));
    if (!page.next) co_return all;
    request.after = page.next;
  }
}

Task<Result<DirectorySettings>> inheritable_settings(RemoteMetadataClient& files, std::string path, Duration timeout) {
  net::GetSettingsRequest request{.path = std::move(path)};
  const auto found = co_await files.call<net::GetSettings>(std::move(request), true, timeout);
  DirectorySettings passed;
  if (found.is(Code::not_directory) || found.is(Code::unsupported)) co_return passed;
  CO_RETURN_IF_ERROR(found);
  passed.inherit(found->applied.only_indexed());
  if (found->default_trash) passed.trash_s.reset();
  co_return passed;
}

}  // namespace vnetfs::node
