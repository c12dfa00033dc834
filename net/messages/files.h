// File system operations of clients and gateways. Paths are absolute. Fields marked as records contain the encoding
// that node/model/schema/ specifies, beginning with the format version.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

using OperationId = std::array<std::uint8_t, 16>;

// The conditions of a change, and an id by which a repeated request is executed only once.
struct ChangeConditions {
  bool absent = false;
  std::optional<std::uint64_t> version;
  std::optional<std::array<std::uint8_t, 16>> etag;
  std::optional<OperationId> operation;
  std::vector<OperationId> settled;  // operations in the same directory whose results need not be kept any more
  bool is_retry = false;             // the request may have been sent before
  VORTEX_FIELDS(absent, version, etag, operation, settled, is_retry)
};

struct FileResponse {
  ByteVector inode;  // record
  VORTEX_FIELDS(inode)
};

struct OpenFileRequest {
  std::string path;
  bool follow = true;    // follow a symbolic link at the end of the path
  bool content = false;  // include the content of a small file
  VORTEX_FIELDS(path, follow, content)
};
struct OpenFileResponse {
  ByteVector inode;  // record
  std::optional<ByteVector> content;
  VORTEX_FIELDS(inode, content)
};

struct ListFilesRequest {
  std::string path;
  std::string after;  // return names after this one
  std::uint32_t max = 1000;
  bool details = false;
  VORTEX_FIELDS(path, after, max, details)
};
struct ListedFile {
  std::string name;
  Id id;
  std::uint8_t type = 0;
  ByteVector inode;  // record; empty without details
  VORTEX_FIELDS(name, id, type, inode)
};
struct ListFilesResponse {
  std::vector<ListedFile> entries;
  bool more = false;
  VORTEX_FIELDS(entries, more)
};

// Stores a small file inline, in its directory entry. `too_large` if the directory's policy requires chunks.
struct StoreFileRequest {
  std::string path;
  ByteVector content;
  ByteVector attributes;  // fields of Attributes
  ChangeConditions conditions;
  VORTEX_FIELDS(path, content, attributes, conditions)
};
struct StoreFilesRequest {
  std::vector<StoreFileRequest> files;
  VORTEX_FIELDS(files)
};
struct StoredFileResult {
  std::uint16_t code = 0;  // error code; 0: stored
  std::string message;
  ByteVector inode;  // without extended attributes: a replaced file keeps its own, which might not fit the response
  VORTEX_FIELDS(code, message, inode)
};
struct StoreFilesResponse {
  std::vector<StoredFileResult> results;  // in order of the files
  VORTEX_FIELDS(results)
};

struct MakeDirectoryRequest {
  std::string path;
  bool create_parents = false;  // create missing parents; succeed if the directory exists
  ByteVector attributes;
  ChangeConditions conditions;
  VORTEX_FIELDS(path, create_parents, attributes, conditions)
};
struct LinkFileRequest {
  std::string path;
  std::string to;
  ChangeConditions conditions;
  VORTEX_FIELDS(path, to, conditions)
};
struct MakeSymlinkRequest {
  std::string target;
  std::string path;
  ByteVector attributes;
  ChangeConditions conditions;
  VORTEX_FIELDS(target, path, attributes, conditions)
};
struct RenameFileRequest {
  std::string path;
  std::string to;
  bool no_replace = false;
  ChangeConditions conditions;
  VORTEX_FIELDS(path, to, no_replace, conditions)
};
struct RenameFileResponse {
  VORTEX_FIELDS()
};

enum class RemoveWhat : std::uint8_t {
  file = 0,
  directory = 1,
  tree = 2,
  plain_directory = 3,  // `in_use` if it has a quota, or policies of its own
  file_without_trash = 4,
};
constexpr RemoveWhat max_enum_value(RemoveWhat) { return RemoveWhat::file_without_trash; }
struct RemoveFileRequest {
  std::string path;
  RemoveWhat what = RemoveWhat::file;
  std::uint64_t max = 0;  // maximum number of entries removed from a tree; the response says whether it is complete
  ChangeConditions conditions;
  VORTEX_FIELDS(path, what, max, conditions)
};
struct RemoveFileResponse {
  std::uint64_t entries = 0;
  bool done = false;
  VORTEX_FIELDS(entries, done)
};

struct SetAttributesRequest {
  std::string path;
  bool follow = true;
  ByteVector change;  // fields of AttributeChange
  ChangeConditions conditions;
  VORTEX_FIELDS(path, follow, change, conditions)
};

struct UploadId {
  Id partition_key;
  Id id;
  VORTEX_FIELDS(partition_key, id)
};
struct OpenUploadRequest {
  std::string path;
  std::uint8_t replicas = 0;  // copies of each chunk; 0: according to the directory's policy
  VORTEX_FIELDS(path, replicas)
};
struct OpenUploadResponse {
  UploadId upload;
  ByteVector policy;            // fields of FilePolicy
  std::uint8_t copies_min = 0;  // copies that must be durable
  VORTEX_FIELDS(upload, policy, copies_min)
};
struct UploadResponse {
  VORTEX_FIELDS()
};
struct RenewUploadRequest {
  UploadId upload;
  VORTEX_FIELDS(upload)
};
using RenewUploadResponse = UploadResponse;
struct AddCopiesRequest {
  UploadId upload;
  std::vector<ByteVector> copies;  // fields of StoredCopies, with the sealed receipts of the holders
  VORTEX_FIELDS(upload, copies)
};
using AddCopiesResponse = UploadResponse;
struct CommitUploadRequest {
  std::string path;
  UploadId upload;
  ByteVector manifest;         // fields of Manifest
  bool keeps_uploads = false;  // an edit of the content whose ETag is in the conditions
  ByteVector attributes;
  ChangeConditions conditions;
  VORTEX_FIELDS(path, upload, manifest, keeps_uploads, attributes, conditions)
};
struct AbortUploadRequest {
  UploadId upload;
  VORTEX_FIELDS(upload)
};
using AbortUploadResponse = UploadResponse;

// Copies a file by reference, without copying its data.
struct CopyFileRequest {
  std::string path;
  std::string to;
  ChangeConditions conditions;
  VORTEX_FIELDS(path, to, conditions)
};

// Returns the partition key of a name's entry, or of a directory's own entries.
struct LocateFileRequest {
  std::string path;
  VORTEX_FIELDS(path)
};
struct LocateFileResponse {
  Id partition_key;
  ByteVector inode;  // record
  VORTEX_FIELDS(partition_key, inode)
};

// clang-format off
#define VORTEX_FILES_MESSAGES(X) \
  X(128, OpenFile,      OpenFileRequest,      OpenFileResponse,      256 * kKiB,    0, 0, frame, true,  client, normal) \
  X(129, ListFiles,     ListFilesRequest,     ListFilesResponse,     kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(130, StoreFile,     StoreFileRequest,     FileResponse,          256 * kKiB,    0, 0, frame, false, client, normal) \
  X(131, StoreFiles,    StoreFilesRequest,    StoreFilesResponse,    kFrameBodyMax, 0, 0, frame, false, client, normal) \
  X(132, MakeDirectory, MakeDirectoryRequest, FileResponse,          128 * kKiB,    0, 0, frame, false, client, normal) \
  X(133, LinkFile,      LinkFileRequest,      FileResponse,          128 * kKiB,    0, 0, frame, false, client, normal) \
  X(134, MakeSymlink,   MakeSymlinkRequest,   FileResponse,          128 * kKiB,    0, 0, frame, false, client, normal) \
  X(135, RenameFile,    RenameFileRequest,    RenameFileResponse,    64 * kKiB,     0, 0, frame, false, client, normal) \
  X(136, RemoveFile,    RemoveFileRequest,    RemoveFileResponse,    64 * kKiB,     0, 0, frame, false, client, normal) \
  X(137, SetAttributes, SetAttributesRequest, FileResponse,          128 * kKiB,    0, 0, frame, false, client, normal) \
  X(138, OpenUpload,    OpenUploadRequest,    OpenUploadResponse,    64 * kKiB,     0, 0, frame, false, client, normal) \
  X(139, RenewUpload,   RenewUploadRequest,   RenewUploadResponse,   1 * kKiB,      0, 0, frame, true,  client, normal) \
  X(140, AddCopies,     AddCopiesRequest,     AddCopiesResponse,     256 * kKiB,    0, 0, frame, true,  client, normal) \
  X(142, CommitUpload,  CommitUploadRequest,  FileResponse,          128 * kKiB,    0, 0, frame, false, client, normal) \
  X(143, AbortUpload,   AbortUploadRequest,   AbortUploadResponse,   1 * kKiB,      0, 0, frame, true,  client, normal) \
  X(145, CopyFile,      CopyFileRequest,      FileResponse,          128 * kKiB,    0, 0, frame, false, client, normal) \
  X(146, LocateFile,    LocateFileRequest,    LocateFileResponse,    256 * kKiB,    0, 0, frame, true,  client, normal)
// clang-format on
VORTEX_FILES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
