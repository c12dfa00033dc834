#include "node/client/mirror/tree_sync.h"

#include <algorithm>

#include "base/join_or_cancel.h"
#include "node/client/mirror/content_copy.h"
#include "node/client/mirror/mirrored_attributes.h"
#include "node/client/remote/directory_cursor.h"
#include "node/model/protocol/directory_address.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/path_text.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

// A small file takes two round trips, so these are 5,000 a second over a link of 50 ms.
constexpr std::size_t kSyncedAtOnce = 512, kLinkMutexes = 64;
constexpr std::uint32_t kSyncPageEntries = 256;
// Files of which some names were copied in a pass, and others not yet. Further ones become separate files.
constexpr std::size_t kLinkedMax = 1024 * 1024;
// Further large files are sent in their turn.
constexpr std::size_t kLargePostponedMax = 4096;

bool is_directory(const std::optional<Inode>& inode) { return inode && inode->type == FileType::directory; }

// Such a copy takes the place of a noncurrent version that a mount still writes, and the feed does not report that.
bool is_equal_copy(const Inode& copy, const Inode& file) {
  return copy.etag == file.etag && copy.attributes.modified == file.attributes.modified;
}

// The source is read by the ids of its directories. A path could lead elsewhere at any time, also out of the tree.
std::string address_in(const std::string& top, const Id& directory) {
  return std::string(snapshot_path_in(top, 0) ? top : "")
      .append(kDirectoryIdPrefix)
      .append(directory.hex())
      .append("/");
}

// Only this path if the others are not known.
Task<Result<std::vector<std::string>>> names_of(ClientParts& at, std::string top, const Inode& file, std::string path) {
  std::vector<std::string> alone(1, path);
  if (file.links <= 1) co_return alone;
  net::FindNamesRequest request{std::move(top), file.id};
  auto found = co_await at.files.call<net::FindNames>(std::move(request), true, at.timeout);
  if (!found.ok() && !found.is(Code::too_large)) co_return found.error();
  if (!found.ok() || !std::ranges::binary_search(found->paths, path)) co_return alone;
  co_return std::move(found->paths);
}

}  // namespace

void PendingPaths::add(const std::string& path) {
  if (paths_.contains("") || paths_.contains(path)) return;
  if (path.empty() || !fits(path)) {
    paths_ = {std::string()};
    return;
  }
  paths_.insert(path);
  bytes_ += path.size();
}

// The entries of a directory, one by one.
class TreeSync::SortedNames {
 public:
  SortedNames(ClientParts& at, std::string address) : cursor_(at.names, std::move(address), at.timeout) {}
  Task<Status> fill() {
    while (!first() && cursor_.more()) {
      CO_ASSIGN_OR_RETURN(page_, co_await cursor_.next(kSyncPageEntries));
      next_ = 0;
    }
    co_return Status();
  }
  const std::string* first() const { return next_ < page_.size() ? &page_[next_].name : nullptr; }
  std::optional<Inode> take(const std::string& name) {
    if (!first() || *first() != name) return std::nullopt;
    return std::move(page_[next_++].inode);
  }

 private:
  DirectoryCursor cursor_;
  std::vector<ListedInode> page_;
  std::size_t next_ = 0;
};

TreeSync::TreeSync(MirrorLink& link, SyncOptions options, const ChangedPaths& changed, SyncResult& result)
    : link_(link),
      options_(std::move(options)),
      changed_(changed),
      result_(result),
      slots_(link.env.loop(), kSyncedAtOnce) {
  while (link_mutexes_.size() < kLinkMutexes) link_mutexes_.emplace_back(link.env.loop(), 1);
}

Task<Status> TreeSync::run() {
  Name top{.from = options_.source, .to = link_.target, .changed = &changed_, .whole = changed_.whole, .listed = true};
  CO_ASSIGN_OR_RETURN(top.source, co_await MirrorLink::find(link_.from, top.from));
  CO_ASSIGN_OR_RETURN(top.copy, co_await MirrorLink::find(link_.to, top.to));
  if (!is_directory(top.source)) co_return Error(Code::not_found, "the source directory does not exist");
  if (!is_directory(top.copy)) co_return Error(Code::not_found, "the target directory does not exist");
  co_await sync_or_note(std::move(top), Permit());
  co_return status_;
}

TreeSync::Name TreeSync::below(const Name& directory, const std::string& name) const {
  const ChangedPaths* changed = directory.changed ? directory.changed->find(name) : nullptr;
  return {.path = directory.path + "/" + name,
          .from = address_in(options_.source, directory.source->id) + name,
          .to = address_below(directory.to, directory.copy->id, name),
          .changed = changed,
          .whole = directory.whole || (changed && changed->whole)};
}

Task<void> TreeSync::start(TaskGroup& group, Name name) {
  if (std::optional<Permit> slot = slots_.try_acquire(1)) {
    group.spawn(sync_or_note(std::move(name), std::move(*slot)));
  } else {
    co_await sync_or_note(std::move(name), Permit());
  }
}

Task<void> TreeSync::sync_or_note(Name name, Permit) {
  if (!status_.ok()) co_return;
  const Status synced = co_await sync(name);
  if (synced.ok() || !status_.ok()) co_return;
  if (interrupts_mirror(synced.error())) {
    status_ = synced;
    co_return;
  }
  result_.failed.add(name.path);
  if (result_.failure.empty())
    result_.failure = "cannot copy ." + name.path.substr(0, kPathMax) + ": " + std::string(synced.error().message());
}

Task<Status> TreeSync::remove(Name& name) {
  if (std::exchange(name.copy, std::nullopt)) co_return co_await link_.remove(name.to);
  co_return Status();
}

Task<Status> TreeSync::sync(Name& name) {
  if (!name.listed) {
    CO_ASSIGN_OR_RETURN(name.copy, co_await MirrorLink::find(link_.to, name.to));
    CO_ASSIGN_OR_RETURN(name.source, co_await MirrorLink::find(link_.from, name.from));
  }
  // A later change in the feed creates, moves or removes it.
  if (!name.whole && !(is_directory(name.source) && is_directory(name.copy))) co_return Status();
  if (!name.source) co_return co_await remove(name);
  const Inode& source = *name.source;
  if (name.copy &&
      (name.copy->type != source.type || name.copy->target != source.target || name.copy->device != source.device))
    CO_RETURN_IF_ERROR(co_await remove(name));
  if (source.type == FileType::directory) co_return co_await sync_directory(name);
  if (source.links <= 1 && (!name.copy || name.copy->links <= 1)) co_return co_await sync_file(name);
  if (options_.mode == SyncMode::only_small) co_return Status();
  co_return co_await sync_links(name);
}

Task<Status> TreeSync::start_all_entries(TaskGroup& group, const Name& directory, bool is_new) {
  SortedNames sources(link_.from, address_in(options_.source, directory.source->id)), copies(link_.to, directory.to);
  while (status_.ok()) {
    const Status listed = co_await sources.fill();
    if (!listed.ok()) co_return listed.is(Code::not_found) ? Status() : listed;
    if (!is_new) CO_RETURN_IF_ERROR(co_await copies.fill());
    const std::string *source = sources.first(), *copy = copies.first();
    if (!source && !copy) break;
    const std::string next = source && (!copy || *source < *copy) ? *source : *copy;
    Name name = below(directory, next);
    name.source = sources.take(next);
    name.copy = copies.take(next);
    name.listed = true;
    const bool unexplained =
        is_directory(name.source) != is_directory(name.copy) && !(name.changed && name.changed->whole);
    if (unexplained && options_.due && !options_.due->covers(name.path) && result_.deferred.fits(name.path)) {
      result_.deferred.add(name.path);
    } else {
      co_await start(group, std::move(name));
    }
  }
  co_return Status();
}

Task<Status> TreeSync::sync_directory(Name& name) {
  const bool is_new = !name.copy;
  if (is_new) {
    FileOperation make = op::MakeDirectory{mirrored_attributes(*name.source, options_.is_copy)};
    CO_ASSIGN_OR_RETURN(name.copy, co_await link_.apply(name.to, std::move(make)));
  }
  TaskGroup group(link_.env.loop());
  Status started;
  if (name.whole) {
    started = co_await start_all_entries(group, name, is_new);
  } else {
    for (const auto& entry : name.changed->entries) co_await start(group, below(name, entry.first));
  }
  co_await join_or_cancel(group);
  CO_RETURN_IF_ERROR(started);
  CO_RETURN_IF_ERROR(status_);
  // New entries have changed its time.
  CO_ASSIGN_OR_RETURN(name.copy, co_await link_.to.names.stat(name.to, false, link_.to.timeout));
  co_return co_await sync_attributes(name);
}

// The first name that a pass meets gets the content, and the others are linked to it.
Task<Status> TreeSync::sync_links(Name& name) {
  const Id id = name.source->id;
  CO_ASSIGN_OR_RETURN(const Permit alone, co_await link_mutexes_[id.bytes.front() % kLinkMutexes].acquire(1));
  CO_ASSIGN_OR_RETURN(const auto names, co_await names_of(link_.from, options_.source, *name.source, name.path));
  CO_ASSIGN_OR_RETURN(name.copy, co_await MirrorLink::find(link_.to, name.to));
  std::vector<std::string> copied;
  if (name.copy) {
    CO_ASSIGN_OR_RETURN(copied, co_await names_of(link_.to, link_.target, *name.copy, name.path));
  }
  const bool has_other_names = name.copy && (copied.size() < name.copy->links || !std::ranges::includes(names, copied));
  const auto first = linked_.find(id);
  if (first != linked_.end()) {
    const Linked known = first->second;
    if (--first->second.left == 0) linked_.erase(first);
    if (std::ranges::binary_search(copied, known.path)) co_return Status();
    CO_RETURN_IF_ERROR(co_await remove(name));
    FileOperation link = op::Link{name.to};
    co_return co_await without_response(link_.apply(known.address, std::move(link)));
  }
  if (has_other_names) CO_RETURN_IF_ERROR(co_await remove(name));
  CO_RETURN_IF_ERROR(co_await sync_file(name));
  if (names.size() == 1 || !name.copy || (names == copied && !has_other_names)) co_return Status();
  if (linked_.size() < kLinkedMax) linked_[id] = {name.path, name.to, names.size() - 1};
  if (!std::ranges::all_of(names, std::bind_front(&ChangedPaths::covers, &changed_)))
    for (const std::string& path : names) result_.deferred.add(path);
  co_return Status();
}

Task<Status> TreeSync::sync_file(Name& name) {
  const FileType type = name.source->type;
  if (name.copy && (type != FileType::regular || (name.copy->etag == name.source->etag &&
                                                  is_same_object(name.copy->attributes, name.source->attributes))))
    co_return co_await sync_attributes(name);
  if (type == FileType::regular) {
    const auto opened = co_await link_.from.files.open(name.from, link_.from.timeout);
    if (!opened.ok()) co_return opened.is(Code::not_found) ? Status() : opened.error();
    // The name may have become a symbolic link, which is followed.
    if (opened->inode.id != name.source->id) {
      if (is_equal_copy(opened->inode, *name.source)) result_.deferred.add(name.path);
      co_return Status();
    }
    name.source = opened->inode;
    Attributes attributes = mirrored_attributes(*name.source, options_.is_copy);
    const bool postpones = options_.mode == SyncMode::postpone_large && result_.large.size() < kLargePostponedMax;
    const bool only_small = postpones || options_.mode == SyncMode::only_small;
    CO_ASSIGN_OR_RETURN(name.copy,
                        co_await copy_content(link_, *opened, name.to, std::move(attributes), name.copy, only_small));
    if (!name.copy && postpones) result_.large.insert(name.path);
    if (!name.copy) co_return Status();
  } else {
    const Attributes attributes = mirrored_attributes(*name.source, options_.is_copy);
    FileOperation make = op::MakeSpecial{type, name.source->device, attributes};
    if (type == FileType::symlink) make = op::MakeSymlink{name.source->target, attributes};
    CO_ASSIGN_OR_RETURN(name.copy, co_await link_.apply(name.to, std::move(make)));
  }
  ++link_.progress.files_sent;
  co_return co_await sync_attributes(name);
}

Task<Status> TreeSync::sync_attributes(const Name& name) {
  AttributeChange change = attribute_difference(mirrored_attributes(*name.source, options_.is_copy), *name.copy);
  // The target has policies of its own, but a tenant must not share chunks with others there either.
  if (name.source->salt != name.copy->salt) change.salt = name.source->salt.value_or(0);
  // The target serves reads over S3, so these cannot wait for the promotion.
  change.settings =
      SettingsChange::between(own_settings(*name.copy).only_bucket(), own_settings(*name.source).only_bucket());
  if (change.empty()) co_return Status();
  FileOperation set = op::SetAttributes{std::move(change), false};
  co_return co_await without_response(link_.apply(name.to, std::move(set)));
}

}  // namespace vnetfs::node
