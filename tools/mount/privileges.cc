#include "tools/mount/privileges.h"

#include <linux/capability.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>

namespace vnetfs::mount {

namespace {

constexpr std::string_view kCapabilitiesXattr = "security.capability";

std::uint32_t privileges_in(std::uint32_t mode) { return mode & (S_ISUID | ((mode & S_IXGRP) != 0 ? S_ISGID : 0)); }

// Any user has all capabilities in a user namespace of their own.
bool is_in_own_namespace(int thread) {
  struct stat own {
  }, other{};
  const std::string path = "/proc/" + std::to_string(thread) + "/ns/user";
  return ::stat("/proc/self/ns/user", &own) != 0 || ::stat(path.c_str(), &other) != 0 || own.st_ino != other.st_ino;
}

}  // namespace

std::optional<node::AttributeChange> without_privileges(const node::OpenFile& file, uid_t writer) {
  node::AttributeChange change;
  const std::uint32_t mode = file.status().mode;
  if (writer != 0 && privileges_in(mode) != 0) change.mode = mode & ~privileges_in(mode);
  for (const node::Xattr& xattr : file.inode.attributes.xattrs)
    if (xattr.name == kCapabilitiesXattr) change.xattrs_gone.push_back(xattr.name);
  if (change.empty()) return std::nullopt;
  return change;
}

bool overrides_owner(int thread) {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, thread};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
  if (thread == 0 || ::syscall(SYS_capget, &header, sets.data()) != 0) return false;
  return (sets[0].effective & (1u << CAP_FOWNER | 1u << CAP_CHOWN)) != 0 && !is_in_own_namespace(thread);
}

bool only_drops_privileges(const node::AttributeChange& change, std::uint32_t mode) {
  if (!change.mode || change.uid || change.gid) return false;
  return (*change.mode & ~mode) == 0 && (mode & ~*change.mode & ~std::uint32_t(S_ISUID | S_ISGID)) == 0;
}

}  // namespace vnetfs::mount
