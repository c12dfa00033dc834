#include "tools/remote/local_attributes.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "node/model/schema/posix_acl.h"
#include "node/model/schema/record_codec.h"
#include "tools/remote/local_io.h"

namespace vnetfs::remote {

namespace {
constexpr std::int64_t kSecond = 1'000'000'000;

constexpr std::pair<node::FileType, mode_t> kFormats[] = {
    {node::FileType::regular, S_IFREG},     {node::FileType::directory, S_IFDIR},
    {node::FileType::symlink, S_IFLNK},     {node::FileType::fifo, S_IFIFO},
    {node::FileType::socket, S_IFSOCK},     {node::FileType::character_device, S_IFCHR},
    {node::FileType::block_device, S_IFBLK}};
}  // namespace

node::Attributes attributes_of(const struct stat& about) {
  node::Attributes attributes{.mode = about.st_mode & node::kModeMask,
                              .uid = about.st_uid,
                              .gid = about.st_gid,
                              .modified = std::int64_t(about.st_mtim.tv_sec) * kSecond + about.st_mtim.tv_nsec};
  if (attributes.modified == 0) attributes.modified = 1;  // 0 stands for the current time
  attributes.accessed = attributes.modified;
  return attributes;
}

namespace {

struct ExportedObject {
  static constexpr std::uint8_t kFormat = 1;
  std::uint64_t size = 0;
  node::FileTime modified = 0;
  std::optional<node::ObjectInfo> object;
  std::optional<node::VersionLabel> label;
  VORTEX_FIELDS(size, modified, object, label, kExtensions)
};

}  // namespace

node::Attributes exported_attributes(const node::Inode& file, bool any_chunks) {
  node::Attributes attributes = file.attributes;
  ExportedObject exported{file.size, attributes.modified, attributes.object, attributes.label};
  if (exported.object && !any_chunks) exported.object->only_for = file.etag;
  if (exported.object || exported.label)
    attributes.xattrs.push_back({std::string(kExportedObjectAttribute), node::encode_record(exported)});
  return attributes;
}

node::Attributes imported_attributes(const struct stat& about, std::vector<node::Xattr> xattrs, std::string_view path) {
  node::Attributes attributes = attributes_of(about);
  attributes.xattrs = std::move(xattrs);
  const auto found = std::ranges::find(attributes.xattrs, kExportedObjectAttribute, &node::Xattr::name);
  if (found == attributes.xattrs.end()) return attributes;
  auto exported = node::decode_record<ExportedObject>(found->value);
  attributes.xattrs.erase(found);
  if (!exported.ok() || exported->size != static_cast<std::uint64_t>(about.st_size)) return attributes;
  const bool untouched = exported->modified / kSecond == attributes.modified / kSecond;
  // Without its description, a ciphertext could not be decrypted.
  if (exported->object && (untouched || exported->object->only_for || !exported->object->encryption.empty()))
    attributes.object = exported->object;
  // A current version gets a new id, since its content may have been changed.
  if (exported->label && untouched && path.ends_with("/" + exported->label->name())) attributes.label = exported->label;
  return attributes;
}

bool is_transferred(const node::Xattr& xattr) {
  return xattr.name.starts_with("user.") || node::is_acl_name(xattr.name);
}

Result<std::vector<node::Xattr>> xattrs_of(const std::string& path) {
  std::vector<node::Xattr> xattrs;
  ssize_t size = ::listxattr(path.c_str(), nullptr, 0);
  if (size == 0 || (size < 0 && errno == ENOTSUP)) return xattrs;
  std::string names(XATTR_LIST_MAX, '\0');
  ByteVector value(XATTR_SIZE_MAX);
  size = ::listxattr(path.c_str(), names.data(), names.size());
  if (size < 0) return local_error(errno, "read the extended attributes of", local_file(path));
  names.resize(static_cast<std::size_t>(size));
  for (std::size_t at = 0; at < names.size(); at = names.find('\0', at) + 1) {
    node::Xattr xattr{.name = names.c_str() + at};
    if (!is_transferred(xattr)) continue;
    size = ::getxattr(path.c_str(), xattr.name.c_str(), value.data(), value.size());
    if (size < 0 && errno == ENODATA) continue;  // removed meanwhile
    if (size < 0) return local_error(errno, "read the extended attributes of", local_file(path));
    xattr.value.assign(value.begin(), value.begin() + size);
    xattrs.push_back(std::move(xattr));
  }
  std::ranges::sort(xattrs, {}, &node::Xattr::name);
  return xattrs;
}

node::Attributes new_attributes(Env& env, std::uint32_t mode) {
  node::Attributes attributes;
  attributes.mode = mode;
  attributes.uid = ::geteuid();
  attributes.gid = ::getegid();
  attributes.modified = env.clock().wall_now().time_since_epoch().count();
  attributes.accessed = attributes.modified;
  return attributes;
}

std::optional<node::FileType> type_of(const struct stat& about) {
  for (const auto& [type, format] : kFormats)
    if (format == (about.st_mode & S_IFMT)) return type;
  return std::nullopt;
}

mode_t format_of(node::FileType type) {
  for (const auto& [known, format] : kFormats)
    if (known == type) return format;
  return 0;
}

std::optional<std::uint64_t> device_of(const struct stat& about) {
  if (!S_ISCHR(about.st_mode) && !S_ISBLK(about.st_mode)) return std::nullopt;
  return about.st_rdev;
}

bool same_owner_and_mode(const node::Attributes& a, const node::Attributes& b) {
  return a.mode == b.mode && a.uid == b.uid && a.gid == b.gid;
}

bool unchanged(const node::Inode& there, const struct stat& here, const std::string& link) {
  if (there.type != type_of(here)) return false;
  if (there.type == node::FileType::symlink) return there.target == link;
  if (node::is_special(there.type)) return there.device == device_of(here);
  return there.size == static_cast<std::uint64_t>(here.st_size) &&
         there.attributes.modified == attributes_of(here).modified;
}

bool is_device(node::FileType type) {
  return type == node::FileType::character_device || type == node::FileType::block_device;
}

bool drop_set_id_bits(node::Attributes& attributes) {
  constexpr std::uint32_t kSetIdBits = S_ISUID | S_ISGID;
  return (std::exchange(attributes.mode, attributes.mode & ~kSetIdBits) & kSetIdBits) != 0;
}

Error untrusted_device(const std::string& path) {
  return Error(Code::permission_denied, "cannot create " + local_file(path) + ": it is a device (use --privileged)");
}

timespec time_spec(std::int64_t modified) {
  std::int64_t rest = (modified % kSecond + kSecond) % kSecond;
  return {.tv_sec = (modified - rest) / kSecond, .tv_nsec = rest};
}

Status set_owner(const std::string& path, const node::Attributes& attributes) {
  if (::geteuid() != 0 || ::lchown(path.c_str(), attributes.uid, attributes.gid) == 0) return Status();
  return local_error(errno, "set the owner of", local_file(path));
}

Status set_attributes(const std::string& path, const node::Attributes& attributes, std::uint64_t& incomplete) {
  bool all = true;
  // Access control lists come last, since they may forbid writing.
  for (auto at = attributes.xattrs.rbegin(); at != attributes.xattrs.rend(); ++at) {
    const node::Xattr& xattr = *at;
    // The cluster keeps these for itself.
    if (xattr.name.starts_with("system.vortex.")) continue;
    const bool set = is_transferred(xattr) &&
                     ::lsetxattr(path.c_str(), xattr.name.c_str(), xattr.value.data(), xattr.value.size(), 0) == 0;
    all = all && set;
  }
  if (!all) ++incomplete;
  // The owner before the mode, since changing it resets special permission bits.
  RETURN_IF_ERROR(set_owner(path, attributes));
  timespec times[2];
  times[0].tv_nsec = UTIME_OMIT;
  times[1] = time_spec(attributes.modified);
  bool done = ::chmod(path.c_str(), attributes.mode & node::kModeMask) == 0 &&
              ::utimensat(AT_FDCWD, path.c_str(), times, AT_SYMLINK_NOFOLLOW) == 0;
  if (!done) return local_error(errno, "set the attributes of", local_file(path));
  return Status();
}

}  // namespace vnetfs::remote
