// XML elements that WebDAV clients store, and that other clients get as parts of other documents.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace pugi {
class xml_node;
}

namespace vnetfs::gateway {

struct XmlName {
  std::string name_space, name;
  bool operator==(const XmlName&) const = default;
};

// The name of an element with its namespace, which the element or one around it declares. Fails with `bad_message` if
// the name is malformed or too long for an attribute of a file.
Result<XmlName> name_of(const pugi::xml_node& element);

// The element with all namespaces that are declared around it, so that it has the same meaning in other documents.
// Fails with `bad_message` if it would make a document malformed for other parsers, which are stricter than ours, or if
// it is nested too deeply.
Result<std::string> whole_element(const pugi::xml_node& element);

// The same for a text that consists of one element. Empty if it does not, or if whole_element() fails.
std::string element_in(std::string_view text);

}  // namespace vnetfs::gateway
