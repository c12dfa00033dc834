// The directories that the salvaged records describe, and their entries in the order of names.
#pragma once

#include "node/model/schema/inode.h"
#include "tools/salvage/metadata.h"
#include "tools/salvage/report.h"

namespace vnetfs::salvage {

// The trash is a tree of its own, with the former paths. All calls block.
class NameIndex {
 public:
  // The arguments must outlive it.
  NameIndex(Metadata& metadata, ScratchSpace& scratch);

  struct Directory {
    std::optional<node::Inode> inode;
    State state = State::whole;  // of its list of entries
  };
  // Nothing if it was visited, or is unknown.
  std::optional<Directory> directory(const Id& id);
  void mark_visited(const Id& id);
  // The next directory by id that has entries and was not visited. `only_tops`: one that nothing leads to.
  std::optional<Id> next_unvisited(const std::optional<Id>& after, bool only_tops) const;

  struct Child {
    std::string name;
    Result<node::Entry> entry;
    Id partition_key;  // of the entry
  };
  std::optional<Child> next_child(const Id& directory, const std::string& after);

  static Id trash_directory();
  std::uint64_t unreadable_in_trash() const { return unreadable_in_trash_; }

 private:
  struct Facts;
  struct Name;
  struct PartOwner;

  template <class F>
  void change(const Id& directory, F f);
  PartOwner owner_of(const Id& partition_key) const;
  void add_parts(const dht::PackedRecord& record);
  void add_entry(const dht::PackedRecord& record);
  void add_header(const dht::PackedRecord& record);
  void add_trash(ScratchSpace& scratch);
  // Adds the directories of the record, or else its file.
  Status add_trashed(const dht::Key& key, bool directories);
  Result<node::Entry> read_entry(const dht::Key& key, Id& partition_key);

  Metadata& metadata_;
  ScratchMap owners_;              // PartOwner, by the partition keys of the parts of split directories
  ScratchMap directories_;         // Facts, by id
  ScratchMap names_;               // Name, by directory id and name
  std::optional<Id> last_filled_;  // the directory of the entry that was added last
  std::uint64_t unreadable_in_trash_ = 0;
};

}  // namespace vnetfs::salvage
