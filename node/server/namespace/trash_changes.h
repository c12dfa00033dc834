// The steps of Tree's operations that concern the trash. Restoring and purging both remove the record of the trash on
// condition of its version, so only one of them takes effect. Until then a file keeps its references to chunks.
#pragma once

#include "node/model/schema/departure.h"
#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

class TrashChanges {
 public:
  // An instance serves one attempt of an operation.
  TrashChanges(TreeTransaction& tx, NamespacePlan& plan) : tree_(tx.tree()), plan_(plan), tx_(tx) {}

  // Keeps the last name of a file, unlisted unless the target has a trash time. Returns false if it is not kept.
  // `entry`: as it is to be restored.
  bool keep_file(const EntryLocation& from, const Entry& entry, std::uint64_t size, const Tree::Trash& target);
  // Like keep_file(), for one of several names, which is only kept for the trash.
  bool keep_name(const EntryLocation& from, const Entry& entry, const Tree::Trash& target);
  // Records where the file has moved, for the mounts that may have it open.
  void note_move(const Id& partition_key, std::string_view name, const Id& file, const EntryLocation& to);
  // Gives the file of this record an inode record of its own, and returns whether it had one.
  Task<Result<bool>> separate_inode(const dht::Record& trashed);
  // Keeps a removed directory in the trash, if it has a target there.
  void keep_directory(const EntryLocation& from, const DirectoryHeader& header, const Tree::Trash& target);
  // Requires that the number of names that an inode record has in the trash is unchanged, and adds -1, 0 or 1 to it.
  // Returns whether there are any then.
  Task<Result<bool>> count_names(Id file, int added);

  // Adds the new entry. `stale` when a record of the file is missing.
  Task<Result<Inode>> restore(const TrashRecord& record, const Entry& entry, const EntryLocation& to,
                              const ChangeTarget& at, const Inheritance& inherited);
  Task<Status> purge(const dht::Record& trashed);
  // Purges them in one batch. Returns how many were still there.
  // Unless `recorded_items` is 0, the commit has an event for the ledger with that number.
  static Task<Result<std::size_t>> purge_all(Tree& tree, const ChangeTarget& above, std::vector<dht::Record> batch,
                                             std::size_t recorded_items, Duration timeout);

 private:
  bool keep(const EntryLocation& from, TrashRecord record, const Id& file, std::uint64_t size,
            const TrashTarget& target);
  bool keep_unlisted(TrashRecord record, const Id& file);
  // `file`: zero for a directory.
  void write(TrashRecord record, TrashLabel label, const Id& file);
  void depart(const Id& partition_key, std::string_view name, const Id& file, Departure departure);
  Result<Inode> restore_directory(const TrashRecord& record, const EntryLocation& to, const ChangeTarget& at,
                                  const Inheritance& inherited);

  Tree& tree_;
  NamespacePlan& plan_;
  TreeTransaction& tx_;
};

}  // namespace vnetfs::node
