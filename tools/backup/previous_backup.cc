#include "tools/backup/previous_backup.h"

#include "node/client/remote/change_feed.h"
#include "node/model/schema/path_text.h"

namespace vnetfs::backup {

namespace {
constexpr std::size_t kPreviousBytesAtOnce = 256 * kKiB;
// Listing is faster than reading more changes than there are files, and they take memory.
constexpr std::uint64_t kChangesReadMin = 10'000, kChangesReadMax = 2'000'000;
}  // namespace

// A backup must succeed without the feed, which needs all partitions.
Task<Result<std::unique_ptr<PreviousBackup>>> PreviousBackup::find(remote::Remote& from, const Repository& repository,
                                                                   std::string read_at, bool full, Summary& next) {
  auto read_summary = [&] { return repository.summary(next.number - 1); };
  Result<Summary> last = Code::not_found;
  if (next.number > 1) last = co_await from.env.pool().run(read_summary);
  next.administration.reader = from.session.key_id();
  node::ChangeFeed feed(from.env, from.files, from.timeout);
  if (last.ok() && !last->administration.cursor.empty()) {
    const auto page = co_await feed.read(read_at, last->administration.cursor);
    if (page.is(Code::cancelled)) co_return Code::cancelled;
    next.administration.follows_rollback = feed.rolled_back();
  }
  if (!full && last.ok() && last->left_out == 0 && !last->administration.cursor.empty() &&
      last->administration.reader == next.administration.reader) {
    auto previous = std::make_unique<PreviousBackup>(from.env, repository, std::move(*last));
    auto cursor = co_await previous->read_changes(from, read_at);
    if (cursor.ok()) next.administration.cursor = std::move(*cursor);
    if (cursor.ok() && !previous->changed_.whole) co_return std::move(previous);
  }
  auto now = co_await feed.read(read_at, std::string());
  if (now.is(Code::cancelled)) co_return Code::cancelled;
  if (now.ok() && !now->partial) next.administration.cursor = std::move(now->cursor);
  co_return std::unique_ptr<PreviousBackup>();
}

Task<Result<std::string>> PreviousBackup::read_changes(remote::Remote& from, std::string read_at) {
  node::ChangeFeed feed(env_, from.files, from.timeout);
  node::FeedPage page{.cursor = summary_.administration.cursor, .more = true};
  for (std::uint64_t count = 0; page.more; count += page.changes.size()) {
    if (count > std::clamp(summary_.files, kChangesReadMin, kChangesReadMax)) co_return Code::too_large;
    CO_ASSIGN_OR_RETURN(page, co_await feed.read(read_at, page.cursor));
    if (page.partial) co_return Code::permission_denied;
    for (const node::FeedChange& change : page.changes) changed_.add(change, page.directory);
  }
  top_ = std::move(page.directory);
  for (const auto& policies : summary_.policies) revisit(node::absolute_path(top_, policies.first));
  co_return std::move(page.cursor);
}

void PreviousBackup::revisit(const std::string& directory) {
  if (node::is_within(top_, directory)) changed_.add(node::relative_path(top_, directory), false);
}

Task<Status> PreviousBackup::fill() {
  auto read = [this]() -> Status {
    entries_.clear();
    next_ = 0;
    for (std::size_t bytes = 0; bytes < kPreviousBytesAtOnce; bytes += reader_.encoded().size()) {
      ASSIGN_OR_RETURN(const auto found, reader_.next());
      ended_ = !found;
      if (ended_) break;
      if (found->entry.depth > 0)
        entries_.push_back(EncodedEntry::of(found->path, found->entry, to_vector(reader_.encoded())));
    }
    return Status();
  };
  Status done;
  while (done.ok() && !filled()) done = co_await env_.pool().run(read);
  unreadable_ = done.is(Code::damaged);
  co_return done;
}

Status forget_cursor(const Repository& repository, const Id& salt) {
  ASSIGN_OR_RETURN(const std::vector<std::uint32_t> numbers, repository.numbers());
  if (numbers.empty()) return Status();
  Result<Summary> last = repository.summary(numbers.back());
  if (!last.ok()) return last.is(Code::damaged) ? Status() : last.error();
  if (std::exchange(last->administration.cursor, std::string()).empty()) return Status();
  return repository.add(*last, salt);
}

}  // namespace vnetfs::backup
