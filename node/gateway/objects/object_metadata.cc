#include "node/gateway/objects/object_metadata.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "node/gateway/http/shared_names.h"
#include "node/model/access/s3_actions.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/object_names.h"

namespace vnetfs::gateway {

namespace {

constexpr std::string_view kPrefix = "user.s3.";
constexpr std::string_view kUserMetadata = "x-amz-meta-";
constexpr std::size_t kMetadataMax = 8 * kKiB;
constexpr std::array<std::string_view, 7> kStoredHeaders = {"cache-control",
                                                            "content-disposition",
                                                            "content-encoding",
                                                            "content-language",
                                                            "content-type",
                                                            "expires",
                                                            "x-amz-website-redirect-location"};

constexpr std::pair<std::string_view, std::string_view> kTypes[] = {
    {".css", "text/css"},          {".csv", "text/csv"},          {".gif", "image/gif"},  {".htm", "text/html"},
    {".html", "text/html"},        {".jpeg", "image/jpeg"},       {".jpg", "image/jpeg"}, {".js", "text/javascript"},
    {".json", "application/json"}, {".md", "text/markdown"},      {".mp4", "video/mp4"},  {".pdf", "application/pdf"},
    {".png", "image/png"},         {".svg", "image/svg+xml"},     {".txt", "text/plain"}, {".webp", "image/webp"},
    {".mjs", "text/javascript"},   {".wasm", "application/wasm"},
};

const node::ObjectInfo& info_of(const node::Inode& file) {
  static const node::ObjectInfo kNone;
  return file.attributes.object ? *file.attributes.object : kNone;
}

// The encoding of the transfer is not one of the object.
std::string without_chunks(std::string_view encodings) {
  std::string kept;
  while (!encodings.empty()) {
    std::string_view one = take_until(encodings, ',');
    one.remove_prefix(std::min(one.find_first_not_of(' '), one.size()));
    if (one != "aws-chunked") kept.append(kept.empty() ? "" : ", ").append(one);
  }
  return kept;
}

constexpr std::ptrdiff_t kTagNameMax = 128, kTagValueMax = 256;  // characters

std::ptrdiff_t characters(std::string_view utf8) {
  return std::ranges::count_if(utf8, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; });
}

}  // namespace

node::Xattr text_attribute(std::string_view name, std::string_view text) {
  return {std::string(name), to_vector(as_bytes(text))};
}

std::string_view text_in(const std::vector<node::Xattr>& attributes, std::string_view name) {
  const auto found = std::ranges::find(attributes, name, &node::Xattr::name);
  return found == attributes.end() ? std::string_view() : as_text(found->value);
}

bool is_stored_header(std::string_view name) { return std::ranges::contains(kStoredHeaders, name); }

std::string storage_class_of(const node::Inode& file) {
  return std::string(storage_class_of(node::ObjectRow::of("", file)));
}

std::string_view storage_class_of(const node::ObjectRow& object) {
  // Others can set any attribute of the file.
  const std::string_view name = object.storage_class;
  return name.empty() || !validate(node::ClassPolicy::always(std::string(name))).ok() ? kStandardClass : name;
}

void set_attribute(std::vector<node::Xattr>& attributes, node::Xattr attribute) {
  auto place = std::ranges::lower_bound(attributes, attribute.name, {}, &node::Xattr::name);
  if (place != attributes.end() && place->name == attribute.name) {
    place->value = std::move(attribute.value);
  } else {
    attributes.insert(place, std::move(attribute));
  }
}

Result<std::vector<node::Xattr>> metadata_in(const HttpRequest& request) {
  std::vector<node::Xattr> attributes;
  std::size_t bytes = 0;
  for (const HttpField& field : request.headers) {
    const bool user = field.name.starts_with(kUserMetadata);
    if (!user && !is_stored_header(field.name)) continue;
    const std::string value = field.name == "content-encoding" ? without_chunks(field.value) : field.value;
    if (value.empty() && !user) continue;
    const std::string name = std::string(kPrefix) + field.name;
    bytes += name.size() + value.size();
    if (bytes > kMetadataMax || name.size() > kNameMax) return Code::too_large;
    set_attribute(attributes, text_attribute(name, value));
  }
  if (const std::string_view tagging = request.header("x-amz-tagging"); !tagging.empty()) {
    ASSIGN_OR_RETURN(const HttpFields tags, tags_in_header(tagging));
    set_attribute(attributes, text_attribute(kTagsAttribute, tags_text(tags)));
  }
  if (const std::string_view acl = request.header("x-amz-acl"); node::is_public_acl(acl))
    set_attribute(attributes, text_attribute(kAclAttribute, acl));
  if (const std::string_view name = request.header(kStorageClassHeader); !name.empty() && name != kStandardClass)
    set_attribute(attributes, text_attribute(node::kStorageClassAttribute, name));
  return attributes;
}

void set_labels(node::Attributes& attributes, const chunker::Etag& content, const ContentLabels& labels) {
  node::ObjectInfo& info = attributes.object ? *attributes.object : attributes.object.emplace();
  info.etag = labels.etag;
  info.checksum = labels.checksum ? labels.checksum->algorithm + " " + labels.checksum->value : std::string();
  info.parts = labels.parts;
  info.encryption = labels.encryption;
  if (std::ranges::any_of(attributes.xattrs, node::describes_content))
    set_attribute(attributes.xattrs, text_attribute(node::kDescribedAttribute, to_hex(content) + " " + labels.etag));
}

std::string etag_of(const node::Inode& file) {
  std::string etag;
  append_etag(node::ObjectRow::of("", file), etag);
  return etag;
}

void append_etag(const node::ObjectRow& object, std::string& to) {
  if (object.etag.empty()) to.append(to_hex(object.inner_etag)).append("-1");
  to.append(object.etag);
}

bool has_derived_etag(const node::Inode& file) { return etag_of(file).ends_with("-1") && info_of(file).parts.empty(); }

bool was_object(const node::Inode& file) { return file.attributes.object.has_value(); }

std::optional<ObjectChecksum> checksum_of(const node::Inode& file) {
  const std::string_view known = info_of(file).checksum;
  const std::size_t space = known.find(' ');
  if (space == std::string_view::npos) return std::nullopt;
  ObjectChecksum checksum{std::string(known.substr(0, space)), std::string(known.substr(space + 1))};
  // Any client can store a description.
  if (!make_checksum("x-amz-checksum-" + checksum.algorithm)) return std::nullopt;
  return checksum;
}

ContentLabels labels_of(const node::Inode& file) {
  return {etag_of(file), checksum_of(file), info_of(file).parts, info_of(file).encryption};
}

std::optional<EncryptedLayout> encrypted_layout_of(const node::Inode& file) {
  if (!node::needs_customer_key(file)) return std::nullopt;
  return EncryptedLayout::parse(info_of(file).encryption, file.size);
}

std::uint64_t object_size(const node::Inode& file) { return object_size(node::ObjectRow::of("", file)); }

std::uint64_t object_size(const node::ObjectRow& object) {
  const auto layout = object.encryption.empty() ? std::nullopt : EncryptedLayout::parse(object.encryption, object.size);
  return layout ? layout->size() : object.size;
}

bool lists_etag(std::string_view list, const std::string& etag) {
  return list == "*" || list == etag || list.contains("\"" + etag + "\"");
}

void describe(const node::Inode& file, HttpResponse& response) {
  bool typed = false;
  for (const node::Xattr& xattr : node::valid_xattrs(file)) {
    if (!xattr.name.starts_with(kPrefix)) continue;
    const std::string name = xattr.name.substr(kPrefix.size());
    // Others can set any attribute of the file.
    const bool token = std::ranges::all_of(name, [](char c) { return c > ' ' && c < 127 && c != ':'; });
    if (!is_stored_header(name) && !(name.starts_with(kUserMetadata) && token)) continue;
    typed = typed || name == "content-type";
    response.add(name, std::string(as_text(xattr.value)));
  }
  if (const std::string name = storage_class_of(file); name != kStandardClass)
    response.add(std::string(kStorageClassHeader), name);
  if (!typed) response.add("Content-Type", "binary/octet-stream");
  if (const HttpFields tags = tags_of(file.attributes.xattrs); !tags.empty())
    response.add("x-amz-tagging-count", std::to_string(tags.size()));
  response.add("ETag", "\"" + etag_of(file) + "\"");
  response.add("Last-Modified", http_date(file.attributes.modified));
  response.add("Accept-Ranges", "bytes");
}

void describe(const ContentLabels& labels, HttpResponse& response) {
  response.add("ETag", "\"" + labels.etag + "\"");
  if (labels.checksum) describe(*labels.checksum, response);
}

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

void guess_type(const std::string& path, HttpResponse& response) {
  for (HttpField& field : response.headers) {
    if (field.name != "Content-Type") continue;
    for (const auto& [ending, type] : kTypes)
      if (path.ends_with(ending)) field.value = std::string(type);
  }
}

}  // namespace vnetfs::gateway
