// Reads listings, and the few other elements of XML that a client of S3 needs.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace vnetfs::s3_client {

struct ListedObject {
  std::string key;
  std::uint64_t size = 0;
  std::int64_t modified_ns = 0;
  std::string etag;     // without quotes
  std::string version;  // only in a listing of versions
  bool latest = true, delete_marker = false;
};

struct Listing {
  std::vector<ListedObject> objects;  // in the order of the response
  std::string next, next_version;     // `next` is empty on the last page
};

// The response to ListObjectsV2 or ListObjectVersions. Removes `prefix` from the keys. Fails with `bad_message`.
Result<Listing> read_listing(std::string_view xml, std::string_view prefix);

// The contents of all elements <name> without attributes, as they are written.
std::vector<std::string_view> xml_elements(std::string_view xml, std::string_view name);
// Replaces the references to ASCII characters.
std::string xml_unescaped(std::string_view text);
// The text of the first element <name>; empty if there is none.
std::string xml_text(std::string_view xml, std::string_view name);

}  // namespace vnetfs::s3_client
