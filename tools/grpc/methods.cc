#include "tools/grpc/methods.h"

#include <google/protobuf/util/time_util.h>

#include "node/api/convert.h"

namespace vnetfs::rpc {

static_assert(static_cast<int>(node::FileType::block_device) == pb::FILE_TYPE_BLOCK_DEVICE);

void set_time(google::protobuf::Timestamp& into, std::int64_t nanoseconds) {
  into = google::protobuf::util::TimeUtil::NanosecondsToTimestamp(nanoseconds);
}

Result<node::FileTime> time_of(const google::protobuf::Timestamp& time) {
  constexpr std::int64_t kSecond = 1'000'000'000, kSecondsMax = INT64_MAX / kSecond;
  if (time.seconds() <= -kSecondsMax || time.seconds() >= kSecondsMax || time.nanos() < 0 || time.nanos() >= kSecond)
    return Error(Code::invalid_argument, "a time must be between the years 1678 and 2261");
  return time.seconds() * kSecond + time.nanos();
}

void describe(const node::Inode& inode, pb::FileInfo& into) {
  into.set_type(static_cast<pb::FileType>(inode.type));
  into.set_size(inode.size);
  into.set_version(inode.version);
  into.set_etag(to_hex(inode.etag));
  into.set_mode(inode.attributes.mode);
  into.set_uid(inode.attributes.uid);
  into.set_gid(inode.attributes.gid);
  into.set_links(inode.links);
  set_time(*into.mutable_modified(), inode.attributes.modified);
  into.set_target(to_utf8(inode.target));
  into.set_device(inode.device.value_or(0));
  for (const node::Xattr& xattr : inode.attributes.xattrs)
    (*into.mutable_xattrs())[to_utf8(xattr.name)] = as_text(xattr.value);
}

Task<Status> describe(Task<Result<node::Inode>> operation, pb::FileInfo& into) {
  CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await std::move(operation));
  describe(inode, into);
  co_return Status();
}

Result<node::Attributes> attributes_of(Env& env, const pb::NewAttributes& given, std::uint32_t default_mode) {
  auto made = vortex::new_attributes(env, given.has_mode() ? given.mode() : default_mode, given.uid(), given.gid());
  if (given.has_modified()) {
    ASSIGN_OR_RETURN(made.modified, time_of(given.modified()));
  }
  return made;
}

}  // namespace vnetfs::rpc
