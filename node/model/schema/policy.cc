#include "node/model/schema/policy.h"

#include <algorithm>

namespace vnetfs::node {

Protection combine(const Protection& a, const Protection& b) {
  Protection both{.replicas = std::max(a.replicas, b.replicas)};
  auto strength = [](const chunker::CodePolicy& code) { return std::pair(code.parity, -code.data); };
  if (a.code.coded() && b.code.coded()) both.code = std::ranges::max(a.code, b.code, {}, strength);
  return both;
}

Status validate(const FilePolicy& policy) {
  RETURN_IF_ERROR(chunker::validate(policy.chunks));
  if (policy.replicas < 1 || policy.replicas > kReplicasMax)
    return Error(Code::bad_config, "replicas must be from 1 to " + std::to_string(kReplicasMax));
  if (policy.replicas_min < 1 || policy.replicas_min > policy.replicas)
    return Error(Code::bad_config, "min-replicas must be from 1 to replicas");
  if (policy.inline_max > kInlineMax)
    return Error(Code::bad_config, "inline-max must be at most " + std::to_string(kInlineMax) + " bytes");
  return validate(policy.classes);
}

}  // namespace vnetfs::node
