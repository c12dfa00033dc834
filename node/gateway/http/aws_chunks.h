// Decodes bodies in "aws-chunked" encoding, in which S3 clients send signed chunks, or checksums behind the data.
#pragma once

#include <optional>
#include <string>

#include "base/hash.h"
#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

// Each chunk is signed together with the previous signature.
struct ChunkSignatures {
  Id key;
  std::string time, scope;
  std::string previous;  // at first that of the request
};

class AwsChunks {
 public:
  // Without `signatures`, those in the body are not verified.
  explicit AwsChunks(std::optional<ChunkSignatures> signatures) : signatures_(std::move(signatures)) {}

  struct Step {
    std::size_t used = 0;  // 0: more bytes are needed
    ByteView data;
  };
  // Decodes from the front of `bytes`. Used bytes must not be passed again, the others must. Fails with `bad_message`,
  // or with `unauthenticated` if a signature is wrong: only the data of a body that has ended can be trusted.
  Result<Step> decode(ByteView bytes);
  bool ended() const { return state_ == State::ended; }
  // The fields behind the data, with names in lower case.
  const HttpFields& trailers() const { return trailers_; }

 private:
  enum class State { size, data, data_end, trailers, ended };
  Status read_size(std::string_view line);
  Status read_trailer(std::string_view line);
  Status check_chunk();

  std::optional<ChunkSignatures> signatures_;
  State state_ = State::size;
  std::uint64_t left_ = 0;  // of the chunk
  std::string signature_;   // of the chunk
  Sha256 digest_;           // of the chunk
  HttpFields trailers_;
  std::size_t signed_trailers_ = 0;
  bool bare_line_feed_ = false;  // the last line has ended without CR
};

}  // namespace vnetfs::gateway
