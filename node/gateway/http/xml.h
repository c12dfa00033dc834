// Writes the XML of S3's responses, and reads that of its requests.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

struct XmlName {
  std::string name_space, name;
  bool operator==(const XmlName&) const = default;
};

// A text that consists of one element, in a form that is valid and has the same meaning in any other document. Empty
// if it is no such text.
std::string element_in(std::string_view text);

// Appends the text to `out`, escaped for XML or HTML.
void escape_xml(std::string_view text, std::string& out);

class XmlWriter {
 public:
  static constexpr std::string_view kS3 = "http://s3.amazonaws.com/doc/2006-03-01/";
  // Begins with the root element, which sets the default namespace unless that is empty.
  explicit XmlWriter(std::string root, std::string_view name_space = kS3);
  // Returns a writer without the XML declaration, for an element that becomes a part of another document.
  static XmlWriter fragment(std::string root, std::string_view name_space);
  // What every document begins with.
  static std::string declaration();
  XmlWriter& open(std::string name);
  // An element with the attribute xsi:type.
  XmlWriter& open_typed(std::string name, std::string_view type);
  XmlWriter& close();
  XmlWriter& add(std::string_view name, std::string_view text);
  // Text that is XML already.
  XmlWriter& add_xml(std::string_view xml);
  // An element without content, in a namespace of its own.
  XmlWriter& add_empty(const XmlName& name);
  // The length of what take() would return.
  std::size_t size() const { return text_.size(); }
  // Makes room for so many more bytes.
  void reserve(std::size_t bytes) { text_.reserve(text_.size() + bytes); }
  // What was written since the last call, for long documents.
  std::string take() { return std::exchange(text_, std::string()); }
  // Closes all open elements.
  std::string finish();

 private:
  std::string text_;
  std::vector<std::string> open_;
};

// One object or version to delete, with the conditions as the client has written them; these may be empty.
struct DeleteRequest {
  std::string key;
  std::optional<std::string> version;
  std::string etag, size, modified;
};
// What a request to delete several objects contains.
struct DeleteList {
  std::vector<DeleteRequest> objects;
  bool quiet = false;
};
// All of these fail with `bad_message`.
Result<DeleteList> read_delete_list(std::string_view xml);

struct PartClaim {
  unsigned number = 0;
  std::string etag;      // without quotes
  std::string checksum;  // Base64; empty if the client has sent none
};
// The parts of a multipart upload, as listed by the client.
Result<std::vector<PartClaim>> read_part_list(std::string_view xml);

// The tags in a document that sets them.
Result<HttpFields> read_tag_set(std::string_view xml);
// For documents that consist of groups of texts: the elements `group` in the element `root`, with the names and texts
// of the innermost elements in them. The names of nested elements are paths: "Filter/Prefix". With `parents`, a
// field such as "Filter/" tells where each of the other elements begins.
Result<std::vector<HttpFields>> read_groups(std::string_view xml, std::string_view root, std::string_view group,
                                            bool parents = false);

// The text of one element in the root; empty if there is none.
Result<std::string> read_value(std::string_view xml, std::string_view root, const char* name);

// What a WebDAV client wants to lock.
struct LockInfo {
  bool exclusive = true;
  std::string owner;  // an XML element; may be empty
};
Result<LockInfo> read_lock_info(std::string_view xml);

struct PropertyChange {
  XmlName name;
  std::string element;  // the new property as an XML element; empty: remove it
};
// The changes in a PROPPATCH request, in their order. `too_large` if there are too many.
Result<std::vector<PropertyChange>> read_property_changes(std::string_view xml);

// The properties that a PROPFIND request names, each once. Empty: all. `too_large` if there are too many.
Result<std::vector<XmlName>> read_property_names(std::string_view xml);

}  // namespace vnetfs::gateway
