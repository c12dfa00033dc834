// Open files, for many small changes, and locks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "files.h"
#include "result.h"

#pragma GCC visibility push(default)
namespace vortex {

enum class LockMode { shared, exclusive };
struct Range {
  std::uint64_t offset = 0, length = UINT64_MAX;
};

struct SessionOptions {
  std::string directory = "/";     // contains all paths of the session; the access key must be allowed to read it
  std::string name = "libvortex";  // shown by `vortex mounts`
};

struct OpenOptions {
  bool create = false;     // create the file if it does not exist
  bool if_absent = false;  // create it, and fail with `exists` if it does
  bool truncate = false;
  std::uint32_t mode = 0644, uid = 0, gid = 0;  // of a new file
};

class File;

// A client session: open files, locks and leases belong to it. If the program dies, or reaches no node for 15 s, they
// are released. May be used by several threads at once. Close it before its Client is destroyed: otherwise buffered
// changes are lost. A moved-from Session may only be destroyed.
class Session {
 public:
  Session(Session&&) noexcept = default;
  Session& operator=(Session&&) = delete;
  ~Session();  // calls close()

  // As current as Client::stat(), but costs no request once the directories of the path have been used several times:
  // they are kept under read leases. Files that have had several names, or were open for long, cost one.
  Result<FileInfo> stat(std::string path);
  // Opens a regular file. It stays usable until it is closed, whichever client renames or removes it.
  Result<File> open(std::string path, OpenOptions options = {});
  // Stores all changes and releases everything. Calls that wait end with `cancelled`, and later ones with `closed`.
  Status close();

 private:
  friend class Client;
  friend class File;
  class Link;
  explicit Session(std::shared_ptr<Link> link);
  std::shared_ptr<Link> link_;
};

// An open file. May be used by one thread at a time.
//
// Changes are buffered under a write lease, and cost no request. Other clients see them at once all the same: their
// access makes this one store them. They are durable after sync() or close(), and otherwise after about a second. If
// the lease is lost and another client changes the file, they are dropped, and sync() fails with `expired`. After any
// other error a change may still be stored later.
class File {
 public:
  File(File&&) noexcept = default;
  File& operator=(File&&) = delete;
  ~File();  // calls close()

  // Size and time include buffered changes; the version does not.
  Result<FileInfo> stat();
  // Returns the number of bytes, which is less than `into` has only at the end of the file.
  Result<std::size_t> read_at(std::uint64_t offset, std::span<std::byte> into);
  // Overwrites the file from `offset` on, extending it if necessary.
  Status write_at(std::uint64_t offset, std::span<const std::byte> bytes);
  // Up to 8 MiB stay in one piece when other clients append, too.
  Status append(std::span<const std::byte> bytes);
  // Truncates the file, or extends it with a hole.
  Status resize(std::uint64_t size);
  // Extends a shorter file with a hole. No space is reserved.
  Status allocate(std::uint64_t size);
  // The range is read as zeros afterwards.
  Status punch_hole(Range range);
  // Like Client::seek().
  Result<std::optional<std::uint64_t>> seek(std::uint64_t offset, Seek what);
  // Makes the changes durable.
  Status sync();
  // Closes the file and releases its locks.
  Status close();

  // Advisory locks like those of fcntl() in a mount, which they exclude. They belong to this File. Changes under
  // an exclusive lock that was lost are dropped. `in_use` if waiting would cause a deadlock.
  Status lock(LockMode mode, Range range = {});
  // False if another lock blocks it. If that is a shared lock of another session, this takes up to some seconds, until
  // its client is known to be alive.
  Result<bool> try_lock(LockMode mode, Range range = {});
  // Releases the locks within the range.
  Status unlock(Range range = {});

 private:
  friend class Session;
  File(std::shared_ptr<Session::Link> link, std::uint64_t number);
  std::shared_ptr<Session::Link> link_;
  std::uint64_t number_;
};

}  // namespace vortex
#pragma GCC visibility pop
