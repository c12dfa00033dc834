// The body of a request that stores an object: decoded, and verified before its end is reported, so that nothing is
// stored that differs from what the client has signed.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>

#include "node/client/transfer/stream.h"
#include "node/gateway/http/aws_chunks.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/pooled_digests.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/objects/object_metadata.h"

namespace vnetfs::gateway {

class ObjectBody final : public node::ByteSource, public node::ChunkHashes {
 public:
  // `signatures`: for bodies with signed chunks; the others do not need it.
  ObjectBody(HttpConnection& connection, const ChunkSignatures& signatures = ChunkSignatures());
  ObjectBody(const ObjectBody&) = delete;

  Task<Result<node::Piece>> read(MutableBytes into) override { return read_piece(into, Buffer()); }
  Task<Result<node::Piece>> read_shared(Buffer into) override { return read_piece(into.writable(), into); }
  Task<node::ChunkHashes*> hash_chunks(ByteView read, std::size_t chunk_size) override;
  // The headers with checksums describe something else than this body.
  void ignore_checksums() { checksum_ = nullptr; }
  // Reads the whole body. `too_large` if it has more than `max` bytes.
  Task<Result<std::string>> read_text(std::size_t max);
  // Reads the first byte ahead. False after an error, which the next read returns.
  Task<bool> is_empty();
  // The size that the client has announced.
  std::optional<std::uint64_t> size() const;
  // Why the body was refused; null if it was not.
  const S3Error* refused() const { return refused_; }
  // The MD5 of the whole body as its ETag, and the checksum that the client has sent. Valid at its end.
  const ContentLabels& labels() const { return labels_; }

 private:
  // `shared`: the buffer of `into`, or an empty one.
  Task<Result<node::Piece>> read_piece(MutableBytes into, Buffer shared);
  Task<Result<std::size_t>> read_decoded(MutableBytes into);
  Task<Result<std::size_t>> read_end();
  Task<Result<Id>> next_hash(std::size_t size) override;
  void add_sha256(std::unique_ptr<Sha256Digest> digest);
  // Hands the signed chunks that have begun to the verifier, and takes the hashes of the stored ones that have ended.
  // The pool must not be hashing.
  void exchange_chunks();
  void expect_checksum(const HttpRequest& request);
  Status check_end();
  Status refuse(const S3Error& error);
  // A connection that ends within the body is the client's fault, not the server's.
  Result<std::size_t> refuse_if_cut_off(Result<std::size_t> read);

  HttpConnection& connection_;
  std::optional<AwsChunks> chunks_;
  ByteVector buffer_;  // bytes [begin_, end_) are not decoded yet
  std::size_t begin_ = 0, end_ = 0;
  ByteView decoded_;                           // in the buffer
  std::optional<Result<std::uint8_t>> ahead_;  // read by is_empty()
  std::string sha256_expected_;
  std::optional<std::string> md5_expected_;
  HttpField checksum_expected_;  // an empty value follows behind the body
  std::optional<std::uint64_t> length_expected_;
  PooledDigests digests_;
  StitchedDigests* md5_;
  Digest *sha256_ = nullptr, *checksum_ = nullptr;
  ChunkVerifier* verifier_ = nullptr;
  ChunkDigests* chunk_digests_ = nullptr;
  std::list<ChunkDigests::Chunk> hashed_chunks_;  // that next_hash() has not returned yet
  ContentLabels labels_;
  std::uint64_t length_ = 0;
  bool ended_ = false;
  const S3Error* refused_ = nullptr;
};

// A body that was read as a whole, and its share of the memory for such bodies.
struct BodyText {
  KeyPermit memory;
  std::string text;
};
// Reads at most `max` bytes, after it has acquired `reserved` bytes of `memory`. Otherwise the reply says why.
Task<Reply> read_body_text(ObjectBody& body, node::ClientParts& client, RequestMemory memory, std::size_t reserved,
                           std::size_t max, BodyText& into);

// Computes the MD5 of a source while it is read, and a checksum.
class HashedSource final : public node::ByteSource {
 public:
  // `checksum`: its algorithm may be empty. If it has a value, another one makes the last read fail with `damaged`.
  HashedSource(Env& env, node::ByteSource& source, ObjectChecksum checksum);
  Task<Result<node::Piece>> read(MutableBytes into) override;
  // At the end of the source.
  const ContentLabels& labels() const { return labels_; }

 private:
  node::ByteSource& source_;
  const ObjectChecksum expected_;
  PooledDigests digests_;
  Digest *md5_, *checksum_;
  ContentLabels labels_;
};

}  // namespace vnetfs::gateway
