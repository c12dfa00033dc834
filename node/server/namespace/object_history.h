// The noncurrent versions and delete markers of one object, as a plan reads and changes them. All plans that use them
// conflict with each other, so what one has read is still true when it commits.
#pragma once

#include "node/model/schema/object_places.h"
#include "node/server/namespace/implied_directories.h"

namespace vnetfs::node {

struct FoundVersion : PlannedName {
  LoadedInode file;
  const VersionLabel& label() const { return *file.inode.attributes.label; }
};

class ObjectHistory {
 public:
  // `home`: any name in the directory from which the places of the object begin.
  ObjectHistory(TreeTransaction& tx, NamespacePlan& plan, const ChangeTarget& home, const ObjectPlaces& places)
      : tx_(tx), plan_(plan), top_(plan.own(home.beside(kVersionsDirectory))), names_(places.escaped) {}

  // These two return what was there before the plan. `except`: a name that is skipped.
  Task<Result<std::optional<FoundVersion>>> latest(std::string except);
  Task<Result<std::optional<FoundVersion>>> find(std::string id);
  // Adds a file under the name of its label, and returns where. A file that has this name is a second copy, which a
  // mirror or an import has left, or is no version; it is removed.
  Task<Result<EntryLocation>> add(EntryKind kind, Inode file);

 private:
  Task<Status> open();
  Task<Result<std::optional<FoundVersion>>> named(std::string name);
  // The latest version with this id, or with any if that is empty.
  Task<Result<std::optional<FoundVersion>>> search(std::string id, std::string except);

  TreeTransaction& tx_;
  NamespacePlan& plan_;
  ImpliedDirectories directories_{tx_, plan_};
  const ChangeTarget& top_;
  const std::vector<std::string> names_;  // that lead from there to the directory
  std::optional<PlannedName> directory_;  // once it was looked for; without a target if there is none
};

}  // namespace vnetfs::node
