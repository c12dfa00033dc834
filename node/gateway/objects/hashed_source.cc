#include "node/gateway/objects/hashed_source.h"

namespace vnetfs::gateway {

Task<Result<node::Piece>> HashedSource::read(MutableBytes into) {
  CO_ASSIGN_OR_RETURN(const node::Piece piece, co_await source_.read(into));
  if (piece.bytes > 0) md5_->update(into.first(piece.bytes));
  if (piece.bytes > 0 && checksum_) checksum_->update(into.first(piece.bytes));
  if (piece.bytes == 0 && !expected_.value.empty() && labels().checksum != expected_)
    co_return Error(Code::damaged, "the checksum that was sent does not match the content");
  co_return piece;
}

const ContentLabels& HashedSource::labels() {
  if (!labels_.etag.empty()) return labels_;
  labels_.etag = to_hex(md5_->finish());
  if (checksum_) labels_.checksum = ObjectChecksum{expected_.algorithm, to_base64(checksum_->finish())};
  return labels_;
}

}  // namespace vnetfs::gateway
