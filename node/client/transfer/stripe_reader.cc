#include "node/client/transfer/stripe_reader.h"

#include <algorithm>
#include <list>

#include "base/event.h"
#include "base/pool.h"
#include "base/task_group.h"

namespace vnetfs::node {

namespace {

// A holder whose response was not needed any more is avoided for this multiple of the time that it was waited for.
constexpr unsigned kAvoidanceFactor = 10;
constexpr Duration kAvoidanceMax = seconds(10);

}  // namespace

// Shards are read from the holders of the lowest ranks that suffice.
enum class SourceRank : std::uint8_t { prompt, avoided, late, dead, failed };

struct ShardPlan {
  std::vector<chunker::ShardPiece> pieces;
  std::optional<chunker::ShardRead> range;  // otherwise the pieces are k whole shards
  Buffers bytes;                            // of the pieces, once all have arrived
};

// The requests of one read. stop() must be awaited before it is destroyed.
class StripeReader::Requests {
 public:
  Requests(StripeReader& reader, const Stripe& stripe, const StoredRange& range, HolderErrors& errors);

  // Waits until the pieces of some plan have arrived.
  Task<Result<ShardPlan>> gather();
  // Waits for the whole shards of all holders up to this rank, and returns all that have arrived.
  Task<Result<Buffers>> gather_all(SourceRank worst);
  // Compares the whole shards that have arrived with the right ones.
  Status compare(const Buffers& right) const;
  Task<void> stop();

  const chunker::StripeLayout layout;
  const StoredRange wanted;

 private:
  struct Source {
    NodeId node;
    int shard = 0;
    SourceRank rank = SourceRank::prompt;
  };
  struct Request {
    Source& source;
    chunker::ShardPiece piece;
    Instant begun;
    Duration hedge_delay;
    bool running = true;
    std::optional<Buffer> bytes;

    bool covers(const chunker::ShardPiece& part) const {
      return piece.shard == part.shard && piece.offset <= part.offset &&
             part.offset + part.length <= piece.offset + piece.length;
    }
  };

  // The most that any plan needs of a shard.
  chunker::ShardPiece widest(int shard) const;
  std::optional<ShardPlan> plan_from(chunker::ShardSet available) const;
  std::optional<ShardPlan> plan_up_to(SourceRank worst) const;
  // Sets the bytes of the plan if all have arrived.
  bool fill(ShardPlan& plan) const;
  // Requests what the best plan lacks. Nothing if there is no plan.
  std::optional<ShardPlan> advance();
  // Does nothing if an earlier request to this source covers the piece.
  void start(Source& source, chunker::ShardPiece piece);
  Task<void> ask(Request& request);
  Instant late_at(const Request& request) const {
    return reader_.holders_.late_at(request.source.node, request.begun, request.hedge_delay);
  }
  // Until a request ends or becomes late.
  Task<Status> wait();

  StripeReader& reader_;
  Env& env_;
  HolderErrors& errors_;
  std::vector<Source> sources_;
  std::list<Request> requests_;
  chunker::ShardSet arrived_ = 0;  // shards of which a piece has been read
  bool ended_ = false;             // a request, since the last wait()
  Event changed_;
  TaskGroup tasks_;
};

StripeReader::Requests::Requests(StripeReader& reader, const Stripe& stripe, const StoredRange& range,
                                 HolderErrors& errors)
    : layout(stripe.layout),
      wanted(range),
      reader_(reader),
      env_(reader.env_),
      errors_(errors),
      changed_(env_.loop()),
      tasks_(env_.loop()) {
  for (const Holder& holder : stripe.shards) {
    Source source{.node = holder.node, .shard = shard_index(holder.shard)};
    if (reader.holders_.stripes.avoided(holder.node, env_.now())) source.rank = SourceRank::avoided;
    if (reader.holders_.dead(holder.node)) source.rank = SourceRank::dead;
    if (source.shard < layout.code.shards()) sources_.push_back(source);
  }
}

chunker::ShardPiece StripeReader::Requests::widest(int shard) const {
  const std::size_t size = layout.shard_size(shard), full = chunker::shard_data_size(layout.code, layout.stored_size);
  const std::size_t column = wanted.offset % full;
  if (wanted.whole || column + wanted.length > full) return {shard, 0, size};
  const std::size_t offset = std::min(size, chunker::kHeaderSize + column);
  return {shard, offset, std::min<std::size_t>(wanted.length, size - offset)};
}

std::optional<ShardPlan> StripeReader::Requests::plan_from(chunker::ShardSet available) const {
  if (!wanted.whole) {
    auto range = chunker::ShardRead::plan(layout, wanted.offset, wanted.length, available);
    if (!range.ok()) return std::nullopt;
    return ShardPlan{.pieces = range->pieces(), .range = std::move(*range)};
  }
  ShardPlan plan;
  for (int shard = 0; shard < layout.code.shards(); ++shard) {
    if ((available >> shard & 1) != 0) plan.pieces.push_back(widest(shard));
    if (plan.pieces.size() == layout.code.data) return plan;
  }
  return std::nullopt;
}

std::optional<ShardPlan> StripeReader::Requests::plan_up_to(SourceRank worst) const {
  chunker::ShardSet available = 0;
  for (const Source& source : sources_)
    if (source.rank <= worst) available |= chunker::ShardSet(1) << source.shard;
  return plan_from(available);
}

bool StripeReader::Requests::fill(ShardPlan& plan) const {
  for (const chunker::ShardPiece& piece : plan.pieces) {
    const auto read =
        std::ranges::find_if(requests_, [&](const Request& one) { return one.bytes && one.covers(piece); });
    if (read == requests_.end()) return false;
    plan.bytes.push_back(read->bytes->slice(piece.offset - read->piece.offset, piece.length));
  }
  return true;
}

std::optional<ShardPlan> StripeReader::Requests::advance() {
  std::optional<ShardPlan> plan = plan_up_to(SourceRank::prompt);
  if (!plan) plan = plan_up_to(SourceRank::avoided);
  // It is unknown which of the late and dead holders respond, so all are asked.
  const bool ask_all = !plan;
  if (!plan) plan = plan_up_to(SourceRank::dead);
  if (!plan) return plan;
  if (ask_all)
    for (Source& source : sources_) start(source, widest(source.shard));
  for (const chunker::ShardPiece& piece : plan->pieces) {
    auto order = [&piece](const Source& source) { return std::pair(source.shard != piece.shard, source.rank); };
    start(*std::ranges::min_element(sources_, {}, order), piece);
  }
  return plan;
}

void StripeReader::Requests::start(Source& source, chunker::ShardPiece piece) {
  auto covers = [&](const Request& request) { return &request.source == &source && request.covers(piece); };
  if (source.rank == SourceRank::failed || std::ranges::any_of(requests_, covers)) return;
  // With the header of the chunk, the first data shard can also serve to restore the beginning of another one.
  if (piece.offset <= 2 * chunker::kHeaderSize) piece = {piece.shard, 0, piece.offset + piece.length};
  const Instant now = env_.now();
  requests_.push_back(Request{source, piece, now, reader_.times_.hedge_delay(source.node)});
  tasks_.spawn(ask(requests_.back()));
}

Task<void> StripeReader::Requests::ask(Request& request) {
  ChunkHolders& holders = reader_.holders_;
  Source& source = request.source;
  const chunker::ShardPiece piece = request.piece;
  const ValueForm form = shard_form(layout, piece.shard);
  const Duration timeout = reader_.options_.get_timeout;
  auto held = co_await holders.get_shard(source.node, wanted.chunk, form, piece.offset, piece.length, timeout);
  if (held.ok() &&
      (held->form != form || held->length != layout.shard_size(piece.shard) || held->bytes.size() != piece.length))
    held = Code::not_found;
  if (held.ok()) {
    reader_.times_.note(source.node, env_.now() - request.begun);
    request.bytes = std::move(held->bytes);
    arrived_ |= chunker::ShardSet(1) << piece.shard;
    if (source.rank != SourceRank::failed) source.rank = SourceRank::prompt;
  } else {
    source.rank = SourceRank::failed;
    errors_.add(holders, source.node, held.error());
    if (held.is(Code::not_found)) holders.stripes.remove(wanted.chunk);
  }
  request.running = false;
  ended_ = true;
  changed_.notify_all();
}

Task<Status> StripeReader::Requests::wait() {
  auto can_be_late = [](const Request& request) { return request.running && request.source.rank < SourceRank::late; };
  std::optional<Instant> next;
  for (const Request& request : requests_)
    if (can_be_late(request)) next = std::min(late_at(request), next.value_or(late_at(request)));
  Status status;
  if (!ended_) {
    auto wake = [this] { changed_.notify_all(); };
    const TimerId timer = next ? env_.clock().call_at(*next, wake) : kNoTimer;
    status = co_await changed_.notified();
    env_.clock().cancel(timer);
  }
  ended_ = false;
  for (Request& request : requests_)
    if (can_be_late(request) && late_at(request) <= env_.now()) request.source.rank = SourceRank::late;
  co_return status;
}

Task<Result<ShardPlan>> StripeReader::Requests::gather() {
  while (!errors_.denied) {
    std::optional<ShardPlan> plan;
    if (arrived_ != 0) plan = plan_from(arrived_);
    if (plan && fill(*plan)) co_return std::move(*plan);
    plan = advance();
    if (!plan) break;
    if (fill(*plan)) co_return std::move(*plan);
    CO_RETURN_IF_ERROR(co_await wait());
  }
  co_return Error(Code::unreachable, "fewer than " + std::to_string(layout.code.data) + " shards of chunk " +
                                         wanted.chunk.short_hex() + " are available now");
}

Task<Result<Buffers>> StripeReader::Requests::gather_all(SourceRank worst) {
  for (Source& source : sources_)
    if (source.rank <= worst) start(source, widest(source.shard));
  auto awaited = [worst](const Request& request) { return request.running && request.source.rank <= worst; };
  while (std::ranges::any_of(requests_, awaited)) CO_RETURN_IF_ERROR(co_await wait());
  Buffers shards;
  for (const Request& request : requests_)
    if (request.bytes) shards.push_back(*request.bytes);
  co_return shards;
}

Status StripeReader::Requests::compare(const Buffers& right) const {
  for (const Request& request : requests_)
    if (request.bytes && !equal(request.bytes->view(), right[static_cast<std::size_t>(request.piece.shard)].view()))
      return Error(Code::damaged, "shard " + std::to_string(request.piece.shard) + " of chunk " +
                                      wanted.chunk.short_hex() + " on node " +
                                      reader_.holders_.name(request.source.node) + " does not match the chunk");
  return Status();
}

Task<void> StripeReader::Requests::stop() {
  const Instant now = env_.now();
  for (const Request& request : requests_) {
    const Duration time = std::min<Duration>((now - request.begun) * kAvoidanceFactor, kAvoidanceMax);
    if (request.running && late_at(request) <= now) reader_.holders_.stripes.avoid(request.source.node, now + time);
  }
  return tasks_.stop();
}

Task<Result<Buffers>> StripeReader::read_range(Requests& requests) {
  CO_ASSIGN_OR_RETURN(ShardPlan plan, co_await requests.gather());
  if (!plan.range->decodes()) co_return std::move(plan.bytes);
  auto decode = [&plan] { return plan.range->assemble(plan.bytes); };
  CO_ASSIGN_OR_RETURN(const Buffer decoded, co_await env_.pool().run(decode));
  co_return Buffers(1, decoded);
}

Task<Result<Buffers>> StripeReader::read_whole(Requests& requests, bool verify) {
  const ChunkId chunk = requests.wanted.chunk;
  CO_ASSIGN_OR_RETURN(ShardPlan plan, co_await requests.gather());
  auto join = [&chunk, &plan] { return chunker::join_shards(chunk, plan.bytes); };
  Result<Buffer> stored = co_await env_.pool().run(join);
  if (!stored.ok()) {
    CO_ASSIGN_OR_RETURN(plan.bytes, co_await requests.gather_all(SourceRank::dead));
    stored = co_await env_.pool().run(join);
  }
  if (!stored.ok()) co_return stored.error();
  if (verify) {
    CO_RETURN_IF_ERROR(co_await requests.gather_all(SourceRank::late));
    auto make = [&] { return chunker::make_shards(requests.layout.code, chunk, stored->view()); };
    const Buffers right = co_await env_.pool().run(make);
    CO_RETURN_IF_ERROR(requests.compare(right));
    verified_.put(chunk, true);
  }
  co_return Buffers(1, *stored);
}

Task<Result<StoredBytes>> StripeReader::read(Stripe stripe, StoredRange range, HolderErrors& errors) {
  const chunker::StripeLayout& layout = stripe.layout;
  CO_RETURN_IF_ERROR(chunker::validate(layout));
  if (!range.whole && range.offset + range.length > layout.stored_size) co_return Code::invalid_argument;
  const bool verify = options_.verify_shards && !verified_.contains(range.chunk);
  const StoredRange all{.chunk = range.chunk};
  Requests requests(*this, stripe, verify ? all : range, errors);
  Task<Result<Buffers>> reading = requests.wanted.whole ? read_whole(requests, verify) : read_range(requests);
  Result<Buffers> buffers = co_await std::move(reading);
  co_await requests.stop();
  if (!buffers.ok()) co_return buffers.error();
  if (verify && !range.whole) {
    Buffer& stored = buffers->front();
    if (stored.size() != layout.stored_size) co_return Error(Code::damaged, "a chunk differs from its recorded size");
    stored = Buffer::copy_of(stored.view().subspan(range.offset, range.length));
  }
  StoredBytes bytes{.buffers = std::move(*buffers), .compressed = layout.compressed};
  co_return bytes;
}

}  // namespace vnetfs::node
