// rclone and s3cmd compare files by the MD5 in an object's ETag or in metadata of their own, and without one by size
// alone. A file that was written by other means than S3 has neither, so its MD5 is computed when they ask for it.
#pragma once

#include <utility>

#include "base/lru_cache.h"
#include "node/client/remote/client_parts.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

class SyncMetadata {
 public:
  // True for a HEAD request of such a client, if the file is small or was an object before its content changed.
  static bool is_wanted(const HttpRequest& request, const node::Inode& file);
  // Adds the metadata with the MD5 to the response if it is wanted. Only then the file must have been opened.
  Task<Status> add(const HttpRequest& request, node::ClientParts& client, RequestMemory memory,
                   const node::OpenedFile& file, HttpResponse& response);

 private:
  Task<Result<ByteVector>> find_md5(node::ClientParts& client, RequestMemory memory, const node::OpenedFile& file);

  static constexpr std::size_t kKnownMd5sMax = 16'384;
  // MD5s of large files, by inode and content.
  LruCache<std::pair<Id, chunker::Etag>, ByteVector> known_{kKnownMd5sMax};
};

}  // namespace vnetfs::gateway
