// Copies that have to read their source, to compute its MD5 or a checksum.
#pragma once

#include <functional>

#include "node/client/transfer/storer.h"
#include "node/gateway/objects/hashed_source.h"
#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

// The response to such a copy begins before the content is stored.
inline bool is_long_copy(const node::SourceRange& range) { return range.length > 64 * kMiB; }

// Calls `store` with the bytes of the range, which fail to be read once the client is gone. Its reply must be XML.
// Refuses more than 5 GiB. `algorithm`: of the checksum; may be empty. `head`: of the response to a long copy.
using StoreCopy = std::function<Task<Reply>(HashedSource& content)>;
Task<Reply> copy_content(S3Request& at, node::SourceRange range, std::string algorithm, HttpResponse head,
                         StoreCopy store);

}  // namespace vnetfs::gateway
