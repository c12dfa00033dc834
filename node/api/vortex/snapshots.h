// Earlier states of files: snapshots and the trash.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client.h"

#pragma GCC visibility push(default)
namespace vortex {

struct Snapshot {
  std::string name;
  std::string path;  // where it is read like any directory: DIRECTORY/.snapshots/NAME
  Time created;
  bool unconfirmed = false;  // a client did not respond, so files that it had not synced may be missing
};

// The snapshots of directories. May be used by several threads at once. Calls fail with `closed` once the Client is
// destroyed.
class Snapshots {
 public:
  explicit Snapshots(const Client& client) : core_(client.core_) {}

  // Keeps the directory with everything below it as it is now. Requires an administration key.
  Result<Snapshot> create(std::string directory, std::string name);
  // Returns them by name.
  Result<std::vector<Snapshot>> list(std::string directory);
  // Deletes a snapshot. Its space is released in the background.
  Status remove(std::string directory, std::string name);

 private:
  std::shared_ptr<Client::Core> core_;
};

struct TrashItem {
  std::string path;  // when it was removed
  FileType type = FileType::regular;
  std::uint64_t size = 0;
  Time removed, expires;
  std::uint64_t id = 0;  // tells removals of the same path apart
};

struct RestoreOptions {
  std::string to = {};                   // default: the old path
  std::optional<std::uint64_t> id = {};  // only this item; default: the latest removal of each path
};

struct Restored {
  std::uint64_t restored = 0;
  std::uint64_t skipped = 0;  // their names are taken, or they have expired meanwhile
};

// What was removed at a path or below it. It is used like Snapshots.
class Trash {
 public:
  explicit Trash(const Client& client) : core_(client.core_) {}

  // Returns the items by path, and for each path the latest removal first.
  Result<std::vector<TrashItem>> list(std::string path);
  // Never replaces anything, and can be repeated after an interruption.
  Result<Restored> restore(std::string path, RestoreOptions options = {});
  // Deletes the items permanently, and returns their number.
  Result<std::uint64_t> empty(std::string path);

 private:
  std::shared_ptr<Client::Core> core_;
};

}  // namespace vortex
#pragma GCC visibility pop
