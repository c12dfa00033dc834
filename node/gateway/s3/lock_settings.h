// Object lock in the headers and documents of S3. The parsers fail with `bad_message` for a malformed document, and
// with `invalid_argument` for an impossible value.
#pragma once

#include <string>
#include <string_view>

#include "node/gateway/http/shared_names.h"
#include "node/model/protocol/change.h"

namespace vnetfs::gateway {

// The lock that a request demands for a new object.
Result<node::LockChange> lock_in_headers(const HttpRequest& request, node::FileTime now);
void describe_lock(const node::Inode& file, HttpResponse& response);
// An unfinished upload keeps the lock for its object in an attribute.
inline constexpr std::string_view kUploadLockAttribute = "user.s3.upload-lock";

Result<node::DirectoryLock> read_lock_configuration(std::string_view xml);
std::string lock_configuration_xml(const node::DirectoryLock& lock);
// An empty document removes the retention.
Result<node::RetentionTerm> read_retention(std::string_view xml, node::FileTime now);
std::string retention_xml(const node::RetentionTerm& term);
Result<bool> read_legal_hold(std::string_view xml);
std::string legal_hold_xml(bool held);

}  // namespace vnetfs::gateway
