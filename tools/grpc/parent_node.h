// The node that has started this server. It looks up access keys, and keeps the metrics.
#pragma once

#include <map>

#include "base/env.h"
#include "base/pending_result.h"
#include "net/credentials.h"
#include "tools/grpc/link.h"

namespace vnetfs::rpc {

class ParentNode {
 public:
  ParentNode(Env& env, Link& link) : env_(env), link_(link) {}

  // These two run until they are cancelled. The process exits when the node has ended.
  Task<void> receive_answers();
  Task<void> report_and_probe();

  // `not_found` if the key does not exist, was revoked or has expired.
  Task<Result<net::AccessKey>> find_key(std::string id);
  // Whether the node could read the metadata a moment ago.
  bool ready() const { return ready_; }
  void count(const CallCounts& ended);

 private:
  Task<Result<Answer>> ask(std::string key);

  Env& env_;
  Link& link_;
  bool ready_ = true;
  std::uint64_t last_question_ = 0;
  std::map<std::uint64_t, PendingResult<Answer>*> waiting_;
  std::vector<CallCounts> counts_;  // one for each method and result
};

}  // namespace vnetfs::rpc
