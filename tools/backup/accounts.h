// Users, groups, tenants, bucket policies and notification rules in backups.
#pragma once

#include "node/model/access/saved_access.h"
#include "tools/backup/restore.h"

namespace vnetfs::backup {

// All records that concern this tree, which may be in a snapshot.
Task<Result<net::SaveAccessResponse>> read_access(remote::Remote& from, std::string path);
// Adds the rules of its buckets, if the key administers the cluster. Webhooks are secret.
Task<Status> save_notifications(remote::Remote& from, Summary& summary);

// Adds what the cluster lacks, and changes nothing that it has. Rules name paths, so a tree that is restored to another
// path gets nothing. What the cluster refuses is a problem; only its failure is an error.
class AccessRestorer {
 public:
  // The arguments must outlive it.
  AccessRestorer(remote::Remote& to, Restored& restored) : to_(to), restored_(restored) {}

  // Restores the accounts.
  Task<Status> begin(const Summary& summary, const RestoreOptions& options);
  // Call it for each directory before its files are restored, so that a Deny is in force for them.
  Task<Status> restore_bucket(std::string path, Id directory, bool is_new);
  // Restores the policies of paths that had no directory, and the notification rules: restored files are no events.
  Task<Status> finish();

 private:
  Task<Status> restore_accounts(net::AccountKind kind);
  Task<Status> restore_notifications(const net::BucketNotifications& saved);
  // False if the cluster refuses them.
  Task<Result<bool>> send(std::string subject, node::AccessRecords records);
  // Sets the policy as the administrator of a tenant, who becomes its author.
  Task<Status> set_anew(std::string path, node::BucketRecord bucket);
  // What is set for it is in force by its path, and is not public.
  Id no_directory() const { return to_.env.random().id(); }
  void warn(const std::string& subject, std::string text);

  remote::Remote& to_;
  Restored& restored_;
  node::AccessRecords saved_, present_;                            // a bucket leaves `saved_` when it is restored
  std::map<std::string, net::BucketNotifications> notifications_;  // to restore, by their buckets
  bool knows_present_ = false;
  bool resumes_ = false;
  bool same_cluster_ = false;  // then what is missing was removed on purpose
};

}  // namespace vnetfs::backup
