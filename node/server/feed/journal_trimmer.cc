#include "node/server/feed/journal_trimmer.h"

#include <algorithm>
#include <numeric>

#include "dht/partition/journal.h"
#include "node/server/feed/journal_switch.h"

namespace vnetfs::node {

namespace {
constexpr Duration kTrimEvery = seconds(30), kTrimTimeout = seconds(10);
// Journals that no client reads are switched off after days, even if they are empty.
constexpr Duration kReadersCheckedEvery = std::chrono::hours(1);

std::uint64_t journal_offset_in(ByteView name) {
  return name.size() > sizeof(std::uint64_t) ? load_be64(name.data() + 1) : 0;
}

// One that cannot be read stops every reader, so it counts as old.
FileTime journal_time_in(ByteView value) {
  const auto record = decode_record<JournalRecord>(value);
  return record.ok() ? record->time : 0;
}
}  // namespace

std::uint64_t journal_bytes_max(std::vector<std::uint64_t> sizes, std::uint64_t budget) {
  std::ranges::sort(sizes, std::greater());
  for (; !sizes.empty(); sizes.pop_back()) {
    if (sizes.back() > budget / sizes.size()) return budget / sizes.size();
    budget -= sizes.back();
  }
  return UINT64_MAX;
}

JournalTrimmer::JournalTrimmer(std::unique_ptr<LedRecords> led, Tree& tree, std::uint64_t capacity)
    : env_(tree.env()),
      led_(std::move(led)),
      tree_(tree),
      budget_(capacity / 1000 * kJournalPermille),
      bytes_(env_.metrics().gauge("vortex_feed_journal_bytes",
                                  "Size of the change journals in the partitions that this node leads")) {}

void JournalTrimmer::start(JobScheduler& jobs) {
  jobs.start({.name = "journal-trim",
              .run_once = [this] { return run_once(); },
              .first_after = kTrimEvery,
              .delay = kTrimEvery,
              .woken_by = {RecordKind::journal}});
}

Task<JobRun> JournalTrimmer::run_once() {
  CO_RETURN_IF_ERROR(co_await round());
  // Wake-ups have the same times, so they cause no additional rounds.
  if (bytes_.value() > 0) co_return rounded_up(env_.now() + Duration(1), kTrimEvery);
  co_return led_->state(0) ? env_.now() + kReadersCheckedEvery : kWhenWoken;
}

Task<Status> JournalTrimmer::survey(dht::PartitionNumber partition, std::vector<Journal>& journals) {
  const dht::Partition* state = led_->state(partition);
  if (!state || partition >= tree_.partition_keys().bins().size()) co_return Status();
  const Id bin = tree_.partition_keys().bins()[partition];
  CO_ASSIGN_OR_RETURN(const auto end, co_await dht::read_record(state->records().view(), dht::journal_end_key(bin)));
  if (!end) co_return Status();
  const dht::JournalPosition last = dht::journal_end_in(end->value());
  const dht::ScanLimits one{.records = 1};
  CO_ASSIGN_OR_RETURN(const dht::Page page, co_await tree_.records().scan(bin, begin_of(RecordKind::journal),
                                                                          last.name(), one, kTrimTimeout));
  for (const dht::Record& first : page.records)
    journals.push_back({bin, journal_offset_in(first.key.name), last.offset, journal_time_in(first.value)});
  co_return Status();
}

Task<Status> JournalTrimmer::trim(Journal journal, std::uint64_t bytes_max, FileTime kept_from) {
  auto stays = [&](std::uint64_t offset, FileTime time) {
    return journal.end - offset <= bytes_max && time >= kept_from;
  };
  if (stays(journal.begin, journal.oldest)) co_return Status();
  const ByteVector end = dht::JournalPosition{journal.end}.name();
  const dht::ScanLimits limits;
  for (ByteVector from = dht::JournalPosition{journal.begin}.name(); !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await tree_.records().scan(journal.bin, from, end, limits, kTrimTimeout));
    dht::Batch batch;
    for (dht::Record& record : page.records) {
      if (stays(journal_offset_in(record.key.name), journal_time_in(record.value))) break;
      batch.writes.push_back({.key = std::move(record.key)});
    }
    from = batch.writes.size() == page.records.size() ? std::move(page.next) : ByteVector();
    if (!batch.writes.empty()) CO_RETURN_IF_ERROR(co_await tree_.records().commit(std::move(batch), kTrimTimeout));
  }
  co_return Status();
}

// A partition that fails does not hold up the others.
Task<Status> JournalTrimmer::round() {
  Status status;
  std::vector<Journal> journals;
  for (const dht::PartitionNumber partition : led_->led()) {
    const Status surveyed = co_await survey(partition, journals);
    if (surveyed.is(Code::cancelled)) co_return surveyed;
    if (status.ok()) status = surveyed;
  }
  std::vector<std::uint64_t> sizes;
  for (const Journal& journal : journals) sizes.push_back(journal.end - journal.begin);
  bytes_.set(std::accumulate(sizes.begin(), sizes.end(), std::uint64_t(0)));
  const std::uint64_t bytes_max = journal_bytes_max(std::move(sizes), budget_);
  const FileTime kept_from = (env_.clock().wall_at_least() - kJournalKept).time_since_epoch().count();
  for (const Journal& journal : journals) {
    const Status trimmed = co_await trim(journal, bytes_max, kept_from);
    if (trimmed.is(Code::cancelled)) co_return trimmed;
    if (status.ok()) status = trimmed;
  }
  if (led_->state(0)) CO_RETURN_IF_ERROR(co_await stop_unread_journals(tree_, kept_from, kTrimTimeout));
  co_return status;
}

}  // namespace vnetfs::node
