#include "tools/backup/restore.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>
#include <vector>

#include "base/semaphore.h"
#include "node/client/remote/indexed_settings.h"
#include "node/client/remote/locking_tree.h"
#include "node/client/remote/store_with_retries.h"
#include "node/client/remote/tree_writer.h"
#include "node/client/transfer/storer.h"
#include "node/client/transfer/stream.h"
#include "node/model/protocol/directory_address.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/snapshot.h"
#include "tools/backup/accounts.h"
#include "tools/backup/content_source.h"
#include "tools/backup/entry_reader.h"
#include "tools/backup/saved_settings.h"
#include "tools/remote/file_text.h"
#include "tools/remote/parallel_transfers.h"

namespace vnetfs::backup {
namespace {

constexpr std::size_t kFilesInRequest = 256, kBytesInRequest = 512 * kKiB, kBytesPerFile = 256;
// Hard links and attributes of directories wait for the files before them.
constexpr std::size_t kPostponedMax = 4096;

Result<ByteVector> small_content(const Repository& repository, const Entry& entry) {
  if (entry.inode.size == 0) return ByteVector();
  ASSIGN_OR_RETURN(ByteVector content, repository.read(key_of_small_file(entry.inode.etag)));
  if (content.size() != entry.inode.size) return Error(Code::damaged, "its content does not match its size");
  return content;
}

struct FileToRestore {
  std::string path;  // in the cluster
  Entry entry;
  bool may_exist = false;  // its directory is older than this command

  // Such a file cannot replace another one by a rename, which would take its version id.
  bool has_version_id() const { return entry.inode.attributes.label != node::VersionLabel(); }
};

// Creates single files of a backup in a cluster: everything but directories.
// Calls may overlap. A file that cannot be restored is added to the problems; only a failure of the cluster is an
// error.
class FileRestorer {
 public:
  // The arguments must outlive it.
  FileRestorer(remote::Remote& to, node::TreeWriter& writer, const Repository& repository, Existing existing,
               remote::Progress& progress, Restored& restored);

  Task<Status> restore(FileToRestore file);
  // Returns true if the file is another name of an earlier one, which the writer will link.
  bool postpone_link(const FileToRestore& file);
  // Stores small files that do not exist yet with a single request.
  Task<Status> restore_small(std::vector<FileToRestore> files);
  // The result of the command if this file or directory has failed.
  Status failed(const std::string& path, const Error& error);

 private:
  // A store keeps up to about kStoreBytes of its file in memory.
  static constexpr std::size_t kStoreBytes = 96 * kMiB, kMemory = 3 * kStoreBytes;
  // More would only queue at the nodes.
  static constexpr std::size_t kRequestsAtOnce = 8;

  // These fail with `exists` instead of replacing a file, unless they get its version.
  Task<Status> make(const FileToRestore& file, std::string path);
  Task<Status> store(const Entry& entry, std::string path, std::optional<std::uint64_t> replaced = std::nullopt);
  // `replicas`: 0 for those of the directory.
  Task<Status> store_with(const Entry& entry, std::string path, std::uint8_t replicas,
                          std::optional<std::uint64_t> replaced);
  Status finished(const std::string& path, node::FileType type, std::uint64_t size, const Status& status);

  remote::Remote& to_;
  node::TreeWriter& writer_;
  const Repository& repository_;
  const Existing existing_;
  remote::Progress& progress_;
  Restored& restored_;
  Semaphore memory_, requests_;
  Instant moved_{};  // when a small file was stored last
};

FileRestorer::FileRestorer(remote::Remote& to, node::TreeWriter& writer, const Repository& repository,
                           Existing existing, remote::Progress& progress, Restored& restored)
    : to_(to),
      writer_(writer),
      repository_(repository),
      existing_(existing),
      progress_(progress),
      restored_(restored),
      memory_(to.env.loop(), kMemory),
      requests_(to.env.loop(), kRequestsAtOnce) {}

Status FileRestorer::failed(const std::string& path, const Error& error) {
  constexpr std::array kOfOneFile = {Code::damaged,   Code::exists,       Code::is_directory, Code::not_directory,
                                     Code::not_found, Code::invalid_path, Code::unsupported};
  // A key that may not add versions can still restore the current ones.
  const bool of_version = error.is(Code::permission_denied) && node::names_versions_directory(path);
  if (!of_version && std::ranges::count(kOfOneFile, error.code()) == 0)
    return to_.failed(remote::Attempt::create, path, error);
  restored_.problems.add(path, error);
  restored_.damaged = restored_.damaged || error.is(Code::damaged);
  return Status();
}

Status FileRestorer::finished(const std::string& path, node::FileType type, std::uint64_t size, const Status& status) {
  if (!status.ok()) return failed(path, status.error());
  ++restored_.files;
  if (type == node::FileType::regular) restored_.bytes += size;
  progress_.file(path, size);
  return Status();
}

bool FileRestorer::postpone_link(const FileToRestore& file) {
  const node::Inode& inode = file.entry.inode;
  if (inode.links <= 1 || (file.may_exist && existing_ == Existing::replace && file.has_version_id())) return false;
  auto on_linked = [this, type = inode.type, size = inode.size](const std::string& path, const Status& linked) {
    if (!linked.is(Code::exists) || existing_ == Existing::replace) return finished(path, type, size, linked);
    ++restored_.kept;
    return Status();
  };
  return writer_.postpone_link(inode.id, file.path, on_linked);
}

Task<Status> FileRestorer::restore(FileToRestore file) {
  Result<std::optional<node::Inode>> found = std::optional<node::Inode>();
  if (file.may_exist) found = co_await writer_.existing_file(file.path);
  if (!found.ok()) co_return failed(file.path, found.error());
  const std::optional<node::Inode>& there = *found;
  if (there && existing_ != Existing::replace) {
    ++restored_.kept;
    co_return Status();
  }
  const node::TreeWriter::Create create = [this, &file](std::string at) { return make(file, std::move(at)); };
  Status done;
  if (there && there->type == node::FileType::regular && file.has_version_id()) {
    done = co_await store(file.entry, file.path, there->version);
  } else if (there) {
    done = co_await writer_.replace(file.path, create);
  } else {
    done = co_await create(file.path);
  }
  co_return finished(file.path, file.entry.inode.type, file.entry.inode.size, done);
}

Task<Status> FileRestorer::make(const FileToRestore& file, std::string path) {
  if (file.entry.inode.type == node::FileType::regular) return store(file.entry, std::move(path));
  return writer_.create_special(file.entry.inode, std::move(path));
}

Task<Status> FileRestorer::store(const Entry& entry, std::string path, std::optional<std::uint64_t> replaced) {
  const std::uint8_t replicas = entry.inode.policy ? entry.inode.policy->replicas : 0;
  const Status stored = co_await store_with(entry, path, replicas, replaced);
  if (replicas == 0 || !(stored.is(Code::too_few_nodes) || stored.is(Code::permission_denied))) co_return stored;
  CO_RETURN_IF_ERROR(co_await store_with(entry, path, 0, replaced));
  restored_.problems.add(path, remote::about("restored with the usual number of copies", stored.error()));
  co_return Status();
}

Task<Status> FileRestorer::store_with(const Entry& entry, std::string path, std::uint8_t replicas,
                                      std::optional<std::uint64_t> replaced) {
  const std::size_t needed = std::clamp<std::uint64_t>(entry.inode.size, 1, kStoreBytes);
  CO_ASSIGN_OR_RETURN(const Permit memory, co_await memory_.acquire(needed));
  ContentSource content(to_.env, repository_, entry);
  remote::CountedSource counted(content, &progress_);
  node::StoreOptions options;
  options.attributes = entry.inode.attributes;
  options.replicas = replicas;
  options.expected_bytes = entry.inode.size;
  options.change = to_.names.change(to_.timeout);
  options.change.only_if.absent = !replaced;
  options.change.only_if.version = replaced;
  options.record_timeout = to_.timeout;
  node::Storer storer(to_.env, to_.files, to_.holders);
  const auto stored = co_await storer.store(std::move(path), counted, std::move(options));
  co_await content.stop();
  CO_RETURN_IF_ERROR(stored);
  co_return Status();
}

Task<Status> FileRestorer::restore_small(std::vector<FileToRestore> files) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await requests_.acquire(1));
  auto read_all = [this, &files] {
    std::vector<Result<ByteVector>> all(files.size(), ByteVector());
    repository_.for_each(files.size(), [&](std::size_t i) { all[i] = small_content(repository_, files[i].entry); });
    return all;
  };
  std::vector<Result<ByteVector>> contents = co_await to_.env.pool().run(read_all);
  std::vector<node::FileChange> request;
  std::vector<const FileToRestore*> sent;
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (!contents[i].ok()) {
      CO_RETURN_IF_ERROR(failed(files[i].path, contents[i].error()));
      continue;
    }
    node::op::Store operation{std::move(*contents[i]), files[i].entry.inode.attributes, {}};
    request.emplace_back(files[i].path, std::move(operation), to_.names.change(to_.timeout));
    request.back().options.only_if.absent = true;
    sent.push_back(&files[i]);
  }
  if (sent.empty()) co_return Status();
  CO_ASSIGN_OR_RETURN(auto results,
                      co_await node::store_with_retries(to_.env, to_.files, std::move(request), to_.timeout, moved_));
  for (std::size_t i = 0; i < results.size(); ++i) {
    Status stored;
    if (results[i].ok()) progress_.moved(results[i]->size);
    if (!results[i].ok()) stored = results[i].error();
    // The policy of the directory demands chunks.
    if (stored.is(Code::too_large)) stored = co_await store(sent[i]->entry, sent[i]->path);
    CO_RETURN_IF_ERROR(finished(sent[i]->path, node::FileType::regular, sent[i]->entry.inode.size, stored));
  }
  co_return Status();
}

template <class T>
Status note_refusal(const Result<T>& set, const std::string& path, const char* what, Problems& problems) {
  if (set.ok()) return Status();
  if (set.is(Code::cancelled) || code_info(set.error().code()).retry_may_help) return set.error();
  problems.add(path, remote::about(std::string("cannot set its ") + what, set.error()));
  return Status();
}

Task<Status> restore_lock(remote::Remote& to, std::string path, node::AttributeChange change, Problems& problems) {
  auto setting = change.locking ? node::set_default_retention(to.names, path, *change.locking, to.timeout)
                                : node::without_response(to.names.set(path, false, change, to.timeout));
  const Status set = co_await std::move(setting);
  co_return set.is(Code::not_found) ? Status() : note_refusal(set, path, "object lock", problems);
}

std::size_t request_bytes(const FileToRestore& file) {
  std::size_t bytes = kBytesPerFile + file.path.size() + file.entry.inode.size;
  if (const auto& object = file.entry.inode.attributes.object) bytes += object->bytes();
  for (const node::Xattr& xattr : file.entry.inode.attributes.xattrs)
    bytes += 8 + xattr.name.size() + xattr.value.size();
  return bytes;
}

class TreeRestorer {
 public:
  TreeRestorer(remote::Remote& to, const Repository& repository, RestoreOptions options, remote::Progress& progress,
               Restored& restored)
      : to_(to),
        options_(std::move(options)),
        restored_(restored),
        writer_(to.env, to.names, {.timeout = to.timeout, .links_replace = options_.existing == Existing::replace}),
        files_(to, writer_, repository, options_.existing, progress, restored),
        access_(to, restored),
        transfers_(to.env) {}

  Task<Status> run(EntryReader& entries);

 private:
  struct Directory {
    std::string path;  // or its address, if that is too long
    Id id;
    node::Attributes attributes;
    node::SettingsChange kept;  // names the settings that an existing directory keeps
    bool existed = false;
    bool failed = false;  // nothing is restored in it
  };

  Task<Status> walk(EntryReader& entries);
  Task<Status> prepare_target(const Entry& entry);
  Task<Status> note_policies(node::DirectorySettings wanted);
  Task<Status> add(std::string path, Entry entry);
  Task<Status> make_directory(Directory& directory, const node::Inode& inode);
  Task<Status> send_small_files();
  // Leaves all directories but the first `depth`.
  void leave_directories(std::size_t depth);
  Task<Status> finish_postponed();
  Task<Status> set_policies();
  Task<Status> start(Task<Status> task);

  remote::Remote& to_;
  const RestoreOptions options_;
  Restored& restored_;
  node::TreeWriter writer_;
  FileRestorer files_;
  AccessRestorer access_;
  std::vector<Directory> open_;  // the path of the current entry
  std::vector<FileToRestore> small_files_;
  std::size_t small_bytes_ = 0;
  std::map<std::string, node::DirectorySettings> policies_;  // by path in the cluster
  std::map<std::string, node::AttributeChange> locks_;       // the same
  remote::ParallelTransfers transfers_;
};

Task<Status> TreeRestorer::start(Task<Status> task) {
  const bool started = co_await transfers_.start(std::move(task));
  if (started) co_return Status();
  co_return co_await transfers_.join();
}

Task<Status> TreeRestorer::run(EntryReader& entries) {
  const Status walked = co_await walk(entries);
  // What precedes a damaged page is completed.
  if (!walked.ok() && !walked.is(Code::damaged)) transfers_.fail(walked.error());
  leave_directories(0);
  CO_RETURN_IF_ERROR(co_await finish_postponed());
  CO_RETURN_IF_ERROR(co_await set_policies());
  if (walked.ok()) co_return co_await access_.finish();
  co_return walked;
}

// Last, since a quota may be below what its directory contains, and a schedule should not keep half of a tree.
Task<Status> TreeRestorer::set_policies() {
  for (const auto& directory : policies_)
    CO_RETURN_IF_ERROR(co_await start(restore_policies(to_, directory.first, directory.second, restored_.problems)));
  for (const auto& lock : locks_)
    CO_RETURN_IF_ERROR(co_await start(restore_lock(to_, lock.first, lock.second, restored_.problems)));
  co_return co_await transfers_.join();
}

// Notes the settings of the current directory. The top one goes on inheriting what applies to it already.
Task<Status> TreeRestorer::note_policies(node::DirectorySettings wanted) {
  const Directory& directory = open_.back();
  if (open_.size() == 1) {
    CO_ASSIGN_OR_RETURN(const auto applied,
                        co_await node::inheritable_settings(to_.files, directory.path, to_.timeout));
    wanted = node::SettingsChange::between(applied, wanted).values;
  }
  policies_[directory.path] = directory.kept.removed_from(std::move(wanted));
  co_return Status();
}

Task<Status> TreeRestorer::walk(EntryReader& entries) {
  node::DirectorySettings above;     // what the part inherits within the backup
  std::optional<std::uint32_t> top;  // the depth of the part, when it has been found
  while (true) {
    CO_ASSIGN_OR_RETURN(std::optional<EntryReader::Found> found, entries.next());
    if (!found || (top && found->entry.depth <= *top)) break;
    const auto listed = entries.summary().policies.find(found->path);
    auto policies = listed == entries.summary().policies.end() ? node::DirectorySettings() : listed->second;
    const bool directory = found->entry.inode.type == node::FileType::directory;
    if (!top && directory && (options_.part + "/").starts_with(found->path + "/"))
      above = passed_on(found->entry.inode, policies, above);
    if (!top && found->path != options_.part) continue;
    if (!top) {
      if (directory && found->entry.depth > 0) found->entry.inode.policy = above.policy();
      policies.inherit(above.only_indexed());
      top = found->entry.depth;
      CO_RETURN_IF_ERROR(co_await prepare_target(found->entry));
      CO_RETURN_IF_ERROR(co_await access_.begin(entries.summary(), options_));
    }
    leave_directories(found->entry.depth - *top);
    std::string path = options_.target;
    if (!open_.empty()) path = node::address_below(open_.back().path, open_.back().id, found->entry.name);
    CO_RETURN_IF_ERROR(co_await add(std::move(path), std::move(found->entry)));
    if (directory && !open_.back().failed && !policies.empty()) CO_RETURN_IF_ERROR(co_await note_policies(policies));
    if (writer_.postponed() >= kPostponedMax) CO_RETURN_IF_ERROR(co_await finish_postponed());
  }
  if (top) co_return Status();
  const std::string source = path_below(entries.summary().path, options_.part);
  co_return Error(Code::not_found, "the backup does not contain " + remote::printable(source));
}

Task<Status> TreeRestorer::prepare_target(const Entry& entry) {
  const std::string& path = options_.target;
  auto there = co_await to_.names.stat(path, false, to_.timeout);
  if (there.is(Code::not_found)) {
    const std::string parent = remote::parent_of(path);
    if (parent == "/") co_return Status();
    node::Attributes attributes = entry.inode.attributes;
    attributes.mode = 0755;
    attributes.accessed = attributes.modified = 0;
    attributes.xattrs.clear();
    there = co_await to_.names.make_directory(parent, true, std::move(attributes), to_.timeout);
    if (!there.ok()) co_return to_.failed(remote::Attempt::create, parent, there.error());
    co_return Status();
  }
  if (!there.ok()) co_return to_.failed(remote::Attempt::read, path, there.error());
  const bool directory = there->type == node::FileType::directory;
  const std::string prefix = "cannot restore to " + remote::printable(path);
  if (directory && entry.inode.type != node::FileType::directory)
    co_return to_.with_hint(Error(Code::exists, prefix + ": it is a directory"), "give the file's full path");
  if (!directory && entry.inode.type == node::FileType::directory)
    co_return Error(Code::exists, prefix + ": it is not a directory");
  if (options_.existing != Existing::refuse) co_return Status();
  if (directory) {
    auto listing = co_await to_.names.list(path, std::string(), 1, to_.timeout);
    if (!listing.ok()) co_return to_.failed(remote::Attempt::list, path, listing.error());
    if (listing->entries.empty()) co_return Status();
  }
  co_return to_.with_hint(Error(Code::exists, prefix + (directory ? ": it is not empty" : ": it exists")),
                          "choose another path, keep existing files with --resume, or replace them with --overwrite");
}

Task<Status> TreeRestorer::add(std::string path, Entry entry) {
  const bool skipped = !open_.empty() && open_.back().failed;
  const node::FileTime now = to_.env.clock().wall_now().time_since_epoch().count();
  entry.inode.attributes.born = now;                                          // it inherits nothing
  if (!entry.inode.attributes.label) entry.inode.attributes.label.emplace();  // nor does it get a version id
  const std::optional<node::ObjectLock>& lock = entry.inode.lock;
  if (!skipped && lock && lock->retention.until > now) locks_[path].lock.retention = lock->retention;
  if (!skipped && lock && lock->legal_hold) locks_[path].lock.legal_hold = true;
  if (!skipped && entry.inode.locking && entry.inode.locking->own) locks_[path].locking = entry.inode.locking;
  if (entry.inode.type == node::FileType::directory) {
    Directory directory{.path = std::move(path), .attributes = entry.inode.attributes};
    Status made;
    if (!skipped) made = co_await make_directory(directory, entry.inode);
    if (!made.ok()) CO_RETURN_IF_ERROR(files_.failed(directory.path, made.error()));
    directory.failed = skipped || !made.ok();
    open_.push_back(std::move(directory));
    co_return Status();
  }
  if (skipped) co_return Status();
  FileToRestore file{.path = std::move(path), .entry = std::move(entry)};
  file.may_exist = open_.empty() || open_.back().existed;
  const node::Inode& inode = file.entry.inode;
  if (files_.postpone_link(file)) co_return Status();
  if (!file.may_exist && inode.type == node::FileType::regular && (inode.size == 0 || file.entry.small())) {
    small_bytes_ += request_bytes(file);
    small_files_.push_back(std::move(file));
    if (small_files_.size() < kFilesInRequest && small_bytes_ < kBytesInRequest) co_return Status();
    co_return co_await send_small_files();
  }
  co_return co_await start(files_.restore(std::move(file)));
}

// An existing link to a directory is not accepted: nothing is written outside the target.
Task<Status> TreeRestorer::make_directory(Directory& directory, const node::Inode& inode) {
  // Creating a directory in this one would take a snapshot.
  if (!open_.empty() && directory.path.ends_with("/" + std::string(node::kSnapshotsName)))
    co_return Error(Code::invalid_path, "its name is reserved; restore it under another one with --only");
  Result<node::Inode> made = Code::not_found;
  if (open_.empty() || open_.back().existed) made = co_await to_.names.stat(directory.path, false, to_.timeout);
  directory.existed = made.ok();
  if (made.is(Code::not_found))
    made = co_await to_.names.make_directory(directory.path, false, inode.attributes, to_.timeout);
  if (!made.ok()) co_return made.error();
  if (made->type != node::FileType::directory)
    co_return Error(Code::not_directory, "it exists and is not a directory, so nothing was restored below it");
  directory.id = made->id;
  ++restored_.directories;
  if (std::ranges::any_of(inode.attributes.xattrs, is_former_bucket_setting))
    restored_.caveats.add(
        directory.path,
        Error(Code::unsupported_version,
              "the backup has this bucket's settings, such as versioning, in an older format; set them again"));
  // Before its files are stored.
  CO_RETURN_IF_ERROR(co_await access_.restore_bucket(directory.path, directory.id, !directory.existed));
  node::AttributeChange change;
  const node::DirectorySettings none;
  // The top directory keeps its other settings, since it may be the root.
  const node::DirectorySettings present = made->settings.value_or(none).only_storage();
  node::DirectorySettings wanted = inode.settings.value_or(none);
  if (open_.empty()) wanted.inherit(present);
  if (directory.existed && options_.existing == Existing::keep)
    directory.kept = node::SettingsChange::of(made->settings.value_or(none));
  change.settings =
      node::SettingsChange::between(directory.kept.removed_from(present), directory.kept.removed_from(wanted));
  if (inode.policy != made->policy && directory.kept.values.only_storage().empty()) change.policy = inode.policy;
  if (!made->salt && remote::parent_of(directory.path) == node::kTenantsDirectory)
    change.salt = 1 + to_.env.random().below(UINT64_MAX);
  if (change.empty()) co_return Status();
  auto set = co_await to_.names.set(directory.path, false, std::move(change), to_.timeout);
  co_return note_refusal(set, directory.path, "policy", restored_.problems);
}

Task<Status> TreeRestorer::send_small_files() {
  small_bytes_ = 0;
  if (small_files_.empty()) co_return Status();
  co_return co_await start(files_.restore_small(std::exchange(small_files_, std::vector<FileToRestore>())));
}

void TreeRestorer::leave_directories(std::size_t depth) {
  auto on_set = [this](const std::string& path, const Status& set) {
    return set.ok() ? set : files_.failed(path, set.error());
  };
  for (; open_.size() > depth; open_.pop_back()) {
    Directory& left = open_.back();
    if (left.failed) continue;
    if (!left.existed) left.attributes.xattrs.clear();  // it was created with them
    writer_.postpone_attributes(std::move(left.path), node::change_to_attributes(std::move(left.attributes)), on_set);
  }
}

Task<Status> TreeRestorer::finish_postponed() {
  CO_RETURN_IF_ERROR(co_await send_small_files());
  CO_RETURN_IF_ERROR(co_await transfers_.join());
  co_return co_await writer_.finish();
}

}  // namespace

Task<Status> restore_policies(remote::Remote& to, std::string path, node::DirectorySettings settings,
                              Problems& problems, std::uint64_t mirror_token) {
  const node::SettingsChange all = node::SettingsChange::of(settings);
  if (all.empty()) co_return Status();
  const auto together = co_await to.names.change_settings(path, all, to.timeout, mirror_token);
  if (together.ok()) co_return Status();
  const auto present = co_await to.names.stat(path, false, to.timeout);
  const auto missing =
      present.ok() && present->settings ? node::SettingsChange::between(*present->settings, settings) : all;
  // One setting must not cost the others: some need more rights, and the cluster may have no capacity for a schedule.
  for (const std::string& name : all.names) {
    if (!missing.has(name)) continue;
    node::SettingsChange one = all;
    one.names.assign(1, name);
    const auto set = co_await to.names.change_settings(path, std::move(one), to.timeout, mirror_token);
    CO_RETURN_IF_ERROR(note_refusal(set, path, name.c_str(), problems));
  }
  co_return Status();
}

Task<Status> restore_backup(remote::Remote& to, const Repository& repository, const Summary& summary,
                            RestoreOptions options, remote::Progress& progress, Restored& restored) {
  EntryReader entries(repository, summary);
  TreeRestorer restorer(to, repository, std::move(options), progress, restored);
  co_return co_await restorer.run(entries);
}

}  // namespace vnetfs::backup
