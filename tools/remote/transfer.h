// Transfers of single files between the local machine and a cluster.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/remote/progress.h"
#include "tools/remote/remote.h"

namespace vnetfs::remote {

// The results of a transfer.
struct Transfer {
  std::uint64_t files = 0, bytes = 0, directories = 0;
  std::uint64_t skipped = 0;          // files that needed no transfer
  std::uint64_t removed = 0;          // entries that only the target had
  std::uint64_t special_files = 0;    // devices and other special files that could not be transferred
  std::uint64_t xattrs_left_out = 0;  // local files that did not get all their extended attributes
  std::uint64_t bytes_sent = 0;       // of chunks, to all holders
  std::uint64_t copies_found = 0;     // copies of chunks that the cluster already had
  std::optional<node::Inode> last;
  Progress* progress = nullptr;

  // Unreadable local files, refused devices and objects with SSE-C are listed in `failures` and do not end the
  // transfer.
  bool keep_going = false;
  std::vector<std::string> failures;
  // The result for a source that cannot be read.
  Status unreadable(const Error& error);
  // Whether fetching creates devices, and keeps set-user-ID and set-group-ID bits.
  bool privileged = false;
  std::uint64_t set_id_left_out = 0;  // files
  // The attributes for the local copy of a regular file.
  node::Attributes local_attributes(const node::Inode& file);
  // Counts a complete file.
  void add_file(const std::string& name, std::uint64_t size);
};

struct StoreParameters {
  bool if_absent = false;
  std::optional<std::uint64_t> if_version;
  std::uint8_t replicas = 0;            // copies of each chunk; 0: by the policy of the directory
  bool resume = false;                  // skip files that have the same size and modification time
  std::optional<std::uint64_t> offset;  // write into the existing file from this offset; kAtEnd: append
  static constexpr std::uint64_t kAtEnd = UINT64_MAX;

  // For trees only: remove what is not in the source. With `preview`, nothing is changed, and it is called for each
  // change ("store" or "remove") instead.
  bool remove_others = false;
  std::function<void(const std::string& action, const std::string& path)> preview;
  bool compares() const { return resume || remove_others || preview; }
};

struct Range {
  std::uint64_t offset = 0;
  std::uint64_t length = UINT64_MAX;
  std::optional<std::uint64_t> from_end;  // instead of both: the number of bytes at the end
};

struct FetchParameters {
  Range range;
  // Skip files that exist with the same size and modification time, and continue interrupted ones.
  bool resume = false;
};

// "-" is standard input.
Task<Status> store_file(Remote& to, std::string source, std::string path, StoreParameters parameters, Transfer& done);
// Whether a target that the user has named must be written to, not replaced: "-" (standard output), a pipe or a device.
bool is_stream(const std::string& target);
Task<Status> fetch_to_stream(Remote& from, std::string path, std::string target, Range range, Transfer& done);
// A local file gets its name only when it is complete.
Task<Status> fetch_file(Remote& from, std::string path, std::string target, FetchParameters parameters, Transfer& done);
// Reads the file, verifies all shards of its coded chunks, and discards the data. With SSE-C, that is the
// ciphertext.
Task<Result<node::Inode>> read_and_discard(Remote& from, std::string path, Progress* progress);

}  // namespace vnetfs::remote
