// Arguments and results of operations on the directory tree.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/task.h"
#include "node/model/access/rights.h"
#include "node/model/schema/inode.h"
#include "node/server/namespace/lease_wait.h"

namespace vnetfs::node {

struct Listed {
  std::string name;
  Entry entry;
};
struct ListOptions {
  std::uint32_t bytes = 1 * kMiB;  // for each part of the directory, and one more entry
  LeaseWait wait = LeaseWait::end;
  std::optional<Id> hold;  // that of the caller's own lease, which is ignored
  ListOptions() {}
};
struct Listing {
  std::vector<Listed> entries;     // by name
  bool more = false;               // continue after the last name
  std::optional<Inode> directory;  // its own inode, if that was read with the entries
};

// The rights of the client that gives something a new name, which restrict links from then on (LinkRights). May be
// null.
using MoverRights = std::shared_ptr<const Rights>;

struct RenameOptions {
  bool no_replace = false;
  bool exchange = false;               // the two names exchange their files
  bool files_only = false;             // the caller may not move a directory to this target
  std::optional<Attributes> whiteout;  // as in op::Rename
  MoverRights mover;
  RenameOptions() {}
};

struct PinOptions {
  // The client may not change the file. Such clients leave half of the list of sessions to the others, which need a
  // place in it to lock or remove the file.
  bool read_only = false;
  // No handle proves that the file had the name. If it has just lost it, it is followed.
  bool follows = false;
  // If set, it is not followed to a name for which this returns false, nor to one that is not known.
  std::function<Task<Result<bool>>(Id directory, std::string name)> may_follow;
  TenantTag tenant;  // of the client
};

// A fifo, socket or device file.
struct SpecialFile {
  FileType type = FileType::fifo;
  std::optional<std::uint64_t> device;
};

struct SmallFile {
  Inode inode;
  ByteVector bytes;
};

std::uint64_t next_version(std::uint64_t version, FileTime now);
// Sets what the record of an earlier execution tells about the inode.
void take_result(Inode& inode, const OperationRecord& operation);

}  // namespace vnetfs::node
