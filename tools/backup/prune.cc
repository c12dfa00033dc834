#include "tools/backup/prune.h"

#include <algorithm>

#include "tools/backup/entry_reader.h"
#include "tools/remote/file_text.h"

namespace vnetfs::backup {

namespace {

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
  EntryReader entries(repository, summary);
  while (true) {
    ASSIGN_OR_RETURN(const std::optional<EntryReader::Found> found, entries.next());
    if (!found) return Status();
    RETURN_IF_ERROR(visit_objects(repository, found->entry, mark));
  }
}

}  // namespace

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
    for (std::size_t i = 0; i < names.size(); ++i) {
      if (needed[i]) continue;
      ASSIGN_OR_RETURN(const std::uint64_t size, repository.remove(names[i]));
      ++pruned.objects;
      pruned.bytes += size;
    }
  }
  return pruned;
}

}  // namespace vnetfs::backup
