// Conversions between messages (net/messages/files.h) and the node's types.
#pragma once

#include "net/messages/files.h"
#include "node/model/protocol/change.h"
#include "node/model/schema/upload.h"

namespace vnetfs::node {

inline net::ChangeConditions terms_of(const Change& change) {
  net::ChangeConditions terms;
  terms.absent = change.only_if.absent;
  terms.version = change.only_if.version;
  terms.etag = change.only_if.etag;
  terms.operation = change.operation;
  terms.settled = change.settled;
  terms.is_retry = change.is_retry;
  return terms;
}

// More operations are not forgotten with one change. What remains of them is removed when it is old.
inline constexpr std::size_t kSettledMax = 256;

inline Change change_of(net::ChangeConditions terms, Duration timeout) {
  if (terms.settled.size() > kSettledMax) terms.settled.resize(kSettledMax);
  Change change;
  change.timeout = timeout;
  change.only_if.absent = terms.absent;
  change.only_if.version = terms.version;
  change.only_if.etag = terms.etag;
  change.operation = terms.operation;
  change.settled = std::move(terms.settled);
  change.is_retry = terms.is_retry;
  return change;
}

inline net::UploadId upload_id(const UploadKey& upload) {
  net::UploadId id;
  id.partition_key = upload.partition_key;
  id.id = upload.id;
  return id;
}
inline UploadKey upload_name(const net::UploadId& id) {
  UploadKey upload;
  upload.partition_key = id.partition_key;
  upload.id = id.id;
  return upload;
}

}  // namespace vnetfs::node
