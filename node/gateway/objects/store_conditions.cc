#include "node/gateway/objects/store_conditions.h"

#include "node/gateway/http/dates.h"
#include "node/gateway/objects/object_metadata.h"

namespace vnetfs::gateway {

bool conditions_hold(const HttpRequest& request, const node::Inode& file) {
  const std::string_view match = request.header("if-match"), none_match = request.header("if-none-match");
  const std::string etag = etag_of(file);
  if (!none_match.empty() && lists_etag(none_match, etag)) return false;
  if (!match.empty()) return lists_etag(match, etag);
  const auto unmodified = parse_http_date(request.header("if-unmodified-since"));
  return !unmodified || file.attributes.modified / 1'000'000'000 <= *unmodified;
}

bool has_conditions(const HttpRequest& request) {
  return !request.header("if-match").empty() || !request.header("if-none-match").empty() ||
         !request.header("if-unmodified-since").empty();
}

Task<Reply> read_store_conditions(const HttpRequest& request, node::ClientParts& client, std::string path,
                                  node::Precondition& into) {
  const std::string_view match = request.header("if-match"), none_match = request.header("if-none-match");
  into.absent = none_match == "*";
  if (!has_conditions(request) || (match.empty() && into.absent)) co_return Reply();
  auto there = co_await client.names.stat(std::move(path), true, client.timeout);
  if (there.is(Code::not_found) && match.empty()) {
    into.absent = true;
    co_return Reply();
  }
  if (!there.ok()) co_return explain(there.error(), s3::kNoSuchKey);
  if (!conditions_hold(request, *there)) co_return refuse(s3::kPreconditionFailed);
  into.version = there->version;
  co_return Reply();
}

}  // namespace vnetfs::gateway
