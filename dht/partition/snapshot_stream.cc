#include "dht/partition/snapshot_stream.h"

namespace vnetfs::dht {

namespace {

// The first byte of a piece.
enum class PieceKind : std::uint8_t { head = 1, records = 2, end = 3 };

constexpr std::size_t kPieceBytes = 512 * kKiB;
static_assert(kPieceBytes + kRecordValueMax + 4 * kKiB <= groups::kSnapshotPieceMax);
// A piece ends after so many versions that the receiver has already, so that its request is answered in time.
constexpr std::size_t kPieceSkippedMax = 256 * 1024;
// Sessions, and transactions with their intended writes.
constexpr std::size_t kSnapshotHeadMax = 1 * kGiB;

ByteVector piece_of(PieceKind kind, ByteView content) {
  ByteVector piece(1, static_cast<std::uint8_t>(kind));
  piece.insert(piece.end(), content.begin(), content.end());
  return piece;
}

Error invalid_snapshot(const char* what) { return Error(Code::damaged, std::string("invalid snapshot: ") + what); }

}  // namespace

SnapshotEncoder::SnapshotEncoder(Env& env, const Partition& state)
    : env_(env),
      begun_{0, state.records().view().complete_after, state.records().totals(), state.encode_head()},
      view_(state.records().view()),
      positions_(state.epochs().positions()) {}

void SnapshotEncoder::begin(Version settled) {
  if (settled >= begun_.complete_after) begun_.after = settled;
  CursorOptions options{std::move(positions_), true, begun_.after, Caching::bypass};
  cursor_ = std::make_unique<RecordCursor>(std::move(view_), RecordRange::between(Key()), std::move(options));
  head_ = encode(std::exchange(begun_, SnapshotHead()));
}

Task<Result<ByteVector>> SnapshotEncoder::next_piece(groups::Index settled) {
  if (head_.empty()) begin(settled);
  if (head_sent_ < head_.size()) {
    const ByteView part = ByteView(head_).subspan(head_sent_, std::min(head_.size() - head_sent_, kPieceBytes));
    head_sent_ += part.size();
    co_return piece_of(PieceKind::head, part);
  }
  if (!cursor_) co_return ByteVector();
  if (cursor_->ready() && cursor_->done()) {
    cursor_.reset();
    co_return piece_of(PieceKind::end, encode(records_));
  }
  BlockBuilder block;
  const std::size_t skipped_before = cursor_->skipped();
  while (block.records().size() < kPieceBytes && cursor_->skipped() - skipped_before < kPieceSkippedMax) {
    if (!cursor_->ready()) {
      CO_RETURN_IF_ERROR(co_await cursor_->fetch(env_));
      continue;
    }
    if (cursor_->done()) break;
    RecordVersion record = cursor_->get();
    ByteVector value;
    if (record.kind == ValueKind::location) {
      CO_ASSIGN_OR_RETURN(value, co_await read_value(cursor_->tables(), record.location()));
      record = {record.key, record.version, ValueKind::value, value};
    }
    block.add(record);
    ++records_;
    cursor_->next();
  }
  auto compress = [&block] {
    ByteVector piece = piece_of(PieceKind::records, ByteView());
    encode_block(BlockKind::piece, ByteView(), block.records(), BlockPlace(), nullptr, piece);
    return piece;
  };
  co_return co_await env_.pool().run(compress);
}

Status SnapshotDecoder::add_records(ByteView stored) {
  ASSIGN_OR_RETURN(const BlockPtr block, Block::decode(stored, BlockPlace(), nullptr));
  if (block->kind() != BlockKind::piece) return invalid_snapshot("a block is of the wrong kind");
  for (BlockCursor cursor(block->records()); !cursor.done(); cursor.next()) {
    const RecordVersion record = cursor.get();
    const int order = compare_bytes(last_key_.view(), record.key);
    if (order > 0 || (order == 0 && record.version >= last_version_)) return invalid_snapshot("records out of order");
    last_key_.assign(0, record.key);
    last_version_ = record.version;
    writer_.add(record);
    ++records_;
  }
  return Status();
}

Task<Status> SnapshotDecoder::add_piece(ByteVector piece) {
  if (piece.empty() || ended_) co_return invalid_snapshot("data after the end");
  const auto kind = static_cast<PieceKind>(piece.front());
  const ByteView content = ByteView(piece).subspan(1);
  if (kind == PieceKind::head && head_.size() < kSnapshotHeadMax) {
    head_.insert(head_.end(), content.begin(), content.end());
  } else if (kind == PieceKind::records) {
    CO_RETURN_IF_ERROR(add_records(content));
    if (writer_.must_write()) co_return co_await writer_.write();
  } else {
    ended_ = kind == PieceKind::end && equal(content, encode(records_));
    if (!ended_) co_return invalid_snapshot("an unknown piece, or the wrong number of records");
  }
  co_return Status();
}

Task<Result<SnapshotDecoder::Received>> SnapshotDecoder::finish() {
  auto head = decode<SnapshotHead>(head_);
  if (!ended_ || !head.ok()) co_return invalid_snapshot("truncated");
  Received received{.head = std::move(*head)};
  CO_ASSIGN_OR_RETURN(received.table, co_await writer_.finish());
  co_return received;
}

}  // namespace vnetfs::dht
