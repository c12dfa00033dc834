#include "net/s3/listing.h"

#include <algorithm>
#include <charconv>
#include <map>

#include "net/http/dates.h"
#include "net/http/uri.h"

namespace vnetfs::s3_client {

namespace {

constexpr std::size_t kXmlReferenceMax = 8;

Error bad_listing(const std::string& what) { return Error(Code::bad_message, "malformed listing: " + what); }

// 0 if it is unknown.
char referenced_character(std::string_view name) {
  static constexpr std::pair<std::string_view, char> kNamed[] = {
      {"amp", '&'}, {"lt", '<'}, {"gt", '>'}, {"quot", '"'}, {"apos", '\''}};
  for (const auto& [known, character] : kNamed)
    if (name == known) return character;
  if (!name.starts_with('#')) return 0;
  const bool hexadecimal = name.starts_with("#x");
  unsigned number = 0;
  std::from_chars(name.data() + (hexadecimal ? 2 : 1), name.data() + name.size(), number, hexadecimal ? 16 : 10);
  return static_cast<char>(number < 128 ? number : 0);
}

Result<std::string> listed_key(std::string text, bool encoded) {
  const std::optional<std::string> key = encoded ? http::decode_parameter(text) : text;
  if (!key) return bad_listing("a key is not encoded correctly");
  return *key;
}

Result<std::int64_t> listed_time(std::string_view text) {
  constexpr std::int64_t kNanoseconds = 1'000'000'000;
  const auto whole = http::parse_iso_date(text);
  if (!whole || *whole >= INT64_MAX / kNanoseconds) return bad_listing("an object has no valid time");
  http::take_until(text, '.');
  std::string fraction(http::take_until(text, 'Z'));
  fraction.resize(9, '0');
  return std::max<std::int64_t>(*whole, 0) * kNanoseconds +
         static_cast<std::int64_t>(http::parse_number(fraction).value_or(0));
}

Result<ListedObject> listed_object(std::string_view xml, bool encoded, bool delete_marker) {
  const auto size = http::parse_number(xml_text(xml, "Size"));
  if (!size && !delete_marker) return bad_listing("an object has no valid size");
  ListedObject object{.size = size.value_or(0),
                      .etag = xml_text(xml, "ETag"),
                      .version = xml_text(xml, "VersionId"),
                      .latest = xml_text(xml, "IsLatest") != "false",
                      .delete_marker = delete_marker};
  std::erase(object.etag, '"');
  ASSIGN_OR_RETURN(object.key, listed_key(xml_text(xml, "Key"), encoded));
  ASSIGN_OR_RETURN(object.modified_ns, listed_time(xml_text(xml, "LastModified")));
  return object;
}

}  // namespace

Result<Listing> read_listing(std::string_view xml, std::string_view prefix) {
  const std::string truncated = xml_text(xml, "IsTruncated");
  if (!xml.substr(0, xml.rfind('>')).ends_with("Result") || (truncated != "true" && truncated != "false"))
    return bad_listing("it is incomplete, or the server does not speak S3");
  const bool encoded = xml_text(xml, "EncodingType") == "url";
  std::map<std::ptrdiff_t, ListedObject> by_position;
  for (const std::string_view name : {"Contents", "Version", "DeleteMarker"}) {
    for (const std::string_view element : xml_elements(xml, name)) {
      ASSIGN_OR_RETURN(ListedObject object, listed_object(element, encoded, name == "DeleteMarker"));
      if (!object.key.starts_with(prefix)) return bad_listing("a key does not have the prefix");
      object.key.erase(0, prefix.size());
      by_position.emplace(element.data() - xml.data(), std::move(object));
    }
  }
  Listing listing;
  for (auto& [position, object] : by_position) listing.objects.push_back(std::move(object));
  if (truncated == "false") return listing;
  ASSIGN_OR_RETURN(listing.next, listed_key(xml_text(xml, "NextKeyMarker"), encoded));
  if (listing.next.empty()) listing.next = xml_text(xml, "NextContinuationToken");
  if (listing.next.empty()) return bad_listing("it does not name its next page");
  listing.next_version = xml_text(xml, "NextVersionIdMarker");
  return listing;
}

std::vector<std::string_view> xml_elements(std::string_view xml, std::string_view name) {
  const std::string start_tag = "<" + std::string(name) + ">", end_tag = "</" + std::string(name) + ">";
  std::vector<std::string_view> contents;
  for (std::size_t start = xml.find(start_tag); start != std::string_view::npos; start = xml.find(start_tag)) {
    xml.remove_prefix(start + start_tag.size());
    const std::size_t end = xml.find(end_tag);
    if (end == std::string_view::npos) break;
    contents.push_back(xml.substr(0, end));
    xml.remove_prefix(end);
  }
  return contents;
}

std::string xml_unescaped(std::string_view text) {
  std::string plain;
  while (text.contains('&')) {
    plain.append(http::take_until(text, '&')).push_back('&');
    const std::size_t end = text.substr(0, kXmlReferenceMax).find(';');
    if (end == std::string_view::npos) continue;
    if (const char character = referenced_character(text.substr(0, end))) {
      plain.back() = character;
      text.remove_prefix(end + 1);
    }
  }
  return plain.append(text);
}

std::string xml_text(std::string_view xml, std::string_view name) {
  const std::vector<std::string_view> contents = xml_elements(xml, name);
  return contents.empty() ? std::string() : xml_unescaped(contents.front());
}

}  // namespace vnetfs::s3_client
