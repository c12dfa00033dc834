// Storage backends of your own, for tiers. Every node of the cluster must have them in its NodeOptions; then
// `vortex tier add NAME SCHEME://…` uses one. A backend sees only encrypted bytes, and all that it returns is verified.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "result.h"

#pragma GCC visibility push(default)
namespace vortex {

// A store that all nodes share. Calls come from several threads at once. They may block, but need a time limit of their
// own, and must not throw. Names have the form "FOLDER/NAME", with at most 200 letters and digits.
class StorageBackend {
 public:
  virtual ~StorageBackend() = default;
  // On success the object must be durable: the cluster is about to erase its copies.
  virtual Status put(const std::string& name, std::string_view bytes) = 0;
  // Fewer bytes if the object ends early. `not_found` if there is none.
  virtual Result<std::string> get(const std::string& name, std::uint64_t offset, std::size_t length) = 0;
  // Succeeds also if there is no such object.
  virtual Status erase(const std::string& name) = 0;
  // The first names in ascending order that begin with `prefix` and are greater than `after`: a thousand, or all.
  virtual Result<std::vector<std::string>> list(const std::string& prefix, const std::string& after) = 0;
};

// Gets the URL of a tier, which administrators can see, and returns null if it is invalid. Must not block.
using OpenBackend = std::function<std::unique_ptr<StorageBackend>(const std::string& url)>;

}  // namespace vortex
#pragma GCC visibility pop
