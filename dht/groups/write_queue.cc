#include "dht/groups/write_queue.h"

#include <utility>
#include <vector>

#include "dht/groups/group.h"

namespace vnetfs::dht::groups {

// A batch for the log, and the messages to send when it is durable.
class WriteQueue::Write final : public wal::Completion {
 public:
  enum class State { waiting, submitted, durable };

  explicit Write(WriteQueue& queue) : batch(queue.group_.id()), queue_(queue) {}
  ~Write() override {
    if (done) done(Error(Code::cancelled));
  }
  Status submit(wal::Log& log, bool overtakes) {
    records_ = batch.records();
    state = State::submitted;
    Status submitted = overtakes ? log.submit_from_reserve(records_, *this) : log.submit(records_, *this);
    CHECK_MSG(!submitted.is(Code::too_large), submitted.error().to_string());
    if (!submitted.ok()) state = State::waiting;
    return submitted;
  }
  // Adds messages to send when the batch is durable. Of repeated ones only the latest is sent.
  void say(std::vector<raft::Message> messages) {
    for (raft::Message& message : messages) {
      auto same = std::find_if(send.begin(), send.end(), [&message](const raft::Message& said) {
        return said.kind == message.kind && said.to == message.to && said.term == message.term &&
               said.boot_epoch == message.boot_epoch;
      });
      if (same == send.end()) {
        send.push_back(std::move(message));
      } else {
        same->index = std::max(same->index, message.index);
      }
    }
  }
  void finished(const Status& status) override {
    GroupContext& context = queue_.context_;
    state = status.ok() ? State::durable : State::waiting;
    if (status.ok()) context.starts.wrote(appended().last);
    // If the disk is full, the batch is written later. After any other error the process stops.
    if (!status.ok())
      (frees_space ? queue_.no_reserve_until_ : queue_.no_space_until_) = context.env.now() + kNoSpaceRetry;
    if (!frees_space) queue_.disk_.wrote(status.ok());
    context.schedule(queue_.group_);
  }

  Batch batch;
  State state = State::waiting;
  std::uint64_t ticket = 0;  // of the Ready that ends with this batch
  std::vector<raft::Message> send;
  Index cut = 0, first = 0, last = 0;
  bool frees_space = false;  // the log can be truncated when it is durable
  Done done;

 private:
  WriteQueue& queue_;
  std::vector<wal::Record> records_;
};

WriteQueue::WriteQueue(GroupContext& context, Group& group, FullDisk& disk, EntryPositions positions, std::size_t bytes)
    : context_(context), group_(group), disk_(disk), positions_(std::move(positions)), unsaved_bytes_(bytes) {
  context_.checkpoint_needs += bytes;
}

WriteQueue::~WriteQueue() = default;

void WriteQueue::clear() { writes_.clear(); }

void WriteQueue::add(raft::Ready ready) {
  const std::size_t limit = std::min(kWriteBytes, context_.options.wal.batch_bytes_max() / 2);
  auto write = std::make_unique<Write>(*this);
  if (ready.hard_state) write->batch.add(*ready.hard_state);
  if (ready.truncate_from != 0) {
    write->batch.add_cut(ready.truncate_from);
    write->cut = ready.truncate_from;
  }
  for (Index index = ready.first; index != 0 && index <= ready.last; ++index) {
    const raft::Entry& entry = group_.raft().log().at(index);
    if (!write->batch.empty() && write->batch.bytes() + Batch::cost(entry) > limit) {
      enqueue(std::move(write));
      write = std::make_unique<Write>(*this);
    }
    write->batch.add(entry);
    if (write->first == 0) write->first = index;
    write->last = index;
  }
  write->ticket = ready.ticket;
  write->send = std::move(ready.send_when_durable);
  enqueue(std::move(write));
}

void WriteQueue::add_base(const Base& base, Done done) {
  auto write = std::make_unique<Write>(*this);
  write->batch.add(base);
  // A record that makes all earlier ones void must not overtake them. Otherwise it needs the reserve, too: its
  // group cannot write a checkpoint until it is durable.
  write->frees_space = !base.discard || empty();
  write->done = std::move(done);
  enqueue(std::move(write));
}

void WriteQueue::enqueue(std::unique_ptr<Write> write) {
  unsaved_bytes_ += write->batch.bytes();
  context_.checkpoint_needs += write->batch.bytes();
  // A follower without disk space receives the same appends repeatedly.
  if (write->batch.empty() && !writes_.empty()) return writes_.back()->say(std::move(write->send));
  if (write->batch.empty()) write->state = Write::State::durable;
  writes_.push_back(std::move(write));
}

void WriteQueue::finish() {
  while (!writes_.empty() && writes_.front()->state == Write::State::durable) {
    std::unique_ptr<Write> write = std::move(writes_.front());
    writes_.pop_front();
    if (write->cut != 0) positions_.cut(write->cut);
    if (write->first != 0) positions_.wrote(write->first, write->last, write->appended().first);
    if (write->ticket != 0) group_.raft().durable(write->ticket);
    for (raft::Message& message : write->send) context_.post(std::move(message));
    if (write->done) std::exchange(write->done, Done())(write->appended().first);
  }
  // Base records that have overtaken earlier writes.
  for (const auto& write : writes_)
    if (write->done && write->state == Write::State::durable)
      std::exchange(write->done, Done())(write->appended().first);
}

// A base record must not overtake a truncation, or the truncated entries would return.
bool WriteQueue::base_waits_for_cut() const {
  bool cut_ahead = false;
  for (const auto& write : writes_) {
    if (write->state == Write::State::durable) continue;
    if (cut_ahead && write->frees_space) return true;
    cut_ahead = cut_ahead || write->cut != 0;
  }
  return false;
}

// The writes up to that truncation use the reserve too, or they might wait for space that only the base record frees.
// They go one at a time, since the log keeps no order between its queues.
void WriteQueue::submit_first(Instant now) {
  if (now < no_space_until_) return;
  wal::Log& log = *context_.log;
  for (const auto& write : writes_)
    if (log.withdraw(*write)) write->state = Write::State::waiting;
  Write& first =
      **std::ranges::find_if(writes_, [](const auto& write) { return write->state != Write::State::durable; });
  // On a full disk the reserve cannot grow, and the base records of other groups need it.
  const bool from_reserve = !log.out_of_segments() || first.batch.bytes() <= wal::kBlock;
  if (first.state != Write::State::waiting || first.submit(log, from_reserve).ok()) return;
  no_space_until_ = now + kNoSpaceRetry;
  disk_.wrote(false);
}

void WriteQueue::submit(Instant now) {
  if (base_waits_for_cut()) return submit_first(now);
  bool stuck = now < no_space_until_;
  for (const auto& write : writes_) {
    if (write->state != Write::State::waiting) continue;
    const bool overtakes = write->frees_space && now >= no_reserve_until_;
    // Without the reserve, a base record would wait in a full log for the space that only it can free.
    stuck = stuck || (write->frees_space && !overtakes);
    if (stuck && !overtakes) continue;
    if (write->submit(*context_.log, overtakes).ok()) continue;
    if (overtakes) no_reserve_until_ = now + kNoSpaceRetry;
    if (!stuck) no_space_until_ = now + kNoSpaceRetry;
    if (!write->frees_space) disk_.wrote(false);
    stuck = true;
  }
}

std::optional<Instant> WriteQueue::retry_at() const {
  auto waiting = [](const auto& write) { return write->state == Write::State::waiting; };
  if (std::ranges::none_of(writes_, waiting)) return std::nullopt;
  return no_space_until_;
}

}  // namespace vnetfs::dht::groups
