// Verifies the signatures of the chunks of an "aws-chunked" body. It is apart from the decoder, so that another thread
// can hash the data.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "node/gateway/http/stitched_digests.h"

namespace vnetfs::gateway {

// Each chunk is signed together with the previous signature.
struct ChunkSignatures {
  Id key;
  std::string time, scope;
  std::string previous;  // at first that of the request

  // Whether `signature` is the next one. `kind`: "PAYLOAD" or "TRAILER"; `hashes`: the last lines of what is signed.
  bool match(std::string_view signature, std::string_view kind, const std::string& hashes) const;
};

struct SignedChunk {
  std::uint64_t size = 0;
  std::string signature;
};

// Takes the decoded data, however that is cut.
class ChunkVerifier final : public Sha256Digest {
 public:
  explicit ChunkVerifier(ChunkSignatures signatures) : signatures_(std::move(signatures)) {}

  // Each chunk must be announced before its data.
  void expect(std::vector<SignedChunk> chunks);
  // Returns nothing: see forged().
  ByteVector finish() override { return {}; }
  // Whether a chunk that is complete has had a wrong signature.
  bool forged() const { return forged_; }

 private:
  std::uint64_t part_left() const override;
  void advance(std::size_t bytes) override;
  void check_complete_chunks();

  ChunkSignatures signatures_;
  std::deque<SignedChunk> expected_;  // the size of the first one is what remains of it
  bool forged_ = false;
};

}  // namespace vnetfs::gateway
