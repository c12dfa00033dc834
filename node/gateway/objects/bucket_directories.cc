#include "node/gateway/objects/bucket_directories.h"

namespace vnetfs::gateway {

Status BucketReader::count_read() {
  if (reads_left_ == 0) return Error(Code::busy, "the listing has to read too many directories; ask for fewer keys");
  --reads_left_;
  return Status();
}

Task<Result<BucketDirectories::Listing>> BucketReader::list(std::string directory, std::string after,
                                                            std::uint32_t max) {
  CO_RETURN_IF_ERROR(count_read());
  co_return co_await client_.names.list(root_ + "/" + directory, std::move(after), max, client_.timeout);
}

Task<Result<node::Inode>> BucketReader::find(std::string path) {
  CO_RETURN_IF_ERROR(count_read());
  co_return co_await client_.names.stat(root_ + "/" + path, false, client_.timeout);
}

}  // namespace vnetfs::gateway
