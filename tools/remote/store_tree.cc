#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/event.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/client/remote/store_with_retries.h"
#include "node/client/remote/tree_writer.h"
#include "node/model/protocol/change_messages.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/snapshot.h"
#include "tools/remote/file_text.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/local_io.h"
#include "tools/remote/local_tree.h"
#include "tools/remote/parallel_transfers.h"
#include "tools/remote/remote.h"
#include "tools/remote/special_file.h"
#include "tools/remote/transfer.h"
#include "tools/remote/tree_entries.h"

namespace vnetfs::remote {

namespace {

using node::FileType;

// Returns the names in the order of the cluster's listings, so that both can be compared.
Result<std::vector<std::string>> names_in(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  std::filesystem::directory_iterator each(directory, error), end;
  for (; !error && each != end; each.increment(error)) names.push_back(each->path().filename().string());
  if (error) return local_error(error.value(), "read", "local directory " + directory);
  std::ranges::sort(names);
  return names;
}

// Such as the tags of an object, and locks. Local files normally lack them, which is no reason to remove them.
bool belongs_to_gateway(const node::Xattr& xattr) {
  return xattr.name.starts_with("user.s3.") || xattr.name.starts_with("user.dav.");
}

// Creates directories of the cluster in the background, many with one request.
// One request is in flight at a time, and takes what was added meanwhile. Call stop() before destruction.
class NewDirectories {
 public:
  explicit NewDirectories(Remote& to) : to_(to), changed_(to.env.loop()), sender_(to.env.loop()) {}

  // Parents must be added first. A directory may exist. Waits while many are queued, and returns an earlier error.
  Task<Status> add(std::string path, node::Attributes attributes);
  std::uint64_t added() const { return made_ + queue_.size(); }
  // Returns when the first `count` directories exist, or with the error that has ended the work.
  Task<Status> wait_for(std::uint64_t count);
  Task<void> stop() { return sender_.stop(); }

 private:
  Task<void> send_all();
  // Returns how many of the first directories in the queue it has created.
  Task<Result<std::size_t>> send_some();

  Remote& to_;
  std::deque<TreeDirectory> queue_;  // with those that are being sent
  std::uint64_t made_ = 0;
  Status status_;
  Event changed_;
  TaskGroup sender_;
};

constexpr std::size_t kDirectoriesQueued = 2048;
constexpr std::size_t kDirectoriesInRequest = 256, kPathBytesInRequest = 256 * kKiB;
static_assert(kDirectoriesInRequest <= net::kBatchChangesMax);

Task<Status> NewDirectories::add(std::string path, node::Attributes attributes) {
  if (queue_.size() >= kDirectoriesQueued) CO_RETURN_IF_ERROR(co_await wait_for(made_ + 1));
  CO_RETURN_IF_ERROR(status_);
  queue_.push_back(TreeDirectory{std::move(path), std::move(attributes)});
  if (queue_.size() == 1) sender_.spawn(send_all());
  co_return Status();
}

Task<Status> NewDirectories::wait_for(std::uint64_t count) {
  while (made_ < count) {
    CO_RETURN_IF_ERROR(status_);
    const bool woken = co_await changed_.wait();
    if (!woken) co_return Code::cancelled;
  }
  co_return Status();
}

Task<Result<std::size_t>> NewDirectories::send_some() {
  // They need no operation ids, since a repetition finds the directories and succeeds.
  std::vector<node::FileChange> batch;
  std::size_t count = 0, bytes = 0;
  for (; count < queue_.size() && count < kDirectoriesInRequest && bytes < kPathBytesInRequest; ++count) {
    batch.emplace_back(queue_[count].path, node::op::MakeDirectory{queue_[count].attributes, true}, node::Change());
    bytes += queue_[count].path.size();
  }
  auto all = co_await to_.files.apply_batch(std::move(batch), to_.timeout);
  // One by one, each has the whole timeout, and an error names its directory.
  for (std::size_t i = 0; i < count; ++i) {
    if (all.ok() && (*all)[i].ok()) continue;
    auto made = co_await to_.names.make_directory(queue_[i].path, true, queue_[i].attributes, to_.timeout);
    if (!made.ok()) co_return to_.failed(Attempt::create, queue_[i].path, made.error());
  }
  co_return count;
}

Task<void> NewDirectories::send_all() {
  for (bool more = true; more;) {
    auto sent = co_await send_some();
    if (sent.ok()) {
      queue_.erase(queue_.begin(), queue_.begin() + static_cast<std::ptrdiff_t>(*sent));
      made_ += *sent;
    } else {
      status_ = sent.error();
    }
    more = sent.ok() && !queue_.empty();
    changed_.notify_all();
  }
}

// Stores small local files, many with one request.
// Its memory is limited by the number and size of the requests, whatever the number of files is.
class SmallFiles {
 public:
  SmallFiles(Remote& to, StoreParameters parameters, Transfer& done, ParallelTransfers& transfers,
             NewDirectories& directories)
      : to_(to),
        parameters_(std::move(parameters)),
        done_(done),
        transfers_(transfers),
        directories_(directories),
        requests_(to.env.loop(), kRequestsAtOnce) {}

  // Whether a file of this size can be stored in its directory entry.
  bool fits(std::uint64_t size) const {
    return size <= kInlineMax && parameters_.replicas == 0 && !parameters_.if_version && !parameters_.offset;
  }
  // False when a transfer has failed. Its directory must have been added.
  Task<bool> add(std::string source, std::string path, const struct stat& about);
  Task<bool> flush();

 private:
  struct File {
    std::string source, path;
    struct stat about{};
    std::vector<node::Xattr> xattrs;
  };
  using Pending = std::vector<File>;
  static constexpr std::size_t kFilesInRequest = 256;
  // More would only queue at the nodes, and time out there.
  static constexpr std::size_t kRequestsAtOnce = 8;
  static constexpr std::size_t kBytesInRequest = 512 * kKiB;
  static constexpr std::size_t kPerFile = 256;

  Task<Status> store(Pending files, Permit);

  Remote& to_;
  const StoreParameters parameters_;
  Transfer& done_;
  ParallelTransfers& transfers_;
  NewDirectories& directories_;
  Semaphore requests_;
  Instant moved_{};  // when a file was stored last
  Pending pending_;
  std::size_t bytes_ = 0;
};

// Reads to the end, with a buffer for the expected size. Empty if the file has grown beyond the limit meanwhile.
Result<std::optional<ByteVector>> read_small(const std::string& source, std::uint64_t expected) {
  ASSIGN_OR_RETURN(Descriptor descriptor, open_to_read(source));
  ByteVector bytes(static_cast<std::size_t>(expected) + 1);
  std::size_t have = 0;
  while (true) {
    if (have == bytes.size()) bytes.resize(kInlineMax + 1);
    ssize_t got = ::read(descriptor.number(), bytes.data() + have, bytes.size() - have);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return local_error(errno, "read", descriptor.name());
    have += static_cast<std::size_t>(got);
    if (have > kInlineMax) return std::optional<ByteVector>();
    if (got == 0) break;
  }
  bytes.resize(have);
  return std::optional(std::move(bytes));
}

Task<bool> SmallFiles::add(std::string source, std::string path, const struct stat& about) {
  auto xattrs = xattrs_of(source);
  if (!xattrs.ok()) {
    Status skipped = done_.unreadable(xattrs.error());
    if (!skipped.ok()) transfers_.fail(skipped.error());
    co_return skipped.ok();
  }
  bytes_ += static_cast<std::size_t>(about.st_size) + kPerFile + encode(*xattrs).size();
  pending_.push_back({std::move(source), std::move(path), about, std::move(*xattrs)});
  if (pending_.size() < kFilesInRequest && bytes_ < kBytesInRequest) co_return true;
  co_return co_await flush();
}

Task<bool> SmallFiles::flush() {
  bytes_ = 0;
  if (pending_.empty()) co_return true;
  Pending files;
  files.swap(pending_);
  // Far from the cluster, they spend their time on the link.
  if (to_.holders.distant()) {
    constexpr std::size_t kUsual = kRequestsAtOnce * kBytesInRequest;
    requests_.set_limit(to_.files.link().window(net::Direction::send, seconds(2), kUsual, 3 * kUsual) /
                        kBytesInRequest);
  }
  auto permit = co_await requests_.acquire(1);
  if (!permit.ok()) transfers_.fail(permit.error());
  if (!permit.ok()) co_return false;
  co_return co_await transfers_.start(store(std::move(files), std::move(*permit)));
}

Task<Status> SmallFiles::store(Pending files, Permit) {
  CO_RETURN_IF_ERROR(co_await directories_.wait_for(directories_.added()));
  std::vector<node::FileChange> request;
  Pending sent, alone;
  for (File& each : files) {
    auto read = read_small(each.source, static_cast<std::uint64_t>(each.about.st_size));
    if (!read.ok()) {
      CO_RETURN_IF_ERROR(done_.unreadable(read.error()));
      continue;
    }
    std::optional<ByteVector>& content = *read;
    if (!content) {
      alone.push_back(std::move(each));
      continue;
    }
    node::op::Store operation{
        std::move(*content), imported_attributes(each.about, std::move(each.xattrs), each.path), {}};
    request.emplace_back(each.path, std::move(operation), to_.names.change(to_.timeout));
    request.back().options.only_if.absent = parameters_.if_absent;
    sent.push_back(std::move(each));
  }
  CO_ASSIGN_OR_RETURN(auto results,
                      co_await node::store_with_retries(to_.env, to_.files, std::move(request), to_.timeout, moved_));
  for (std::size_t i = 0; i < results.size(); ++i) {
    Result<node::Inode>& result = results[i];
    // The policy of the directory does not allow files of this size in directory entries.
    if (result.is(Code::too_large)) {
      alone.push_back(std::move(sent[i]));
      continue;
    }
    if (!result.ok()) co_return to_.failed(Attempt::store, sent[i].path, result.error());
    if (done_.progress) done_.progress->moved(result->size);
    done_.add_file(sent[i].path, result->size);
  }
  for (File& file : alone) CO_RETURN_IF_ERROR(co_await store_file(to_, file.source, file.path, parameters_, done_));
  co_return Status();
}

Id local_file_id(const struct stat& about) {
  Id id;
  store_be64(id.bytes.data(), about.st_dev);
  store_be64(id.bytes.data() + sizeof(std::uint64_t), about.st_ino);
  return id;
}

node::AttributeChange change_to_local(const struct stat& about) {
  node::AttributeChange change = node::change_to_attributes(attributes_of(about));
  change.accessed.reset();
  change.imported_owner = true;
  return change;
}

// Stores one local directory tree.
class StoreWalk {
 public:
  StoreWalk(Remote& to, const std::string& path, const StoreParameters& parameters, Transfer& done)
      : to_(to),
        parameters_(parameters),
        done_(done),
        there_(to, path),
        new_directories_(to),
        transfers_(to.env),
        small_(to, parameters, done, transfers_, new_directories_),
        writer_(to.env, to.names, {.timeout = to.timeout, .links_replace = !parameters.if_absent}) {}

  Task<Status> run(std::string source, std::string path);

 private:
  using Known = std::optional<node::Inode>;  // what the cluster has under the same name

  // False when a transfer has failed. `depth`: of the entries in the directory, or of the entry.
  Task<Result<bool>> directory(std::string source, std::string path, struct stat about, bool exists, std::size_t depth);
  Task<Result<bool>> entry(std::string source, std::string path, Known known, std::size_t depth);
  Task<Result<bool>> transfer(std::string source, std::string path, struct stat about);
  // Runs the task when the directories that were found so far exist.
  Task<Status> after_directories(Task<Status> task);
  // Removes the entries before this name, or all that are left without a name, and returns the one with the name.
  Task<Result<Known>> match(std::string path, std::string name, std::size_t depth);
  Task<Status> remove(std::string path, FileType type);
  void postpone_attributes(const std::string& source, const std::string& path, const struct stat& about, bool exists);
  // Gives a stored file or directory, which has `present`, the extended attributes of the local one.
  Task<Status> update_xattrs(std::string source, std::string path, std::vector<node::Xattr> present);

  Remote& to_;
  const StoreParameters parameters_;
  Transfer& done_;
  TreeEntries there_;  // what the cluster has, if that is compared
  NewDirectories new_directories_;
  ParallelTransfers transfers_;
  SmallFiles small_;
  node::TreeWriter writer_;
};

Task<Status> StoreWalk::run(std::string source, std::string path) {
  struct stat about{};
  if (::stat(source.c_str(), &about) != 0) co_return local_error(errno, "read", "local directory " + source);
  bool exists = false;
  if (parameters_.preview) {
    auto there = co_await to_.names.stat(path, true, to_.timeout);
    exists = there.ok();
  } else {
    auto made = co_await to_.names.make_directory(path, true, attributes_of(about), to_.timeout);
    if (!made.ok()) co_return to_.failed(Attempt::create, path, made.error());
    CO_RETURN_IF_ERROR(co_await update_xattrs(source, path, std::move(made->attributes.xattrs)));
    exists = true;
  }
  auto walked = co_await directory(std::move(source), std::move(path), about, exists, 0);
  if (!walked.ok()) transfers_.fail(walked.error());
  if (walked.ok()) (void)co_await small_.flush();
  Status stored = co_await transfers_.join();
  if (stored.ok()) stored = co_await new_directories_.wait_for(new_directories_.added());
  co_await new_directories_.stop();
  CO_RETURN_IF_ERROR(std::move(stored));
  co_return co_await writer_.finish();
}

Task<Status> StoreWalk::after_directories(Task<Status> task) {
  CO_RETURN_IF_ERROR(co_await new_directories_.wait_for(new_directories_.added()));
  co_return co_await std::move(task);
}

void StoreWalk::postpone_attributes(const std::string& source, const std::string& path, const struct stat& about,
                                    bool exists) {
  node::AttributeChange change = change_to_local(about);
  // The walk reports a directory that cannot be read.
  if (auto xattrs = xattrs_of(source); xattrs.ok() && !exists) change.xattrs = std::move(*xattrs);
  writer_.postpone_attributes(path, std::move(change), [this](const std::string& at, const Status& set) -> Status {
    // A key that may only create leaves directories as it has created them.
    if (set.ok() || set.is(Code::permission_denied)) return Status();
    return to_.failed(Attempt::change, at, set.error());
  });
}

Task<Status> StoreWalk::update_xattrs(std::string source, std::string path, std::vector<node::Xattr> present) {
  auto wanted = xattrs_of(source);
  if (!wanted.ok()) co_return done_.unreadable(wanted.error());
  std::erase_if(*wanted, [](const node::Xattr& xattr) { return xattr.name == kExportedObjectAttribute; });
  node::AttributeChange change;
  for (const node::Xattr& xattr : *wanted)
    if (std::ranges::count(present, xattr) == 0) change.xattrs.push_back(xattr);
  for (const node::Xattr& xattr : present) {
    const bool gone = is_transferred(xattr) && std::ranges::count(*wanted, xattr.name, &node::Xattr::name) == 0;
    if (gone && parameters_.remove_others && !belongs_to_gateway(xattr)) change.xattrs_gone.push_back(xattr.name);
  }
  if (change.xattrs.empty() && change.xattrs_gone.empty()) co_return Status();
  co_return co_await to_.change(path, false, std::move(change));
}

Task<Status> StoreWalk::remove(std::string path, FileType type) {
  if (!parameters_.remove_others || path.ends_with("/" + std::string(node::kVersionsDirectory))) co_return Status();
  ++done_.removed;
  const bool tree = type == FileType::directory;
  if (parameters_.preview) {
    parameters_.preview("remove", tree ? path + "/" : path);
    co_return Status();
  }
  Status removed;
  if (tree) {
    auto entries = co_await to_.names.remove_tree(path, to_.timeout);
    if (!entries.ok()) removed = entries.error();
  } else {
    removed = co_await to_.names.remove(path, node::RemoveWhat::file, to_.timeout);
  }
  if (!removed.ok() && !removed.is(Code::not_found)) co_return to_.failed(Attempt::remove, path, removed.error());
  co_return Status();
}

Task<Result<StoreWalk::Known>> StoreWalk::match(std::string path, std::string name, std::size_t depth) {
  while (true) {
    CO_ASSIGN_OR_RETURN(const TreeEntries::Entry* next, co_await there_.peek(depth));
    if (!next || (!name.empty() && next->name > name)) co_return Known();
    TreeEntries::Entry entry = there_.take();
    if (entry.name == name) co_return Known(std::move(entry.inode));
    CO_RETURN_IF_ERROR(co_await remove(below(path, entry.name), entry.inode.type));
  }
}

Task<Result<bool>> StoreWalk::directory(std::string source, std::string path, struct stat about, bool exists,
                                        std::size_t depth) {
  if (parameters_.preview) {
    if (!exists) parameters_.preview("store", path + "/");
  } else {
    if (!exists) CO_RETURN_IF_ERROR(co_await new_directories_.add(path, attributes_of(about)));
    postpone_attributes(source, path, about, exists);
    ++done_.directories;
  }
  auto names = names_in(source);
  if (!names.ok()) {
    CO_RETURN_IF_ERROR(done_.unreadable(names.error()));
    co_return true;
  }
  // A disk that is not mounted looks like this.
  if (depth == 0 && names->empty() && parameters_.remove_others && exists) {
    CO_ASSIGN_OR_RETURN(const TreeEntries::Entry* first, co_await there_.peek(depth));
    if (first)
      co_return Error(
          Code::not_empty,
          "the local directory " + source +
              " is empty, so --delete would remove everything; check that its disk is mounted, or use 'vortex rm -r'");
  }
  for (const std::string& name : *names) {
    if (name == node::kSnapshotsName) {
      const std::string reserved = "cannot store " + local_file(below(source, name)) + ": the name is reserved";
      CO_RETURN_IF_ERROR(done_.unreadable(Error(Code::invalid_path, reserved)));
      continue;
    }
    Known known;
    if (parameters_.compares() && exists) {
      CO_ASSIGN_OR_RETURN(known, co_await match(path, name, depth));
    }
    CO_ASSIGN_OR_RETURN(bool goes_on, co_await entry(below(source, name), below(path, name), std::move(known), depth));
    if (!goes_on) co_return false;
  }
  if (parameters_.remove_others && exists) CO_RETURN_IF_ERROR(co_await match(path, std::string(), depth));
  co_return true;
}

Task<Result<bool>> StoreWalk::entry(std::string source, std::string path, Known known, std::size_t depth) {
  struct stat about{};
  std::error_code error;
  std::string link;
  bool readable = ::lstat(source.c_str(), &about) == 0;
  const int why = errno;
  if (readable && S_ISLNK(about.st_mode)) link = std::filesystem::read_symlink(source, error).string();
  if (!readable || error) {
    CO_RETURN_IF_ERROR(done_.unreadable(local_error(readable ? error.value() : why, "read", local_file(source))));
    co_return true;
  }
  // A directory and another file cannot replace each other.
  if (known && S_ISDIR(about.st_mode) != (known->type == FileType::directory)) {
    CO_RETURN_IF_ERROR(co_await remove(path, known->type));
    known.reset();
  }
  const bool has_xattrs = S_ISDIR(about.st_mode) || S_ISREG(about.st_mode);
  if (known && known->type == type_of(about) && has_xattrs && !parameters_.preview && !parameters_.if_absent)
    CO_RETURN_IF_ERROR(co_await update_xattrs(source, path, known->attributes.xattrs));
  if (S_ISDIR(about.st_mode))
    co_return co_await directory(std::move(source), std::move(path), about, known.has_value(), depth + 1);
  if (known && unchanged(*known, about, link)) {
    ++done_.skipped;
    const bool same = S_ISLNK(about.st_mode) || same_owner_and_mode(known->attributes, attributes_of(about));
    if (!same && !parameters_.preview) CO_RETURN_IF_ERROR(co_await to_.change(path, false, change_to_local(about)));
    co_return true;
  }
  if (parameters_.preview) {
    parameters_.preview("store", path);
    ++done_.files;
    co_return true;
  }
  co_return co_await transfer(std::move(source), std::move(path), about);
}

Task<Result<bool>> StoreWalk::transfer(std::string source, std::string path, struct stat about) {
  if (S_ISLNK(about.st_mode)) {
    Task<Status> link = store_link(to_, writer_, std::move(source), std::move(path), parameters_.if_absent, done_);
    co_return co_await transfers_.start(after_directories(std::move(link)));
  }
  if (!S_ISREG(about.st_mode)) {
    CO_RETURN_IF_ERROR(co_await new_directories_.wait_for(new_directories_.added()));
    CO_RETURN_IF_ERROR(co_await store_special(to_, writer_, about, path, parameters_.if_absent, done_));
    co_return true;
  }
  auto on_linked = [this](const std::string& at, const Status& linked) {
    return linked.ok() ? linked : Status(to_.failed(Attempt::link, at, linked.error()));
  };
  if (about.st_nlink > 1 && writer_.postpone_link(local_file_id(about), path, on_linked)) co_return true;
  if (small_.fits(static_cast<std::uint64_t>(about.st_size)))
    co_return co_await small_.add(std::move(source), std::move(path), about);
  StoreParameters parameters = parameters_;
  parameters.resume = false;  // it was compared already
  Task<Status> file = store_file(to_, std::move(source), std::move(path), std::move(parameters), done_);
  co_return co_await transfers_.start_sized(static_cast<std::uint64_t>(about.st_size),
                                            after_directories(std::move(file)));
}

}  // namespace

Task<Status> store_tree(Remote& to, std::string source, std::string path, StoreParameters parameters, Transfer& done) {
  StoreWalk walk(to, path, parameters, done);
  co_return co_await walk.run(std::move(source), std::move(path));
}

}  // namespace vnetfs::remote
