// The versions of one key. The current one is the ordinary file, and changes in one conditional step; any number of
// gateways can work on a key at the same time, and fail between any two steps. See "Versions" in README.md.
#pragma once

#include <optional>
#include <string>

#include "node/gateway/objects/noncurrent_versions.h"
#include "node/gateway/objects/object_file.h"

namespace vnetfs::gateway {

struct Deletion {
  std::string version;  // that was removed, or of the delete marker that was added; empty if there is none
  bool marker = false;
};

class ObjectVersions {
 public:
  ObjectVersions(node::ClientParts& client, KeyPaths paths)
      : client_(client), paths_(std::move(paths)), noncurrent_(client, paths_.versions) {}

  const KeyPaths& paths() const { return paths_; }
  const NoncurrentVersions& noncurrent() const { return noncurrent_; }

  // The version with this id, which may be current, or a delete marker.
  Task<Result<std::optional<ObjectFile>>> find(std::string id);

  // Before the current file, if any, is replaced: keeps it as a noncurrent version, and returns the label for the new
  // one. Fails with `precondition_failed` if the caller has to read the file again. `announced`: an earlier result that
  // must be returned again; `busy` if it would not be the latest version any more.
  Task<Result<VersionLabel>> prepare_replacement(const std::optional<ObjectFile>& current, Versioning versioning,
                                                 std::optional<VersionLabel> announced);

  // Deletes the object: with versioning by adding a delete marker. `precondition_failed` if a condition does not hold.
  Task<Result<Deletion>> remove_current(Versioning versioning, ObjectConditions conditions);
  // Removes a version for good. If it was the latest, the one before it becomes current. Succeeds if there is none
  // such.
  Task<Result<Deletion>> remove_version(std::string id, ObjectConditions conditions, bool bypass_governance = false);

 private:
  VersionLabel new_label(std::uint64_t sequence, bool null);
  // Returns the greatest sequence number of all versions.
  Task<Result<std::uint64_t>> keep_current(const std::optional<ObjectFile>& current, Versioning versioning);
  // The same, and the file is not current any more.
  Task<Result<std::uint64_t>> retire_current(const std::optional<ObjectFile>& current, Versioning versioning);
  Task<Result<Deletion>> remove_unversioned(ObjectConditions conditions);
  Task<Result<Deletion>> add_marker(Versioning versioning, ObjectConditions conditions);
  // `precondition_failed` if the caller has to read the file again, also after its retention was bypassed.
  Task<Status> unlock_version(const ObjectFile& file, bool bypass_governance);
  Task<Status> remove_stored(const ObjectFile& file);
  Task<Status> replace_by_earlier(const ObjectFile& current);
  // Makes the latest version current if it is earlier than `removed`, and hides a file that is earlier than a delete
  // marker if this operation has `caused` that.
  Task<Status> expose_latest(std::uint64_t removed, bool caused);

  node::ClientParts& client_;
  const KeyPaths paths_;
  const NoncurrentVersions noncurrent_;
};

}  // namespace vnetfs::gateway
