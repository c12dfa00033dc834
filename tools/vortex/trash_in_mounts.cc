// On the command line, the commands for the trash also take local paths inside mounts.
#include "tools/commands/trash_commands.h"
#include "tools/mount/mounted_path.h"
#include "tools/remote/file_text.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

Result<std::string> translate_mounted_path(remote::Remote& at, const std::string& argument) {
  const std::optional<mount::MountedPath> mounted = mount::mounted_path(argument);
  if (mounted && mounted->cluster != at.session.members().cluster.hex())
    return Error(Code::wrong_cluster, remote::printable(argument) + " is in a mount of another cluster");
  // Otherwise "." would be the root of the cluster.
  if (!mounted && !argument.starts_with('/'))
    return Error(Code::invalid_path,
                 remote::printable(argument) + " is not inside a mount; a path in the cluster must begin with /");
  return std::string(mounted ? mounted->path : argument);
}

}  // namespace

std::vector<cli::Command> trash_commands() { return trash_commands_with({.translate = translate_mounted_path}); }

}  // namespace vnetfs
