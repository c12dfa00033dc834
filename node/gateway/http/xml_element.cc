#include "node/gateway/http/xml_element.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <pugixml.hpp>
#include <set>
#include <utility>

#include "base/limits.h"

namespace vnetfs::gateway {

namespace {

constexpr int kElementDepthMax = 32;
constexpr std::size_t kElementAttributesMax = 64;
constexpr std::string_view kDeclaration = "xmlns";

struct PrefixedName {
  std::string_view prefix, name;
};

PrefixedName split_name(std::string_view text) {
  const std::size_t colon = text.find(':');
  return {.prefix = text.substr(0, colon == text.npos ? 0 : colon), .name = text.substr(colon + 1)};
}

// Parsers differ in the other characters that they accept.
bool is_plain_name(std::string_view name) {
  auto begins = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; };
  auto follows = [begins](char c) { return begins(c) || (c >= '0' && c <= '9') || c == '-' || c == '.'; };
  return !name.empty() && begins(name.front()) && std::ranges::all_of(name, follows);
}

bool is_plain_name(const PrefixedName& name, std::string_view text) {
  return is_plain_name(name.name) && (text.find(':') == std::string_view::npos || is_plain_name(name.prefix));
}

bool is_namespace(std::string_view uri) {
  auto allowed = [](char c) {
    return c > ' ' && c <= '~' && std::string_view("<>\"{}|\\^`").find(c) == std::string_view::npos;
  };
  // Those of XML itself cannot be declared.
  return std::ranges::all_of(uri, allowed) && !uri.starts_with("http://www.w3.org/XML/1998/namespace") &&
         !uri.starts_with("http://www.w3.org/2000/xmlns/");
}

// What is declared for the prefix, at the element or around it. Empty if nothing is.
std::string_view namespace_for(pugi::xml_node node, std::string_view prefix) {
  std::string attribute(kDeclaration);
  if (!prefix.empty()) attribute.append(":").append(prefix);
  for (; node; node = node.parent())
    if (const pugi::xml_attribute found = node.attribute(attribute.c_str())) return found.value();
  return std::string_view();
}

// The length of the UTF-8 sequence that begins with this byte; 0 if none does.
std::size_t sequence_length(unsigned char first) {
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  return first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

bool is_xml_character(std::uint32_t code) {
  if (code < ' ') return code == '\t' || code == '\n' || code == '\r';
  return code < 0xd800 || (code >= 0xe000 && code < 0xfffe) || (code >= 0x10000 && code <= 0x10ffff);
}

bool is_xml_text(std::string_view text) {
  constexpr std::array<std::uint32_t, 5> kSmallest = {0, 0, 0x80, 0x800, 0x10000};
  while (!text.empty()) {
    const auto first = static_cast<unsigned char>(text.front());
    const std::size_t length = sequence_length(first);
    if (length == 0 || length > text.size()) return false;
    std::uint32_t code = length == 1 ? first : first & (0x7fu >> length);
    for (char c : text.substr(1, length - 1)) {
      const auto byte = static_cast<unsigned char>(c);
      if ((byte & 0xc0) != 0x80) return false;
      code = code << 6 | (byte & 0x3fu);
    }
    if (code < kSmallest[length] || !is_xml_character(code)) return false;
    text.remove_prefix(length);
  }
  return true;
}

bool is_valid_declaration(const PrefixedName& name, std::string_view uri) {
  const bool of_prefix = name.prefix == kDeclaration;
  const bool reserved = of_prefix && name.name.starts_with("xml");
  return is_namespace(uri) && !reserved && !(of_prefix && uri.empty());
}

bool has_valid_attributes(const pugi::xml_node& element) {
  std::set<std::pair<std::string_view, std::string_view>> seen;
  for (const pugi::xml_attribute& attribute : element.attributes()) {
    const std::string_view text = attribute.name(), value = attribute.value();
    const PrefixedName name = split_name(text);
    if (!is_plain_name(name, text) || !is_xml_text(value) || seen.size() == kElementAttributesMax) return false;
    const bool declares = text == kDeclaration || name.prefix == kDeclaration;
    if (declares && !is_valid_declaration(name, value)) return false;
    // The prefixes "xml" and "xmlns" are never declared.
    std::string_view space = name.prefix;
    if (!space.empty() && !declares && space != "xml") {
      space = namespace_for(element, name.prefix);
      if (space.empty()) return false;
    }
    if (!seen.emplace(space, name.name).second) return false;
  }
  return true;
}

class ElementCheck final : public pugi::xml_tree_walker {
 public:
  bool for_each(pugi::xml_node& node) override {
    if (node.type() != pugi::node_element) return is_xml_text(node.value());
    return depth() < kElementDepthMax && has_valid_attributes(node) && name_of(node).ok();
  }
};

struct StringWriter final : pugi::xml_writer {
  std::string text;
  void write(const void* data, std::size_t size) override { text.append(static_cast<const char*>(data), size); }
};

}  // namespace

Result<XmlName> name_of(const pugi::xml_node& element) {
  const std::string_view text = element.name();
  const PrefixedName split = split_name(text);
  const std::string_view space = namespace_for(element, split.prefix);
  if (!is_plain_name(split, text) || !is_namespace(space) || space.size() + split.name.size() > kNameMax)
    return Error(Code::bad_message, "the name of an XML element is malformed or too long");
  if (space.empty() && !split.prefix.empty()) return Error(Code::bad_message, "a namespace is not declared");
  return XmlName{std::string(space), std::string(split.name)};
}

Result<std::string> whole_element(const pugi::xml_node& element) {
  const Error malformed(Code::bad_message, "an XML element is malformed or too complex");
  pugi::xml_document document;
  pugi::xml_node copy = document.append_copy(element);
  std::size_t declared = 0;
  for (pugi::xml_node above = element.parent(); above; above = above.parent()) {
    for (const pugi::xml_attribute& attribute : above.attributes()) {
      const std::string_view name = attribute.name();
      if (name != kDeclaration && split_name(name).prefix != kDeclaration) continue;
      if (++declared > kElementAttributesMax) return malformed;
      if (!copy.attribute(attribute.name())) copy.append_attribute(attribute.name()).set_value(attribute.value());
    }
  }
  if (!copy.attribute(kDeclaration.data())) copy.append_attribute(kDeclaration.data()).set_value("");
  ElementCheck check;
  if (!document.traverse(check)) return malformed;
  StringWriter out;
  document.save(out, "", pugi::format_raw | pugi::format_no_declaration);
  return std::move(out.text);
}

std::string element_in(std::string_view text) {
  pugi::xml_document document;
  const auto parsed = document.load_buffer(text.data(), text.size(),
                                           pugi::parse_escapes | pugi::parse_cdata | pugi::parse_ws_pcdata_single);
  const pugi::xml_node first = document.first_child();
  if (!parsed || first.type() != pugi::node_element || first.next_sibling()) return std::string();
  auto element = whole_element(first);
  return element.ok() ? std::move(*element) : std::string();
}

}  // namespace vnetfs::gateway
