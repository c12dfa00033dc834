// Gives all directories and files below a directory its storage policy. The managers then convert the chunks.
#pragma once

#include "tools/remote/remote.h"

namespace vnetfs::remote {

// A chunk counts for each file that has it.
struct AppliedPolicy : node::PolicyProgress {
  node::FilePolicy policy;
  std::uint64_t directories = 0;  // whose policy was changed
  std::uint64_t files = 0;        // that have chunks

  bool converted() const { return converting + shared + lost == 0; }
};

// Can be repeated, also to learn how far the conversion is. Files that are renamed meanwhile, and uploads that began
// before and end after it, may need another call. Errors are explained.
Task<Result<AppliedPolicy>> apply_policy(Remote& at, std::string path);
// Calls `on_progress` after each directory and file.
using OnPolicyProgress = std::function<void(const AppliedPolicy&)>;
Task<Result<AppliedPolicy>> apply_policy(Remote& at, std::string path, OnPolicyProgress on_progress);

}  // namespace vnetfs::remote
