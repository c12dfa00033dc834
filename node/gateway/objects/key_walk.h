// Lists the objects below a directory in the order of their whole keys, as S3 does: "a-b" comes before "a/b", although
// the directory "a" comes before the file "a-b". Objects with escaped names are merged in.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/gateway/objects/bucket_directories.h"

namespace vnetfs::gateway {

// Lists a directory with escaped names in the order of the texts that they stand for.
class EscapedWalk {
 public:
  struct Entry {
    std::string text;
    node::Inode inode;
  };
  // `directory` ends with a slash, and need not exist. Begins with the first text that is not less than `from`.
  EscapedWalk(BucketDirectories& directories, std::string directory, std::string from, std::uint32_t page);

  // Reads the next entry, unless the last one has not been taken.
  Task<Status> fill();
  // After fill(): nothing at the end.
  const std::optional<Entry>& head() const { return head_; }
  Entry take();

 private:
  struct Frame {
    std::string path;     // of a directory, with a slash
    std::string escaped;  // the segments that lead to it
    std::vector<node::ListedInode> page;
    std::size_t at = 0;  // in the page
    std::string after;   // where the next page begins
    bool more = true;
  };
  void enter(std::string path, std::string escaped, std::string after);
  void visit(node::ListedInode named);

  BucketDirectories& directories_;
  const std::string from_;
  const std::uint32_t page_;
  std::vector<Frame> frames_;
  std::optional<Entry> head_;
};

struct WalkedKey {
  std::string key;
  bool prefix = false;               // stands for everything below a directory
  std::optional<node::Inode> inode;  // of the file or directory; nothing if the key has only noncurrent versions
  bool has_versions = false;         // there is a directory for its noncurrent versions
  bool hides_file = false;           // the file with its natural name hides one with the escaped name
};

class KeyWalk {
 public:
  struct Query {
    std::string prefix;         // that all keys have
    std::string after;          // all keys are greater
    bool group = false;         // return one prefix for each directory behind `prefix`, instead of its keys
    bool versions = false;      // look for noncurrent versions, too
    std::uint32_t page = 1000;  // keys that the caller expects to take; at most so many entries are read at once
    // If it is set, the caller only wants to know whether this directory, that of `prefix`, has any key.
    std::optional<node::Inode> probed;
  };
  KeyWalk(BucketDirectories& directories, Query query);
  // The next key; nothing at the end. Directories that were not created on purpose have no key.
  Task<Result<std::optional<WalkedKey>>> next();

 private:
  struct Level {
    std::string prefix;               // of all keys in this directory
    std::optional<node::Inode> self;  // if the directory has a key, which is still to come
    std::vector<node::ListedInode> page;
    std::size_t at = 0;  // in the page
    std::string after;   // where the next page begins
    bool more = true;
    std::uint32_t least_page = 16;                   // grows with each read
    std::map<std::string, node::Inode> directories;  // seen but not due yet, by their names with a slash
    std::unique_ptr<EscapedWalk> escaped, versions;  // null if there is nothing (more) in them

    // The least name or end of a key that has not been passed; nothing at the end.
    std::optional<std::string> least() const;
  };
  Task<Status> begin();
  Task<Status> enter(std::string prefix, std::optional<node::Inode> self);
  Task<Status> find_passed(Level& level, std::string name, bool resumes);
  // `wanted`: the number of keys that are expected from this directory itself.
  Task<Status> read_page(Level& level, std::uint32_t wanted);
  std::uint32_t keys_wanted() const { return query_.page - static_cast<std::uint32_t>(returned_ % query_.page); }
  Task<Status> fill(const Level& level, std::unique_ptr<EscapedWalk>& walk);
  WalkedKey take(Level& level, const std::string& rest);
  Task<Result<std::optional<WalkedKey>>> visit_directory(std::string key, node::Inode inode);

  BucketDirectories& directories_;
  const Query query_;
  bool begun_ = false;
  std::uint64_t returned_ = 0;  // keys
  std::vector<Level> levels_;
};

// Removes prefixes without any key from a listing: a directory that was created only for objects can be left without
// them, for example when they are removed in a mount. `versions`: noncurrent versions count.
Task<void> remove_empty_prefixes(Loop& loop, BucketDirectories& directories, std::vector<WalkedKey>& keys,
                                 bool versions);

}  // namespace vnetfs::gateway
