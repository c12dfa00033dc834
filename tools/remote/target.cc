#include "tools/remote/target.h"

#include "node/gateway/objects/versioned_tree.h"
#include "node/model/schema/path.h"
#include "tools/remote/file_text.h"

namespace vnetfs::remote {

std::string Target::for_source(const std::string& source) const {
  return directory ? below(path, last_name(source)) : path;
}

Task<Result<Target>> find_target(Remote& at, std::string path, std::size_t sources) {
  auto lookup = at.versions ? at.versions->stat(path, true) : at.names.stat(path, true, at.timeout);
  auto found = co_await std::move(lookup);
  // A key may permit writing without reading. Then the path is used as it was given.
  const bool hidden = found.is(Code::permission_denied);
  if (!found.ok() && !hidden && !found.is(Code::not_found)) co_return at.failed(Attempt::read, path, found.error());
  const bool must_be_directory = sources > 1 || path.ends_with('/');
  Target target{.path = path};
  target.directory = hidden ? must_be_directory : found.ok() && found->type == node::FileType::directory;
  if (target.directory || !must_be_directory) co_return target;
  auto parsed = node::Path::parse(path);
  std::string shown = printable(parsed.ok() ? parsed->to_string() : path);
  if (found.ok()) co_return Error(Code::not_directory, shown + " is not a directory");
  co_return at.with_hint(Error(Code::not_found, shown + " does not exist"),
                         "'vortex mkdir -p " + shown + "' creates it");
}

Status check_removable(const std::string& path) {
  auto parsed = node::Path::parse(path);
  if (parsed.ok() && parsed->root()) return Error(Code::failed, "refusing to remove /");
  return Status();
}

}  // namespace vnetfs::remote
