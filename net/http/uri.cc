#include "net/http/uri.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "base/bytes.h"

namespace vnetfs::http {

namespace {

constexpr std::string_view kDigits = "0123456789ABCDEF";

constexpr bool unreserved(char c) {
  const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  return letter || (c >= '0' && c <= '9') || c == '-' || c == '.' || c == '_' || c == '~';
}

Error bad_target(const std::string& what) { return Error(Code::bad_message, "malformed HTTP request: " + what); }

}  // namespace

std::string uri_encode(std::string_view text, Slashes slashes) {
  static constexpr auto kUnreserved = [] {
    std::array<bool, 256> table{};
    for (std::size_t c = 0; c < table.size(); ++c) table[c] = unreserved(static_cast<char>(c));
    return table;
  }();
  auto is_kept = [slashes](char c) {
    return kUnreserved[static_cast<unsigned char>(c)] || (c == '/' && slashes == Slashes::keep);
  };
  std::string out;
  while (true) {
    std::size_t kept = 0;
    while (kept < text.size() && is_kept(text[kept])) ++kept;
    out.append(text.substr(0, kept));
    if (kept == text.size()) break;
    const auto byte = static_cast<unsigned char>(text[kept]);
    out.append({'%', kDigits[byte >> 4], kDigits[byte & 15]});
    text.remove_prefix(kept + 1);
  }
  return out;
}

std::optional<std::string> uri_decode(std::string_view text) {
  std::string out(text.substr(0, text.find('%')));
  for (std::size_t i = out.size(); i < text.size(); ++i) {
    if (text[i] != '%') {
      out.push_back(text[i]);
      continue;
    }
    std::uint8_t byte = 0;
    if (!from_hex(text.substr(i + 1, 2), MutableBytes(&byte, 1))) return std::nullopt;
    out.push_back(static_cast<char>(byte));
    i += 2;
  }
  return out;
}

std::optional<std::string> decode_parameter(std::string_view text) {
  std::string spaced(text);
  std::ranges::replace(spaced, '+', ' ');
  return uri_decode(spaced);
}

Status parse_query(std::string_view text, HttpFields& into) {
  while (!text.empty()) {
    std::string_view one = take_until(text, '&');
    if (one.empty()) continue;
    auto name = decode_parameter(take_until(one, '='));
    auto value = decode_parameter(one);
    if (!name || !value) return bad_target("invalid escape sequence in the query");
    into.push_back({std::move(*name), std::move(*value)});
  }
  return Status();
}

std::optional<std::uint64_t> parse_number(std::string_view text) {
  std::uint64_t number = 0;
  auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.empty() || failure != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

std::vector<std::string_view> split_at(std::string_view text, char separator) {
  std::vector<std::string_view> pieces;
  while (true) {
    const std::size_t end = std::min(text.find(separator), text.size());
    pieces.push_back(text.substr(0, end));
    if (end == text.size()) return pieces;
    text.remove_prefix(end + 1);
  }
}

std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view piece = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(piece.size() + 1, text.size()));
  return piece;
}

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t") + 1);
}

Status parse_target(HttpRequest& request) {
  std::string_view target = request.target;
  // Clients of a proxy send the whole address.
  for (std::string_view scheme : {"http://", "https://"}) {
    if (!target.starts_with(scheme)) continue;
    target.remove_prefix(scheme.size());
    target.remove_prefix(std::min(target.find('/'), target.size()));
    if (target.empty()) target = "/";
  }
  if (!target.starts_with('/')) return bad_target("the target is not a path");
  auto path = uri_decode(take_until(target, '?'));
  if (!path) return bad_target("invalid escape sequence in the path");
  request.path = std::move(*path);
  request.query.clear();
  return parse_query(target, request.query);
}

}  // namespace vnetfs::http
