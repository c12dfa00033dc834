// Resolves host names without blocking the loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/event.h"
#include "base/network.h"

namespace vnetfs {

bool is_numeric(const std::string& host);
// Blocks.
Result<std::vector<Address>> resolve_now(const Address& address);

class Resolver {
 public:
  explicit Resolver(Loop& loop);
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  // Returns at least one numeric address, in the order in which to try them. A numeric host needs no wait.
  Task<Result<std::vector<Address>>> resolve(Address address);

 private:
  struct Lookup;
  struct BackReference;
  void finished();

  Loop& loop_;
  std::shared_ptr<BackReference> owner_;
  std::size_t running_ = 0;
  std::optional<asio::executor_work_guard<asio::io_context::executor_type>> guard_;
  Event ended_;
};

}  // namespace vnetfs
