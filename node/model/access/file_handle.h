// A client that has looked up a path gets a handle, which can take the place of the path in later requests. The path is
// not resolved again, and the file stays accessible when a directory above it is renamed.
//
// In every request, a path may begin with a directory's handle instead of the root ("HANDLE/name"), or consist of a
// file's handle alone. Handles begin with a NUL byte, so that no path is mistaken for one.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/codec.h"

namespace vnetfs::node {

struct FileHandle {
  Id id;      // of the inode
  Id parent;  // the directory in which it was found
  bool directory = false;
  std::string path;          // when it was looked up; permissions are checked for this path
  std::int64_t expires = 0;  // wall time, nanoseconds since 1970
  // If set, changes require this hold of locks on the file (node/model/schema/session.h).
  std::optional<Id> lock_hold;
  // If set, requests do not recall the write lease with this hold on the directory, or on that of the file.
  std::optional<Id> directory_hold;
  VORTEX_FIELDS(id, parent, directory, path, expires, lock_hold, directory_hold)
};

// After this time the path must be looked up again: a directory may have been moved to where the client has no access.
// So long that the clocks of the members may differ by days.
inline constexpr Duration kFileHandleLife = std::chrono::hours(30 * 24);

// Signs handles and verifies them. Each access key has a signing key of its own, which only members know. It does not
// depend on the cluster secret: a removed file that is open cannot be looked up again when that is replaced.
class FileHandles {
 public:
  // Without a clock, no handle is issued or accepted.
  FileHandles() = default;
  explicit FileHandles(const Clock& clock) : clock_(&clock) {}

  static bool begins(std::string_view path) { return path.starts_with('\0'); }
  // The size of the handle at the front of a path, which may be invalid.
  static std::size_t size_of(std::string_view path);
  // The path with that of its handle in place of the handle, which is not verified. A directory's ends with a slash.
  static std::string without_handle(std::string_view path);
  // If it was looked up through another handle, it expires with that one; otherwise `expires` is 0 and is set here.
  // Empty when no handle can be issued.
  std::string issue(FileHandle handle, const Id& key) const;
  // Removes the handle from the front of a path. `expired` when it is not valid (any more) for this key.
  Result<FileHandle> take(std::string_view& path, const Id& key) const;

 private:
  using Seal = std::array<std::uint8_t, 16>;
  static Seal seal_of(const FileHandle& handle, const Id& key);

  const Clock* clock_ = nullptr;
};

}  // namespace vnetfs::node
