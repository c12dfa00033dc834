// The query of a request.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway::webhdfs {

// The names are those of the protocol, whose case does not matter. Unknown ones are ignored.
struct Parameters {
  static Result<Parameters> parse(const HttpFields& query);
  // These return the parameters that have no field below. `name`: in lower case.
  std::vector<std::string> all(std::string_view name) const;
  std::string text(std::string_view name) const;
  // Whether a list with commas has this word, which is in lower case.
  bool lists(std::string_view name, std::string_view word) const;

  HttpFields fields;
  bool data = false, noredirect = false, overwrite = false, recursive = false;
  std::optional<bool> createparent;
  std::optional<std::uint64_t> offset, length, newlength;
  std::optional<std::int64_t> modified_ns, accessed_ns;
  std::optional<std::uint32_t> permission;
  ByteVector xattr_value;
};

// The path without a slash at the end.
Result<std::string> normalized(std::string_view path);

}  // namespace vnetfs::gateway::webhdfs
