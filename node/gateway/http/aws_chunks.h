// Decodes bodies in "aws-chunked" encoding, in which S3 clients send signed chunks, or checksums behind the data.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "node/gateway/http/chunk_verifier.h"

namespace vnetfs::gateway {

class AwsChunks {
 public:
  // Without `signatures`, those in the body are ignored. With them, the caller must pass take_signed() and the data to
  // a ChunkVerifier.
  explicit AwsChunks(std::optional<ChunkSignatures> signatures) : signatures_(std::move(signatures)) {}

  struct Step {
    std::size_t used = 0;  // 0: more bytes are needed
    ByteView data;
  };
  // Decodes from the front of `bytes`. Used bytes must not be passed again, the others must. Fails with `bad_message`,
  // or with `unauthenticated` if the trailers are not signed correctly.
  Result<Step> decode(ByteView bytes);
  bool ended() const { return state_ == State::ended; }
  // The chunks that have begun since the last call.
  std::vector<SignedChunk> take_signed() { return std::exchange(signed_, {}); }
  std::size_t signed_waiting() const { return signed_.size(); }
  // The fields behind the data, with names in lower case.
  const HttpFields& trailers() const { return trailers_; }

 private:
  enum class State { size, data, data_end, trailers, ended };
  Status read_size(std::string_view line);
  Status read_trailer(std::string_view line);

  std::optional<ChunkSignatures> signatures_;
  State state_ = State::size;
  std::uint64_t left_ = 0;  // of the chunk
  std::vector<SignedChunk> signed_;
  HttpFields trailers_;
  std::size_t signed_trailers_ = 0;
  bool bare_line_feed_ = false;  // the last line has ended without CR
};

}  // namespace vnetfs::gateway
