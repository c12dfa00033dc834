// What describes a file, and the options of calls that read or change one.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#pragma GCC visibility push(default)
namespace vortex {

using Bytes = std::vector<std::byte>;
using Time = std::chrono::sys_time<std::chrono::nanoseconds>;

inline std::span<const std::byte> as_bytes(std::string_view text) { return std::as_bytes(std::span(text)); }
inline std::string_view as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

enum class FileType { regular, directory, symlink, fifo, socket, character_device, block_device };

// The version of a file. Every change of content or attributes makes a new one. The ETag depends on the content only.
struct Version {
  std::uint64_t number = 0;
  std::string etag;
};

struct FileInfo {
  FileType type = FileType::regular;
  std::uint64_t size = 0;
  Version version;
  std::uint32_t mode = 0, uid = 0, gid = 0, links = 1;
  Time modified;
  std::string target;        // of a symbolic link
  std::uint64_t device = 0;  // number of a device file
  std::map<std::string, Bytes> xattrs;
};

struct DirectoryEntry {
  std::string name;
  FileInfo info;
};
struct Listing {
  std::vector<DirectoryEntry> entries;  // by name
  bool more = false;                    // continue with `after` set to the last name
};

// Makes a change fail with `precondition_failed` if another client has changed the file since the caller has seen it.
struct Condition {
  std::optional<std::uint64_t> if_version = {};
};

// If a condition does not hold, the store fails with `exists` or `precondition_failed`.
struct StoreOptions {
  bool if_absent = false;
  std::optional<std::uint64_t> if_version = {};
  std::uint32_t mode = 0644;          // mode of a new file
  std::optional<Time> modified = {};  // default: now
  std::uint32_t uid = 0, gid = 0;     // owner of a new file
};

struct FetchOptions {
  std::uint64_t offset = 0;
  std::uint64_t length = UINT64_MAX;  // truncated at the end of the file
};

// Only the fields that are set are changed.
struct AttributeChange {
  std::optional<std::uint32_t> mode = {}, uid = {}, gid = {};
  std::optional<Time> modified = {};
  std::map<std::string, Bytes> set_xattrs = {};
  std::vector<std::string> remove_xattrs = {};
};

// A fifo, socket or device file. It has no content, and a meaning only in mounts.
struct SpecialFile {
  FileType type = FileType::fifo;
  std::uint64_t device = 0;
  std::uint32_t mode = 0644, uid = 0, gid = 0;
};

enum class Seek { data, hole };

}  // namespace vortex
#pragma GCC visibility pop
