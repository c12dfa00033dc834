#include "node/gateway/s3/slow_response.h"

#include <algorithm>

#include "base/yield.h"
#include "node/client/transfer/joined_ranges.h"
#include "node/gateway/http/xml.h"

namespace vnetfs::gateway {

namespace {

// The second one after a client has closed its connection cannot be written.
constexpr Duration kKeepaliveInterval = milliseconds(500);

constexpr std::uint64_t kCopiedContentMax = 5 * kGiB;
// Before other requests are served again.
constexpr std::size_t kCopiedAtOnce = 256 * kKiB;

// Reads at the pace of other requests, since holes arrive without any wait, and only while the client is there.
class CopiedContent final : public node::ByteSource {
 public:
  CopiedContent(node::ClientParts& client, node::SourceRange range, const SlowResponse& response)
      : loop_(client.env.loop()),
        ranges_(client.env, client.files, client.holders, std::vector(1, std::move(range)), client.timeout),
        response_(response) {}
  Task<Result<node::Piece>> read(MutableBytes into) override {
    co_await yield(loop_);
    if (response_.client_gone()) co_return Error(Code::closed, "the client closed the connection");
    co_return co_await ranges_.read(into.first(std::min(into.size(), kCopiedAtOnce)));
  }

 private:
  Loop& loop_;
  node::JoinedRanges ranges_;
  const SlowResponse& response_;
};

class DecryptingSource final : public node::ByteSource {
 public:
  DecryptingSource(RangeDecryptor& decryptor, node::ByteSource& stored) : decryptor_(decryptor), stored_(stored) {}
  Task<Result<node::Piece>> read(MutableBytes into) override {
    while (unread_.empty()) {
      CO_ASSIGN_OR_RETURN(const node::Piece stored, co_await stored_.read(buffer_));
      if (stored.bytes == 0) co_return stored;
      CO_ASSIGN_OR_RETURN(unread_, decryptor_.add(ByteView(buffer_).first(stored.bytes)));
    }
    const node::Piece piece{.bytes = std::min(into.size(), unread_.size())};
    std::copy_n(unread_.begin(), piece.bytes, into.begin());
    unread_ = unread_.subspan(piece.bytes);
    co_return piece;
  }

 private:
  RangeDecryptor& decryptor_;
  node::ByteSource& stored_;
  ByteVector buffer_ = ByteVector(kCopiedAtOnce);
  ByteView unread_;
};

}  // namespace

Task<void> SlowResponse::send_keepalives() {
  Status alive = co_await sleep_for(env_, kKeepaliveInterval);
  while (alive.ok()) {
    alive = co_await http_.write(as_bytes(" "));
    client_gone_ = !alive.ok();
    if (alive.ok()) alive = co_await sleep_for(env_, kKeepaliveInterval);
  }
}

Task<Reply> SlowResponse::send(HttpResponse head, Task<Reply> work) {
  head.add("Content-Type", "application/xml");
  Status begun = co_await http_.begin_response(std::move(head), std::nullopt);
  const std::string declaration = XmlWriter::declaration();
  if (begun.ok()) begun = co_await http_.write(as_bytes(declaration));
  if (!begun.ok()) co_return already_sent();
  keepalives_.spawn(send_keepalives());
  Reply reply = co_await std::move(work);
  co_await keepalives_.stop();
  if (reply.error) reply.body = error_xml(reply, http_.request().path, std::string());
  std::string_view body = reply.body;
  if (body.starts_with(declaration)) body.remove_prefix(declaration.size());
  Status sent = co_await http_.write(as_bytes(body));
  if (sent.ok()) sent = co_await http_.end_body();
  if (!sent.ok()) http_.close();
  co_return already_sent();
}

Task<Reply> copy_content(S3Request& request, node::SourceRange range, const std::optional<ObjectCipher>& cipher,
                         std::string algorithm, std::optional<HttpResponse> head, StoreCopy store) {
  if (range.length > kCopiedContentMax)
    co_return refuse(s3::kInvalidRequest, "a request can copy at most 5 GiB; copy the object in smaller parts");
  SlowResponse response(request.client.env, request.http);
  node::SourceRange stored = range;
  std::optional<RangeDecryptor> decryptor;
  if (cipher) {
    decryptor.emplace(*cipher, ByteRange{range.offset, range.length});
    stored.offset = decryptor->stored_range().first;
    stored.length = decryptor->stored_range().length;
  }
  CopiedContent content(request.client, std::move(stored), response);
  std::optional<DecryptingSource> decrypted;
  node::ByteSource* plain = &content;
  if (decryptor) plain = &decrypted.emplace(*decryptor, content);
  HashedSource hashed(request.client.env, *plain, {.algorithm = std::move(algorithm)});
  if (is_long_copy(range) && head) co_return co_await response.send(std::move(*head), store(hashed));
  co_return co_await store(hashed);
}

}  // namespace vnetfs::gateway
