// The settings `trash` and `snapshots` of the policy commands.
#pragma once

#include <string>

#include "node/model/schema/trash.h"
#include "tools/remote/remote.h"

namespace vnetfs {

class RetentionSettings {
 public:
  // Returns false if the NAME=VALUE argument is another setting.
  Result<bool> take(const std::string& setting);
  // Changes the settings that were taken, if any.
  Task<Status> apply(remote::Remote& at, std::string path) const;
  static Task<Status> show(remote::Remote& at, std::string path, cli::Output& out);

 private:
  node::RetentionPolicy policy_;
  bool trash_ = false, snapshots_ = false;
};

}  // namespace vnetfs
