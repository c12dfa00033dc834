#include "wal/value_store/quarantine.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/decrease.h"
#include "base/log.h"
#include "wal/value_store/core.h"
#include "wal/value_store/gaps.h"

namespace vnetfs::wal::values {

namespace {
constexpr std::string_view kReadError = "read error";
// Between these bounds, the pause between two rounds of retries is as long as the newest fault has lasted.
constexpr Duration kRetryPauseMin = seconds(1), kRetryPauseMax = std::chrono::minutes(10);
// A hard disk needs seconds to give up on a bad sector. So the pause is also this many times as long as the last round.
constexpr int kRetryPauseFactor = 10;
// Wrong bytes can pass, too. After this time, reclaiming may move gaps that are readable to files of their own.
constexpr Duration kWrongBytesRetriedFor = std::chrono::hours(24);

// Reads another file of the store, bypassing the page cache if possible, to tell a bad sector from a failing disk.
Task<bool> disk_answers(StoreCore& core) {
  OpenOptions options;
  options.read_only = true;
  options.direct = true;
  auto file = co_await core.env.disk().open(core.path("STORE"), options);
  if (!file.ok()) co_return false;
  Buffer block = Buffer::allocate(Buffer::kAlignment);
  auto got = co_await (*file)->read_at(0, block.writable());
  co_return got.ok();
}
}  // namespace

bool unreadable(const Damage& damage) { return damage.what.starts_with(kReadError); }

Quarantine::Quarantine(StoreCore& core)
    : core_(core), opened_(core.env.now()), last_added_(opened_), added_(core.env.loop()) {}

const QuarantinedCopy* Quarantine::find(const Id& id) const {
  const auto found = copies_.find(id);
  return found == copies_.end() ? nullptr : &found->second;
}

std::uint64_t Quarantine::damaged() const {
  auto is_damaged = [](const auto& entry) { return !entry.second.may_be_torn(); };
  return static_cast<std::uint64_t>(std::ranges::count_if(copies_, is_damaged));
}

Task<void> Quarantine::add(Id id, std::string reason) {
  const Location location = core_.catalog.find(id);
  QuarantinedCopy copy{.segment = core_.catalog.at(location.ordinal()), .location = location};
  const auto header = co_await read_header(core_, copy.segment, id, location);
  if (header.ok()) {
    copy.header = *header;
    copy.header.number = std::max(header->number, core_.catalog.touch_number(id));
  } else {
    copy.header = RecordHeader{.number = core_.next_number().packed(), .id = id, .length = location.length_hint()};
  }
  CHECK(core_.catalog.find(id).same_record(location));
  CHECK(copies_.emplace(id, copy).second);
  ++copy.segment->quarantined;
  last_added_ = core_.env.now();
  added_.notify_all();
  core_.report(Damage{id, copy.segment->number, location.offset(), core_.catalog.record_bytes(location),
                      std::move(reason), copy.may_be_torn()});
}

Task<void> Quarantine::add_wrong_content(Id id) {
  if (!find(id)) co_await add(id, "content does not match its id");
  copies_.at(id).wrong_content = true;
}

void Quarantine::forget(const Id& id) {
  const auto found = copies_.find(id);
  if (found == copies_.end()) return;
  decrease(found->second.segment->quarantined);
  copies_.erase(found);
  core_.maintenance.notify_all();
}

void Quarantine::release(const Id& id) {
  if (!find(id)) return;
  forget(id);
  core_.report_readable(id);
}

Task<bool> Quarantine::verify(Id id) {
  const QuarantinedCopy* known = find(id);
  if (known && known->wrong_content) co_return true;
  const Location location = core_.catalog.find(id);
  CHECK(location);
  const auto segment = core_.catalog.at(location.ordinal());
  auto read = co_await read_value(core_, segment, id, location, 0, kValueBytesMax);
  if (read.is(Code::io_error) && !known) {
    // A disk that fails as a whole says nothing about this copy.
    const bool answers = co_await disk_answers(core_);
    if (!answers) co_return false;
    read = co_await read_value(core_, segment, id, location, 0, kValueBytesMax);
  }
  if (read.ok()) {
    release(id);
  } else if (maybe_damaged(read) && !known) {
    std::string reason(read.error().message());
    if (read.is(Code::io_error)) reason = std::string(kReadError) + ": " + reason;
    co_await add(id, std::move(reason));
  }
  co_return copies_.contains(id);
}

Task<void> Quarantine::recheck(Id id, Location location) {
  const auto lock = co_await core_.locks.acquire(id);
  if (lock.ok() && core_.catalog.find(id).same_record(location)) co_await verify(id);
}

Task<void> Quarantine::recheck_region(std::shared_ptr<Segment> segment, Gap region) {
  std::vector<std::pair<Id, Location>> inside;
  core_.catalog.index().for_each([&](const ValueIndex::Entry& entry) {
    const Location location = Location::from_bits(entry.location);
    if (location.ordinal() == segment->ordinal && region.contains(location.offset()))
      inside.emplace_back(entry.id, location);
  });
  for (auto& [id, location] : inside) co_await recheck(id, location);
  // Gaps were reported when the store was opened.
  if (!inside.empty() || segment->has_gap_at(region.offset)) co_return;
  core_.report(Damage{std::nullopt, segment->number, region.offset, region.length,
                      std::string(kReadError) + ": no readable records"});
}

bool Quarantine::has_work() const {
  return !copies_.empty() || std::ranges::any_of(core_.catalog.segments(), &Segment::retries_gaps);
}

Task<Status> Quarantine::retry() {
  for (const auto& segment : core_.catalog.segments()) {
    if (!segment->retries_gaps) continue;
    const Status read = co_await read_gaps(core_, segment);
    if (read.is(Code::cancelled)) co_return read;
    if (read.ok() && core_.env.now() - opened_ >= kWrongBytesRetriedFor) segment->retries_gaps = false;
    if (!segment->retries_gaps) core_.maintenance.notify_all();
  }
  for (auto next = copies_.begin(); next != copies_.end();) {
    const Id id = next->first;
    co_await recheck(id, next->second.location);
    CO_RETURN_IF_ERROR(co_await sleep_for(core_.env, Duration(0)));
    next = copies_.upper_bound(id);
  }
  co_return Status();
}

Task<void> Quarantine::keep_retrying() {
  Env& env = core_.env;
  Instant ended = env.now();
  Duration took(0);
  for (Status status; !status.is(Code::cancelled);) {
    const Duration pause = std::clamp<Duration>(ended - last_added_, kRetryPauseMin, kRetryPauseMax);
    const Instant now = env.now(), due = ended + std::max(pause, kRetryPauseFactor * took);
    if (!has_work()) {
      status = co_await added_.notified();
      ended = env.now();
    } else if (now < due) {
      status = co_await with_deadline<void>(env, due, added_.notified());
    } else {
      status = co_await retry();
      ended = env.now();
      took = ended - now;
    }
  }
}

}  // namespace vnetfs::wal::values
