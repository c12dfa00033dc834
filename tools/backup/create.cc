#include "tools/backup/create.h"

#include <deque>
#include <memory>

#include "base/hash.h"
#include "base/pending_result.h"
#include "node/client/remote/directory_cursor.h"
#include "node/model/protocol/directory_address.h"
#include "tools/backup/entry_reader.h"
#include "tools/backup/file_saver.h"
#include "tools/backup/policies.h"
#include "tools/remote/file_text.h"

namespace vnetfs::backup {

namespace {

constexpr std::size_t kSavedAtOnce = 64;
// A page ends after one in so many names. So a change leaves the other pages as they are.
constexpr std::uint64_t kPageEntriesMean = 128;
constexpr std::size_t kPageBytesMax = 512 * kKiB;
// So many files in a row that cannot be reached mean that the cluster has failed, not the files.
constexpr unsigned kUnreachableInRowMax = 16;

// Lists the tree in order, saves several files at once, and writes their entries in the order of the listing.
class TreeSaver {
 public:
  TreeSaver(remote::Remote& from, const Repository& repository, CreateOptions options, remote::Progress& progress,
            Created& created)
      : from_(from),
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
  };

  Task<Status> walk();
  Task<Status> add(std::string address, std::uint32_t depth, node::ListedInode named, std::uint8_t replicas);
  Task<Status> add_entries(std::string address, Id directory, std::uint32_t depth, std::uint8_t replicas);
  Task<void> save(Slot& slot);
  Task<Status> write_first();
  // Fails unless the backup can continue without this file or directory.
  Status leave_out(const std::string& path, const Error& error);
  Task<Status> end_page();

  remote::Remote& from_;
  const CreateOptions options_;
  remote::Progress& progress_;
  Created& created_;
  Summary& summary_;
  ObjectWriter objects_;
  FileSaver files_;
  std::map<Id, DirectoryPolicies> policies_;
  std::deque<std::unique_ptr<Slot>> slots_;
  std::string path_;  // of the entry that is being added, below the top directory
  ByteVector page_;
  unsigned unreachable_in_row_ = 0;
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

Task<Status> TreeSaver::walk() {
  auto top = co_await from_.names.stat(options_.read_at, true, from_.timeout);
  if (!top.ok()) co_return from_.failed(remote::Attempt::read, summary_.path, top.error());
  auto policies = co_await read_policies(from_);
  if (policies.is(Code::cancelled)) co_return policies.error();
  // The files matter more, and may be readable although a partition is not.
  if (!policies.ok()) created_.left_out.add(summary_.path, remote::about("cannot read the policies", policies.error()));
  if (policies.ok()) policies_ = std::move(*policies);
  node::ListedInode named;
  named.inode = std::move(*top);
  CO_RETURN_IF_ERROR(co_await add(options_.read_at, 0, std::move(named), 0));
  while (!slots_.empty()) CO_RETURN_IF_ERROR(co_await write_first());
  // If the directory has disappeared, so have files that would be missed otherwise.
  top = co_await from_.names.stat(options_.read_at, true, from_.timeout);
  if (top.is(Code::not_found) && summary_.from_snapshot) co_return Code::stale;
  if (!top.ok()) co_return from_.failed(remote::Attempt::read, summary_.path, top.error());
  co_return co_await end_page();
}

Task<Status> TreeSaver::add(std::string address, std::uint32_t depth, node::ListedInode named, std::uint8_t replicas) {
  if (slots_.size() == kSavedAtOnce) CO_RETURN_IF_ERROR(co_await write_first());
  const node::FileType type = named.inode.type;
  Slot& slot = *slots_.emplace_back(std::make_unique<Slot>(from_.env.loop()));
  slot.path = path_;
  slot.address = address;
  slot.usual_replicas = replicas;
  slot.entry.depth = depth;
  slot.entry.name = std::move(named.name);
  slot.entry.inode = std::move(named.inode);
  if (type == node::FileType::regular) {
    tasks_.spawn(save(slot));
    co_return Status();
  }
  const Id id = slot.entry.inode.id;
  if (const auto own = policies_.find(id); own != policies_.end()) summary_.policies[path_] = own->second;
  slot.entry.inode = portable(std::move(slot.entry.inode));
  slot.saved.set(Status());
  if (type != node::FileType::directory) co_return Status();
  replicas = slot.entry.inode.policy.value_or(node::FilePolicy()).replicas;
  co_return co_await add_entries(std::move(address), id, depth + 1, replicas);
}

Task<Status> TreeSaver::add_entries(std::string address, Id directory, std::uint32_t depth, std::uint8_t replicas) {
  const std::size_t length = path_.size();
  node::DirectoryCursor cursor(from_.names, address, from_.timeout);
  while (cursor.more()) {
    auto page = co_await cursor.next();
    if (!page.ok()) {
      if (!code_info(page.error().code()).retry_may_help) co_return leave_out(path_, page.error());
      co_return from_.failed(remote::Attempt::list, path_below(summary_.path, path_), page.error());
    }
    for (node::ListedInode& named : *page) {
      const std::string name = named.name;
      path_.append("/").append(name);
      CO_RETURN_IF_ERROR(
          co_await add(node::address_below(address, directory, name), depth, std::move(named), replicas));
      path_.resize(length);
    }
  }
  co_return Status();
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
  const bool unreachable = error.is(Code::unreachable) && ++unreachable_in_row_ < kUnreachableInRowMax;
  if (!gone && !unreachable && !error.is(Code::damaged) && !error.is(Code::invalid_path))
    return from_.failed(remote::Attempt::read, path_below(summary_.path, path), error);
  created_.left_out.add(path_below(summary_.path, path), error);
  return Status();
}

Task<Status> TreeSaver::write_first() {
  const Status saved = co_await slots_.front()->saved.wait();
  if (saved.is(Code::cancelled)) co_return saved;
  const std::unique_ptr<Slot> slot = std::move(slots_.front());
  slots_.pop_front();
  if (!saved.ok()) co_return leave_out(slot->path, saved.error());
  const node::Inode& inode = slot->entry.inode;
  ++(inode.type == node::FileType::directory ? summary_.directories : summary_.files);
  if (inode.type == node::FileType::regular) {
    unreachable_in_row_ = 0;
    summary_.bytes += inode.size;
    progress_.file(slot->path, 0);
  }
  append_entry(slot->entry, page_);
  if (page_.size() < kPageBytesMax && xxh3(as_bytes(slot->path)) % kPageEntriesMean != 0) co_return Status();
  co_return co_await end_page();
}

Task<Status> TreeSaver::end_page() {
  if (page_.empty()) co_return Status();
  const ObjectKey key = key_of_content(ObjectKind::page, page_);
  summary_.pages.push_back(key.hash);
  CO_RETURN_IF_ERROR(co_await objects_.add(key, page_));
  page_.clear();
  co_return Status();
}

}  // namespace

Task<Status> create_backup(remote::Remote& from, const Repository& repository, CreateOptions options,
                           remote::Progress& progress, Created& created) {
  TreeSaver saver(from, repository, std::move(options), progress, created);
  CO_RETURN_IF_ERROR(co_await saver.run());
  const Id salt = from.env.random().id();
  auto add = [&] { return repository.add(created.summary, salt); };
  co_return co_await from.env.pool().run(add);
}

}  // namespace vnetfs::backup
