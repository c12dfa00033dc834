// Requests that save mounts round trips when programs use many small files.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "net/messages/files.h"

namespace vnetfs::net {

// Creates an empty file; `exists` if the name is in use. After a change of names, the kernel asks for the attributes of
// the directory: so the response has them.
struct CreateFileRequest {
  std::string directory;  // a path
  std::string name;
  ByteVector attributes;  // fields of Attributes
  ChangeConditions conditions;
  VORTEX_FIELDS(directory, name, attributes, conditions)
};
struct CreateFileResponse {
  ByteVector inode;      // record
  ByteVector directory;  // record, read after the change; empty if that has failed
  VORTEX_FIELDS(inode, directory)
};

// Removes a name that is not a directory.
struct UnlinkFileRequest {
  std::string directory;
  std::string name;
  ChangeConditions conditions;
  VORTEX_FIELDS(directory, name, conditions)
};
struct UnlinkFileResponse {
  ByteVector directory;  // as above
  VORTEX_FIELDS(directory)
};

// Like StoreFile for a file that exists, and changes its mode, owner and times in the same step. Requires a version or
// an ETag as a condition, or a file's handle as the path.
struct ReplaceSmallFileRequest {
  std::string path;
  ByteVector content;
  ByteVector change;  // fields of AttributeChange, without extended attributes and policy
  ChangeConditions conditions;
  VORTEX_FIELDS(path, content, change, conditions)
};

// Returns those of the files that are stored inline and can be read, as far as the response has room.
inline constexpr std::size_t kSmallFilesMax = 128, kSmallFilesBytesMax = 768 * kKiB;
struct ReadSmallFilesRequest {
  std::string directory;
  std::vector<std::string> names;
  VORTEX_FIELDS(directory, names)
};
struct ReadSmallFile {
  std::string name;
  ByteVector inode;  // record
  ByteVector content;
  VORTEX_FIELDS(name, inode, content)
};
struct ReadSmallFilesResponse {
  std::vector<ReadSmallFile> files;  // in any order
  VORTEX_FIELDS(files)
};

// The member that leads the partition with a directory's entries, as far as the one that is asked knows. It serves
// requests for the directory without asking another one.
struct FindLeaderRequest {
  std::string directory;
  VORTEX_FIELDS(directory)
};
struct FindLeaderResponse {
  std::optional<NodeId> leader;
  VORTEX_FIELDS(leader)
};

// clang-format off
#define VORTEX_SMALL_FILES_MESSAGES(X) \
  X(280, CreateFile,       CreateFileRequest,       CreateFileResponse,     128 * kKiB,    0, 0, frame, false, client, normal) \
  X(281, UnlinkFile,       UnlinkFileRequest,       UnlinkFileResponse,     128 * kKiB,    0, 0, frame, false, client, normal) \
  X(282, ReplaceSmallFile, ReplaceSmallFileRequest, FileResponse,           256 * kKiB,    0, 0, frame, false, client, normal) \
  X(283, ReadSmallFiles,   ReadSmallFilesRequest,   ReadSmallFilesResponse, kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(284, FindLeader,       FindLeaderRequest,       FindLeaderResponse,     64 * kKiB,     0, 0, frame, true,  client, normal)
// clang-format on
VORTEX_SMALL_FILES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
