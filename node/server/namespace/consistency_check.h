// A consistency check of all metadata: each entry belongs to an existing directory, each directory has one entry, link
// counts, small files' contents and chunk references are correct. The records must all be of the same moment.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/env.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/manifest_walk.h"
#include "node/model/schema/session.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

// Provides all records of the file system, in any order.
class RecordSource {
 public:
  virtual ~RecordSource() = default;
  // The next records; an empty result means the end.
  virtual Task<Result<std::vector<dht::Record>>> more() = 0;
};

struct ConsistencyReport {
  static constexpr std::size_t kFindingsKept = 1000;
  std::uint64_t directories = 0, parts = 0, entries = 0, files = 0, linked_files = 0, chunks = 0, references = 0;
  // Unfinished work, which is not a defect: uploads that are open or not confirmed, releases, and their references;
  // open files and locks of client sessions that have ended.
  std::uint64_t pending_cleanups = 0;
  std::uint64_t snapshots = 0;
  std::uint64_t snapshot_chunks = 0;  // only snapshots can need them
  std::uint64_t trash = 0;            // removed names that are kept
  std::uint64_t defects = 0;
  std::vector<std::string> findings;  // the first `kFindingsKept` defects

  void defect(std::string text);
  bool sound() const { return defects == 0; }
};

class ConsistencyCheck {
 public:
  // A chunk is marked for deletion some time after its last reference or snapshot has gone.
  enum class Cleanups { finished, running };
  ConsistencyCheck(Env& env, chunker::NodeSource& nodes, Cleanups cleanups = Cleanups::finished)
      : env_(env), nodes_(nodes), cleanups_(cleanups) {}

  Task<Result<ConsistencyReport>> run(RecordSource& source);

 private:
  struct PlacedPart {
    Id directory;
    Part part;
    bool header = false, fork = false, moving = false;
  };
  struct Named {
    Id partition_key;
    std::string name;
    Entry entry;
  };
  struct File {
    Id partition_key;  // partition key of its content
    Inode inode;
    std::uint32_t names = 0;
    bool linked = false;
    bool trashed = false;  // it has a name in the trash
  };

  void take(const dht::Record& record);
  template <class T>
  bool read(const dht::Record& record, T& out);
  void check_parts();
  void check_entries();
  void check_directories();
  void check_files();
  void check_edits();
  Task<Status> check_chunks();
  void check_references();
  void check_sessions();
  void take_trash(const dht::Record& record);
  void check_trash();

  Env& env_;
  chunker::NodeSource& nodes_;
  const Cleanups cleanups_;
  ConsistencyReport report_;
  std::map<Id, DirectoryHeader> directories_;
  std::map<Id, PlacedPart> parts_;  // by partition key
  std::vector<Named> entries_;
  std::set<dht::Key> links_;                            // the names that files list, unless their entries were seen
  std::map<Id, File> files_;                            // by inode id
  std::map<std::pair<Id, Id>, SmallContent> contents_;  // partition key, inode id
  std::map<Id, ChunkRecord> chunks_;                    // by chunk
  std::map<std::pair<Id, Id>, Reference> references_;   // chunk, upload
  std::map<Id, Upload> uploads_;                        // by id
  std::set<Id> releasing_;                              // uploads named by release records
  std::set<Id> uploads_in_use_;                         // by the inodes
  std::map<Id, std::uint32_t> directory_entries_;       // entries for each directory id
  std::set<Id> sessions_;                               // of clients
  std::map<Id, std::vector<Id>> open_files_;            // client sessions by inode id
  std::map<Id, FileLocks> locks_;                       // by inode id
  std::set<std::pair<Id, Id>> lock_holds_;              // inode id, hold id
  std::map<Id, WriteLease> write_leases_;               // by inode id
  std::set<Id> exclusive_leases_;
  std::set<std::pair<Id, std::uint64_t>> edits_, released_edits_;  // inode id, number
  std::set<Id> with_snapshots_;                                    // directories
  std::vector<Named> trash_;                                       // with paths as names
  std::map<Id, std::uint64_t> trashed_names_;                      // by inode id
};

}  // namespace vnetfs::node
