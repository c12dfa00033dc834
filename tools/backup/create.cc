#include "tools/backup/create.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/pending_result.h"
#include "node/client/remote/indexed_settings.h"
#include "node/client/remote/readable_entries.h"
#include "node/model/protocol/directory_address.h"
#include "node/model/protocol/trash_messages.h"
#include "tools/backup/accounts.h"
#include "tools/backup/entry_reader.h"
#include "tools/backup/file_saver.h"
#include "tools/backup/previous_backup.h"
#include "tools/backup/saved_ledger.h"
#include "tools/remote/file_text.h"

namespace vnetfs::backup {
namespace {

constexpr std::size_t kSavedAtOnce = 64;
// Limits the size of unchanged entries that wait for a file before them.
constexpr std::size_t kWaitingBytesMax = 4 * kMiB;
// A node resolves each level of an address in each request. So every so many levels, addresses begin anew with an id.
constexpr std::uint32_t kAddressLevelsMax = 16;

// The present indexed settings, by the ids of all directories that the access key may read. The top directory of the
// backup also gets those that it inherits.
Task<Result<std::map<Id, node::DirectorySettings>>> read_policies(remote::Remote& from, PreviousBackup* previous,
                                                                  std::string path, Id top) {
  CO_ASSIGN_OR_RETURN(const auto listed, co_await node::list_indexed_settings(from.files, from.timeout));
  CO_ASSIGN_OR_RETURN(const auto passed, co_await node::inheritable_settings(from.files, path, from.timeout));
  std::map<Id, node::DirectorySettings> all;
  for (const net::ListedPolicy& each : listed) {
    all[each.directory] = each.settings;
    if (previous) previous->revisit(each.path);
  }
  if (!passed.empty()) all[top].inherit(passed);
  co_return all;
}

// The settings of a directory that decide how many copies its chunks have.
struct UsualCopies {
  std::uint8_t replicas = node::FilePolicy().replicas;
  chunker::CodePolicy code;

  void take(const node::DirectorySettings& own) {
    replicas = own.replicas.value_or(replicas);
    code = own.code.value_or(code);
  }
  std::uint8_t count() const { return node::FilePolicy{.chunks = {.code = code}, .replicas = replicas}.copies(); }
};

// Gives the saved entry a policy if its first chunk is to have another number of copies than `usual`. Does nothing if
// the cluster does not tell that, as for keys that may not read everything.
Task<void> note_replicas(remote::Remote& from, std::string path, std::uint8_t usual, Entry& entry) {
  if (entry.first_chunk.is_zero()) co_return;
  const std::vector<ChunkId> chunks(1, entry.first_chunk);
  auto found = co_await from.files.find_chunks(chunks, from.timeout);
  if (found.is(Code::permission_denied) || found.is(Code::expired)) {
    // That returns the token for the chunk.
    auto opened = co_await from.files.open(std::move(path), from.timeout);
    if (opened.ok()) found = co_await from.files.find_chunks(chunks, from.timeout);
  }
  if (!found.ok() || !found->front()) co_return;
  const node::ChunkRecord& record = *found->front();
  // Without a size, the record has only the holders. A number of copies would turn off the code of the restored file.
  if (record.stored_size == 0 || record.code.coded() || record.replicas == usual) co_return;
  entry.inode.policy.emplace().replicas = record.replicas;
}

// Lists the tree in order, saves several files at once, and writes their entries in the order of the listing. With a
// previous backup, it reads only the changed names, and takes the other entries from there.
class TreeSaver {
 public:
  TreeSaver(remote::Remote& from, const Repository& repository, CreateOptions options, remote::Progress& progress,
            Created& created, PreviousBackup* previous)
      : from_(from),
        previous_(previous),
        options_(std::move(options)),
        progress_(progress),
        created_(created),
        summary_(created.summary),
        objects_(from.env, repository),
        files_(from, objects_, progress, options_.rate),
        tasks_(from.env.loop()) {}

  Task<Status> run();

 private:
  struct Slot {
    explicit Slot(Loop& loop) : saved(loop) {}
    std::string path;  // below the top directory
    std::string address;
    Entry entry;
    std::uint8_t usual_replicas = 0;  // of its directory
    PendingResult<> saved;
    bool removed = false;
    std::vector<EncodedEntry> following;  // unchanged
  };

  Task<Status> walk();
  Task<Status> save_administration();
  Task<Result<Slot*>> add_slot(std::string address, std::uint32_t depth, std::string name, UsualCopies usual);
  // `changed`: null unless it is a directory of the previous backup, whose entries come next there.
  Task<Status> add(std::string address, std::uint32_t depth, node::ListedInode named, UsualCopies usual,
                   const node::ChangedPaths* changed);
  Task<Status> merge_entries(std::string address, Id directory, std::uint32_t depth, UsualCopies usual,
                             const node::ChangedPaths& changed);
  Task<Status> add_changed(std::string address, std::uint32_t depth, std::string name, UsualCopies usual,
                           const node::ChangedPaths& changed);
  // Passes the previous entries of the directory with entries of this depth, up to a name or, if that is empty, all.
  enum class Previous { keep, drop };
  Task<Status> pass(Previous what, std::uint32_t depth, std::string name);
  Task<void> find_and_save(Slot& slot);
  Task<Status> add_entries(std::string address, Id directory, std::uint32_t depth, UsualCopies usual);
  Task<void> shorten(std::string& address, Id directory);
  Task<void> save(Slot& slot);
  Task<Status> write_first();
  // Fails unless the backup can continue without this file or directory.
  Status leave_out(const std::string& path, const Error& error);

  remote::Remote& from_;
  PreviousBackup* const previous_;
  const CreateOptions options_;
  remote::Progress& progress_;
  Created& created_;
  Summary& summary_;
  ObjectWriter objects_;
  PageWriter pages_{objects_, summary_};
  FileSaver files_;
  std::map<Id, node::DirectorySettings> policies_;
  std::deque<std::unique_ptr<Slot>> slots_;
  std::string path_;  // of the entry that is being added, below the top directory
  std::size_t waiting_bytes_ = 0;
  bool may_use_ids_ = true;  // until they are refused, as to a key that cannot read "/"
  TaskGroup tasks_;
};

Task<Status> TreeSaver::run() {
  Status done = co_await walk();
  co_await tasks_.stop();
  if (done.ok()) done = co_await objects_.finish();
  created_.bytes_read = files_.bytes_read();
  created_.bytes_written = objects_.bytes_written();
  summary_.left_out = created_.left_out.count;
  co_return done;
}

Task<Status> TreeSaver::save_administration() {
  auto access = co_await read_access(from_, summary_.path);
  summary_.administration.access_unknown = !access.ok();
  if (access.is(Code::permission_denied)) co_return Status();
  Status saved;
  if (!access.ok()) saved = remote::about("cannot read the accounts", access.error());
  if (access.ok()) summary_.administration.access = std::move(access->records);
  if (access.ok() && access->has_ledger) {
    const AddChunk add_chunk = [this](ObjectKey key, ByteView content) { return objects_.add(key, content); };
    saved = co_await save_ledger(from_, objects_.repository(), add_chunk, summary_);
    if (!saved.ok()) saved = remote::about("cannot read the ledger", saved.error());
  }
  if (saved.ok()) saved = co_await save_notifications(from_, summary_);
  if (saved.is(Code::cancelled)) co_return saved;
  if (!saved.ok()) created_.left_out.add(summary_.path, saved.error());
  co_return objects_.status();
}

Task<Status> TreeSaver::walk() {
  auto top = co_await from_.names.stat(options_.read_at, true, from_.timeout);
  if (!top.ok()) co_return from_.failed(remote::Attempt::read, summary_.path, top.error());
  auto policies = co_await read_policies(from_, previous_, summary_.path, top->id);
  if (policies.is(Code::cancelled)) co_return policies.error();
  // The files matter more, and may be readable although a partition is not.
  if (!policies.ok()) created_.left_out.add(summary_.path, remote::about("cannot read the policies", policies.error()));
  if (policies.ok()) policies_ = std::move(*policies);
  CO_RETURN_IF_ERROR(co_await save_administration());
  const UsualCopies defaults;
  node::ListedInode named{.inode = std::move(*top)};
  const node::ChangedPaths* changed = previous_ ? &previous_->changed() : nullptr;
  CO_RETURN_IF_ERROR(co_await add(options_.read_at, 0, std::move(named), defaults, changed));
  while (!slots_.empty()) CO_RETURN_IF_ERROR(co_await write_first());
  // If the directory has disappeared, so have files that would be missed otherwise.
  top = co_await from_.names.stat(options_.read_at, true, from_.timeout);
  if (top.is(Code::not_found) && summary_.from_snapshot) co_return Code::stale;
  if (!top.ok()) co_return from_.failed(remote::Attempt::read, summary_.path, top.error());
  co_return co_await pages_.end_page();
}

Task<Result<TreeSaver::Slot*>> TreeSaver::add_slot(std::string address, std::uint32_t depth, std::string name,
                                                   UsualCopies usual) {
  if (slots_.size() == kSavedAtOnce) CO_RETURN_IF_ERROR(co_await write_first());
  Slot& slot = *slots_.emplace_back(std::make_unique<Slot>(from_.env.loop()));
  slot.path = path_;
  slot.address = std::move(address);
  slot.usual_replicas = usual.count();
  slot.entry.depth = depth;
  slot.entry.name = std::move(name);
  co_return slots_.back().get();
}

Task<Status> TreeSaver::add(std::string address, std::uint32_t depth, node::ListedInode named, UsualCopies usual,
                            const node::ChangedPaths* changed) {
  const node::FileType type = named.inode.type;
  CO_ASSIGN_OR_RETURN(Slot* const added, co_await add_slot(address, depth, std::move(named.name), usual));
  Slot& slot = *added;
  slot.entry.inode = std::move(named.inode);
  if (type == node::FileType::regular) {
    tasks_.spawn(save(slot));
    co_return Status();
  }
  const Id id = slot.entry.inode.id;
  if (const auto own = policies_.find(id); own != policies_.end()) summary_.policies[path_] = own->second;
  node::Inode& inode = slot.entry.inode;
  // Only the top directory records what it inherits. For the root, that says all.
  if (depth > 0) inode.policy.reset();
  if (id == node::kRootDirectory && inode.policy) inode.settings.reset();
  inode = portable(std::move(inode));
  slot.saved.set(Status());
  if (type != node::FileType::directory) co_return Status();
  if (inode.policy) usual.take(node::DirectorySettings::of(*inode.policy));
  if (inode.settings) usual.take(*inode.settings);
  if (depth > 0 && depth % kAddressLevelsMax == 0 && may_use_ids_) co_await shorten(address, id);
  if (changed) co_return co_await merge_entries(std::move(address), id, depth + 1, usual, *changed);
  co_return co_await add_entries(std::move(address), id, depth + 1, usual);
}

Task<void> TreeSaver::shorten(std::string& address, Id directory) {
  std::string by_id = node::address_by_id(address, directory);
  const auto found = co_await from_.names.stat(by_id, false, from_.timeout);
  if (found.ok() && found->id == directory) address = std::move(by_id);
  if (found.is(Code::invalid_path)) may_use_ids_ = false;
}

Task<Status> TreeSaver::add_entries(std::string address, Id directory, std::uint32_t depth, UsualCopies usual) {
  const std::size_t length = path_.size();
  for (std::optional<std::string> after = std::string(); after;) {
    auto page = co_await node::list_readable(from_.names, address, *after, from_.timeout);
    if (!page.ok()) {
      if (!code_info(page.error().code()).retry_may_help) co_return leave_out(path_, page.error());
      co_return from_.failed(remote::Attempt::list, path_below(summary_.path, path_), page.error());
    }
    if (page->gap) CO_RETURN_IF_ERROR(leave_out(path_, *page->gap));
    after = page->next;
    for (node::ListedInode& named : page->entries) {
      const std::string name = named.name;
      path_.append("/").append(name);
      CO_RETURN_IF_ERROR(
          co_await add(node::address_below(address, directory, name), depth, std::move(named), usual, nullptr));
      path_.resize(length);
    }
  }
  co_return Status();
}

Task<Status> TreeSaver::merge_entries(std::string address, Id directory, std::uint32_t depth, UsualCopies usual,
                                      const node::ChangedPaths& changed) {
  const std::size_t length = path_.size();
  for (const auto& entry : changed.entries) {
    const std::string& name = entry.first;
    CO_RETURN_IF_ERROR(co_await pass(Previous::keep, depth, name));
    path_.append("/").append(name);
    CO_RETURN_IF_ERROR(
        co_await add_changed(node::address_below(address, directory, name), depth, name, usual, entry.second));
    path_.resize(length);
    CO_RETURN_IF_ERROR(co_await pass(Previous::drop, depth + 1, std::string()));
  }
  co_return co_await pass(Previous::keep, depth, std::string());
}

Task<Status> TreeSaver::add_changed(std::string address, std::uint32_t depth, std::string name, UsualCopies usual,
                                    const node::ChangedPaths& changed) {
  const EncodedEntry* old = previous_->first();
  const bool was_directory =
      old && old->depth == depth && old->name == name && previous_->take().type == node::FileType::directory;
  if (!changed.directory && !was_directory) {
    CO_ASSIGN_OR_RETURN(Slot* const slot, co_await add_slot(std::move(address), depth, std::move(name), usual));
    tasks_.spawn(find_and_save(*slot));
    co_return Status();
  }
  auto found = co_await from_.names.stat(address, false, from_.timeout);
  if (found.is(Code::unreachable)) CO_RETURN_IF_ERROR(co_await from_.lookup(summary_.path));
  if (!found.ok()) co_return found.is(Code::not_found) ? Status() : leave_out(path_, found.error());
  node::ListedInode named{std::move(name), std::move(*found)};
  const node::ChangedPaths* merged = was_directory && !changed.whole ? &changed : nullptr;
  co_return co_await add(std::move(address), depth, std::move(named), usual, merged);
}

Task<Status> TreeSaver::pass(Previous what, std::uint32_t depth, std::string name) {
  while (true) {
    if (!previous_->filled()) CO_RETURN_IF_ERROR(co_await previous_->fill());
    const EncodedEntry* next = previous_->first();
    if (!next || next->depth < depth || (next->depth == depth && !name.empty() && next->name >= name))
      co_return Status();
    EncodedEntry entry = previous_->take();
    if (what == Previous::drop) continue;
    ++created_.unchanged;
    while (waiting_bytes_ > kWaitingBytesMax) CO_RETURN_IF_ERROR(co_await write_first());
    if (!slots_.empty()) {
      waiting_bytes_ += entry.bytes.size();
      slots_.back()->following.push_back(std::move(entry));
    } else if (pages_.append(entry)) {
      CO_RETURN_IF_ERROR(co_await pages_.end_page());
    }
  }
}

Task<void> TreeSaver::find_and_save(Slot& slot) {
  auto found = co_await from_.names.stat(slot.address, false, from_.timeout);
  // A directory is newer than the cursor, and is left to the next backup.
  slot.removed = found.is(Code::not_found) || (found.ok() && found->type == node::FileType::directory);
  if (found.ok() && found->type == node::FileType::regular) {
    slot.entry.inode = std::move(*found);
    co_return co_await save(slot);
  }
  if (found.ok()) slot.entry.inode = portable(std::move(*found));
  slot.saved.set(found.ok() || slot.removed ? Status() : found.error());
}

Task<void> TreeSaver::save(Slot& slot) {
  Status saved = co_await files_.save(slot.address, slot.entry);
  if (saved.ok()) co_await note_replicas(from_, slot.address, slot.usual_replicas, slot.entry);
  slot.saved.set(std::move(saved));
}

Status TreeSaver::leave_out(const std::string& path, const Error& error) {
  RETURN_IF_ERROR(objects_.status());
  const bool gone = error.is(Code::not_found) || error.is(Code::not_directory) || error.is(Code::is_directory);
  if (gone && !summary_.from_snapshot) return Status();
  // `io_error` is that of a tier: errors of the backup's own disk were returned above.
  const bool of_file = error.is(Code::damaged) || error.is(Code::io_error) || error.is(Code::invalid_path) ||
                       error.is(Code::unreachable) || (error.is(Code::permission_denied) && !path.empty());
  if (!gone && !of_file) return from_.failed(remote::Attempt::read, path_below(summary_.path, path), error);
  created_.left_out.add(path_below(summary_.path, path), error);
  return Status();
}

Task<Status> TreeSaver::write_first() {
  const Status saved = co_await slots_.front()->saved.wait();
  if (saved.is(Code::cancelled)) co_return saved;
  const std::unique_ptr<Slot> slot = std::move(slots_.front());
  slots_.pop_front();
  // While the cluster responds, only the nodes with this file's data are down.
  if (saved.is(Code::unreachable)) CO_RETURN_IF_ERROR(co_await from_.lookup(summary_.path));
  if (!saved.ok()) CO_RETURN_IF_ERROR(leave_out(slot->path, saved.error()));
  if (saved.ok() && !slot->removed) {
    if (slot->entry.inode.type == node::FileType::regular) progress_.file(slot->path, 0);
    if (pages_.append(slot->path, slot->entry)) CO_RETURN_IF_ERROR(co_await pages_.end_page());
  }
  for (const EncodedEntry& entry : slot->following) {
    waiting_bytes_ -= entry.bytes.size();
    if (pages_.append(entry)) CO_RETURN_IF_ERROR(co_await pages_.end_page());
  }
  co_return Status();
}

}  // namespace

Task<Status> create_backup(remote::Remote& from, const Repository& repository, CreateOptions options,
                           remote::Progress& progress, Created& created) {
  CO_ASSIGN_OR_RETURN(const auto previous,
                      co_await PreviousBackup::find(from, repository, options.read_at, options.full, created.summary));
  const Created at_first = created;
  TreeSaver saver(from, repository, options, progress, created, previous.get());
  const Status saved = co_await saver.run();
  if (previous && previous->is_unreadable()) {
    created = at_first;
    options.full = true;
    auto adopt = [&repository] { return repository.adopt_staged(); };
    CO_RETURN_IF_ERROR(co_await from.env.pool().run(adopt));
    co_return co_await create_backup(from, repository, std::move(options), progress, created);
  }
  CO_RETURN_IF_ERROR(saved);
  const Id salt = from.env.random().id();
  auto add = [&] { return repository.add(created.summary, salt); };
  co_return co_await from.env.pool().run(add);
}

}  // namespace vnetfs::backup
