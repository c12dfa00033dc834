#include "node/gateway/s3/virtual_host.h"

#include <algorithm>

namespace vnetfs::gateway {

namespace {
bool has_any_parameter(const HttpRequest& request, std::initializer_list<const char*> names) {
  return std::ranges::any_of(names, [&request](const char* name) { return request.parameter(name); });
}
}  // namespace

std::string bucket_of_host(const HttpRequest& request, const std::string& domain) {
  if (domain.empty()) return std::string();
  std::string host = lower_case(request.header("host"));
  host.resize(std::min(host.find(':'), host.size()));
  if (host.ends_with('.')) host.pop_back();
  const std::string ending = "." + lower_case(domain);
  if (!host.ends_with(ending)) return std::string();
  return host.substr(0, host.size() - ending.size());
}

ObjectName object_in(const HttpRequest& request, const std::string& domain) {
  if (std::string bucket = bucket_of_host(request, domain); !bucket.empty()) return {bucket, request.path.substr(1)};
  const std::size_t end = std::min(request.path.find('/', 1), request.path.size());
  return {request.path.substr(1, end - 1), request.path.substr(std::min(end + 1, request.path.size()))};
}

std::string suspected_bucket(const HttpRequest& request, const ObjectName& name) {
  const bool changes_bucket =
      !name.bucket.empty() && name.key.empty() && (request.method == "PUT" || request.method == "DELETE");
  const bool lists_objects =
      name.bucket.empty() && has_any_parameter(request, {"encoding-type", "marker", "max-keys", "prefix"});
  if (!changes_bucket && !lists_objects) return std::string();
  const std::string host = lower_case(request.header("host")), label = host.substr(0, host.find('.'));
  const bool is_address = host.find_first_not_of("0123456789.:") == std::string::npos;
  return label == host || label == name.bucket || is_address ? std::string() : label;
}

bool is_misaddressed(const HttpRequest& request, const ObjectName& name) {
  if (!name.key.empty()) return false;
  if (name.bucket.empty())
    return has_any_parameter(request, {"list-type", "versions", "uploads", "delete"}) || request.method == "PUT";
  // The SDKs of AWS for JavaScript, Go and Rust name the operation in "x-id".
  if (request.parameter_text("x-id").ends_with("Object") ||
      has_any_parameter(request, {"uploadId", "partNumber", "versionId"}))
    return true;
  if (request.method == "POST") return has_any_parameter(request, {"uploads"});
  auto describes_object = [](const HttpField& header) {
    return header.name == "x-amz-copy-source" || header.name == "x-amz-tagging" ||
           header.name.starts_with("x-amz-meta-");
  };
  return request.method == "PUT" && std::ranges::any_of(request.headers, describes_object);
}

}  // namespace vnetfs::gateway
