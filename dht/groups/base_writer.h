// Writes base records, which name a replica's checkpoint and where its log continues.
#pragma once

#include <memory>

#include "dht/groups/group.h"

namespace vnetfs::dht::groups {

// A group has at most one base record in progress (Group::base_writing). The files that the previous one names are
// deleted only when the next one is durable.
class BaseWriter {
 public:
  explicit BaseWriter(GroupContext& context) : context_(context) {}

  // Writes the record after all other records of the group, and returns its position.
  Task<Result<wal::Lsn>> write(std::shared_ptr<Group> group, Base base);
  // Truncates the log, and removes the checkpoint of the previous base record.
  Task<void> clean_up(std::shared_ptr<Group> group, Base previous);

 private:
  GroupContext& context_;
};

}  // namespace vnetfs::dht::groups
