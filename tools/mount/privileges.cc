#include "tools/mount/privileges.h"

#include <linux/capability.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>

namespace vnetfs::mount {

namespace {

constexpr std::string_view kCapabilitiesXattr = "security.capability";

// Any user has all capabilities in a user namespace of their own.
bool is_in_own_namespace(int thread) {
  struct stat own{}, other{};
  const std::string path = "/proc/" + std::to_string(thread) + "/ns/user";
  return ::stat("/proc/self/ns/user", &own) != 0 || ::stat(path.c_str(), &other) != 0 || own.st_ino != other.st_ino;
}

// Whether the thread has one of these capabilities, which are among the first 32.
bool has_capability(int thread, std::uint32_t any_of) {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, thread};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
  if (thread == 0 || ::syscall(SYS_capget, &header, sets.data()) != 0) return false;
  return (sets[0].effective & any_of) != 0 && !is_in_own_namespace(thread);
}

}  // namespace

std::optional<std::uint32_t> without_set_id(std::uint32_t mode) {
  const std::uint32_t bits = mode & (S_ISUID | ((mode & S_IXGRP) != 0 ? S_ISGID : 0));
  if (bits == 0) return std::nullopt;
  return mode & ~bits;
}

bool Writer::keeps_set_id() const { return thread == 0 ? user == 0 : has_capability(thread, 1u << CAP_FSETID); }

std::optional<node::AttributeChange> without_privileges(const node::OpenFile& file, Writer writer) {
  node::AttributeChange change;
  change.mode = without_set_id(file.status().mode);
  if (change.mode && writer.keeps_set_id()) change.mode.reset();
  for (const node::Xattr& xattr : file.inode.attributes.xattrs)
    if (xattr.name == kCapabilitiesXattr) change.xattrs_gone.push_back(xattr.name);
  if (change.empty()) return std::nullopt;
  return change;
}

bool overrides_owner(int thread) { return has_capability(thread, 1u << CAP_FOWNER | 1u << CAP_CHOWN); }

bool only_drops_privileges(const node::AttributeChange& change, std::uint32_t mode) {
  if (!change.mode || change.uid || change.gid) return false;
  return (*change.mode & ~mode) == 0 && (mode & ~*change.mode & ~std::uint32_t(S_ISUID | S_ISGID)) == 0;
}

}  // namespace vnetfs::mount
