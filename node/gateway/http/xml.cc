#include "node/gateway/http/xml.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <pugixml.hpp>
#include <set>
#include <utility>

#include "base/limits.h"

namespace vnetfs::gateway {

namespace {

// Limits the properties in one request. What is larger does not fit into the attributes of a file.
constexpr std::size_t kPropertiesMax = 100, kPropertyBytesMax = 32 * kKiB;
constexpr unsigned kGroupDepthMax = 4;

std::string_view local_name(const pugi::xml_node& node) {
  const std::string_view name = node.name();
  return name.substr(name.find(':') + 1);
}

// The tags and attributes of a document. Each takes up to 128 bytes of memory, so they are counted before it is parsed.
// The first limits fit 10,000 parts and 1,000 keys. WebDAV searches the attributes around each element for namespaces.
constexpr std::size_t kPartListMarkupMax = 160'000, kMarkupMax = 16'384, kWebDavMarkupMax = 2048;
// No element of a setting has a longer name, and each leaf repeats the names above it.
constexpr std::size_t kSettingNameMax = 48;

bool has_more_markup(std::string_view xml, std::size_t max) {
  std::size_t count = 0;
  for (std::size_t at = xml.find('<'); at != xml.npos && count <= max; at = xml.find('<', at + 1)) ++count;
  for (std::size_t at = xml.find('='); at < xml.size() && count <= max; at = xml.find('=', at)) {
    at = xml.find_first_not_of('=', at);
    if (at != xml.npos && (xml[at] == '"' || xml[at] == '\'' || static_cast<unsigned char>(xml[at]) <= ' ')) ++count;
  }
  return count > max;
}

// The root element, whatever its namespace. References to entities are not expanded.
Result<pugi::xml_node> parse_xml(pugi::xml_document& document, std::string_view xml, std::string_view root,
                                 std::size_t markup_max = kMarkupMax) {
  if (has_more_markup(xml, markup_max))
    return Error(Code::bad_message, "the body has more than " + std::to_string(markup_max) + " tags and attributes");
  const auto parsed = document.load_buffer(xml.data(), xml.size(),
                                           pugi::parse_escapes | pugi::parse_cdata | pugi::parse_ws_pcdata_single);
  const pugi::xml_node first = document.first_child();
  if (!parsed || local_name(first) != root)
    return Error(Code::bad_message, "the body is not an XML element " + std::string(root));
  return first;
}

void add_leaves(const pugi::xml_node& parent, const std::string& path, unsigned depth, bool parents, HttpFields& into) {
  auto is_element = [](const pugi::xml_node& node) { return node.type() == pugi::node_element; };
  for (const pugi::xml_node& child : parent.children()) {
    if (!is_element(child)) continue;
    const std::string name = path + std::string(local_name(child).substr(0, kSettingNameMax));
    if (depth > 1 && child.find_child(is_element)) {
      if (parents) into.push_back(HttpField{name + "/", ""});
      add_leaves(child, name + "/", depth - 1, parents, into);
    } else {
      into.push_back(HttpField{name, child.child_value()});
    }
  }
}

Error too_many_properties() {
  return Error(Code::too_large, "a request can name " + std::to_string(kPropertiesMax) + " properties with " +
                                    std::to_string(kPropertyBytesMax / kKiB) + " KiB");
}

// WebDAV clients store elements that other clients get as parts of other documents.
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
  return is_plain_name(name.name) && (!text.contains(':') || is_plain_name(name.prefix));
}

bool is_namespace(std::string_view uri) {
  auto allowed = [](char c) { return c > ' ' && c <= '~' && !std::string_view("<>\"{}|\\^`").contains(c); };
  // The namespaces of XML itself cannot be declared.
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

// The name of an element with its namespace, which the element or one around it declares. Fails with `bad_message` if
// the name is malformed or too long for an attribute of a file.
Result<XmlName> name_of(const pugi::xml_node& element) {
  const std::string_view text = element.name();
  const PrefixedName split = split_name(text);
  const std::string_view space = namespace_for(element, split.prefix);
  if (!is_plain_name(split, text) || !is_namespace(space) || space.size() + split.name.size() > kNameMax)
    return Error(Code::bad_message, "the name of an XML element is malformed or too long");
  if (space.empty() && !split.prefix.empty()) return Error(Code::bad_message, "a namespace is not declared");
  return XmlName{std::string(space), std::string(split.name)};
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

// The element with all namespaces that are declared around it, so that it has the same meaning in other documents.
// Fails with `bad_message` if it would make a document malformed for other parsers, which are stricter than ours, or if
// it is nested too deeply.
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

}  // namespace

std::string element_in(std::string_view text) {
  if (has_more_markup(text, 2 * kWebDavMarkupMax)) return std::string();
  pugi::xml_document document;
  const auto parsed = document.load_buffer(text.data(), text.size(),
                                           pugi::parse_escapes | pugi::parse_cdata | pugi::parse_ws_pcdata_single);
  const pugi::xml_node first = document.first_child();
  if (!parsed || first.type() != pugi::node_element || first.next_sibling()) return std::string();
  auto element = whole_element(first);
  return element.ok() ? std::move(*element) : std::string();
}

void escape_xml(std::string_view text, std::string& out) {
  static constexpr std::string_view kNamed = "&<>\"";
  constexpr std::array kEntities = {"&amp;", "&lt;", "&gt;", "&quot;"};
  static constexpr auto kSpecial = [] {
    std::array<bool, 256> special{};
    for (std::size_t c = 0; c < special.size(); ++c) special[c] = c < ' ' || kNamed.find(char(c)) != kNamed.npos;
    return special;
  }();
  while (true) {
    std::size_t plain = 0;
    while (plain < text.size() && !kSpecial[static_cast<unsigned char>(text[plain])]) ++plain;
    out.append(text.data(), plain);
    if (plain == text.size()) return;
    const char c = text[plain];
    text.remove_prefix(plain + 1);
    const std::size_t named = kNamed.find(c);
    out.append(named == kNamed.npos ? "&#" + std::to_string(int(c)) + ";" : kEntities[named]);
  }
}

std::string XmlWriter::declaration() { return "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"; }

XmlWriter::XmlWriter(std::string root, std::string_view name_space) : text_(declaration()) {
  text_.append("<").append(root);
  if (!name_space.empty()) text_.append(" xmlns=\"").append(name_space).append("\"");
  text_.append(">");
  open_.push_back(std::move(root));
}

XmlWriter XmlWriter::fragment(std::string root, std::string_view name_space) {
  XmlWriter xml(std::move(root), name_space);
  xml.text_.erase(0, declaration().size());
  return xml;
}

XmlWriter& XmlWriter::add_xml(std::string_view xml) {
  text_.append(xml);
  return *this;
}

XmlWriter& XmlWriter::open(std::string name) {
  text_.append("<").append(name).append(">");
  open_.push_back(std::move(name));
  return *this;
}

XmlWriter& XmlWriter::open_typed(std::string name, std::string_view type) {
  text_.append("<").append(name).append(" xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"");
  text_.append(type).append("\">");
  open_.push_back(std::move(name));
  return *this;
}

XmlWriter& XmlWriter::close() {
  text_.append("</").append(open_.back()).append(">");
  open_.pop_back();
  return *this;
}

XmlWriter& XmlWriter::add(std::string_view name, std::string_view text) {
  text_.push_back('<');
  text_.append(name).push_back('>');
  escape_xml(text, text_);
  text_.append("</").append(name).push_back('>');
  return *this;
}

XmlWriter& XmlWriter::add_empty(const XmlName& name) {
  text_.append("<").append(name.name).append(" xmlns=\"");
  escape_xml(name.name_space, text_);
  text_.append("\"/>");
  return *this;
}

std::string XmlWriter::finish() {
  while (!open_.empty()) close();
  return std::move(text_);
}

Result<DeleteList> read_delete_list(std::string_view xml) {
  pugi::xml_document document;
  ASSIGN_OR_RETURN(const pugi::xml_node root, parse_xml(document, xml, "Delete"));
  DeleteList list{.quiet = std::string_view(root.child_value("Quiet")) == "true"};
  for (const pugi::xml_node& object : root.children("Object")) {
    if (!object.child("Key")) return Error(Code::bad_message, "an object has no key");
    list.objects.push_back({.key = object.child_value("Key"),
                            .etag = object.child_value("ETag"),
                            .size = object.child_value("Size"),
                            .modified = object.child_value("LastModifiedTime")});
    if (*object.child_value("VersionId")) list.objects.back().version = object.child_value("VersionId");
  }
  if (list.objects.empty()) return Error(Code::bad_message, "no objects are listed");
  return list;
}

Result<std::vector<PartClaim>> read_part_list(std::string_view xml) {
  pugi::xml_document document;
  ASSIGN_OR_RETURN(const pugi::xml_node root, parse_xml(document, xml, "CompleteMultipartUpload", kPartListMarkupMax));
  std::vector<PartClaim> parts;
  for (const pugi::xml_node& part : root.children("Part")) {
    const unsigned number = part.child("PartNumber").text().as_uint();
    // A client that has sent a part again may name it again.
    if (!parts.empty() && parts.back().number == number) parts.pop_back();
    PartClaim& claim = parts.emplace_back(PartClaim{.number = number, .etag = part.child_value("ETag")});
    std::erase(claim.etag, '"');
    for (const pugi::xml_node& child : part.children())
      if (local_name(child).starts_with("Checksum")) claim.checksum = child.child_value();
    if (claim.number == 0 || claim.etag.empty()) return Error(Code::bad_message, "a part has no number or no ETag");
  }
  if (parts.empty()) return Error(Code::bad_message, "no parts are listed");
  return parts;
}

Result<HttpFields> read_tag_set(std::string_view xml) {
  pugi::xml_document document;
  ASSIGN_OR_RETURN(const pugi::xml_node root, parse_xml(document, xml, "Tagging"));
  const pugi::xml_node set = root.child("TagSet");
  if (!set) return Error(Code::bad_message, "there is no TagSet");
  HttpFields tags;
  for (const pugi::xml_node& tag : set.children("Tag"))
    tags.push_back({tag.child_value("Key"), tag.child_value("Value")});
  return tags;
}

Result<std::vector<HttpFields>> read_groups(std::string_view xml, std::string_view root, std::string_view group,
                                            bool parents) {
  pugi::xml_document document;
  ASSIGN_OR_RETURN(const pugi::xml_node list, parse_xml(document, xml, root));
  std::vector<HttpFields> groups;
  for (const pugi::xml_node& each : list.children()) {
    if (local_name(each) != group) continue;
    add_leaves(each, std::string(), kGroupDepthMax, parents, groups.emplace_back());
  }
  return groups;
}

Result<std::string> read_value(std::string_view xml, std::string_view root, const char* name) {
  pugi::xml_document document;
  ASSIGN_OR_RETURN(const pugi::xml_node parent, parse_xml(document, xml, root));
  return std::string(parent.child_value(name));
}

Result<LockInfo> read_lock_info(std::string_view xml) {
  pugi::xml_document document;
  ASSIGN_OR_RETURN(const pugi::xml_node root, parse_xml(document, xml, "lockinfo", kWebDavMarkupMax));
  LockInfo info;
  bool scoped = false;
  for (const pugi::xml_node& child : root.children()) {
    const std::string_view name = local_name(child);
    if (name == "owner" && info.owner.empty()) {
      ASSIGN_OR_RETURN(info.owner, whole_element(child));
    }
    if (name != "lockscope") continue;
    const std::string_view scope = local_name(child.first_child());
    info.exclusive = scope == "exclusive";
    scoped = info.exclusive || scope == "shared";
  }
  if (!scoped) return Error(Code::bad_message, "the scope of the lock is missing");
  return info;
}

Result<std::vector<PropertyChange>> read_property_changes(std::string_view xml) {
  pugi::xml_document document;
  ASSIGN_OR_RETURN(const pugi::xml_node root, parse_xml(document, xml, "propertyupdate", kWebDavMarkupMax));
  std::vector<PropertyChange> changes;
  std::size_t bytes = 0;
  for (const pugi::xml_node& action : root.children()) {
    const bool sets = local_name(action) == "set";
    if (!sets && local_name(action) != "remove") continue;
    for (const pugi::xml_node& list : action.children()) {
      for (const pugi::xml_node& property : list.children()) {
        if (property.type() != pugi::node_element) continue;
        PropertyChange& change = changes.emplace_back();
        ASSIGN_OR_RETURN(change.name, name_of(property));
        if (sets) {
          ASSIGN_OR_RETURN(change.element, whole_element(property));
        }
        bytes += change.element.size();
        if (changes.size() > kPropertiesMax || bytes > kPropertyBytesMax) return too_many_properties();
      }
    }
  }
  if (changes.empty()) return Error(Code::bad_message, "no properties are named");
  return changes;
}

Result<std::vector<XmlName>> read_property_names(std::string_view xml) {
  pugi::xml_document document;
  std::vector<XmlName> names;
  if (xml.empty()) return names;
  ASSIGN_OR_RETURN(const pugi::xml_node request, parse_xml(document, xml, "propfind", kWebDavMarkupMax));
  for (const pugi::xml_node& list : request.children()) {
    if (local_name(list) != "prop") continue;
    for (const pugi::xml_node& property : list.children()) {
      if (property.type() != pugi::node_element) continue;
      ASSIGN_OR_RETURN(XmlName name, name_of(property));
      if (std::ranges::contains(names, name)) continue;
      if (names.size() == kPropertiesMax) return too_many_properties();
      names.push_back(std::move(name));
    }
  }
  return names;
}

}  // namespace vnetfs::gateway
