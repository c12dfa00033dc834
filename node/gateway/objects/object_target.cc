#include "node/gateway/objects/object_target.h"

#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_metadata.h"

namespace vnetfs::gateway {

ObjectTarget::ObjectTarget(node::ClientParts& client, KeyPaths paths, FindVersioning versioning,
                           ObjectConditions conditions, node::LockChange lock)
    : client_(client),
      versions_(client, std::move(paths)),
      versioning_(std::move(versioning)),
      conditions_(std::move(conditions)),
      lock_(std::move(lock)),
      path_(versions_.paths().natural.empty() ? versions_.paths().escaped : versions_.paths().natural) {}

Task<Result<ObjectLocation>> ObjectTarget::locate(SymbolicLinks links) {
  auto place = co_await locate_object(client_, versions_.paths(), links);
  // A key that may only write can still create what does not exist.
  if (place.is(Code::permission_denied) && conditions_.none_match == "*" && !conditions_.need_object())
    place = ObjectLocation{.path = path_};
  if (!place.ok()) co_return place;
  path_ = place->path;
  if (place->file) CO_RETURN_IF_ERROR(conditions_.check(place->file->inode));
  lacks_object_ = !place->file && conditions_.need_object();
  if (lacks_object_) co_return Code::precondition_failed;
  co_return place;
}

Task<Status> ObjectTarget::check() {
  if (conditions_.any()) CO_RETURN_IF_ERROR(co_await locate(SymbolicLinks::follow));
  co_return Status();
}

Task<Status> ObjectTarget::fix_version() {
  node::Change change;
  node::Attributes attributes;
  CO_RETURN_IF_ERROR(co_await prepare(change, attributes));
  if (!version_id().empty()) announced_ = label_;
  co_return Status();
}

// A file with the natural path may hide one with the escaped path, unless a condition has found that there is none.
std::string ObjectTarget::other_name() const {
  const KeyPaths& paths = versions_.paths();
  if (paths.natural.empty() || (path_ == paths.natural && !conditional_)) return std::string();
  return paths.other_name(path_);
}

Task<Status> ObjectTarget::prepare(node::Change& change, node::Attributes& attributes) {
  change.lock = lock_;
  while (true) {
    CO_ASSIGN_OR_RETURN(const Versioning versioning, co_await versioning_());
    const bool versioned = versioning != Versioning::off;
    conditional_ = versioned || conditions_.any();
    change.only_if = node::Precondition();
    if (!conditional_) {
      change.only_if.other_name = other_name();
      co_return Status();
    }
    const SymbolicLinks links = versioned ? SymbolicLinks::refuse : SymbolicLinks::follow;
    CO_ASSIGN_OR_RETURN(const ObjectLocation place, co_await locate(links));
    change.only_if.other_name = other_name();
    change.only_if.absent = !place.file;
    if (place.file) change.only_if.version = place.file->inode.version;
    if (!versioned) co_return Status();
    auto label = co_await versions_.prepare_replacement(place.file, versioning, announced_);
    if (label.ok()) {
      label_ = *label;
      set_attribute(attributes.xattrs, label->attribute());
      co_return Status();
    }
    if (!label.is(Code::precondition_failed)) co_return label.error();
    CO_RETURN_IF_ERROR(co_await conflicts_.next());
  }
}

Task<Status> ObjectTarget::recover(Error error) {
  if (error.is(Code::is_directory) && path_ != versions_.paths().escaped) {
    path_ = versions_.paths().escaped;
    co_return Status();
  }
  if (error.is(Code::not_found) || error.is(Code::not_directory)) {
    if (missing_.calls() > 0) {
      // The directories of the key were made. What is missing may be that of the target of a symbolic link.
      auto place = co_await locate_object(client_, versions_.paths(), SymbolicLinks::refuse);
      if (place.is(Code::invalid_path))
        co_return Error(Code::invalid_path, path_ + " is a symbolic link into a directory that does not exist");
    }
    co_return co_await make_directories_above(client_, path_, &missing_);
  }
  // The directory has given its name to a file meanwhile.
  if (error.is(Code::exists) && !conditional_ && path_ == versions_.paths().escaped &&
      !versions_.paths().natural.empty()) {
    path_ = versions_.paths().natural;
    co_return co_await conflicts_.next();
  }
  if (!conditional_ || (!error.is(Code::precondition_failed) && !error.is(Code::exists))) co_return error;
  if (error.is(Code::exists) && conditions_.none_match == "*") {
    // The name may be that of a directory; but a key that may not read cannot find that out.
    auto place = co_await locate_object(client_, versions_.paths(), SymbolicLinks::follow);
    if (!place.ok() || place->file) co_return error;
  }
  co_return co_await conflicts_.next();
}

Task<Status> ObjectTarget::finish() {
  if (!label_ || !label_->null) co_return Status();
  co_return co_await versions_.noncurrent().remove_nulls_before(*label_);
}

}  // namespace vnetfs::gateway
