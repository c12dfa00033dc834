#include "node/server/feed/journal_reader.h"

#include <algorithm>

#include "base/bounded_tasks.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kJournalsReadAtOnce = 32;
// Pages double, since the caller may stop before it needs the records of most partitions.
constexpr std::uint32_t kJournalPageMin = 2 * kKiB, kJournalPageMax = 128 * kKiB;

Error cursor_ahead() {
  return Error(Code::precondition_failed,
               "this cursor has passed changes that the directory does not contain: the cluster has returned to an "
               "earlier state, or the snapshot is older");
}
}  // namespace

Error cursor_expired() {
  return Error(Code::expired,
               "the changes since this cursor are not known: it is too old, or that of another directory");
}

// Unlike get(), a scan of derived records considers transactions that are committed but not resolved yet.
Task<Status> read_journal_end(dht::Records& records, Id bin, dht::JournalPosition& end, Duration timeout) {
  constexpr RecordKind kKind = RecordKind::journal_end;
  const dht::ScanLimits limits;
  CO_ASSIGN_OR_RETURN(const dht::Page page,
                      co_await records.scan(bin, begin_of(kKind), end_of(kKind), limits, timeout));
  end = page.records.empty() ? dht::JournalPosition() : dht::journal_end_in(page.records.front().value);
  co_return Status();
}

// Journals are trimmed from the front. So if an earlier record remains, the position belongs to another history.
Task<Status> JournalReader::explain_missing(const Source& source) {
  const ByteVector end = dht::JournalPosition{positions_[source.partition].offset + 1}.name();
  const dht::ScanLimits one{.records = 1};
  CO_ASSIGN_OR_RETURN(const dht::Page page, co_await records_.scan(bins_[source.partition],
                                                                   begin_of(RecordKind::journal), end, one, timeout_));
  const bool diverged = !page.records.empty() && page.records.front().key.name != positions_[source.partition].name();
  co_return diverged ? cursor_ahead() : cursor_expired();
}

Task<Status> JournalReader::fetch(Source& source) {
  CHECK_MSG(source.fetched.empty(), "records that were fetched already would be returned twice");
  dht::JournalPosition at = positions_[source.partition];
  if (at.offset >= source.end.offset) co_return cursor_expired();
  source.page_bytes = std::clamp(2 * source.page_bytes, kJournalPageMin, kJournalPageMax);
  const dht::ScanLimits limits{.bytes = source.page_bytes};
  CO_ASSIGN_OR_RETURN(const dht::Page page,
                      co_await records_.scan(bins_[source.partition], at.name(), source.end.name(), limits, timeout_));
  if (page.records.empty() || page.records.front().key.name != at.name()) co_return co_await explain_missing(source);
  for (const dht::Record& stored : page.records) {
    if (stored.key.name != at.name()) co_return cursor_expired();
    at = at.after(stored.value);
    CO_ASSIGN_OR_RETURN(JournalRecord record, decode_record<JournalRecord>(stored.value));
    source.fetched.push_back({std::move(record), at});
  }
  co_return Status();
}

Task<Status> JournalReader::open(JournalPositions from, JournalPositions to) {
  CHECK_MSG(from.size() == bins_.size() && to.size() == bins_.size(), "each journal needs a position");
  positions_ = std::move(from);
  for (std::size_t partition = 0; partition < bins_.size(); ++partition)
    if (positions_[partition] != to[partition]) sources_.push_back({.partition = partition, .end = to[partition]});
  // First, so that a trimmed journal does not hide it.
  for (const Source& source : sources_)
    if (positions_[source.partition].offset >= source.end.offset) co_return cursor_ahead();
  BoundedTasks tasks(env_.loop(), kJournalsReadAtOnce);
  for (Source& source : sources_) co_await tasks.start(fetch(source));
  co_return co_await tasks.join();
}

Task<Result<JournalRecord>> JournalReader::next() {
  const auto source =
      std::ranges::min_element(sources_, {}, [](const Source& each) { return each.fetched.front().record.time; });
  CHECK_MSG(source != sources_.end() && !source->fetched.empty(), "the reader has ended or failed");
  Fetched first = std::move(source->fetched.front());
  source->fetched.pop_front();
  positions_[source->partition] = first.after;
  if (first.after == source->end) {
    sources_.erase(source);
  } else if (source->fetched.empty()) {
    CO_RETURN_IF_ERROR(co_await fetch(*source));
  }
  co_return std::move(first.record);
}

}  // namespace vnetfs::node
