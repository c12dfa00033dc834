// The website configuration of a bucket.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace vnetfs::gateway {

inline constexpr std::size_t kRedirectsMax = 50;

struct WebsiteRedirect {
  using Text = std::optional<std::string>;
  Text if_prefix, if_status;
  Text host, protocol, status, new_key, new_prefix;
};

struct WebsiteRules {
  std::string index, error;  // without an index, one redirect takes all requests
  std::vector<WebsiteRedirect> redirects;

  // `status`: of the error for this key; 0 before it is looked up. Null if there is none.
  const WebsiteRedirect* redirect_for(std::string_view key, unsigned status) const;
};

// Fails with `bad_message`, or with `invalid_argument` for impossible values.
Result<WebsiteRules> read_website_rules(std::string_view xml);
std::string website_xml(const WebsiteRules& rules);

}  // namespace vnetfs::gateway
