// The directories that exist only because objects need them. A plan creates them with their first entry, and removes
// them with their last one. The paths of all targets must be resolved from the root.
#pragma once

#include <span>

#include "node/server/namespace/change_steps.h"

namespace vnetfs::node {

// A name that a plan may change, with what it has found there.
struct PlannedName {
  const ChangeTarget* target = nullptr;  // null if its directory does not exist
  Slot slot;
  bool has_file() const { return slot.exists() && slot.entry.type == FileType::regular; }
};

class ImpliedDirectories {
 public:
  // One commit creates or removes at most this many levels of directories.
  static constexpr std::size_t kLevelsMax = 16;

  // An instance serves one attempt of an operation. All methods fail with `stale` if that must be repeated.
  ImpliedDirectories(TreeTransaction& tx, NamespacePlan& plan) : tx_(tx), plan_(plan) {}

  enum class Missing {
    ignored,
    required,  // the plan requires that what is missing stays so
    created,   // directories on the way; `not_directory` if a file has the name of one
  };
  // Follows the names, beginning in the directory that `first` names. That must outlive the plan.
  Task<Result<PlannedName>> find(const ChangeTarget& first, std::span<const std::string> names, Missing missing);
  // As TreeTransaction::inheritance(), also for a new directory.
  Task<Result<Inheritance>> inheritance(EntryLocation& location);
  // Removes the directory of the target and those above it, as far as the plan leaves them empty. Returns a target in
  // the first one that stays. No names can be changed in them afterwards.
  Task<Result<const ChangeTarget*>> remove_emptied(const ChangeTarget& inside);

 private:
  Task<Result<Slot>> slot_of(const ChangeTarget& at, Missing missing);
  Task<Result<Id>> create(const ChangeTarget& at, EntryLocation location);
  Task<Result<bool>> is_emptied(Id directory);
  // Whether it has nothing but what S3 has given it.
  Task<Result<bool>> is_disposable(Id directory);

  TreeTransaction& tx_;
  NamespacePlan& plan_;
};

}  // namespace vnetfs::node
