#include "node/gateway/objects/object_rows.h"

#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/object_path.h"

namespace vnetfs::gateway {

Task<Result<ObjectRows>> ObjectRows::read(node::ClientParts& client, std::string bucket, Query query) {
  ObjectRows found;
  found.base = natural_directories(query.prefix);
  const std::string from = std::max(query.prefix, query.after + '\0');
  net::ListObjectsRequest request{.path = bucket + "/" + found.base};
  request.path.pop_back();
  request.query.prefix = query.prefix.substr(found.base.size());
  request.query.group = query.group;
  // Only escaped names can have such a prefix.
  const bool escaped = request.query.prefix.contains('/');
  if (escaped || !from.starts_with(query.prefix) || from.size() > kKeyMax + 1) co_return found;
  request.query.from = from.substr(found.base.size());
  for (node::PageEnd end = node::PageEnd::more; end == node::PageEnd::more && found.rows.size() < query.max;) {
    if (!found.rows.empty()) request.query.from.assign(found.rows.back().key).push_back('\0');
    request.query.max = query.max - static_cast<std::uint32_t>(found.rows.size());
    auto page = co_await client.files.call<net::ListObjects>(request, true, client.timeout);
    if (!page.ok() && !is_absent(page.error())) co_return page.error();
    found.complete = !page.ok() || page->end == node::PageEnd::complete;
    if (!page.ok() || page->rows.empty()) break;
    end = page->end;
    found.rows.reserve(query.max);
    CO_RETURN_IF_ERROR(read_rows(found.pages_.emplace_back(std::move(page->rows)), found.rows));
  }
  co_return found;
}

}  // namespace vnetfs::gateway
