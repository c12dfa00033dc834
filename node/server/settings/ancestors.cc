#include "node/server/settings/ancestors.h"

#include <algorithm>
#include <bit>

#include "node/server/references/stored_record.h"
#include "node/server/settings/settings_watch.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kAncestorsMax = 10'000;
constexpr int kAscents = 3;
// The longest wait for a header whose last known state may serve instead.
constexpr Duration kHeaderRefreshMax = seconds(1);

Error too_many_ancestors() { return Error(Code::busy, "the directories above are being moved, or are too many"); }
Error ancestor_removed() { return Error(Code::not_found, "the directory has been removed"); }

}  // namespace

void Ancestors::note(const DirectoryHeader& header, Instant since) {
  known_[header.id] = {header.parent, header.name, header.settings.without_documents(), since + kKnownFor,
                       since + kKnownFor};
}

const Ancestors::Known* Ancestors::cached(const Id& directory, Source source) const {
  const Known* known = source == Source::records ? nullptr : known_.find(directory);
  if (!expires_) return known;
  return known && env_.now() < (source == Source::cache ? known->until : known->last_known_until) ? known : nullptr;
}

const Ancestors::Known* Ancestors::confirm(const Id& directory) {
  Known* known = watch_ != nullptr ? known_.find(directory) : nullptr;
  if (known == nullptr || known->parent != kRootDirectory) return nullptr;
  const auto& reading = watch_->follow();
  if (!reading || reading->directories != known->watched_as) return nullptr;
  const Instant until = std::min(reading->asked + kKnownFor, known->watched_until);
  if (until <= env_.now()) return nullptr;
  known->until = known->last_known_until = until;
  return known;
}

Task<Result<const Ancestors::Known*>> Ancestors::load(Id directory, Source source, Duration timeout) {
  if (const Known* known = cached(directory, source)) co_return known;
  if (const Known* known = source == Source::records ? nullptr : confirm(directory)) co_return known;
  if (removed_.contains(directory)) co_return static_cast<const Known*>(nullptr);
  ++headers_read_;
  const bool may_fail = source == Source::last_known && known_.contains(directory);
  if (may_fail) timeout = std::min(timeout / 2, kHeaderRefreshMax);
  const Instant since = env_.now();
  std::optional<std::uint64_t> version;
  if (watch_ != nullptr && watch_->latest()) version = watch_->latest()->directories;
  const auto header = co_await read_directory_header(records_, directory, timeout);
  if (!header.ok()) {
    if (!may_fail || header.is(Code::cancelled) || !known_.contains(directory)) co_return header.error();
    known_[directory].last_known_until = env_.now() + kKnownFor;
  } else if (header->exists()) {
    note(header->value, since);
    Known& known = known_[directory];
    known.watched_as = version;
    known.watched_until = since + SettingsWatch::kCopyLife;
  } else {
    forget(directory);
    if (!expires_) removed_.insert(directory);
  }
  co_return std::as_const(known_).find(directory);
}

Task<Result<Ancestors::End>> Ancestors::walk(Id directory, Source source, const Visit& visit, Duration timeout,
                                             const Id* top) {
  Id passed;  // meeting it again shows a cycle (Brent's algorithm)
  for (std::size_t levels = 0; top == nullptr || directory != *top; ++levels) {
    if (directory == kRootDirectory) co_return End::root;
    const Known* known = cached(directory, source);
    if (known == nullptr) {
      CO_ASSIGN_OR_RETURN(known, co_await load(directory, source, timeout));
    }
    if (known == nullptr) co_return End::removed;
    const bool endless = directory == passed || (top == nullptr && levels == kAncestorsMax);
    if (endless || !visit(directory, *known)) co_return End::too_deep;
    if (std::has_single_bit(levels)) passed = directory;
    directory = known->parent;
  }
  co_return End::top;
}

Task<Result<DirectorySettings>> Ancestors::settings_in(Id directory, Source source, Duration timeout) {
  DirectorySettings applied;
  bool exists = false;
  const Visit visit = [&](const Id&, const Known& known) {
    applied.inherit(known.settings);
    exists = true;
    return true;
  };
  CO_ASSIGN_OR_RETURN(const End end, co_await walk(directory, source, visit, timeout));
  // A parent was outdated.
  if (end != End::root && exists) {
    applied = DirectorySettings();
    CO_RETURN_IF_ERROR(co_await walk(directory, Source::records, visit, timeout));
  }
  CO_ASSIGN_OR_RETURN(const Known* root, co_await load(kRootDirectory, source, timeout));
  if (root != nullptr) applied.inherit(root->settings);
  co_return applied;
}

Task<Result<Versioning>> Ancestors::versioning_of(Id bucket, Source source, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Known* known, co_await load(bucket, source, timeout));
  co_return known != nullptr ? known->settings.versioning : Versioning::off;
}

Task<Result<DirectorySettings>> Ancestors::settings_along(std::span<const Id> ids, Duration timeout) {
  DirectorySettings applied;
  for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
    CO_ASSIGN_OR_RETURN(const Known* known, co_await load(*id, Source::cache, timeout));
    if (known != nullptr) applied.inherit(known->settings);
  }
  co_return applied;
}

Task<Result<std::vector<AppliedQuota>>> Ancestors::quotas_in(Id directory, Source source, Duration timeout) {
  std::vector<AppliedQuota> quotas;
  const Visit visit = [&quotas](const Id& id, const Known& known) {
    if (known.settings.has_quota()) quotas.push_back({id, known.settings.quota()});
    return true;
  };
  CO_ASSIGN_OR_RETURN(const End end, co_await walk(directory, source, visit, timeout));
  if (end == End::too_deep) {
    if (source == Source::records) co_return too_many_ancestors();
    co_return co_await quotas_in(directory, Source::records, timeout);
  }
  if (end == End::removed) co_return quotas;
  CO_ASSIGN_OR_RETURN(const Known* root, co_await load(kRootDirectory, source, timeout));
  if (root != nullptr) visit(kRootDirectory, *root);
  co_return quotas;
}

Task<Result<DirectorySettings>> Ancestors::settings_of(Id directory, Source source, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Known* known, co_await load(directory, source, timeout));
  if (known == nullptr) co_return DirectorySettings();
  co_return known->settings;
}

Task<Result<std::vector<Id>>> Ancestors::ids_of(Id directory, Source source, Duration timeout) {
  std::vector<Id> ids;
  const Visit visit = [&ids](const Id& id, const Known&) {
    ids.push_back(id);
    return true;
  };
  CO_ASSIGN_OR_RETURN(const End end, co_await walk(directory, source, visit, timeout));
  if (end == End::too_deep) {
    for (const Id& id : ids) forget(id);
    co_return too_many_ancestors();
  }
  if (end == End::root) ids.push_back(kRootDirectory);
  co_return ids;
}

Task<Result<Path>> Ancestors::path_of(Id directory, Source source, Duration timeout) {
  Path path;
  const Visit visit = [&path](const Id&, const Known& known) {
    path.names.push_back(known.name);
    return path.names.size() <= kPathMax / 2;
  };
  CO_ASSIGN_OR_RETURN(const End end, co_await walk(directory, source, visit, timeout));
  if (end != End::root) co_return path.names.empty() ? Code::not_found : Code::stale;
  std::ranges::reverse(path.names);
  co_return path;
}

Task<Result<std::optional<Path>>> Ancestors::path_below(Id top, Id directory, Duration timeout) {
  std::optional<Path> path = Path();
  const Visit visit = [&path](const Id&, const Known& known) {
    path->names.push_back(known.name);
    return true;
  };
  CO_ASSIGN_OR_RETURN(const End end, co_await walk(directory, Source::cache, visit, timeout, &top));
  if (end != End::top) co_return std::nullopt;
  std::ranges::reverse(path->names);
  co_return path;
}

Task<Result<Path>> Ancestors::present_path(Id directory, Duration timeout) {
  Path path;
  const Visit visit = [&path](const Id&, const Known& known) {
    path.names.push_back(known.name);
    return true;
  };
  CO_ASSIGN_OR_RETURN(const End end, co_await walk(directory, Source::records, visit, timeout));
  if (end != End::root) co_return end == End::removed ? ancestor_removed() : too_many_ancestors();
  std::ranges::reverse(path.names);
  co_return path;
}

Task<Result<Lineage>> Ancestors::ascend(Id directory, Duration timeout) {
  for (int ascents = 0; ascents < kAscents; ++ascents) {
    Lineage above;
    std::size_t length = 0;
    const Visit visit = [&](const Id& id, const Known& known) {
      above.ids.push_back(id);
      above.path.names.push_back(known.name);
      return std::exchange(length, length + known.name.size() + 1) <= kPathMax;
    };
    CO_ASSIGN_OR_RETURN(const End end, co_await walk(directory, Source::records, visit, timeout));
    if (end != End::root) continue;
    above.ids.push_back(kRootDirectory);
    std::ranges::reverse(above.path.names);
    std::ranges::reverse(above.ids);
    co_return above;
  }
  co_return ancestor_removed();
}

}  // namespace vnetfs::node
