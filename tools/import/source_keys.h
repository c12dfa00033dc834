// Lists the other store key by key.
#pragma once

#include <map>

#include "tools/import/job.h"

namespace vnetfs::importer {

// The versions of one key, the earliest first.
using Versions = std::vector<s3_client::ListedObject>;

class SourceKeys {
 public:
  SourceKeys(Job& job, std::string prefix) : job_(job), prefix_(std::move(prefix)) {}
  // Empty at the end. The keys ascend if the store sorts them, which not all do.
  Task<Result<Versions>> next();

 private:
  Task<Status> read_page();

  Job& job_;
  const std::string prefix_;
  std::map<std::string, Versions> listed_;  // the last one may continue on the next page
  std::string marker_, version_marker_;
  bool more_ = true;
};

}  // namespace vnetfs::importer
