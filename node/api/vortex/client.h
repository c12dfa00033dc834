// Connecting to a cluster, and the operations by path.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "files.h"
#include "quotas.h"
#include "result.h"
#include "session.h"
#include "streams.h"

#pragma GCC visibility push(default)
namespace vortex {

enum class Transport { tls, plain };

struct ConnectOptions {
  std::vector<std::string> addresses = {};  // "host:port" of one or more nodes; any nodes of the cluster will do
  std::string key_file = {};                // a file that contains the access key,
  std::string key = {};                     // or the key itself
  Transport transport = Transport::tls;
  std::chrono::milliseconds timeout = std::chrono::seconds(30);  // for each request
};

// A connection to a cluster. Paths are absolute. A moved-from Client may only be destroyed or assigned to.
class Client {
 public:
  static Result<Client> connect(ConnectOptions options);
  Client(Client&&) noexcept = default;
  Client& operator=(Client&& other) noexcept;
  ~Client();

  // Creates or replaces a file. On success, the file is on stable storage on as many nodes as the directory's policy
  // requires. On error the file is unchanged, unless the error is `outcome_unknown`.
  Result<Version> store(std::string path, std::span<const std::byte> bytes, StoreOptions options = {});
  Result<Version> store(std::string path, std::string_view text, StoreOptions options = {});
  void store_async(std::string path, Bytes bytes, StoreOptions options, Done<Version> done);
  // Reads the whole file or a range into memory. All bytes are from one version of the file.
  Result<Bytes> fetch(std::string path, FetchOptions options = {});
  void fetch_async(std::string path, FetchOptions options, Done<Bytes> done);
  // Overwrites an existing file from `offset` on, extending it if necessary.
  Result<Version> write_at(std::string path, std::uint64_t offset, std::span<const std::byte> bytes,
                           Condition only_if = {});
  void write_at_async(std::string path, std::uint64_t offset, Bytes bytes, Done<Version> done, Condition only_if = {});
  // Appends to a file; creates it if it does not exist.
  Result<Version> append(std::string path, std::span<const std::byte> bytes, Condition only_if = {});
  void append_async(std::string path, Bytes bytes, Done<Version> done, Condition only_if = {});
  // Truncates a file, or extends it with a hole. `only_extend`: a longer file keeps its size.
  Result<Version> resize(std::string path, std::uint64_t size, bool only_extend = false, Condition only_if = {});
  void resize_async(std::string path, std::uint64_t size, bool only_extend, Done<Version> done, Condition only_if = {});
  // The range is read as zeros afterwards. The size stays the same.
  Result<Version> punch_hole(std::string path, std::uint64_t offset, std::uint64_t length, Condition only_if = {});
  void punch_hole_async(std::string path, std::uint64_t offset, std::uint64_t length, Done<Version> done,
                        Condition only_if = {});
  // The next byte of data, or of a hole, from `offset` on, if there is one. The end of the file counts as a hole.
  Result<std::optional<std::uint64_t>> seek(std::string path, std::uint64_t offset, Seek what);
  void seek_async(std::string path, std::uint64_t offset, Seek what, Done<std::optional<std::uint64_t>> done);

  // `follow`: describe the target of a symbolic link instead of the link.
  Result<FileInfo> stat(std::string path, bool follow = true);
  void stat_async(std::string path, bool follow, Done<FileInfo> done);
  // Returns at most `max` entries with names greater than `after`.
  Result<Listing> list(std::string path, std::string after = {}, std::uint32_t max = 1000);
  void list_async(std::string path, std::string after, std::uint32_t max, Done<Listing> done);
  // Changes the mode, owner, time or extended attributes, all in one step.
  Status set_attributes(std::string path, AttributeChange change, Condition only_if = {});
  void set_attributes_async(std::string path, AttributeChange change, Done<void> done, Condition only_if = {});

  // `parents`: create missing parents, too, and succeed when the directory exists.
  Status make_directory(std::string path, bool parents = false);
  void make_directory_async(std::string path, bool parents, Done<void> done);
  // Creates a symbolic link at `path`.
  Status make_symlink(std::string target, std::string path);
  void make_symlink_async(std::string target, std::string path, Done<void> done);
  // Creates a fifo, a socket or a device file.
  Status make_special(std::string path, SpecialFile file);
  void make_special_async(std::string path, SpecialFile file, Done<void> done);
  // Gives a file another name (a hard link).
  Status link(std::string path, std::string to);
  void link_async(std::string path, std::string to, Done<void> done);
  // Copies by reference, without transferring data.
  Result<Version> copy(std::string path, std::string to);
  void copy_async(std::string path, std::string to, Done<Version> done);
  // Renames a file or directory atomically, and replaces `to` unless `no_replace` is set. A condition concerns `path`,
  // which must not be a directory then.
  Status rename(std::string path, std::string to, bool no_replace = false, Condition only_if = {});
  void rename_async(std::string path, std::string to, bool no_replace, Done<void> done, Condition only_if = {});
  // Exchanges two existing names atomically, whatever the types of their files.
  Status exchange(std::string path, std::string to);
  void exchange_async(std::string path, std::string to, Done<void> done);
  // Removes a name of anything but a directory.
  Status remove(std::string path, Condition only_if = {});
  void remove_async(std::string path, Done<void> done, Condition only_if = {});
  // Removes an empty directory.
  Status remove_directory(std::string path);
  void remove_directory_async(std::string path, Done<void> done);
  // Removes a directory with its contents. Returns the number of removed entries.
  Result<std::uint64_t> remove_tree(std::string path);
  void remove_tree_async(std::string path, Done<std::uint64_t> done);

  // Replaces the quota of a directory; without limits it is removed. Requires an administration key.
  Status set_quota(std::string path, QuotaLimits limits);
  void set_quota_async(std::string path, QuotaLimits limits, Done<void> done);
  // The quotas that apply to a path, the nearest first.
  Result<std::vector<Quota>> get_quotas(std::string path);
  void get_quotas_async(std::string path, Done<std::vector<Quota>> done);
  // The quotas of all directories that the access key may read, by path.
  Result<std::vector<Quota>> list_quotas();
  void list_quotas_async(Done<std::vector<Quota>> done);
  // The space for files in a directory. Keys that may not read everything are told that the disks are empty.
  Result<Space> space(std::string path);
  void space_async(std::string path, Done<Space> done);

  // For open files, locks and cached attributes.
  Result<Session> open_session(SessionOptions options = {});

  // Streams, for files that do not fit in memory.
  Result<Reader> open_reader(std::string path, FetchOptions options = {});
  Result<Writer> open_writer(std::string path, StoreOptions options = {});

 private:
  class Core;
  friend class Admin;
  friend class Changes;
  friend class Snapshots;
  friend class Trash;
  explicit Client(std::shared_ptr<Core> core);
  std::shared_ptr<Core> core_;
};

}  // namespace vortex
#pragma GCC visibility pop
