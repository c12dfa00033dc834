#include "node/gateway/objects/key_walk.h"

#include <algorithm>
#include <utility>

#include "base/bounded_tasks.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_path.h"
#include "node/model/schema/escaped_name.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kPrefixesAtOnce = 16;
// Most directories tell with so few entries that they have a key.
constexpr std::uint32_t kProbePage = 4;

// `text` without `prefix`; nothing if it does not have it.
std::string behind_prefix(const std::string& text, const std::string& prefix) {
  return text.starts_with(prefix) ? text.substr(prefix.size()) : std::string();
}

bool has_head(const std::unique_ptr<EscapedWalk>& walk, const std::string& text) {
  return walk && walk->head()->text == text;
}

// Clears the prefix if there is no key with it.
Task<Status> look_below(BucketDirectories& directories, WalkedKey& prefix, bool versions) {
  KeyWalk walk(directories, {.prefix = prefix.key, .versions = versions, .page = kProbePage, .probed = prefix.inode});
  auto first = co_await walk.next();
  if (first.ok() && !*first) prefix.key.clear();
  co_return Status();
}

// A text just before this name, after which a listing begins that includes the name.
std::string before_name(std::string name) {
  --name.back();
  return name.append(4, '\xff');
}

}  // namespace

EscapedWalk::EscapedWalk(BucketDirectories& directories, std::string directory, std::string from, std::uint32_t page)
    : directories_(directories), from_(std::move(from)), page_(page) {
  const std::string escaped = node::escape_key(from_);
  std::size_t at = 0;
  for (; escaped.size() - at > node::kSegmentBytes; at += node::kSegmentBytes) {
    const std::string name = node::kSegmentBegins + escaped.substr(at, node::kSegmentBytes) + node::kSegmentContinues;
    enter(directory, escaped.substr(0, at), name);
    directory.append(name).append("/");
  }
  enter(std::move(directory), escaped.substr(0, at), before_name(node::kSegmentBegins + escaped.substr(at)));
}

void EscapedWalk::enter(std::string path, std::string escaped, std::string after) {
  frames_.push_back({.path = std::move(path), .escaped = std::move(escaped), .after = std::move(after)});
}

// Other interfaces can create any name here; what node::escaped_path() cannot have returned is left out.
void EscapedWalk::visit(node::ListedInode named) {
  const Frame& frame = frames_.back();
  const std::string_view segment = std::string_view(named.name).substr(1);
  if (named.name.front() != node::kSegmentBegins || (segment.empty() && !frame.escaped.empty())) return;
  if (segment.size() > node::kSegmentBytes) {
    const bool continues = segment.size() == node::kSegmentBytes + 1 && segment.back() == node::kSegmentContinues;
    if (continues && named.inode.type == node::FileType::directory)
      enter(frame.path + named.name + "/", frame.escaped + std::string(segment.substr(0, node::kSegmentBytes)), "");
    return;
  }
  auto text = node::unescape_key(frame.escaped + std::string(segment));
  if (!text || *text < from_) return;
  head_ = Entry{std::move(*text), std::move(named.inode)};
}

Task<Status> EscapedWalk::fill() {
  while (!head_ && !frames_.empty()) {
    Frame& frame = frames_.back();
    if (frame.at < frame.page.size()) {
      visit(std::move(frame.page[frame.at++]));
      continue;
    }
    if (!frame.more) {
      frames_.pop_back();
      continue;
    }
    auto listing = co_await directories_.list(frame.path, frame.after, page_);
    if (!listing.ok() && !is_absent(listing.error())) co_return listing.error();
    frame.at = 0;
    frame.page.clear();
    if (listing.ok()) frame.page = std::move(listing->entries);
    frame.more = !frame.page.empty() && listing->more;
    if (frame.more) frame.after = frame.page.back().name;
  }
  co_return Status();
}

EscapedWalk::Entry EscapedWalk::take() { return *std::exchange(head_, std::nullopt); }

KeyWalk::KeyWalk(BucketDirectories& directories, Query query) : directories_(directories), query_(std::move(query)) {}

std::optional<std::string> KeyWalk::Level::least() const {
  if (self) return std::string();
  const std::string* found = nullptr;
  auto consider = [&found](const std::string& text) {
    if (!found || text < *found) found = &text;
  };
  if (at < page.size()) consider(page[at].name);
  if (!directories.empty()) consider(directories.begin()->first);
  if (escaped) consider(escaped->head()->text);
  if (versions) consider(versions->head()->text);
  return found ? std::optional(*found) : std::nullopt;
}

Task<Status> KeyWalk::begin() {
  const std::string& prefix = query_.prefix;
  if (query_.after > prefix && !query_.after.starts_with(prefix)) co_return Status();
  const std::string directory = natural_directories(prefix);
  std::optional<node::Inode> self = query_.probed;
  if (!self && !directory.empty() && directory == prefix && query_.after < prefix) {
    auto inode = co_await directories_.find(directory);
    if (!inode.ok()) co_return is_absent(inode.error()) ? Status() : inode.error();
    if (inode->type != node::FileType::directory) co_return Status();
    self = std::move(*inode);
  }
  co_return co_await enter(directory, std::move(self));
}

// Finds what the listing needs of the names up to this one, behind which it begins.
Task<Status> KeyWalk::find_passed(Level& level, std::string name, bool resumes) {
  for (std::size_t length = 1; length <= name.size(); ++length) {
    // The keys of a directory "a" are still to come after the key "a-b".
    const bool whole = length == name.size();
    if (!whole && !(resumes && static_cast<unsigned char>(name[length]) < '/')) continue;
    std::string candidate = name.substr(0, length);
    if (!is_natural(candidate)) continue;
    auto inode = co_await directories_.find(level.prefix + candidate);
    if (!inode.ok() && is_absent(inode.error())) continue;
    if (!inode.ok()) co_return inode.error();
    if (inode->type == node::FileType::directory) {
      level.directories.emplace(candidate + "/", std::move(*inode));
    } else if (whole) {
      level.page.push_back({.name = std::move(candidate), .inode = std::move(*inode)});
    }
  }
  co_return Status();
}

// Begins at the first name that can have keys behind `after`, with the prefix.
Task<Status> KeyWalk::enter(std::string prefix, std::optional<node::Inode> self) {
  Level level{.prefix = std::move(prefix)};
  if (self && !is_implied(*self)) level.self = std::move(self);
  std::string bound = behind_prefix(query_.after, level.prefix);
  const bool resumes = !bound.empty();
  bound = std::max(bound, behind_prefix(query_.prefix, level.prefix));
  // No name is longer.
  const std::string name = bound.substr(0, std::min(bound.find('/'), kNameMax + 1));
  CO_RETURN_IF_ERROR(co_await find_passed(level, name, resumes));
  level.after = name.substr(0, kNameMax);
  // A listing that continues in a directory below may not get beyond it.
  const bool continues_below = !query_.group && bound.contains('/');
  const std::uint32_t wanted = continues_below ? 0 : keys_wanted();
  CO_RETURN_IF_ERROR(co_await read_page(level, wanted));
  auto open = [&](std::string_view reserved) -> std::unique_ptr<EscapedWalk> {
    // Usually the first page shows that there is no such directory.
    const bool covered = name < reserved && (!level.more || reserved <= level.after);
    const auto entry = std::ranges::find(level.page, reserved, &node::ListedInode::name);
    const bool there = entry != level.page.end() && entry->inode.type == node::FileType::directory;
    if (covered && !there) return nullptr;
    return std::make_unique<EscapedWalk>(directories_, level.prefix + std::string(reserved) + "/", bound, query_.page);
  };
  level.escaped = open(kEscapedDirectory);
  if (query_.versions) level.versions = open(kVersionsDirectory);
  levels_.push_back(std::move(level));
  co_return Status();
}

Task<Status> KeyWalk::read_page(Level& level, std::uint32_t wanted) {
  const std::uint32_t max = std::max(wanted, std::min(level.least_page, keys_wanted()));
  level.least_page = std::min(4 * level.least_page, query_.page);
  auto listing = co_await directories_.list(level.prefix, level.after, max);
  level.page.erase(level.page.begin(), level.page.begin() + static_cast<std::ptrdiff_t>(level.at));
  level.at = 0;
  level.more = false;
  if (!listing.ok()) co_return is_absent(listing.error()) ? Status() : listing.error();
  if (listing->entries.empty()) co_return Status();
  level.page.reserve(level.page.size() + listing->entries.size());
  std::ranges::move(listing->entries, std::back_inserter(level.page));
  level.after = level.page.back().name;
  level.more = listing->more;
  co_return Status();
}

// Gives the walk a head, or ends it.
Task<Status> KeyWalk::fill(const Level& level, std::unique_ptr<EscapedWalk>& walk) {
  while (walk) {
    CO_RETURN_IF_ERROR(co_await walk->fill());
    if (!walk->head()) {
      walk.reset();
    } else if (natural_directories(level.prefix + walk->head()->text) == level.prefix) {
      break;
    } else {
      walk->take();  // this key belongs into another directory
    }
  }
  co_return Status();
}

// Takes all that the directory has for the key with this end. Of two files, that with the natural name counts.
WalkedKey KeyWalk::take(Level& level, const std::string& rest) {
  WalkedKey found{.key = level.prefix + rest, .inode = std::exchange(level.self, std::nullopt)};
  if (has_head(level.versions, rest))
    found.has_versions = level.versions->take().inode.type == node::FileType::directory;
  if (has_head(level.escaped, rest)) {
    node::Inode inode = level.escaped->take().inode;
    if (inode.type == node::FileType::regular) found.inode = std::move(inode);
  }
  if (level.at == level.page.size() || level.page[level.at].name != rest) return found;
  node::Inode inode = std::move(level.page[level.at++].inode);
  if (!is_natural(rest)) return found;
  if (inode.type == node::FileType::directory) {
    level.directories.emplace(rest + "/", std::move(inode));
  } else if (inode.type == node::FileType::regular) {
    found.hides_file = found.inode && !inode.attributes.label;
    found.inode = std::move(inode);
  }
  return found;
}

Task<Result<std::optional<WalkedKey>>> KeyWalk::visit_directory(std::string key, node::Inode inode) {
  const bool passed = key < query_.after && !query_.after.starts_with(key);
  if (passed || !key.starts_with(query_.prefix)) co_return std::nullopt;
  if (!query_.group) {
    CO_RETURN_IF_ERROR(co_await enter(std::move(key), std::move(inode)));
    co_return std::nullopt;
  }
  // It was returned before the key at which this listing continues.
  if (query_.after.starts_with(key)) co_return std::nullopt;
  WalkedKey found{.key = std::move(key), .prefix = true, .inode = std::move(inode)};
  co_return found;
}

Task<Result<std::optional<WalkedKey>>> KeyWalk::next() {
  if (!std::exchange(begun_, true)) CO_RETURN_IF_ERROR(co_await begin());
  while (!levels_.empty()) {
    Level& level = levels_.back();
    // The keys of a directory that is due may be all that is wanted.
    const bool below = !query_.group && !level.directories.empty();
    if (level.at == level.page.size() && level.more && !(below && query_.probed)) {
      const std::uint32_t keys = below ? 0 : keys_wanted();
      CO_RETURN_IF_ERROR(co_await read_page(level, keys));
    }
    if (level.escaped) CO_RETURN_IF_ERROR(co_await fill(level, level.escaped));
    if (level.versions) CO_RETURN_IF_ERROR(co_await fill(level, level.versions));
    const std::optional<std::string> rest = level.least();
    const std::string key = level.prefix + rest.value_or("");
    if (!rest || (key > query_.prefix && !key.starts_with(query_.prefix))) {
      levels_.pop_back();
      continue;
    }
    if (auto directory = level.directories.extract(*rest)) {
      CO_ASSIGN_OR_RETURN(auto found, co_await visit_directory(key, std::move(directory.mapped())));
      if (!found) continue;
      ++returned_;
      co_return found;
    }
    WalkedKey found = take(level, *rest);
    const bool wanted = key > query_.after && key.starts_with(query_.prefix);
    if (!wanted || (!found.inode && !found.has_versions)) continue;
    ++returned_;
    co_return found;
  }
  co_return std::nullopt;
}

Task<void> remove_empty_prefixes(Loop& loop, BucketDirectories& directories, std::vector<WalkedKey>& keys,
                                 bool versions) {
  BoundedTasks tasks(loop, kPrefixesAtOnce);
  for (WalkedKey& key : keys) {
    if (!key.prefix || !key.inode || !is_implied(*key.inode)) continue;
    co_await tasks.start(look_below(directories, key, versions));
  }
  (void)(co_await tasks.join()).ok();
  std::erase_if(keys, [](const WalkedKey& key) { return key.key.empty(); });
}

}  // namespace vnetfs::gateway
