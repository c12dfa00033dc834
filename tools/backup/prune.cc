#include "tools/backup/prune.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <mutex>
#include <optional>
#include <set>
#include <span>

#include "node/model/schema/file_description.h"
#include "tools/backup/entry_reader.h"
#include "tools/remote/file_text.h"

namespace vnetfs::backup {
namespace {

std::chrono::sys_days day_of(const Summary& backup) {
  return std::chrono::floor<std::chrono::days>(WallTime(Duration(backup.time)));
}

std::int64_t number_of_backup(const Summary& backup) { return backup.number; }
std::int64_t number_of_day(const Summary& backup) { return day_of(backup).time_since_epoch().count(); }
// 1970 began on a Thursday.
std::int64_t number_of_week(const Summary& backup) { return (number_of_day(backup) + 3) / 7; }
std::int64_t number_of_month(const Summary& backup) {
  const std::chrono::year_month_day date(day_of(backup));
  return std::int64_t(static_cast<int>(date.year())) * 12 + static_cast<unsigned>(date.month());
}

// Keeps the latest complete backup of each of the latest `count` periods, and incomplete ones of periods without one.
void keep_periods(std::span<const Summary> backups, std::uint64_t count, std::int64_t (*period_of)(const Summary&),
                  std::set<std::uint32_t>& kept) {
  for (const bool only_complete : {true, false}) {
    std::set<std::int64_t> periods;
    for (auto backup = backups.rbegin(); backup != backups.rend() && periods.size() < count; ++backup) {
      if (only_complete && backup->left_out > 0) continue;
      if (periods.insert(period_of(*backup)).second) kept.insert(backup->number);
    }
  }
}

// Sets `needed` for those of the sorted names that the backup needs.
Status mark_needed(const Repository& repository, std::uint32_t number, const std::vector<Id>& names,
                   std::vector<bool>& needed) {
  auto mark = [&](const ObjectKey& key) {
    const Id name = repository.name_of(key);
    const auto found = std::ranges::lower_bound(names, name);
    if (found != names.end() && *found == name) needed[static_cast<std::size_t>(found - names.begin())] = true;
  };
  ASSIGN_OR_RETURN(const Summary summary, repository.summary(number));
  for (const Id& page : summary.pages) mark(ObjectKey{ObjectKind::page, page});
  for (const Id& chunk : summary.administration.ledger) mark(ObjectKey{ObjectKind::chunk, chunk});
  EntryReader entries(repository, summary);
  while (true) {
    ASSIGN_OR_RETURN(const std::optional<EntryReader::Found> found, entries.next());
    if (!found) return Status();
    RETURN_IF_ERROR(visit_objects(repository, found->entry, mark));
  }
}

Status remove_unneeded(const Repository& repository, const std::vector<Id>& names, const std::vector<bool>& needed,
                       Pruned& pruned) {
  std::mutex mutex;
  Status status;
  repository.for_each(names.size(), [&](std::size_t i) {
    std::unique_lock lock(mutex);
    if (needed[i] || !status.ok()) return;
    lock.unlock();
    const Result<std::uint64_t> size = repository.remove(names[i]);
    lock.lock();
    if (!size.ok()) status = size.error();
    if (!size.ok()) return;
    ++pruned.objects;
    pruned.bytes += *size;
  });
  return status;
}

}  // namespace

std::vector<std::uint32_t> expired_backups(const std::vector<Summary>& backups, const KeptBackups& wanted) {
  std::set<std::uint32_t> kept;
  keep_periods(backups, std::max<std::uint64_t>(wanted.last, 1), number_of_backup, kept);
  keep_periods(backups, wanted.daily, number_of_day, kept);
  keep_periods(backups, wanted.weekly, number_of_week, kept);
  keep_periods(backups, wanted.monthly, number_of_month, kept);
  for (std::size_t i = 1; i < backups.size(); ++i) {
    const bool rolled_back = backups[i].administration.follows_rollback;
    if (rolled_back || backups[i].cluster != backups[i - 1].cluster)
      keep_periods(std::span(backups).first(i), 1, number_of_backup, kept);
    // Only this backup tells later runs about the rollback.
    if (rolled_back) kept.insert(backups[i].number);
  }
  std::vector<std::uint32_t> expired;
  for (const Summary& backup : backups)
    if (!kept.contains(backup.number)) expired.push_back(backup.number);
  return expired;
}

Result<node::FileTime> parse_time_limit(std::string text) {
  const Error wrong(Code::invalid_argument,
                    "invalid time '" + text + "': expected a time in UTC, like 2026-12-22 or '2026-12-22 02:08:30'");
  constexpr std::string_view kLatest = "0000-00-00 23:59:59";
  constexpr std::int64_t kSecond = 1'000'000'000;
  if (text.size() != 10 && text.size() != 16 && text.size() != kLatest.size()) return wrong;
  std::ranges::replace(text, 'T', ' ');
  text += kLatest.substr(text.size());
  std::tm parts{};
  if (::strptime(text.c_str(), "%Y-%m-%d %H:%M:%S", &parts) == nullptr) return wrong;
  const std::int64_t whole = ::timegm(&parts);
  if (whole < 0 || whole >= INT64_MAX / kSecond || node::time_text(whole * kSecond) != text) return wrong;
  return whole * kSecond + kSecond - 1;
}

Result<Pruned> prune_backups(const Repository& repository, const std::vector<std::uint32_t>& expired,
                             std::size_t objects_at_once) {
  ASSIGN_OR_RETURN(std::vector<std::uint32_t> kept, repository.numbers());
  std::erase_if(kept, [&expired](std::uint32_t number) { return std::ranges::count(expired, number) > 0; });
  RETURN_IF_ERROR(repository.adopt_staged());
  Pruned pruned;
  for (unsigned group = 0; group < Repository::kGroups;) {
    const bool first = group == 0;
    std::vector<Id> names;
    for (; group < Repository::kGroups && names.size() < objects_at_once; ++group) {
      ASSIGN_OR_RETURN(const std::vector<Id> more, repository.names_in(group));
      names.insert(names.end(), more.begin(), more.end());
    }
    std::ranges::sort(names);
    std::vector<bool> needed(names.size());
    for (const std::uint32_t number : kept) {
      const Status marked = mark_needed(repository, number, names, needed);
      if (!marked.ok()) return remote::about("cannot read backup " + std::to_string(number), marked.error());
    }
    if (first) RETURN_IF_ERROR(repository.remove_backups(expired));
    RETURN_IF_ERROR(remove_unneeded(repository, names, needed, pruned));
  }
  return pruned;
}

}  // namespace vnetfs::backup
