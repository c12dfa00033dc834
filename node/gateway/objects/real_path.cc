#include "node/gateway/objects/real_path.h"

#include "base/limits.h"
#include "node/model/schema/path.h"

namespace vnetfs::gateway {

namespace {

constexpr unsigned kLinksMax = 40;
// Enough for the longest path, before and after a file is stored.
constexpr unsigned kFileLookupsMax = 5000;
static_assert(kFileLookupsMax >= 2 * (kPathMax / 2 + 1));

}  // namespace

Task<Status> PathFinder::look_at(std::string path, RealPath& into) {
  if (++lookups_ > kFileLookupsMax)
    co_return Error(Code::invalid_argument, "the request concerns too many directories");
  auto file = co_await find_(path);
  if (file.is(Code::not_directory)) co_return Code::not_found;
  if (!file.ok()) co_return file.error();
  into.steps.push_back({std::move(path), std::move(*file)});
  co_return Status();
}

Task<Result<RealPath>> PathFinder::find(std::string path, bool follow) {
  CO_ASSIGN_OR_RETURN(const node::Path wanted, node::Path::parse(path));
  std::vector<std::string> todo(wanted.names.rbegin(), wanted.names.rend());
  RealPath real{.path = "/"};
  CO_RETURN_IF_ERROR(co_await look_at(real.path, real));
  unsigned links = 0;
  while (!todo.empty()) {
    const std::string name = std::move(todo.back());
    todo.pop_back();
    if (name == "..") {
      // This component comes from the target of a symbolic link.
      if (!real.exists()) co_return Code::not_found;
      if (real.steps.size() > 1) real.steps.pop_back();
      real.path = real.steps.back().path;
      continue;
    }
    const bool exists = real.exists();
    real.path.append(real.path == "/" ? "" : "/").append(name);
    if (!exists) continue;
    Status found = co_await look_at(real.path, real);
    if (found.is(Code::not_found)) continue;
    CO_RETURN_IF_ERROR(std::move(found));
    const bool link = real.steps.back().file.type == node::FileType::symlink;
    if (!link || (todo.empty() && !follow)) continue;
    if (++links > kLinksMax) co_return Error(Code::invalid_path, "too many levels of symbolic links");
    CO_ASSIGN_OR_RETURN(const node::LinkTarget target, node::LinkTarget::parse(real.steps.back().file.target));
    real.steps.resize(target.absolute ? 1 : real.steps.size() - 1);
    real.path = real.steps.back().path;
    todo.insert(todo.end(), target.names.rbegin(), target.names.rend());
  }
  co_return real;
}

}  // namespace vnetfs::gateway
