#include "node/client/transfer/chunk_sources.h"

#include <algorithm>

#include "base/decrease.h"
#include "base/event.h"
#include "base/pool.h"
#include "base/progress_timer.h"
#include "base/task_group.h"
#include "chunker/unpack.h"

namespace vnetfs::node {

namespace {

// How often a read follows a chunk whose holders have changed again.
constexpr unsigned kMovesFollowedMax = 16;
constexpr Duration kReconnectPause = milliseconds(200);
// Longer than a member waits for a tier.
constexpr Duration kTieredReadTimeout = seconds(30);
constexpr std::size_t kTierReadersMax = 8;

}  // namespace

// One attempt with every source.
struct ChunkSources::Race {
  Race(Loop& loop, const WantedBytes& what) : wanted(what), changed(loop) {}

  const WantedBytes& wanted;
  std::vector<std::optional<NodeId>> sources;  // the one without a node is the chunk record
  std::size_t next = 0, running = 0;
  bool needs_whole = false;  // the chunk is stored in a form that does not have the range
  std::optional<StoredBytes> won;
  std::optional<ChunkRecord> record;  // read during this race
  Status record_status, shards_status, tier_status;
  HolderErrors errors;
  Event changed;

  bool decided() const { return won || errors.denied || needs_whole; }
  bool only_in_tier() const { return record && record->object_is(ObjectState::verified) && !record->on_nodes(); }

  Error error() const {
    const Error& reported = errors.reported;
    if (errors.denied || reported.is(Code::expired)) return reported;
    // The chunk is only known to be missing if it has no record either. And its token may have to be renewed.
    if (!record_status.ok() && (reported.is(Code::not_found) || record_status.is(Code::expired)))
      return record_status.error();
    if (!tier_status.ok()) return tier_status.error();
    if (!record || reported.is(Code::busy)) return reported;
    const char* erased = "the file was changed or removed while it was read, and its old content is erased";
    // A manifest node is not reported as missing before its record is gone, since walks skip what is below it.
    if (record->unreferenced_since != 0 && !record->held() && wanted.file_offset) return Error(Code::not_found, erased);
    if (!record->readable() && !record->object && record->unreferenced_since == 0)
      return Error(Code::damaged, "chunk " + wanted.range.chunk.short_hex() + " has no intact copy, or too few shards");
    if (record->holders.empty() && !shards_status.ok()) return shards_status.error();
    if (!reported.is(Code::not_found)) return reported;
    if (record->unreferenced_since != 0) return Error(Code::unreachable, erased);
    return Error(Code::unreachable, "no holder of chunk " + wanted.range.chunk.short_hex() + " can provide it now");
  }
};

Task<Result<HeldBytes>> ChunkSources::request(const WantedBytes& wanted, const NodeId& node) {
  const StoredRange& range = wanted.range;
  if (!wanted.part_of) return holders_.get(node, range.chunk, range.offset, range.length, options_.get_timeout);
  return holders_.get_part(node, to_vector(wanted.layout), range.offset, range.length, options_.get_timeout);
}

Task<void> ChunkSources::read_copy(Race& race, NodeId node) {
  const StoredRange& range = race.wanted.range;
  const Instant begun = env_.now();
  auto held = co_await request(race.wanted, node);
  const bool compressed = held.ok() && (held->form & kFormCompressed) != 0;
  if (held.ok() && range.whole) {
    // Treat a damaged copy like a missing one.
    const chunker::StoredForm form{.size = held->length, .compressed = compressed};
    auto check = [&] { return chunker::check_stored(range.chunk, form, held->bytes); };
    const Status verified = co_await env_.pool().run(check);
    if (!verified.ok()) held = verified.error();
  }
  if (held.ok()) {
    // The time of a manifest node says nothing about that of a chunk.
    if (race.wanted.file_offset || held->bytes.size() >= kCodedBytesMin) times_.note(node, env_.now() - begun);
    if (race.wanted.large) holders_.stripes.expects_shards = race.record && !race.record->storage_class.empty();
    StoredBytes bytes{.buffers = Buffers(1, held->bytes), .compressed = compressed};
    if (!race.won) race.won = std::move(bytes);
  } else if (held.is(Code::invalid_argument) && !range.whole && !race.wanted.part_of) {
    race.needs_whole = true;
  } else if (!held.is(Code::cancelled)) {
    race.errors.add(holders_, node, held.error());
    if (!race.errors.denied) times_.note(node, std::max<Duration>(env_.now() - begun, options_.hedge_max));
  }
}

Task<void> ChunkSources::read_shards(Race& race, Stripe stripe) {
  holders_.stripes.expects_shards = true;
  auto bytes = co_await shards_.read(std::move(stripe), race.wanted.range, race.errors);
  if (bytes.is(Code::invalid_argument) && !race.wanted.range.whole) race.needs_whole = true;
  if (!bytes.ok()) race.shards_status = bytes.error();
  if (bytes.ok() && !race.won) race.won = std::move(*bytes);
}

// One member at a time, since each request to the store has a price. For a part of a chunk, always the same one
// first, for its cache. Chunks that are read from their beginning stay with one member, whose connections to the store
// then keep their rate.
Task<void> ChunkSources::read_tier(Race& race) {
  const StoredRange& range = race.wanted.range;
  holders_.stripes.expects_shards = true;
  if (race.only_in_tier()) race.errors = HolderErrors();
  std::vector<NodeId> readers = holders_.owners(range.chunk, kTierReadersMax);
  const bool streams = range.whole || range.offset == chunker::kHeaderSize;
  if (streams && tier_reader_ && !holders_.dead(*tier_reader_)) {
    std::erase(readers, *tier_reader_);
    readers.insert(readers.begin(), *tier_reader_);
  }
  for (const NodeId& node : readers) {
    if (streams) tier_reader_ = node;
    auto held = co_await holders_.get_tiered(node, range.chunk, range.offset, range.length, kTieredReadTimeout);
    if (held.ok()) {
      race.won = StoredBytes{Buffers(1, held->bytes), (held->form & kFormCompressed) != 0};
      co_return;
    }
    race.needs_whole = held.is(Code::invalid_argument) && !range.whole;
    race.errors.add(holders_, node, held.error());
    // The store may fail for one member only, so a second one tries.
    const bool of_store = held.is(Code::io_error) || held.is(Code::damaged), again = !race.tier_status.ok();
    if (of_store || held.is(Code::cancelled)) race.tier_status = held.error();
    if (race.decided() || held.is(Code::not_found) || held.is(Code::expired) || held.is(Code::cancelled)) co_return;
    if (of_store && again) co_return;
  }
}

void ChunkSources::remember(const ChunkId& chunk, const std::optional<ChunkRecord>& record) {
  holders_.stripes.remove(chunk);
  if (record && record->stripe && record->holders.empty()) holders_.stripes.put(chunk, *record->stripe, env_.now());
}

Task<void> ChunkSources::follow_record(Race& race) {
  const ChunkId chunk = race.wanted.range.chunk;
  std::optional<Stripe> tried;
  if (const Stripe* cached = holders_.stripes.find(chunk, env_.now())) tried = *cached;
  if (tried) co_await read_shards(race, *tried);
  if (race.decided() || race.shards_status.is(Code::cancelled)) co_return;
  std::vector<ChunkId> chunks(1, chunk);
  auto records = co_await files_.find_chunks(std::move(chunks), options_.record_timeout);
  if (!records.ok()) {
    race.record_status = records.error();
    co_return;
  }
  race.record = std::move(records->at(0));
  remember(chunk, race.record);
  if (!race.record) co_return;
  for (const Holder& holder : race.record->holders)
    if (std::count(race.sources.begin(), race.sources.end(), holder.node) == 0) race.sources.emplace_back(holder.node);
  // The owners of a class are not those of the ring.
  auto holds = [&race](const std::optional<NodeId>& node) { return node && holder_of(*race.record, *node); };
  if (!race.record->storage_class.empty())
    std::stable_partition(race.sources.data() + race.next, race.sources.data() + race.sources.size(), holds);
  if (!race.record->stripe || race.record->stripe == tried) co_return;
  // During a conversion, the copies do not wait for the shards.
  if (!race.record->holders.empty()) race.changed.notify_all();
  co_await read_shards(race, *race.record->stripe);
}

Task<void> ChunkSources::ask(Race& race, std::optional<NodeId> source) {
  if (source) {
    co_await read_copy(race, *source);
  } else {
    co_await follow_record(race);
  }
  decrease(race.running);
  race.changed.notify_all();
}

void ChunkSources::choose_sources(Race& race) {
  const WantedBytes& wanted = race.wanted;
  // Any member can read a part, and finds the holders itself. An owner probably has the chunk.
  const std::size_t count = wanted.part_of ? 2 * options_.copies : options_.copies;
  std::vector<NodeId> owners = holders_.owners(wanted.part_of.value_or(wanted.range.chunk), count);
  // Fastest node first. Among equals, the own node, and then the ring's order.
  auto cost = [this](const NodeId& node) { return std::pair(times_.hedge_delay(node), node != holders_.own.id); };
  auto quicker = [&cost](const NodeId& a, const NodeId& b) { return cost(a) < cost(b); };
  std::stable_sort(owners.data(), owners.data() + std::min(owners.size(), options_.copies), quicker);
  if (holders_.own.id.is_zero())
    holders_.prefer_stream(std::span(owners).first(std::min(owners.size(), options_.copies)));
  race.sources.assign(owners.begin(), owners.end());
  if (wanted.part_of) return;
  auto alive = [this](const std::optional<NodeId>& node) { return !holders_.dead(*node); };
  const auto first_dead = std::stable_partition(race.sources.begin(), race.sources.end(), alive);
  const StripeCache& known = holders_.stripes;
  const bool coded = (wanted.large && known.expects_shards) || known.find(wanted.range.chunk, env_.now());
  race.sources.insert(coded ? race.sources.begin() : first_dead, std::nullopt);
}

Task<Status> ChunkSources::run(Race& race) {
  choose_sources(race);
  TaskGroup group(env_.loop());
  std::size_t& next = race.next;
  Status status;
  while (!race.decided() && !race.only_in_tier() && status.ok() && (race.running > 0 || next < race.sources.size())) {
    std::optional<ProgressTimer> hedge;
    if (next < race.sources.size()) {
      const std::optional<NodeId> source = race.sources[next++];
      const std::size_t running = ++race.running;
      group.spawn(ask(race, source));
      if (race.running < running) continue;
      const Duration delay = source ? times_.hedge_delay(*source) : options_.hedge_max;
      auto wake = [&race] { race.changed.notify_all(); };
      auto late_at = [this, source, delay, begun = env_.now()] {
        return source ? holders_.late_at(*source, begun, delay) : begun + delay;
      };
      if (next < race.sources.size()) hedge.emplace(env_, late_at, wake);
    }
    if (!race.decided()) status = co_await race.changed.notified();
  }
  co_await group.stop();
  if (status.ok() && !race.decided() && race.record && race.record->has_object() && options_.from_tiers)
    co_await read_tier(race);
  co_return status;
}

Task<Result<StoredBytes>> ChunkSources::read(WantedBytes wanted) {
  const std::size_t bytes = wanted.range.whole ? wanted.stored_size : wanted.range.length;
  if (holders_.paced() && bytes > 0) CO_RETURN_IF_ERROR(co_await holders_.await_bandwidth(bytes));
  const Instant begun = env_.now();
  std::optional<Instant> deadline;
  std::optional<std::vector<Holder>> named;  // by the record that was read last
  std::optional<Error> damage;               // a holder reports it once, and then removes its copy
  for (unsigned moves = 0;;) {
    Race race(env_.loop(), wanted);
    const Status ran = co_await run(race);
    if (race.won) co_return std::move(*race.won);
    if (!ran.ok()) co_return ran.error();
    if (race.tier_status.is(Code::cancelled)) co_return Code::cancelled;
    if (race.needs_whole) co_return Code::invalid_argument;
    const Error error = race.error();
    if (race.errors.denied || error.is(Code::expired) || error.is(Code::busy)) co_return error;
    if (error.is(Code::damaged)) damage = error;
    // A value is only known to be missing if the record names the same holders before and after they were asked.
    if (race.record && race.errors.missing && (race.only_in_tier() || named != race.record->all_holders()) &&
        ++moves <= kMovesFollowedMax) {
      named = race.record->all_holders();
      continue;
    }
    // A long transfer that breaks has not used up the time for retries.
    if (const net::LinkMeter* link = holders_.link(); !deadline)
      deadline = (link ? link->explains_wait_until(begun, link->last_progress(net::Direction::receive)) : begun) +
                 options_.reconnect_timeout;
    if (!race.errors.reconnecting || env_.now() + kReconnectPause >= *deadline) co_return damage.value_or(error);
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kReconnectPause));
  }
}

Task<void> ChunkSources::prefetch(std::vector<ChunkId> chunks) {
  const StripeCache& known = holders_.stripes;
  if (!known.expects_shards) co_return;
  std::erase_if(chunks, [&](const ChunkId& chunk) { return known.find(chunk, env_.now()) != nullptr; });
  if (chunks.size() < 2) co_return;
  const auto records = co_await files_.find_chunks(chunks, options_.hedge_max);
  for (std::size_t i = 0; records.ok() && i < chunks.size(); ++i) remember(chunks[i], records->at(i));
}

}  // namespace vnetfs::node
