// A store for the objects of a tier. It need not be trusted: it sees only encrypted bytes, and all reads are verified.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"

namespace vnetfs::node {

struct ObjectNames {
  std::vector<std::string> names;
  std::string next;  // empty on the last page
};

// Calls overlap, also with those of other nodes. Names have the form "FOLDER/NAME".
class Backend {
 public:
  virtual ~Backend() = default;
  // Durable on return. After a failure, any part of the object may exist.
  virtual Task<Status> put(std::string name, Buffer bytes) = 0;
  // `not_found` if there is no such object. If it ends early, fewer bytes or `damaged`.
  virtual Task<Result<Buffer>> get(std::string name, std::uint64_t offset, std::size_t length) = 0;
  // Succeeds also if there is no such object.
  virtual Task<Status> erase(std::string name) = 0;
  // `prefix` is empty, or includes a folder. `token` is empty, or `next` of the page before.
  virtual Task<Result<ObjectNames>> list(std::string prefix, std::string token) = 0;
  // When any transfer last advanced, if the backend can tell. Timeouts count from then.
  virtual Instant last_progress() const { return Instant(); }
};

// Creates the backends of a program that embeds a node. Returns null for a URL that it does not know.
using BackendPlugins = std::function<std::unique_ptr<Backend>(Env&, const std::string& url)>;

// The arguments are those of net::AddTierRequest. Does not contact the store.
Result<std::unique_ptr<Backend>> open_backend(Env& env, const std::string& url, ByteView access,
                                              const BackendPlugins& plugins);

}  // namespace vnetfs::node
