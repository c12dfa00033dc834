// The input as the query of a WebHDFS request, and as a delegation token in both its forms.
#include "base/base64.h"
#include "base/check.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/webhdfs/delegation_token.h"
#include "node/gateway/webhdfs/parameters.h"

using namespace vnetfs;
using namespace vnetfs::gateway::webhdfs;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input(data, size);
  for (const std::string& text : {std::string(as_text(input)), to_base64(input)})
    if (const auto token = DelegationToken::parse(text)) CHECK(DelegationToken::parse(token->to_text()) == token);
  http::HttpFields query;
  if (!http::parse_query(as_text(input), query).ok()) return 0;
  const auto parameters = Parameters::parse(query);
  if (!parameters.ok()) return 0;
  CHECK(parameters->permission.value_or(0) <= 01777 && parameters->modified_ns.value_or(0) >= 0);
  CHECK(parameters->xattr_value.size() <= size && !parameters->lists("flag", ","));
  if (const auto path = normalized(parameters->text("destination")); path.ok()) CHECK(*normalized(*path) == *path);
  return 0;
}
