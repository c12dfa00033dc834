// Makes one key of the cluster equal to that of the source. Each step leaves a valid object, and the next import finds
// out from the cluster what is still missing.
#pragma once

#include "node/gateway/objects/object_versions.h"
#include "tools/import/source_keys.h"

namespace vnetfs::importer {

bool is_copy_of(const Job& job, const s3_client::ListedObject& object, const node::Inode& file);

class KeyImport {
 public:
  // `wanted` is empty if the source does not have the key.
  KeyImport(Job& job, gateway::KeyPaths paths, Versions wanted)
      : job_(job), cluster_(job.cluster), stored_(job.cluster, std::move(paths)), wanted_(std::move(wanted)) {}
  // `is_new`: the cluster probably has nothing of this key.
  Task<Status> run(bool is_new);

 private:
  Task<Status> read_present();
  // These fail with `precondition_failed` if the cluster must be read again.
  Task<Status> update_object();
  Task<Status> update_versions();
  Task<Status> remove_others();
  Task<Status> update_version(const s3_client::ListedObject& object, const gateway::VersionLabel& label);
  Task<Status> add_marker(const s3_client::ListedObject& object, const gateway::VersionLabel& label);
  Task<Status> store(const s3_client::ListedObject& object, const gateway::VersionLabel* label);
  Task<Status> revisit(const s3_client::ListedObject& object, const gateway::ObjectFile& file);
  Status check_replaceable(const node::Inode& file) const;
  bool is_current(const s3_client::ListedObject& object) const;

  Job& job_;
  node::ClientParts& cluster_;
  gateway::ObjectVersions stored_;
  const Versions wanted_;
  std::optional<gateway::ObjectFile> current_;
  std::map<std::string, gateway::ObjectFile> present_;  // all versions in the cluster, by their ids
};

}  // namespace vnetfs::importer
