#include "node/api/convert.h"

#include "node/model/schema/quota.h"

namespace vortex {

#define X(name, number, exit_status, retry, text)        \
  static_assert(static_cast<int>(Code::name) == number); \
  static_assert(static_cast<int>(vnetfs::Code::name) == number);
VORTEX_ERRORS(X)
#undef X

Error to_public(const vnetfs::Error& error) {
  const CodeInfo& info = code_info(error.code());
  Error out;
  out.code = static_cast<Code>(info.code);
  out.name = info.name;
  out.message = std::string(error.message());
  out.retry_may_help = info.retry_may_help;
  out.quota_exceeded = node::is_quota_exceeded(error);
  return out;
}

Version version_of(const node::Inode& inode) { return {.number = inode.version, .etag = to_hex(inode.etag)}; }

static_assert(static_cast<int>(FileType::block_device) == static_cast<int>(node::FileType::block_device));

FileInfo info_of(const node::Inode& inode) {
  FileInfo info;
  info.type = static_cast<FileType>(inode.type);
  info.size = inode.size;
  info.version = version_of(inode);
  info.mode = inode.attributes.mode;
  info.uid = inode.attributes.uid;
  info.gid = inode.attributes.gid;
  info.links = inode.links;
  info.modified = Time(std::chrono::nanoseconds(inode.attributes.modified));
  info.target = inode.target;
  info.device = inode.device.value_or(0);
  for (const node::Xattr& xattr : inode.attributes.xattrs) {
    auto bytes = std::as_bytes(std::span(xattr.value));
    info.xattrs[xattr.name] = Bytes(bytes.begin(), bytes.end());
  }
  return info;
}

node::Attributes new_attributes(Env& env, std::uint32_t mode, std::uint32_t uid, std::uint32_t gid) {
  node::Attributes made{.mode = mode & node::kModeMask, .uid = uid, .gid = gid};
  made.accessed = made.modified = made.changed = made.born = env.clock().wall_now().time_since_epoch().count();
  return made;
}

node::StoreOptions store_options(node::ClientParts& parts, const StoreOptions& options) {
  node::StoreOptions out;
  out.attributes = new_attributes(parts.env, options.mode, options.uid, options.gid);
  if (options.modified) out.attributes.modified = options.modified->time_since_epoch().count();
  out.change = parts.names.change(parts.timeout);
  out.change.only_if.absent = options.if_absent;
  out.change.only_if.version = options.if_version;
  out.record_timeout = parts.timeout;
  return out;
}

node::FetchOptions fetch_options(node::ClientParts& parts, const FetchOptions& range) {
  node::FetchOptions out;
  out.offset = range.offset;
  out.length = range.length;
  out.record_timeout = parts.timeout;
  return out;
}

node::AttributeChange change_of(AttributeChange change) {
  node::AttributeChange out;
  out.mode = change.mode;
  out.uid = change.uid;
  out.gid = change.gid;
  if (change.modified) out.modified = change.modified->time_since_epoch().count();
  for (auto& [name, value] : change.set_xattrs) out.xattrs.push_back({name, to_vector(view_of(value))});
  out.xattrs_gone = std::move(change.remove_xattrs);
  return out;
}

}  // namespace vortex
