#include "node/model/schema/policy.h"

#include <algorithm>

namespace vnetfs::node {

Status validate(const FilePolicy& policy) {
  RETURN_IF_ERROR(chunker::validate(policy.chunks));
  if (policy.replicas < 1 || policy.replicas > kReplicasMax)
    return Error(Code::bad_config, "replicas must be from 1 to " + std::to_string(kReplicasMax));
  if (policy.replicas_min < 1 || policy.replicas_min > policy.replicas)
    return Error(Code::bad_config, "min-replicas must be from 1 to replicas");
  if (policy.inline_max > kInlineMax)
    return Error(Code::bad_config, "inline-max must be at most " + std::to_string(kInlineMax) + " bytes");
  return Status();
}

}  // namespace vnetfs::node
