// Reads an access control list of another store.
#pragma once

#include "net/s3/listing.h"

namespace vnetfs::importer {

// The canned list that grants the most, but no more than the original.
struct CannedAcl {
  std::string name;  // empty: private
  bool loses_grants = false;

  static CannedAcl of(std::string_view xml) {
    using s3_client::xml_text;
    const std::string owner = xml_text(xml_text(xml, "Owner"), "ID");
    bool all_read = false, all_write = false, users_read = false, others = false;
    for (const std::string_view grant : s3_client::xml_elements(xml, "Grant")) {
      const std::string group = xml_text(grant, "URI"), right = group + " " + xml_text(grant, "Permission");
      if (right.ends_with("/AllUsers READ")) {
        all_read = true;
      } else if (right.ends_with("/AllUsers WRITE")) {
        all_write = true;
      } else if (right.ends_with("/AuthenticatedUsers READ")) {
        users_read = true;
      } else if (!group.empty() || (!owner.empty() && xml_text(grant, "ID") != owner)) {  // Garage names no owner
        others = true;
      }
    }
    if (all_read) return {all_write ? "public-read-write" : "public-read", others};
    return {users_read ? "authenticated-read" : "", others || all_write};
  }
};

}  // namespace vnetfs::importer
