// Decides where, and on which condition, the new content of an object is committed.
#pragma once

#include <functional>
#include <string>

#include "node/gateway/objects/object_versions.h"

namespace vnetfs::gateway {

class ObjectTarget {
 public:
  ObjectTarget(node::ClientParts& client, KeyPaths paths, ObjectConditions conditions,
               node::LockChange lock = node::LockChange());

  // Where the object is expected to go.
  const std::string& path() const { return path_; }
  // Fails if a condition does not hold already, so that no content is transferred in vain.
  Task<Status> check();
  // Decides version_id() now, for a response that begins before the commit. That fails with `busy` if another client
  // has stored a later version meanwhile, or has moved the directory. The id stays empty if that directory is unknown.
  Task<Status> announce_version();
  // Supplies the version label of an imported object.
  void use_label(VersionLabel label) { label_ = std::move(label); }
  // The time of the transfer must not count for conflicts that came before it.
  void begin_commit() { conflicts_.restart(), missing_.restart(); }
  // The steps of one attempt to commit: prepare() sets the path, and adds to the change and the attributes; recover()
  // removes the cause of a failure, or returns the error for the request; finish() follows the success.
  Task<Status> prepare(node::Change& change, node::Attributes& attributes);
  Task<Status> recover(Error error);
  void finish(const node::Inode& stored) { label_ = label_of(stored); }

  // The id of the new version; empty unless versioning is enabled.
  std::string version_id() const { return label_ && !label_->null ? label_->id() : std::string(); }
  // Whether `precondition_failed` means that there is no object, although a condition needs one.
  bool lacks_object() const { return lacks_object_; }

 private:
  Task<Result<ObjectLocation>> locate();
  // Makes it a condition for a new file that the object does not exist under its other path.
  std::string other_name() const;

  node::ClientParts& client_;
  const KeyPaths paths_;
  const ObjectConditions conditions_;
  const node::LockChange lock_;
  std::string path_;
  std::optional<VersionLabel> label_;
  ConflictLoop conflicts_{client_.env}, missing_{client_.env, ConflictLoop::kBrief};
  bool lacks_object_ = false;
};

}  // namespace vnetfs::gateway
