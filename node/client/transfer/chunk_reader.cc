#include "node/client/transfer/chunk_reader.h"

#include <algorithm>

#include "base/decrease.h"
#include "base/event.h"
#include "base/pool.h"
#include "base/task_group.h"
#include "chunker/form.h"
#include "chunker/pack.h"
#include "chunker/unpack.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/schema/manifest_walk.h"

namespace vnetfs::node {

namespace {

// After a change of the cluster secret, a holder may refuse a new token until it knows the secret.
constexpr unsigned kRenewalsMax = 20;
constexpr Duration kRenewalPause = milliseconds(200);
// How often the holders are asked again if one was busy, and no other one could provide the chunk.
constexpr unsigned kBusyReadsMax = 4;

// Copies of a chunk may differ in form when they were stored with different files.
chunker::StoredForm form_of(const HeldBytes& held) {
  return chunker::StoredForm{.size = held.length, .compressed = (held.form & kFormCompressed) != 0};
}

}  // namespace

ReadFile::ReadFile(const OpenedFile& file) : path(file.path) {
  if (file.inode.manifest) manifest = file.inode.manifest->etag;
  if (const auto known = FileLayout::of(file.inode, file.content)) layout = encode(*known);
}

struct ChunkReader::Plain {
  explicit Plain(Loop& loop) : loading(loop, 1) {}
  Semaphore loading;
  std::optional<Result<Buffer>> bytes;  // an error only for those who have waited for it
};

struct ChunkReader::Race {
  Race(Loop& loop, const Wanted& what) : wanted(what), changed(loop) {}

  const Wanted& wanted;
  std::size_t running = 0;
  bool denied = false;   // by one holder, so by all
  bool shorter = false;  // a copy ends before the range, so the chunk has to be read as a whole
  std::optional<HeldBytes> won;
  Error last{Code::not_found};
  Event changed;

  bool decided() const { return won || denied || shorter; }
};

Duration ChunkReader::hedge_delay(const NodeId& node) const {
  auto usual = usual_.find(node);
  if (usual == usual_.end()) return options_.hedge_max;
  return std::clamp<Duration>(usual->second * options_.hedge_factor, options_.hedge_min, options_.hedge_max);
}

void ChunkReader::note(const NodeId& node, Duration took) {
  auto [entry, fresh] = usual_.emplace(node, took);
  if (!fresh) entry->second = (entry->second * 7 + took) / 8;
}

Task<Result<HeldBytes>> ChunkReader::request(const Wanted& wanted, const NodeId& node) {
  if (wanted.part_of) return holders_.get_part(node, file_.layout, wanted.offset, wanted.length, options_.get_timeout);
  return holders_.get(node, wanted.chunk, wanted.offset, wanted.length, options_.get_timeout);
}

Task<void> ChunkReader::ask(Race& race, NodeId node) {
  Instant begun = env_.now();
  auto bytes = co_await request(race.wanted, node);
  if (bytes.ok() && race.wanted.whole) {
    // Treat a damaged copy like a missing one.
    auto work = [chunk = race.wanted.chunk, form = form_of(*bytes), stored = bytes->bytes] {
      return chunker::check_stored(chunk, form, stored);
    };
    Status verified = co_await env_.pool().run(std::move(work));
    if (!verified.ok()) bytes = verified.error();
  }
  if (bytes.ok()) {
    note(node, env_.now() - begun);
    if (!race.won) race.won = std::move(*bytes);
  } else if (bytes.is(Code::invalid_argument) && !race.wanted.whole && !race.wanted.part_of) {
    race.shorter = true;
  } else if (!bytes.is(Code::cancelled)) {
    // Report other errors in preference to a missing copy, and first of all a token that must be renewed.
    // A busy holder is worth asking again, unlike one that is down.
    const bool hides_busy = race.last.is(Code::busy) && !bytes.is(Code::expired) && !bytes.is(Code::permission_denied);
    const bool tells_more = !hides_busy && (!bytes.is(Code::not_found) || race.last.is(Code::not_found));
    if (tells_more && !race.last.is(Code::expired) && !race.denied) race.last = bytes.error();
    if (holders_.tokens() && bytes.is(Code::permission_denied)) {
      holders_.tokens()->need();
      race.denied = true;
    }
    if (!race.denied) note(node, std::max<Duration>(env_.now() - begun, options_.hedge_max));
  }
  decrease(race.running);
  race.changed.notify_all();
}

Task<Result<HeldBytes>> ChunkReader::race(Race& race, std::vector<NodeId> nodes) {
  TaskGroup group(env_.loop());
  std::size_t next = 0;
  bool cancelled = false;
  while (!race.decided() && !cancelled && (race.running > 0 || next < nodes.size())) {
    TimerId timer = kNoTimer;
    if (next < nodes.size()) {
      NodeId node = nodes[next++];
      ++race.running;
      group.spawn(ask(race, node));
      auto wake = [&race] { race.changed.notify_all(); };
      if (next < nodes.size())
        timer = env_.clock().call_at(env_.now() + hedge_delay(node), UniqueFunction<void()>(wake));
    }
    if (!race.decided() && race.running > 0) cancelled = !co_await race.changed.wait();
    env_.clock().cancel(timer);
  }
  co_await group.stop();
  if (race.won) co_return std::move(*race.won);
  if (cancelled) co_return Code::cancelled;
  if (race.shorter) co_return Code::invalid_argument;
  co_return race.last;
}

// For renewing tokens: they are not renewed meanwhile.
class ChunkReader::FreshNodes final : public chunker::NodeSource {
 public:
  explicit FreshNodes(ChunkReader& reader) : reader_(reader) {}
  Task<Result<ByteVector>> load(ChunkId node) override {
    Wanted wanted{.chunk = node};
    auto held = co_await reader_.get_from_holders(std::move(wanted));
    if (held.is(Code::expired)) {
      reader_.holders_.tokens()->remove(node);
      reader_.refused_node_ = node;
    }
    co_return node_in(held, node);
  }

 private:
  ChunkReader& reader_;
};

Task<Status> ChunkReader::renew_token(Wanted wanted) {
  const ChunkId chunk = wanted.chunk;
  TokenCache* tokens = holders_.tokens();
  if (!tokens || file_.path.empty() || tokens->find(chunk)) co_return Status();
  CO_ASSIGN_OR_RETURN(Permit lock, co_await renewing_.acquire(1));
  if (tokens->find(chunk)) co_return Status();
  const ChunkId refused = std::exchange(refused_node_, std::nullopt).value_or(chunk);
  auto opened = co_await files_.open_again(file_.path, refused, options_.record_timeout);
  const bool gone = opened.is(Code::expired) || opened.is(Code::not_found);
  if (!opened.ok() && !gone) co_return opened.error();
  if (gone || !opened->inode.manifest || opened->inode.manifest->etag != file_.manifest)
    co_return Error(Code::not_found, "the file was replaced or removed since it was opened");
  if (tokens->find(chunk)) co_return Status();
  if (wanted.part_of) co_return Error(Code::not_found, "the file was changed since it was opened");
  // Reading the nodes above the chunk provides its token.
  FreshNodes nodes(*this);
  if (!wanted.file_offset) {
    auto all = co_await nodes_of(nodes, std::move(*opened->inode.manifest));
    co_return all.ok() ? Status() : Status(all.error());
  }
  chunker::ManifestReader manifest(nodes, std::move(*opened->inode.manifest));
  auto found = co_await manifest.find(*wanted.file_offset, 1, 1);
  co_return found.ok() ? Status() : Status(found.error());
}

Task<Result<HeldBytes>> ChunkReader::get(Wanted wanted) {
  TokenCache* tokens = holders_.tokens();
  for (unsigned tries = 0;; ++tries) {
    // A token that was forgotten or has expired is renewed only if this client needs one, which a refusal tells.
    if (tokens && !tokens->needed() && !tokens->find(wanted.chunk)) {
      auto read = co_await get_from_holders(wanted);
      if (read.ok() || read.is(Code::cancelled)) co_return read;
      if (read.is(Code::permission_denied)) tokens->need();  // also if only the chunk's record was refused
    }
    Status renewed = co_await renew_token(wanted);
    if (!renewed.ok() && !renewed.is(Code::expired)) co_return renewed.error();
    std::optional<net::ChunkToken> used;
    if (tokens) used = tokens->find(wanted.chunk);
    Result<HeldBytes> bytes = Code::expired;
    if (renewed.ok()) bytes = co_await get_from_holders(wanted);
    // A concurrent read has removed the token because it had expired.
    if (bytes.is(Code::permission_denied) && tokens && !tokens->find(wanted.chunk)) bytes = Code::expired;
    if (bytes.is(Code::busy) && tries < kBusyReadsMax) {
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, kRenewalPause));
      continue;
    }
    if (!bytes.is(Code::expired) || file_.path.empty() || tries == kRenewalsMax) co_return bytes;
    if (tries > 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kRenewalPause));
    if (used) tokens->remove(wanted.chunk, *used);
  }
}

Task<Result<HeldBytes>> ChunkReader::get_from_holders(Wanted wanted) {
  const ChunkId chunk = wanted.chunk;
  Race first(env_.loop(), wanted);
  // Any member can read a part, and finds the holders itself. An owner probably has the chunk.
  const std::size_t count = wanted.part_of ? 2 * options_.copies : options_.copies;
  std::vector<NodeId> owners = holders_.owners(wanted.part_of.value_or(chunk), count);
  // Fastest node first; nodes without measurements in the ring's order.
  auto quicker = [this](const NodeId& a, const NodeId& b) { return hedge_delay(a) < hedge_delay(b); };
  std::stable_sort(owners.data(), owners.data() + std::min(owners.size(), options_.copies), quicker);
  auto bytes = co_await race(first, owners);
  if (first.decided() || wanted.part_of || bytes.is(Code::cancelled) || bytes.is(Code::expired)) co_return bytes;
  std::vector<ChunkId> chunks(1, chunk);
  auto records = co_await files_.find_chunks(std::move(chunks), options_.record_timeout);
  // The chunk is only known to be missing if it has no record either. And its token may have to be renewed.
  const bool tells_more = bytes.is(Code::not_found) || records.is(Code::expired);
  if (!records.ok() && tells_more) co_return records.error();
  if (!records.ok()) co_return bytes;
  std::optional<ChunkRecord>& record = records->at(0);
  if (!record) co_return bytes;
  std::vector<NodeId> others;
  for (const Holder& holder : record->holders)
    if (std::find(owners.begin(), owners.end(), holder.node) == owners.end()) others.push_back(holder.node);
  Race second(env_.loop(), wanted);
  // The chunk has a record, so it is unreachable rather than missing.
  second.last = bytes.error();
  if (second.last.is(Code::not_found))
    second.last = Error(Code::unreachable, "no holder of chunk " + chunk.short_hex() + " can provide it now");
  co_return co_await race(second, std::move(others));
}

Task<Result<Buffer>> ChunkReader::read(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                       std::uint64_t count) {
  CHECK(from + count <= extent.length);
  TokenCache* tokens = holders_.tokens();
  const bool may_ask = tokens && !file_.layout.empty();
  std::optional<net::ChunkToken> token;
  if (may_ask) token = tokens->find(extent.chunk);
  if (!token || !ChunkGrant::withhold_data(*token)) {
    auto bytes = co_await read_chunk(extent, file_offset, from, count);
    if (!may_ask || !bytes.is(Code::permission_denied)) co_return bytes;
  }
  Wanted part{.chunk = FileLayout::id_of(file_.layout),
              .offset = file_offset + from,
              .length = count,
              .whole = false,
              .part_of = extent.chunk};
  CO_ASSIGN_OR_RETURN(HeldBytes held, co_await get(std::move(part)));
  co_return std::move(held.bytes);
}

Task<Result<Buffer>> ChunkReader::read_chunk(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                             std::uint64_t count) {
  if (!extent.compressed) {
    // Uncompressed bytes follow the chunk's header directly.
    Wanted part{.chunk = extent.chunk,
                .offset = chunker::kHeaderSize + extent.chunk_offset + from,
                .length = count,
                .whole = false,
                .file_offset = file_offset + from};
    auto range = co_await get(std::move(part));
    // This copy may be compressed, if it was stored with another file. Then it may end before the range, too.
    if (!range.ok() && !range.is(Code::invalid_argument)) co_return range.error();
    if (range.ok() && range->form == 0) {
      if (range->bytes.size() != count)
        co_return Error(Code::damaged, "a chunk is shorter than its extent in the manifest");
      co_return std::move(range->bytes);
    }
  }
  CO_ASSIGN_OR_RETURN(Buffer plain, co_await read_plain(extent, file_offset + from));
  if (plain.size() < extent.length || plain.size() - extent.length < extent.chunk_offset)
    co_return Error(Code::damaged, "the chunk is shorter than its extent");
  Buffer part = plain.slice(extent.chunk_offset + from, count);
  if (extent.length * chunker::kSlackMax < plain.size()) part = Buffer::copy_of(part);
  co_return part;
}

Task<Result<Buffer>> ChunkReader::read_plain(chunker::Extent extent, std::uint64_t file_offset) {
  if (!plain_.contains(extent.chunk)) plain_.put(extent.chunk, std::make_shared<Plain>(env_.loop()));
  const std::shared_ptr<Plain> entry = plain_[extent.chunk];
  CO_ASSIGN_OR_RETURN(Permit lock, co_await entry->loading.acquire(1));
  if (entry->bytes) co_return *entry->bytes;
  Result<Buffer> plain = co_await fetch_plain(extent, file_offset);
  if (plain.is(Code::cancelled)) co_return plain;
  if (!plain.ok() || plain->size() == extent.length) plain_.erase(extent.chunk);
  entry->bytes.emplace(plain);
  co_return plain;
}

Task<Result<Buffer>> ChunkReader::fetch_plain(chunker::Extent extent, std::uint64_t file_offset) {
  Wanted all{.chunk = extent.chunk, .file_offset = file_offset};
  CO_ASSIGN_OR_RETURN(HeldBytes held, co_await get(std::move(all)));
  CO_ASSIGN_OR_RETURN(const chunker::ChunkHeader header, chunker::decode_header(held.bytes));
  chunker::FileExtent placed{.extent = extent};
  placed.extent.chunk_offset = 0;
  placed.extent.length = header.plain_size;
  placed.extent.compressed = form_of(held).compressed;
  placed.extent.stored_size = held.length;
  Buffer stored = std::move(held.bytes);
  auto work = [placed, stored] { return chunker::unpack(placed, stored, chunker::AlreadyVerified::checksums); };
  co_return co_await env_.pool().run(std::move(work));
}

Result<ByteVector> ChunkReader::node_in(const Result<HeldBytes>& held, const ChunkId& node) {
  if (!held.ok()) return held.error();
  ASSIGN_OR_RETURN(const chunker::ChunkHeader header, chunker::decode_header(held->bytes));
  chunker::FileExtent placed;
  placed.extent.chunk = node;
  placed.extent.length = header.plain_size;
  placed.extent.stored_size = held->length;
  placed.extent.compressed = form_of(*held).compressed;
  ASSIGN_OR_RETURN(Buffer plain, chunker::unpack(placed, held->bytes, chunker::AlreadyVerified::checksums));
  return to_vector(plain.view());
}

Task<Result<ByteVector>> ChunkReader::load(ChunkId node) {
  Wanted wanted{.chunk = node};
  auto held = co_await get(std::move(wanted));
  co_return node_in(held, node);
}

}  // namespace vnetfs::node
