#include "node/gateway/s3/virtual_host.h"

#include <algorithm>

namespace vnetfs::gateway {

std::string bucket_of_host(const HttpRequest& request, const std::string& domain) {
  std::string host = lower_case(request.header("host"));
  host.resize(std::min(host.find(':'), host.size()));
  if (host.ends_with('.')) host.pop_back();
  const std::string ending = "." + lower_case(domain);
  if (domain.empty() || !host.ends_with(ending)) return std::string();
  return host.substr(0, host.size() - ending.size());
}

ObjectName object_in(const HttpRequest& request, const std::string& domain) {
  if (std::string bucket = bucket_of_host(request, domain); !bucket.empty()) return {bucket, request.path.substr(1)};
  const std::size_t end = std::min(request.path.find('/', 1), request.path.size());
  return {request.path.substr(1, end - 1), request.path.substr(std::min(end + 1, request.path.size()))};
}

}  // namespace vnetfs::gateway
