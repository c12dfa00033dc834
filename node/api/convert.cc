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
  return Error{.code = static_cast<Code>(info.code),
               .name = info.name,
               .message = std::string(error.message()),
               .retry_may_help = info.retry_may_help,
               .quota_exceeded = node::is_quota_exceeded(error)};
}

Version version_of(const node::Inode& inode) { return {.number = inode.version, .etag = to_hex(inode.etag)}; }

static_assert(static_cast<int>(FileType::block_device) == static_cast<int>(node::FileType::block_device));

FileInfo info_of(const node::Inode& inode) {
  FileInfo info{.type = static_cast<FileType>(inode.type),
                .size = inode.size,
                .version = version_of(inode),
                .mode = inode.attributes.mode,
                .uid = inode.attributes.uid,
                .gid = inode.attributes.gid,
                .links = inode.links,
                .modified = time_of(inode.attributes.modified),
                .target = inode.target,
                .device = inode.device.value_or(0)};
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
