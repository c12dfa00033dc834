// What backups have of the records of accounts and buckets (docs/formats/backup.md).
#pragma once

#include "node/model/access/access_records.h"

namespace vnetfs::node {

// Keeps the accounts of the tenants in this tree, those of the cluster if it is the root, and the buckets in or around
// it. Removes all keys and passwords, and what only has a meaning in one cluster.
AccessRecords portable_access(AccessRecords records, std::string_view tree);

// Ordered by name. They always include the counter of ids.
std::vector<net::SavedAccess> encode_saved_access(const AccessRecords& records);
Result<AccessRecords> decode_saved_access(const std::vector<net::SavedAccess>& saved);

}  // namespace vnetfs::node
