// Writes the body of a response whose header has been sent, as it is or compressed with gzip.
#pragma once

#include <memory>

#include "node/client/transfer/stream.h"
#include "node/gateway/http/http_connection.h"

namespace vnetfs::gateway {

class BodyWriter final : public node::ByteSink {
 public:
  BodyWriter(HttpConnection& http, bool gzip);
  ~BodyWriter() override;

  Task<Status> write(std::uint64_t offset, Buffer bytes) override;
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override;
  Task<Status> add(ByteView bytes);
  Task<Status> finish();

 private:
  struct Compressor;
  Task<Status> compress(ByteView bytes, bool last);

  HttpConnection& http_;
  std::unique_ptr<Compressor> compressor_;  // null without compression
};

}  // namespace vnetfs::gateway
