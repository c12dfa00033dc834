// What the parts of one import share.
#pragma once

#include <map>
#include <set>

#include "net/s3/bucket.h"
#include "node/client/remote/client_parts.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/objects/version_label.h"
#include "tools/backup/problems.h"
#include "tools/remote/progress.h"

namespace vnetfs::importer {

struct Options {
  std::string bucket;  // in the cluster: its path without the first slash
  std::string prefix;  // of the keys there; empty, or it ends with a slash
  std::size_t parallel = 32;
  bool current_only = false;
  bool deletes = false;    // what the source does not have
  bool refreshes = false;  // tags and locks of what was copied before
  bool verifies = false;   // also compares its content
  bool ignores_etags = false;
};

// Objects, versions and delete markers.
struct Totals {
  std::uint64_t copied = 0, unchanged = 0, removed = 0;
  std::uint64_t unverified = 0;  // among the copied ones: their ETags are no digests
  std::uint64_t bytes = 0;
  bool source_is_empty = false;
  backup::Problems problems, caveats;
  std::vector<std::string> settings;  // that were copied

  // Objects that were copied, but differ from the source, by the text that says how.
  struct Difference {
    std::string first_key;
    std::uint64_t count = 0;
  };
  std::map<std::string, Difference> differences;
};

struct Job {
  node::ClientParts& cluster;
  s3_client::Bucket& source;
  remote::Progress& progress;
  const Options options;
  Totals totals;

  // Set by prepare_bucket().
  bool with_versions = false, source_locks = false, source_is_minio = false;
  gateway::Versioning versioning = gateway::Versioning::off;  // in the cluster
  std::set<std::string> classes;                              // its disk classes and tiers
  // Set by copy_settings().
  bool with_acls = false, has_public_acl = false;

  // The number of transfers limits the memory already.
  gateway::SharedLimit memory{cluster.env.loop(), SIZE_MAX / 4};

  bool cluster_encrypts() const { return cluster.session.members().settings.require_encryption; }
};

// Creates the bucket if necessary, with the versioning and the object lock of the source.
Task<Status> prepare_bucket(Job& job);
// Its other settings. Lifecycle rules will be applied with the rights of `key`.
Task<Status> copy_settings(Job& job, const std::string& source_name, const node::AccessKeyText& key);
// A key that cannot be copied is among the problems; only an outage ends the import.
Task<Status> copy_objects(Job& job);

}  // namespace vnetfs::importer
