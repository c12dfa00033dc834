// What bucket policies withdraw from the rights of one key. A statement that may apply counts: the nodes do not know
// what a condition asks about a request.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "node/model/access/rights.h"

namespace vnetfs::node {

struct BucketAccess;
using BucketsByPath = std::map<std::string, std::shared_ptr<const BucketAccess>, std::less<>>;

struct PolicyLimits {
  Rights own;  // without policies
  bool anonymous = false;
  BucketsByPath buckets;
  std::optional<Rights> direct;  // only for the gateway
  std::optional<bool> uses_tls;  // nothing if it differs between requests

  bool depend_on_tls() const;
  bool forbid(Permission permission, std::string_view path) const;
  bool forbid_below(Permission permission, std::string_view directory) const;
  bool forbid_listing(std::string_view directory) const;
};

}  // namespace vnetfs::node
