#include "tools/backup/file_restorer.h"

#include <algorithm>

#include "node/client/remote/store_with_retries.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/object_names.h"
#include "tools/backup/content_source.h"
#include "tools/remote/file_text.h"
#include "tools/remote/temporary_name.h"

namespace vnetfs::backup {

namespace {

Result<ByteVector> small_content(const Repository& repository, const Entry& entry) {
  if (entry.inode.size == 0) return ByteVector();
  ASSIGN_OR_RETURN(ByteVector content, repository.read(key_of_small_file(entry.inode.etag)));
  if (content.size() != entry.inode.size) return Error(Code::damaged, "its content does not match its size");
  return content;
}

}  // namespace

FileRestorer::FileRestorer(remote::Remote& to, const Repository& repository, Existing existing,
                           remote::Progress& progress, Restored& restored)
    : to_(to),
      repository_(repository),
      existing_(existing),
      progress_(progress),
      restored_(restored),
      memory_(to.env.loop(), kMemory),
      requests_(to.env.loop(), kRequestsAtOnce) {}

Status FileRestorer::failed(const std::string& path, const Error& error) {
  for (const Code code : {Code::damaged, Code::exists, Code::is_directory, Code::not_directory, Code::not_found,
                          Code::invalid_path, Code::unsupported}) {
    if (!error.is(code)) continue;
    restored_.problems.add(path, error);
    restored_.damaged = restored_.damaged || code == Code::damaged;
    return Status();
  }
  return to_.failed(remote::Attempt::create, path, error);
}

Status FileRestorer::finished(const FileToRestore& file, const Status& status) {
  if (!status.ok()) return failed(file.path, status.error());
  ++restored_.files;
  if (file.entry.inode.type == node::FileType::regular) restored_.bytes += file.entry.inode.size;
  progress_.file(file.path, file.entry.inode.size);
  return Status();
}

Task<Status> FileRestorer::restore(FileToRestore file) {
  Result<node::Inode> there = Code::not_found;
  if (file.may_exist) there = co_await to_.names.stat(file.path, false, to_.timeout);
  if (!there.ok() && !there.is(Code::not_found)) co_return failed(file.path, there.error());
  if (there.ok() && there->type == node::FileType::directory) co_return failed(file.path, Code::is_directory);
  if (there.ok() && existing_ != Existing::replace) {
    ++restored_.kept;
    co_return Status();
  }
  Status done;
  if (there.ok()) {
    done = co_await replace(file);
  } else {
    done = co_await make(file, file.path);
  }
  co_return finished(file, done);
}

// Renaming replaces any kind of file at once, follows no link, and leaves its other names as they are.
Task<Status> FileRestorer::replace(const FileToRestore& file) {
  const std::string temporary = remote::temporary_beside(to_.env.random(), file.path);
  CO_RETURN_IF_ERROR(co_await make(file, temporary));
  const Status renamed = co_await to_.names.rename(temporary, file.path, false, to_.timeout);
  // Renaming also leaves both names if they belong to the same file.
  if (!renamed.ok() || !file.same_as.empty())
    (void)(co_await to_.names.remove(temporary, node::RemoveWhat::file, to_.timeout)).ok();
  // And it removes the version id of an S3 object.
  const std::vector<node::Xattr>& xattrs = file.entry.inode.attributes.xattrs;
  const auto version = std::ranges::find(xattrs, node::kVersionAttribute, &node::Xattr::name);
  if (!renamed.ok() || version == xattrs.end()) co_return renamed;
  node::AttributeChange change;
  change.xattrs.push_back(*version);
  CO_RETURN_IF_ERROR(co_await to_.names.set(file.path, false, std::move(change), to_.timeout));
  co_return Status();
}

Task<Status> FileRestorer::make(const FileToRestore& file, std::string path) {
  const node::Inode& inode = file.entry.inode;
  if (!file.same_as.empty()) {
    CO_RETURN_IF_ERROR(co_await to_.names.link(file.same_as, std::move(path), to_.timeout));
  } else if (inode.type == node::FileType::regular) {
    CO_RETURN_IF_ERROR(co_await store(file.entry, std::move(path)));
  } else if (inode.type == node::FileType::symlink) {
    CO_RETURN_IF_ERROR(co_await to_.names.make_symlink(inode.target, std::move(path), inode.attributes, to_.timeout));
  } else {
    CO_RETURN_IF_ERROR(
        co_await to_.names.make_special(std::move(path), inode.type, inode.device, inode.attributes, to_.timeout));
  }
  co_return Status();
}

Task<Status> FileRestorer::store(const Entry& entry, std::string path) {
  const std::uint8_t replicas = entry.inode.policy ? entry.inode.policy->replicas : 0;
  const Status stored = co_await store_with(entry, path, replicas);
  if (replicas == 0 || !(stored.is(Code::too_few_nodes) || stored.is(Code::permission_denied))) co_return stored;
  CO_RETURN_IF_ERROR(co_await store_with(entry, path, 0));
  restored_.problems.add(path, remote::about("restored with the usual number of copies", stored.error()));
  co_return Status();
}

Task<Status> FileRestorer::store_with(const Entry& entry, std::string path, std::uint8_t replicas) {
  const std::size_t needed = std::clamp<std::uint64_t>(entry.inode.size, 1, kStoreBytes);
  CO_ASSIGN_OR_RETURN(const Permit memory, co_await memory_.acquire(needed));
  ContentSource content(to_.env, repository_, entry);
  remote::CountedSource counted(content, &progress_);
  node::StoreOptions options;
  options.attributes = entry.inode.attributes;
  options.replicas = replicas;
  options.change = to_.names.change(to_.timeout);
  options.change.only_if.absent = true;
  options.record_timeout = to_.timeout;
  node::Storer storer(to_.env, to_.files, to_.holders);
  CO_RETURN_IF_ERROR(co_await storer.store(std::move(path), counted, std::move(options)));
  co_return Status();
}

Task<Status> FileRestorer::restore_small(std::vector<FileToRestore> files) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await requests_.acquire(1));
  auto read_all = [this, &files] {
    std::vector<Result<ByteVector>> all;
    for (const FileToRestore& file : files) all.push_back(small_content(repository_, file.entry));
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
    CO_RETURN_IF_ERROR(finished(*sent[i], stored));
  }
  co_return Status();
}

}  // namespace vnetfs::backup
