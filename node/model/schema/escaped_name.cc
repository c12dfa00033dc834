#include "node/model/schema/escaped_name.h"

#include <algorithm>
#include <array>

#include "base/limits.h"

namespace vnetfs::node {

namespace {

static_assert(kSegmentBytes + 2 <= kNameMax);

// A byte that names cannot contain shares the first byte of its escape sequence with its neighbour.
struct Escape {
  char byte;
  std::string_view sequence;
};
constexpr std::array<Escape, 4> kEscapes = {{{'\0', "\1\1"}, {'\1', "\1\2"}, {'.', ".."}, {'/', ".~"}}};
static_assert(std::ranges::max(kEscapes, {}, &Escape::byte).byte == '/');

}  // namespace

std::string escape_key(std::string_view text) {
  std::string escaped;
  escaped.reserve(text.size() + 4);
  for (char c : text) {
    const auto escape = c > '/' ? kEscapes.end() : std::ranges::find(kEscapes, c, &Escape::byte);
    if (escape == kEscapes.end()) {
      escaped.push_back(c);
    } else {
      escaped.append(escape->sequence);
    }
  }
  return escaped;
}

std::optional<std::string> unescape_key(std::string_view escaped) {
  std::string text;
  while (!escaped.empty()) {
    const auto escape = std::ranges::find(kEscapes, escaped.substr(0, 2), &Escape::sequence);
    const bool plain = escape == kEscapes.end();
    if (plain && std::ranges::contains(kEscapes, escaped.front(), &Escape::byte)) return std::nullopt;
    text.push_back(plain ? escaped.front() : escape->byte);
    escaped.remove_prefix(plain ? 1 : 2);
  }
  return text;
}

std::vector<std::string> escaped_names(std::string_view text) {
  const std::string escaped = escape_key(text);
  std::string_view rest = escaped;
  std::vector<std::string> names;
  for (; rest.size() > kSegmentBytes; rest.remove_prefix(kSegmentBytes))
    names.emplace_back(1, kSegmentBegins).append(rest.substr(0, kSegmentBytes)).append(1, kSegmentContinues);
  names.emplace_back(1, kSegmentBegins).append(rest);
  return names;
}

std::string escaped_path(std::string_view text) {
  std::string path;
  for (const std::string& name : escaped_names(text)) path.append(path.empty() ? "" : "/").append(name);
  return path;
}

}  // namespace vnetfs::node
