// Names for the ends of keys that cannot be paths. Their order is that of the keys. See node/gateway/README.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vnetfs::node {

// Without slashes and NUL bytes. The order of texts, and that one begins with another, are kept.
std::string escape_key(std::string_view text);
// Nothing if escape_key() cannot have returned this.
std::optional<std::string> unescape_key(std::string_view escaped);

// An escaped text is cut into segments of this length. Each one is a name: the last one begins with a mark, and the
// others, which are directories, end with another one as well.
inline constexpr std::size_t kSegmentBytes = 240;
inline constexpr char kSegmentBegins = '=', kSegmentContinues = '+';

// The relative path for the end of a key: one name, or several for a long one.
std::string escaped_path(std::string_view text);

std::vector<std::string> escaped_names(std::string_view text);

}  // namespace vnetfs::node
