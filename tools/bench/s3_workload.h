// Workloads of `vortex bench` that measure any S3 server.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "net/s3/client.h"
#include "tools/remote/load.h"

namespace vnetfs::s3_client {

// One prefix for all keys, for ten, or for each; eight levels of prefixes for each.
enum class KeyShape { flat, tens, own, deep };
Result<KeyShape> parse_key_shape(std::string_view name);

struct WorkloadOptions : remote::LoadOptions {
  std::vector<http::Url> endpoints;  // at least one; the clients use them in turn
  Credentials credentials;
  Duration timeout{};
  std::string bucket;
  std::uint64_t buckets = 1;  // if there are several, their names are `bucket` with "-0", "-1" and so on
  std::string prefix;         // of all keys, without the slash; empty: a random one
  KeyShape shape = KeyShape::flat;
  bool versioned = false;
  bool signs_bodies = false;
  bool keep = false;  // the objects and the bucket are not removed
};

std::vector<std::string> workloads();
// Creates the bucket and the objects that it needs, unless they exist (`filled`). The first failure or wrong response
// ends the run. Afterwards it removes the objects and the bucket that it has created.
Task<Result<remote::WorkloadRun>> run_workload(Env& env, WorkloadOptions options);

}  // namespace vnetfs::s3_client
