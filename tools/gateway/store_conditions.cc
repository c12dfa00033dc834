#include "tools/gateway/store_conditions.h"

#include "tools/gateway/object_metadata.h"

namespace vnetfs::gateway {

Task<Reply> read_store_conditions(const HttpRequest& request, node::ClientParts& client, std::string path,
                                  node::Precondition& into) {
  const std::string_view match = request.header("if-match"), none_match = request.header("if-none-match");
  into.absent = none_match == "*";
  if (match.empty() && (none_match.empty() || into.absent)) co_return Reply();
  auto there = co_await client.names.stat(std::move(path), true, client.timeout);
  if (there.is(Code::not_found) && match.empty()) {
    into.absent = true;
    co_return Reply();
  }
  if (!there.ok()) co_return explain(there.error(), s3::kNoSuchKey);
  const std::string etag = etag_of(*there);
  const bool fails =
      (!match.empty() && !lists_etag(match, etag)) || (!none_match.empty() && lists_etag(none_match, etag));
  if (fails) co_return refuse(s3::kPreconditionFailed);
  into.version = there->version;
  co_return Reply();
}

}  // namespace vnetfs::gateway
