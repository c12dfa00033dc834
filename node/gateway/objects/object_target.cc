#include "node/gateway/objects/object_target.h"

#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/schema/announced_label.h"

namespace vnetfs::gateway {

ObjectTarget::ObjectTarget(node::ClientParts& client, KeyPaths paths, ObjectConditions conditions,
                           node::LockChange lock)
    : client_(client),
      paths_(std::move(paths)),
      conditions_(std::move(conditions)),
      lock_(std::move(lock)),
      path_(paths_.natural.empty() ? paths_.escaped : paths_.natural) {}

Task<Result<ObjectLocation>> ObjectTarget::locate() {
  auto place = co_await locate_object(client_, paths_, SymbolicLinks::follow);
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
  if (conditions_.any()) CO_RETURN_IF_ERROR(co_await locate());
  co_return Status();
}

Task<Status> ObjectTarget::announce_version() {
  const auto place = co_await locate_object(client_, paths_, SymbolicLinks::refuse);
  // Behind a symbolic link, the version would be one of another key.
  if (place.is(Code::invalid_path)) co_return Status();
  const std::string home = paths_.escaped.substr(0, paths_.escaped.rfind("/" + std::string(kEscapedDirectory) + "/"));
  const Result<Id> directory = co_await provide_directory(client_, home);
  // The commit decides about rights.
  if (directory.is(Code::permission_denied)) co_return Status();
  CO_RETURN_IF_ERROR(directory);
  const auto now = static_cast<std::uint64_t>(client_.env.clock().wall_now().time_since_epoch().count());
  // Concurrent requests can read the same time.
  constexpr std::uint64_t kSpreadNs = 1'000'000;
  label_ = node::announced_label(now + client_.env.random().next() % kSpreadNs, *directory);
  co_return Status();
}

// A file with the natural path may hide one with the escaped path, unless a condition has found that there is none.
std::string ObjectTarget::other_name() const {
  if (paths_.natural.empty() || (path_ == paths_.natural && !conditions_.any())) return std::string();
  return paths_.other_name(path_);
}

Task<Status> ObjectTarget::prepare(node::Change& change, node::Attributes& attributes) {
  change.interface = node::Interface::objects;
  change.lock = lock_;
  change.exact_label = label_.has_value();
  attributes.label = label_;
  change.only_if = node::Precondition();
  if (conditions_.any()) {
    CO_ASSIGN_OR_RETURN(const ObjectLocation place, co_await locate());
    change.only_if.absent = !place.file;
    if (place.file) change.only_if.version = place.file->inode.version;
  }
  change.only_if.other_name = other_name();
  co_return Status();
}

Task<Status> ObjectTarget::recover(Error error) {
  if (error.is(Code::is_directory) && path_ != paths_.escaped) {
    path_ = paths_.escaped;
    co_return Status();
  }
  if (error.is(Code::not_found) || error.is(Code::not_directory)) {
    if (missing_.calls() > 0) {
      // The directories of the key were made. What is missing may be that of the target of a symbolic link.
      auto place = co_await locate_object(client_, paths_, SymbolicLinks::refuse);
      if (place.is(Code::invalid_path))
        co_return Error(Code::invalid_path, path_ + " is a symbolic link into a directory that does not exist");
    }
    co_return co_await make_directories_above(client_, path_, &missing_);
  }
  // The directory has given its name to a file meanwhile.
  if (error.is(Code::exists) && !conditions_.any() && path_ == paths_.escaped && !paths_.natural.empty()) {
    path_ = paths_.natural;
    co_return co_await conflicts_.next();
  }
  if (!conditions_.any() || (!error.is(Code::precondition_failed) && !error.is(Code::exists))) co_return error;
  if (error.is(Code::exists) && conditions_.none_match == "*") {
    // The name may be that of a directory; but a key that may not read cannot find that out.
    auto place = co_await locate_object(client_, paths_, SymbolicLinks::follow);
    if (!place.ok() || place->file) co_return error;
  }
  co_return co_await conflicts_.next();
}

}  // namespace vnetfs::gateway
