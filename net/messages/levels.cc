#include "net/messages/levels.h"

namespace vnetfs::net {

std::string LevelRange::to_string() const {
  return std::to_string(oldest) + (oldest == newest ? "" : " to " + std::to_string(newest));
}

Status LevelRange::check(FormatLevel level) const {
  if (oldest <= level && level <= newest) return Status();
  const char* advice = level > newest ? "install a newer version" : "first finish an upgrade to an earlier version";
  return Error(Code::unsupported_version, "the cluster needs format level " + std::to_string(level) +
                                              ", but the node's program supports only level " + to_string() + "; " +
                                              advice);
}

}  // namespace vnetfs::net
