#include "node/gateway/objects/tags.h"

#include <algorithm>
#include <set>

#include "node/gateway/http/uri.h"
#include "node/gateway/objects/object_metadata.h"

namespace vnetfs::gateway {

namespace {

constexpr std::ptrdiff_t kTagNameMax = 128, kTagValueMax = 256;  // characters

std::ptrdiff_t characters(std::string_view utf8) {
  return std::ranges::count_if(utf8, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; });
}

}  // namespace

Status check_tags(const HttpFields& tags, std::size_t max) {
  if (tags.size() > max) return Error(Code::invalid_argument, "there can be at most " + std::to_string(max) + " tags");
  std::set<std::string_view> names;
  for (const HttpField& tag : tags) {
    if (tag.name.empty() || characters(tag.name) > kTagNameMax || characters(tag.value) > kTagValueMax)
      return Error(Code::invalid_argument, "a tag has a name of 1 to 128 characters, and a value of at most 256");
    if (!names.insert(tag.name).second) return Error(Code::invalid_argument, "two tags have the same name");
  }
  return Status();
}

Result<HttpFields> tags_in_header(std::string_view header) {
  HttpFields tags;
  if (!parse_query(header, tags).ok())
    return Error(Code::invalid_argument, "the header x-amz-tagging has an invalid escape sequence");
  RETURN_IF_ERROR(check_tags(tags, kObjectTagsMax));
  return tags;
}

std::string tags_text(HttpFields tags) {
  std::string text;
  std::ranges::sort(tags, {}, &HttpField::name);
  for (const HttpField& tag : tags) {
    text.append(text.empty() ? "" : "&").append(uri_encode(tag.name, Slashes::encode));
    text.append("=").append(uri_encode(tag.value, Slashes::encode));
  }
  return text;
}

HttpFields tags_of(const std::vector<node::Xattr>& attributes) {
  HttpFields tags;
  // Others can set any attribute.
  if (!parse_query(text_in(attributes, kTagsAttribute), tags).ok()) tags.clear();
  return tags;
}

}  // namespace vnetfs::gateway
