// Joins the tree of directories again where records were lost, so that everything that has survived can be reached.
// Every change is conditional on the records that show its need. Each one is logged, with the name concerned.
#pragma once

#include <string>

#include "base/env.h"
#include "net/messages/recovery.h"
#include "node/managers/recovery/losses.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

// The replacement name for a directory or file whose name is lost.
std::string found_name(const Id& inode);
// Makes an inode for the content of a small file whose inode is lost. Nothing if the record has patches instead.
std::optional<Inode> found_inode(const Id& id, ByteView content_record, FileTime now);

// All functions add what they have restored to `counts`, and return `stale` if a record has changed meanwhile.
class DirectoryRestorer {
 public:
  // The references must outlive it. `policy`: of directories whose parents are lost as well.
  DirectoryRestorer(Env& env, dht::Records& records, const Losses& losses, FilePolicy policy,
                    net::RestoredRecords& counts)
      : env_(env), records_(records), losses_(losses), policy_(policy), counts_(counts) {}

  Task<Status> restore_root();
  // A directory that is lost is created again, empty. The name of a file whose inode is lost is removed, unless
  // the file is small and its content is intact.
  Task<Status> restore_target(const dht::Record& record, const Entry& entry);
  // A directory gets its entry in its parent again. `orphans`: a missing parent is created in the root, as
  // lost+found-ID.
  Task<Status> restore_name(const dht::Record& record, DirectoryHeader header, bool orphans);
  // A file with an inode record of its own gets the names again that it lists. lost+found-ID replaces one that is
  // taken. `orphans`: as above; and the list is complete, so it decides the count of links.
  Task<Status> restore_links(const dht::Record& record, Inode inode, bool orphans);
  // The halves of a split part are created again, empty.
  Task<Status> restore_halves(const dht::Record& record, PartFork fork);
  // The directory to which the record belongs gets its first part again; with `orphans` also its header.
  Task<Status> restore_directory(const dht::Record& record, Id directory, bool orphans);
  Task<Status> commit(BatchPlan plan);

 private:
  struct NameSlot {
    dht::Key key;
    std::optional<Entry> entry;
    bool part_is_lost = false;  // this pass creates it again, so the next one can write the entry
  };
  // Adds the conditions to the plan under which the result holds.
  Task<Result<NameSlot>> find_slot(BatchPlan& plan, Id directory, std::string name);
  Task<Status> restore_link(BatchPlan plan, dht::Record link, FileType type, bool orphans);
  Task<Status> create_directory(BatchPlan plan, Id id, Id parent, std::string name);
  // Adds the creation of the part to the plan, unless it exists. Returns whether it is missing.
  Task<Result<bool>> plan_part(BatchPlan& plan, Id directory, Part part);
  Task<Result<bool>> part_exists(Id directory, Part part);
  Task<Result<std::optional<dht::Record>>> get(dht::Key key);
  Task<Status> commit(BatchPlan plan, std::uint64_t& count, const char* what, std::string name);

  Env& env_;
  dht::Records& records_;
  const Losses& losses_;
  const FilePolicy policy_;
  net::RestoredRecords& counts_;
};

}  // namespace vnetfs::node
