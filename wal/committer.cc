#include "wal/committer.h"

#include <algorithm>
#include <set>

#include "base/endian.h"
#include "base/log.h"
#include "base/pending_result.h"

namespace vnetfs::wal {

namespace {

// Writers that one sync has released come back one after the other. If the first were written at once, the others would
// wait for two syncs. So on a slow disk with several writers, a group waits for a fraction of the time of a sync.
Duration commit_delay(Duration last_write, std::size_t writers) {
  constexpr Duration kSlowWrite = milliseconds(4), kDelayMax = milliseconds(2);
  return writers > 1 && last_write >= kSlowWrite ? std::min(last_write / 8, kDelayMax) : Duration(0);
}

}  // namespace

void Completion::unlink() {
  if (list_ == nullptr) return;
  before_->after_ = after_;
  after_->before_ = before_;
  --list_->size_;
  list_ = nullptr;
}

void CompletionList::push_back(Completion& completion) {
  completion.unlink();
  completion.before_ = sentinel_.before_;
  completion.after_ = &sentinel_;
  sentinel_.before_->after_ = &completion;
  sentinel_.before_ = &completion;
  completion.list_ = this;
  ++size_;
}

void CompletionList::take_all(CompletionList& from) {
  while (!from.empty()) push_back(from.front());
}

void CompletionList::finish(const Status& status) {
  CompletionList told;
  told.take_all(*this);
  while (!told.empty()) {
    Completion& first = told.front();
    first.unlink();
    first.finished(status);
  }
}

Committer::Committer(Env& env, Segments& segments, Owners& owners, const Options& options)
    : env_(env),
      segments_(segments),
      owners_(owners),
      options_(options),
      buffers_{PendingGroup(options), PendingGroup(options)},
      idle_(env.loop()),
      groups_total_(env.metrics().counter("vortex_wal_group_commits_total",
                                          "Group commits: writes that made one or more batches durable")),
      batches_total_(env.metrics().counter("vortex_wal_batches_total", "Batches made durable")),
      records_total_(env.metrics().counter("vortex_wal_records_total", "Records made durable")),
      bytes_total_(env.metrics().counter("vortex_wal_written_bytes_total", "Bytes written to the log")),
      live_segments_(env.metrics().gauge("vortex_wal_segments_in_use", "Log segments that are still needed")),
      write_seconds_(
          env.metrics().histogram("vortex_wal_group_commit_seconds", "Time to write and sync a group commit")) {}

void Committer::begin(const LogEnd& end) {
  end_ = end;
  restart(*filling_, end.position);
}

void Committer::restart(PendingGroup& filling, Lsn position) {
  filling.group.start(end_.log_id, position, position.offset() == 0);
  filling.effects.clear();
  filling.number = ++attempts_;
}

std::size_t Committer::table_bytes(std::size_t new_owners) const {
  return record_bytes(table_payload_bytes(std::min(owners_.size() + new_owners, options_.owners_max())));
}

std::uint64_t Committer::limit_of(SegmentId segment, Use use) {
  const std::uint64_t bytes = segments_.slot(segment).bytes;
  const std::uint64_t reserve = std::max(bytes / kReserveShare, std::uint64_t(kReserveBlocksMin * kBlock));
  if (segments_.has_spare() && !(use == Use::data && segments_.full())) return bytes;
  if (use == Use::data) return bytes - reserve;
  if (use == Use::from_reserve) return bytes - reserve / 2;
  return use == Use::truncation ? bytes - kBlock : bytes;
}

Status Committer::ensure_space(std::size_t bytes, std::size_t new_owners, Use use) {
  Group& group = filling_->group;
  while (true) {
    std::size_t used = group.used() + bytes + (group.opens_segment() ? table_bytes(new_owners) : 0);
    if (used > group.capacity()) return Code::busy;
    std::size_t padded = (used + kBlock - 1) / kBlock * kBlock;
    // After recovery the next segment may have no file yet.
    if (group.position().segment() > segments_.current() && !segments_.has_spare()) {
      blocked_on_spare_ = true;
      segments_.request_spare();
      return Error(Code::busy, "the next segment is not ready yet");
    }
    if (group.position().offset() + padded <= limit_of(group.position().segment(), use)) {
      blocked_on_spare_ = false;
      return Status();
    }
    if (!group.empty()) return Code::busy;
    if (end_.unfinished_group && group.position() == end_.position) {
      request_empty_group();
      return Error(Code::busy, "an unfinished group must be overwritten first");
    }
    RETURN_IF_ERROR(next_segment(use));
  }
}

Status Committer::next_segment(Use use) {
  Group& group = filling_->group;
  if (use == Use::data && segments_.full())
    return Error(Code::busy, "the log has reached its maximum size; waiting for owners to truncate");
  if (segments_.current() >= kSegmentNumberMax) return Error(Code::failed, "the log has run out of segment numbers");
  // A group is at most a quarter of a segment, so the group after the first one always fits.
  if (!segments_.has_spare() || group.position().segment() > segments_.current()) {
    blocked_on_spare_ = true;
    if (segments_.has_retired()) request_empty_group();
    segments_.request_spare();
    return Error(Code::busy, "the next segment is not ready yet");
  }
  group.start(end_.log_id, Lsn(segments_.current() + 1, 0), true);
  return Status();
}

Status Committer::check_batch(std::span<const Record> batch) const {
  if (batch.empty()) return Error(Code::invalid_argument, "the batch is empty");
  std::size_t bytes = 0;
  for (const Record& record : batch) {
    std::size_t payload = record.prefix.size() + record.payload.size();
    if (payload > kWalRecordMax)
      return Error(Code::too_large,
                   "a record of " + std::to_string(payload) + " bytes; the limit is " + std::to_string(kWalRecordMax));
    bytes += record_bytes(seal_bytes(options_.cipher) + payload);
  }
  if (bytes > options_.batch_bytes_max())
    return Error(Code::too_large, "a batch of " + std::to_string(bytes) + " bytes; the limit is " +
                                      std::to_string(options_.batch_bytes_max()));
  return Status();
}

Committer::Effect& Committer::effect_of(Owner& owner, RecordType type) {
  confirmed_ = false;
  if (type == RecordType::data && owner.effect_group == filling_->number) return filling_->effects[owner.effect_at];
  Effect effect{.type = type, .owner = &owner, .sequence_before = owner.sequence};
  owner.effect_group = type == RecordType::data ? filling_->number : 0;
  owner.effect_at = filling_->effects.size();
  ++owner.effects;
  return filling_->effects.emplace_back(effect);
}

Lsn Committer::add(const Record& record, bool last) {
  Owner& owner = owners_.find_or_add(record.owner, end_.position);
  Effect& effect = effect_of(owner, RecordType::data);
  RecordHeader header{.kind = record.kind,
                      .flags = last ? kFlagLastOfBatch : std::uint8_t(0),
                      .owner = record.owner,
                      .sequence = ++owner.sequence};
  return effect.at = filling_->group.add(header, record.prefix, record.payload);
}

Status Committer::stage_batch(const Request& request, BatchPosition& appended) {
  const std::span<const Record> batch = request.batch;
  std::size_t bytes = 0;
  for (const Record& record : batch)
    bytes += record_bytes(seal_bytes(options_.cipher) + record.prefix.size() + record.payload.size());
  RETURN_IF_ERROR(ensure_space(bytes, batch.size(), request.from_reserve ? Use::from_reserve : Use::data));
  if (owners_.size() + batch.size() > options_.owners_max() && too_many_owners(batch))
    return Error(Code::too_large, "the log has reached its maximum number of owners");
  for (std::size_t i = 0; i < batch.size(); ++i) {
    appended.last = add(batch[i], i + 1 == batch.size());
    if (i == 0) appended.first = appended.last;
  }
  batches_total_.add();
  return Status();
}

bool Committer::too_many_owners(std::span<const Record> batch) const {
  std::set<OwnerId> fresh;
  for (const Record& record : batch)
    if (owners_.find(record.owner) == nullptr) fresh.insert(record.owner);
  return owners_.size() + fresh.size() > options_.owners_max();
}

Status Committer::stage_control(const Request& request, BatchPosition& appended) {
  Owner* owner = owners_.find(request.owner);
  if (owner == nullptr) return Error(Code::not_found, "no such owner in the log");
  std::uint8_t payload[8];
  store_le(payload, request.before.value);
  bool drop = request.type == RecordType::drop;
  ByteView body = drop ? ByteView() : ByteView(payload);
  RETURN_IF_ERROR(ensure_space(record_bytes(body.size()), 0, Use::truncation));
  Effect& effect = effect_of(*owner, request.type);
  RecordHeader header{
      .type = request.type, .flags = kFlagLastOfBatch, .owner = request.owner, .sequence = ++owner->sequence};
  Lsn lsn = filling_->group.add(header, ByteView(), body);
  effect.at = drop ? lsn : request.before;
  if (drop) owner->sequence = 0;
  appended.first = appended.last = lsn;
  return Status();
}

Status Committer::stage(const Request& request, Completion& completion) {
  BatchPosition& appended = completion.appended_;
  RETURN_IF_ERROR(request.type == RecordType::data ? stage_batch(request, appended) : stage_control(request, appended));
  filling_->waiting.push_back(completion);
  idle_.wake();
  return Status();
}

CompletionList& Committer::queue_of(const Request& request) {
  if (request.type != RecordType::data) return control_queue_;
  return request.from_reserve ? reserve_queue_ : queue_;
}

Status Committer::submit(const Request& request, Completion& completion) {
  if (closing_) return Error(Code::closed, "the log is closed");
  RETURN_IF_ERROR(state_);
  if (request.type == RecordType::data) RETURN_IF_ERROR(check_batch(request.batch));
  CompletionList& queue = queue_of(request);
  if (queue.empty()) {
    Status staged = stage(request, completion);
    if (!staged.is(Code::busy)) return staged;
  }
  if (queue.size() >= kAppendQueueMax) return Error(Code::busy, "too many batches are waiting for space in the log");
  completion.request_ = request;
  queue.push_back(completion);
  return Status();
}

bool Committer::withdraw(Completion& completion) {
  if (completion.list_ != &queue_) return false;
  completion.unlink();
  return true;
}

void Committer::admit() {
  for (CompletionList* queue : {&control_queue_, &reserve_queue_, &queue_})
    while (!queue->empty()) {
      Completion& first = queue->front();
      Status staged = stage(first.request_, first);
      if (staged.is(Code::busy)) break;
      if (staged.ok()) continue;
      first.unlink();
      first.finished(staged);
    }
}

void Committer::fail_waiting(const Error& error) {
  CompletionList refused;
  for (CompletionList* list : {&control_queue_, &reserve_queue_, &queue_}) refused.take_all(*list);
  refused.finish(error);
}

void Committer::spares_changed() {
  const auto& failure = segments_.spare_failure();
  bool cannot_continue = failure && blocked_on_spare_ && !segments_.has_spare();
  if (cannot_continue) {
    blocked_on_spare_ = false;
    fail_waiting(*failure);
  }
  admit();
}

// Lets a coroutine wait for one completion.
struct Committer::Waiter final : Completion {
  explicit Waiter(Loop& loop) : result(loop) {}
  void finished(const Status& status) override { result.set(status); }
  PendingResult<> result;
};

Task<Result<BatchPosition>> Committer::append(Request request) {
  Waiter waiter(env_.loop());
  CO_RETURN_IF_ERROR(submit(request, waiter));
  CO_RETURN_IF_ERROR(co_await waiter.result.wait());
  co_return waiter.appended();
}

// --- writing: one group is written while the next one fills ---

Task<void> Committer::run() {
  Duration delay(0);  // for the next group, from its first batch on
  Instant write_at{};
  while (state_.ok()) {
    auto cancellation = co_await asio::this_coro::cancellation_state;
    if (cancellation.cancelled() != asio::cancellation_type::none) co_return;
    if (closing_ && filling_->group.empty() && last_had_records_) request_empty_group();
    if (delay > Duration(0) && !filling_->group.empty()) write_at = env_.now() + std::exchange(delay, Duration(0));
    if (env_.now() < write_at && !congested() && !closing_) {
      const TimerId timer = env_.clock().call_at(write_at, [this] { idle_.wake(); });
      const bool woken = co_await idle_.wait();
      env_.clock().cancel(timer);
      if (!woken) co_return;
    } else if (!filling_->group.empty() || empty_group_requested_) {
      const Instant begun = env_.now();
      const std::size_t batches = filling_->waiting.size();
      auto written = co_await write_group();
      if (!written.ok()) failed_write(written.error());
      delay = commit_delay(env_.now() - begun, batches + filling_->waiting.size());
    } else {
      if (closing_) co_return;
      bool woken = co_await idle_.wait();
      if (!woken) co_return;
    }
  }
}

Task<Status> Committer::write_group() {
  // An empty group, too, may need a new segment.
  if (filling_->group.empty() && !ensure_space(0, 0, Use::empty_group).ok()) {
    empty_group_requested_ = false;
    last_had_records_ = false;
    co_return Status();
  }
  std::swap(filling_, writing_);
  Group& group = writing_->group;
  if (group.opens_segment()) group.add_owner_table(owners_.table());
  GroupHeader header{
      .sequence = end_.sequence + 1, .previous = end_.checksum, .synced = end_.sequence, .oldest = segments_.oldest()};
  empty_group_requested_ = false;
  ByteView bytes = group.finish(header);
  restart(*filling_, Lsn(header.segment, header.offset + bytes.size()));
  admit();

  File& file = *segments_.slot(header.segment).file;

  Instant started = env_.now();
  CO_RETURN_IF_ERROR(co_await file.write_durable(header.offset, std::span(&bytes, 1)));
  write_seconds_.record(env_.now() - started);
  if (header.opens_segment()) CO_RETURN_IF_ERROR(co_await segments_.update_marker(header.segment));
  publish(*writing_, header);
  co_return Status();
}

void Committer::publish(PendingGroup& written, const GroupHeader& header) {
  groups_total_.add();
  records_total_.add(header.records);
  bytes_total_.add(header.bytes());
  if (header.opens_segment()) segments_.open_next();
  end_ = LogEnd{end_.log_id, header.end(), header.sequence, header.checksum};
  last_had_records_ = header.records > 0 && !confirmed_;
  apply(written);
  if (segments_.retire(filling_->number)) request_empty_group();
  live_segments_.set(segments_.live());
  segments_.group_durable(written.number, header.end());
  written.waiting.finish(Status());
  admit();
}

void Committer::apply(PendingGroup& written) {
  for (const Effect& effect : written.effects) {
    if (effect.type == RecordType::data) {
      owners_.wrote(*effect.owner, effect.at);
    } else {
      owners_.truncate(*effect.owner, effect.at);
    }
  }
  for (const Effect& effect : written.effects)
    if (--effect.owner->effects == 0) owners_.forget_if_unused(*effect.owner);
}

void Committer::undo(PendingGroup& group) {
  for (auto effect = group.effects.rbegin(); effect != group.effects.rend(); ++effect) {
    Owner& owner = *effect->owner;
    owner.sequence = effect->sequence_before;
    if (--owner.effects == 0) owners_.forget_if_unused(owner);
  }
  group.effects.clear();
}

void Committer::failed_write(const Error& error) {
  if (!error.is(Code::no_space)) {
    // During shutdown the error is only passed on. Otherwise unsynced data may be lost, so the process ends.
    const bool disk_failed = !error.is(Code::cancelled);
    fail(Error(error).with_context("the log has failed"));
    if (!disk_failed) return;
    env_.log().error("wal", "cannot write the log", Field("error", error));
    env_.fail_stop("wal: cannot write the log: " + error.to_string());
    return;
  }
  env_.log().warn("wal", "no space left to write the log", Field("error", error));
  // Batches behind the failed group must not overtake it, so they fail, too.
  undo(*filling_);
  undo(*writing_);
  CompletionList failed;
  failed.take_all(writing_->waiting);
  failed.take_all(filling_->waiting);
  const bool group_was_empty = failed.empty();
  failed.take_all(queue_);
  end_.position = writing_->group.position();
  end_.unfinished_group = true;
  restart(*filling_, end_.position);
  // If not even an empty group can be written, waiting callers would wait forever.
  if (group_was_empty) fail_waiting(error);
  // The final empty group of close() could not be written.
  if (group_was_empty && closing_) fail(Error(error).with_context("wal: writing the final group"));
  failed.finish(Error(error).with_context("wal: writing a group"));
  admit();
}

void Committer::request_empty_group() {
  empty_group_requested_ = true;
  idle_.wake();
}

void Committer::confirm() {
  Group& group = filling_->group;
  if (confirmed_ || !state_.ok() || !group.empty() || congested()) return;
  if (!segments_.has_spare() && segments_.spare_failure()) return;
  if (!ensure_space(table_bytes(0), 0, Use::data).ok()) return;
  if (!group.opens_segment()) group.add_owner_table(owners_.table());
  confirmed_ = true;
  request_empty_group();
}

void Committer::close() {
  closing_ = true;
  fail_waiting(Error(Code::closed, "the log is closed"));
  idle_.wake();
}

void Committer::fail(const Error& error) {
  if (state_.ok()) state_ = error;
  CompletionList failed;
  for (CompletionList* list : {&writing_->waiting, &filling_->waiting, &control_queue_, &reserve_queue_, &queue_})
    failed.take_all(*list);
  failed.finish(error);
  idle_.wake();
}

}  // namespace vnetfs::wal
