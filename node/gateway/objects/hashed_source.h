// Computes the MD5 of a source while it is read, and a checksum.
#pragma once

#include <memory>
#include <string>

#include "node/client/transfer/stream.h"
#include "node/gateway/http/digest.h"
#include "node/gateway/objects/object_metadata.h"

namespace vnetfs::gateway {

class HashedSource final : public node::ByteSource {
 public:
  // `checksum`: its algorithm may be empty. If it has a value, another one makes the last read fail with `damaged`.
  HashedSource(node::ByteSource& source, ObjectChecksum checksum)
      : source_(source),
        expected_(std::move(checksum)),
        md5_(make_md5()),
        checksum_(make_checksum("x-amz-checksum-" + expected_.algorithm)) {}
  Task<Result<node::Piece>> read(MutableBytes into) override;
  // At the end of the source.
  const ContentLabels& labels();

 private:
  node::ByteSource& source_;
  const ObjectChecksum expected_;
  std::unique_ptr<Digest> md5_, checksum_;
  ContentLabels labels_;
};

}  // namespace vnetfs::gateway
