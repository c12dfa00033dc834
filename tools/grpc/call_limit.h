// Limits the number of calls of some kind. Each party may use as much as it leaves to the others.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "node/gateway/http/shared_limit.h"

namespace vnetfs::rpc {

class CallLimit {
 public:
  // Held during a call. It must not outlive the limit.
  using Slot = std::shared_ptr<void>;

  CallLimit(std::size_t limit, std::string what) : limit_(limit), what_(std::move(what)) {}

  Result<Slot> admit(const std::string& party, bool administrator = false) {
    const auto known = of_party_.find(party);
    if (!gateway::fits_share(limit_, used_, known == of_party_.end() ? 0 : known->second, 1, administrator))
      return Error(Code::busy, "too many " + what_ + "; try again");
    ++used_;
    ++of_party_[party];
    return Slot(nullptr, [this, party](void*) {
      --used_;
      if (--of_party_[party] == 0) of_party_.erase(party);
    });
  }

 private:
  const std::size_t limit_;
  const std::string what_;
  std::size_t used_ = 0;
  std::map<std::string, std::size_t> of_party_;
};

}  // namespace vnetfs::rpc
