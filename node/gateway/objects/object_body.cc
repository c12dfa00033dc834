#include "node/gateway/objects/object_body.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kDecodeBuffer = 256 * kKiB;
constexpr std::string_view kChecksumPrefix = "x-amz-checksum-";
constexpr std::size_t kSha256Digits = 64;
// Tiny chunks would otherwise take far more memory than the block of data with which they wait.
constexpr std::size_t kSignedChunksWaitingMax = 256;
// Chunks that wait for their hashes stay in the window of the upload, which limits their memory. With two of them, the
// pool has work while the loop is busy.
constexpr std::size_t kChunkBytesWaitingMax = 8 * kMiB;

}  // namespace

ObjectBody::ObjectBody(HttpConnection& connection, const ChunkSignatures& signatures)
    : connection_(connection),
      digests_(connection.env()),
      md5_(static_cast<StitchedDigests*>(digests_.add(std::make_unique<StitchedDigests>()))) {
  digests_.before_hashing([this] { exchange_chunks(); });
  const HttpRequest& request = connection.request();
  const std::string_view payload = request.header("x-amz-content-sha256");
  if (payload.starts_with("STREAMING-")) {
    std::optional<ChunkSignatures> verified;
    if (payload.starts_with("STREAMING-AWS4-HMAC-SHA256-PAYLOAD")) {
      verified = signatures;
      auto verifier = std::make_unique<ChunkVerifier>(signatures);
      verifier_ = verifier.get();
      add_sha256(std::move(verifier));
    }
    chunks_.emplace(std::move(verified));
    buffer_.resize(kDecodeBuffer);
    length_expected_ = parse_number(request.header("x-amz-decoded-content-length"));
  } else if (payload.size() == kSha256Digits) {
    sha256_expected_ = std::string(payload);
    auto digest = std::make_unique<Sha256Digest>();
    sha256_ = digest.get();
    add_sha256(std::move(digest));
  }
  if (std::ranges::count(request.headers, "content-md5", &HttpField::name) > 0)
    md5_expected_ = request.header("content-md5");
  expect_checksum(request);
}

void ObjectBody::add_sha256(std::unique_ptr<Sha256Digest> digest) {
  if (connection_.env().pool().stitches_hashes()) return md5_->add(std::move(digest));
  digests_.add(std::move(digest));
}

void ObjectBody::exchange_chunks() {
  if (chunk_digests_) std::ranges::copy(chunk_digests_->take(), std::back_inserter(hashed_chunks_));
  if (!verifier_) return;
  verifier_->expect(chunks_->take_signed());
  if (verifier_->forged()) refused_ = &s3::kSignatureDoesNotMatch;
}

// Without stitching, it is faster to hash several chunks at once.
Task<node::ChunkHashes*> ObjectBody::hash_chunks(ByteView read, std::size_t chunk_size) {
  if (chunk_digests_ || ended_ || read.size() != length_ || !connection_.env().pool().stitches_hashes())
    co_return nullptr;
  const Status flushed = co_await digests_.flush();
  if (!flushed.ok()) co_return nullptr;
  auto digests = std::make_unique<ChunkDigests>(chunk_size);
  digests->update(read);
  chunk_digests_ = digests.get();
  md5_->add(std::move(digests));
  co_return this;
}

Task<Result<Id>> ObjectBody::next_hash(std::size_t size) {
  while (hashed_chunks_.empty() && digests_.hashing()) CO_RETURN_IF_ERROR(co_await digests_.await_job());
  if (hashed_chunks_.empty()) exchange_chunks();
  CHECK(!hashed_chunks_.empty() && hashed_chunks_.front().size == size);
  const Id hash = hashed_chunks_.front().hash;
  hashed_chunks_.pop_front();
  co_return hash;
}

void ObjectBody::expect_checksum(const HttpRequest& request) {
  HttpFields sent;
  std::ranges::copy_if(request.headers, std::back_inserter(sent), is_checksum, &HttpField::name);
  if (const std::string_view trailer = request.header("x-amz-trailer"); !trailer.empty())
    sent.emplace_back().name = lower_case(trailer);
  for (const HttpField& field : sent) {
    if (!is_checksum(field.name)) continue;
    if (field.name == checksum_expected_.name && field.value.empty()) continue;
    if (checksum_) refused_ = &s3::kUnverifiableChecksum;
    checksum_expected_ = field;
    checksum_ = digests_.add(make_checksum(field.name));
    if (!checksum_) refused_ = &s3::kUnverifiableChecksum;
  }
}

std::optional<std::uint64_t> ObjectBody::size() const {
  return chunks_ ? length_expected_ : connection_.request().length;
}

Status ObjectBody::refuse(const S3Error& error) {
  refused_ = &error;
  return Error(Code::invalid_argument, error.message);
}

Result<std::size_t> ObjectBody::refuse_if_cut_off(Result<std::size_t> read) {
  if (read.is(Code::closed) || read.is(Code::end_of_stream)) return refuse(s3::kIncompleteBody).error();
  return read;
}

Task<bool> ObjectBody::is_empty() {
  ByteVector first(1);
  auto piece = co_await read(first);
  if (!piece.ok()) ahead_.emplace(piece.error());
  if (piece.ok() && piece->bytes > 0) ahead_.emplace(first.front());
  co_return !ahead_;
}

Task<Result<node::Piece>> ObjectBody::read_piece(MutableBytes into, Buffer shared) {
  node::Piece piece;
  if (ahead_) {
    CO_ASSIGN_OR_RETURN(into.front(), *ahead_);
    ahead_.reset();
    piece.bytes = 1;
    co_return piece;
  }
  if (refused_) co_return Error(Code::invalid_argument, refused_->message);
  if (ended_) co_return piece;
  if (chunks_) {
    CO_ASSIGN_OR_RETURN(piece.bytes, co_await read_decoded(into));
  } else {
    CO_ASSIGN_OR_RETURN(piece.bytes, refuse_if_cut_off(co_await connection_.read_body(into)));
  }
  if (piece.bytes == 0) {
    CO_RETURN_IF_ERROR(co_await digests_.flush());
    ended_ = true;
    CO_RETURN_IF_ERROR(check_end());
    co_return piece;
  }
  length_ += piece.bytes;
  const std::size_t waiting_max = chunk_digests_ ? kChunkBytesWaitingMax : PooledDigests::kSharedBytesMax;
  auto hashing = shared.empty() ? digests_.update(into.first(piece.bytes))
                                : digests_.update_shared(shared.slice(0, piece.bytes), waiting_max);
  CO_RETURN_IF_ERROR(co_await std::move(hashing));
  if (verifier_ && chunks_->signed_waiting() >= kSignedChunksWaitingMax) CO_RETURN_IF_ERROR(co_await digests_.flush());
  co_return piece;
}

Task<Result<std::size_t>> ObjectBody::read_decoded(MutableBytes into) {
  while (decoded_.empty()) {
    if (chunks_->ended()) co_return co_await read_end();
    auto step = chunks_->decode(ByteView(buffer_).subspan(begin_, end_ - begin_));
    if (step.is(Code::unauthenticated)) co_return refuse(s3::kSignatureDoesNotMatch).error();
    if (!step.ok()) co_return refuse(s3::kInvalidRequest).error();
    begin_ += step->used;
    decoded_ = step->data;
    if (step->used > 0) continue;
    std::shift_left(buffer_.data(), buffer_.data() + end_, static_cast<std::ptrdiff_t>(begin_));
    end_ -= std::exchange(begin_, 0);
    const MutableBytes room = MutableBytes(buffer_).subspan(end_);
    CO_ASSIGN_OR_RETURN(std::size_t count, refuse_if_cut_off(co_await connection_.read_body(room)));
    if (count == 0) co_return refuse(s3::kIncompleteBody).error();
    end_ += count;
  }
  const std::size_t count = std::min(into.size(), decoded_.size());
  std::copy_n(decoded_.begin(), count, into.begin());
  decoded_ = decoded_.subspan(count);
  co_return count;
}

// Chunks with signatures or checksums can be sent inside those of HTTP, whose end must be read before the connection
// can be used again. Other bytes behind the last chunk are ignored.
Task<Result<std::size_t>> ObjectBody::read_end() {
  CO_RETURN_IF_ERROR(refuse_if_cut_off(co_await connection_.read_body(buffer_)));
  co_return std::size_t(0);
}

Status ObjectBody::check_end() {
  if (chunk_digests_) chunk_digests_->finish();
  exchange_chunks();
  if (refused_) return refuse(*refused_);
  const ByteVector md5 = md5_->finish();
  labels_.etag = to_hex(md5);
  if (length_expected_ && *length_expected_ != length_) return refuse(s3::kIncompleteBody);
  if (sha256_ && to_hex(sha256_->finish()) != sha256_expected_) return refuse(s3::kContentSha256Mismatch);
  if (md5_expected_) {
    const auto expected = from_base64(*md5_expected_);
    if (!expected || expected->size() != md5.size()) return refuse(s3::kInvalidDigest);
    if (*expected != md5) return refuse(s3::kBadDigest);
  }
  std::string expected = checksum_expected_.value;
  for (const HttpField& field : chunks_ ? chunks_->trailers() : HttpFields()) {
    if (!is_checksum(field.name)) continue;
    if (field.name != checksum_expected_.name) return refuse(s3::kUnverifiableChecksum);
    if (expected.empty()) expected = field.value;
  }
  if (!checksum_) return Status();
  labels_.checksum = {checksum_expected_.name.substr(kChecksumPrefix.size()), to_base64(checksum_->finish())};
  return labels_.checksum->value == expected ? Status() : refuse(s3::kBadDigest);
}

Task<Result<std::string>> ObjectBody::read_text(std::size_t max) {
  std::string text;
  ByteVector part(64 * kKiB);
  while (true) {
    CO_ASSIGN_OR_RETURN(node::Piece piece, co_await read(part));
    if (piece.bytes == 0) co_return text;
    if (text.size() + piece.bytes > max) co_return refuse(s3::kEntityTooLarge).error();
    text.append(as_text(ByteView(part).first(piece.bytes)));
  }
}

Task<Reply> read_body_text(ObjectBody& body, node::ClientParts& client, RequestMemory memory, std::size_t reserved,
                           std::size_t max, BodyText& into) {
  CO_ASSIGN_OR_EXPLAIN(into.memory, co_await memory.acquire(client, reserved), s3::kNoSuchKey);
  auto text = co_await body.read_text(max);
  if (body.refused()) co_return refuse(*body.refused());
  if (!text.ok()) co_return already_sent();
  into.text = std::move(*text);
  co_return Reply();
}

HashedSource::HashedSource(Env& env, node::ByteSource& source, ObjectChecksum checksum)
    : source_(source),
      expected_(std::move(checksum)),
      digests_(env),
      md5_(digests_.add(make_md5())),
      checksum_(digests_.add(make_checksum(std::string(kChecksumPrefix) + expected_.algorithm))) {}

Task<Result<node::Piece>> HashedSource::read(MutableBytes into) {
  CO_ASSIGN_OR_RETURN(const node::Piece piece, co_await source_.read(into));
  CO_RETURN_IF_ERROR(co_await digests_.update(into.first(piece.bytes)));
  if (piece.bytes > 0) co_return piece;
  CO_RETURN_IF_ERROR(co_await digests_.flush());
  if (labels_.etag.empty()) {
    labels_.etag = to_hex(md5_->finish());
    if (checksum_) labels_.checksum = ObjectChecksum{expected_.algorithm, to_base64(checksum_->finish())};
  }
  if (!expected_.value.empty() && labels_.checksum != expected_)
    co_return Error(Code::damaged, "the checksum that was sent does not match the content");
  co_return piece;
}

}  // namespace vnetfs::gateway
