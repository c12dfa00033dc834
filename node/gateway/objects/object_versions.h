// Finds and deletes the versions of one key. The nodes keep them (docs/design/versions.md).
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
  // For an object with its natural path. A mount may have created it while the key had a version with the escaped path.
  // That is the latest noncurrent one then, and stays there until the key gets another version.
  Task<Result<std::optional<StoredVersion>>> hidden();

  // Deletes the object: with versioning by adding a delete marker. `precondition_failed` if a condition does not hold.
  Task<Result<Deletion>> remove_current(Versioning versioning, ObjectConditions conditions);
  // Removes a version for good. If it was the latest, the one before it becomes current. Succeeds if there is none
  // such.
  Task<Result<Deletion>> remove_version(std::string id, ObjectConditions conditions, bool bypass_governance = false);

  // One request for either, as it is.
  Task<Result<Deletion>> send(node::ObjectDeletion deletion, node::Precondition only_if, Versioning versioning);

 private:
  node::ClientParts& client_;
  const KeyPaths paths_;
  const NoncurrentVersions noncurrent_;
};

}  // namespace vnetfs::gateway
