// The C++ API of VortexNetFS: a client of a cluster, or a whole node inside your process. It uses standard types only.
//
// Errors are returned as a Result; no function throws. A Client may be used by several threads at once. A blocking call
// waits for its result. An asynchronous call returns immediately and calls `done` exactly once, on a thread of the
// library. `done` must not throw; it may start asynchronous calls, but blocking calls fail there. Destroying a Client
// cancels its calls in flight, which end with `cancelled` before the destructor returns.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#pragma GCC visibility push(default)
namespace vortex {

// The numbers are stable. New codes may be added.
enum class Code : std::uint16_t {
  internal = 1,
  cancelled = 2,
  timed_out = 3,
  busy = 4,
  unreachable = 5,
  closed = 6,
  end_of_stream = 7,
  invalid_argument = 8,
  bad_config = 9,
  bad_message = 10,
  unsupported_version = 11,
  unknown_method = 12,
  too_large = 13,
  wrong_cluster = 14,
  unauthenticated = 15,
  permission_denied = 16,
  expired = 17,
  not_found = 18,
  exists = 19,
  precondition_failed = 20,
  not_empty = 21,
  is_directory = 22,
  not_directory = 23,
  invalid_path = 24,
  too_few_nodes = 25,
  damaged = 26,
  outcome_unknown = 27,
  no_space = 28,
  metadata_full = 29,  // not returned any more
  io_error = 30,
  in_use = 31,
  not_leader = 32,
  stale = 33,
  unsupported = 34,
  failed = 35,
  superseded = 36,
  secret_replaced = 37,
  forgotten = 38
};

struct Error {
  Code code = Code::internal;
  std::string name;             // name of the code, such as "not_found"
  std::string message;          // a description for users
  bool retry_may_help = false;  // the same call may succeed later
  bool quota_exceeded = false;  // `no_space` because of a quota, not because the cluster is full
};

// Prints the error's message and aborts the program.
[[noreturn]] void abort_with(const Error& error);

// A value or an Error. Accessing the value of an error calls abort_with().
template <class T = void>
class [[nodiscard]] Result {
 public:
  Result(T value) : state_(std::in_place_index<0>, std::move(value)) {}      // NOLINT(google-explicit-constructor)
  Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}  // NOLINT(google-explicit-constructor)

  bool ok() const { return state_.index() == 0; }
  explicit operator bool() const { return ok(); }
  bool is(Code code) const { return !ok() && error().code == code; }
  T& value() & {
    if (!ok()) abort_with(*std::get_if<1>(&state_));
    return *std::get_if<0>(&state_);
  }
  const T& value() const& { return const_cast<Result*>(this)->value(); }
  T&& value() && { return std::move(value()); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }
  const Error& error() const { return ok() ? (std::abort(), *std::get_if<1>(&state_)) : *std::get_if<1>(&state_); }

 private:
  std::variant<T, Error> state_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(Error error) : error_(std::move(error)) {}  // NOLINT(google-explicit-constructor)
  bool ok() const { return !error_.has_value(); }
  explicit operator bool() const { return ok(); }
  bool is(Code code) const { return !ok() && error_->code == code; }
  const Error& error() const { return error_.has_value() ? *error_ : (std::abort(), *error_); }

 private:
  std::optional<Error> error_;
};

using Status = Result<void>;
using Bytes = std::vector<std::byte>;
template <class T>
using Done = std::function<void(Result<T>)>;
using Time = std::chrono::sys_time<std::chrono::nanoseconds>;

inline std::span<const std::byte> as_bytes(std::string_view text) { return std::as_bytes(std::span(text)); }
inline std::string_view as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

enum class Transport { tls, plain };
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

struct ConnectOptions {
  std::vector<std::string> addresses = {};  // "host:port" of one or more nodes; any nodes of the cluster will do
  std::string key_file = {};                // a file that contains the access key,
  std::string key = {};                     // or the key itself
  Transport transport = Transport::tls;
  std::chrono::milliseconds timeout = std::chrono::seconds(30);  // for each request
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

// Of all that is below a directory: the sum of the sizes of the files, and the number of names of all types.
struct QuotaUsage {
  std::uint64_t bytes = 0, files = 0;
};
struct QuotaLimits {
  std::optional<std::uint64_t> bytes = {}, files = {};  // not set: no limit
};
struct Quota {
  std::string path;  // of the directory
  QuotaLimits limits;
  std::optional<QuotaUsage> usage;  // if the access key may read the directory
};

// In bytes, as `df` shows it: that of the tightest quota, or else that of the disks, where each copy counts.
struct Space {
  std::uint64_t total = 0, available = 0;
  std::optional<std::uint64_t> files_available;  // if a quota limits them
  std::uint64_t available_for_files = 0;         // what fits with the copies or the erasure code of the directory
};

class File;
class Reader;
class Session;
class Writer;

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
  Result<Version> write_at(std::string path, std::uint64_t offset, std::span<const std::byte> bytes);
  void write_at_async(std::string path, std::uint64_t offset, Bytes bytes, Done<Version> done);
  // Appends to a file; creates it if it does not exist.
  Result<Version> append(std::string path, std::span<const std::byte> bytes);
  void append_async(std::string path, Bytes bytes, Done<Version> done);
  // Truncates a file, or extends it with a hole. `only_extend`: a longer file keeps its size.
  Result<Version> resize(std::string path, std::uint64_t size, bool only_extend = false);
  void resize_async(std::string path, std::uint64_t size, bool only_extend, Done<Version> done);
  // The range is read as zeros afterwards. The size stays the same.
  Result<Version> punch_hole(std::string path, std::uint64_t offset, std::uint64_t length);
  void punch_hole_async(std::string path, std::uint64_t offset, std::uint64_t length, Done<Version> done);
  // The next byte of data, or of a hole, from `offset` on, if there is one. The end of the file counts as a hole.
  Result<std::optional<std::uint64_t>> seek(std::string path, std::uint64_t offset, Seek what);
  void seek_async(std::string path, std::uint64_t offset, Seek what, Done<std::optional<std::uint64_t>> done);

  Result<FileInfo> stat(std::string path, bool follow = true);
  void stat_async(std::string path, bool follow, Done<FileInfo> done);
  // Returns at most `max` entries with names greater than `after`.
  Result<Listing> list(std::string path, std::string after = {}, std::uint32_t max = 1000);
  void list_async(std::string path, std::string after, std::uint32_t max, Done<Listing> done);
  Status set_attributes(std::string path, AttributeChange change);
  void set_attributes_async(std::string path, AttributeChange change, Done<void> done);

  // `parents`: create missing parents, too, and succeed when the directory exists.
  Status make_directory(std::string path, bool parents = false);
  void make_directory_async(std::string path, bool parents, Done<void> done);
  Status make_symlink(std::string target, std::string path);
  void make_symlink_async(std::string target, std::string path, Done<void> done);
  Status make_special(std::string path, SpecialFile file);
  void make_special_async(std::string path, SpecialFile file, Done<void> done);
  Status link(std::string path, std::string to);
  void link_async(std::string path, std::string to, Done<void> done);
  // Copies by reference, without transferring data.
  Result<Version> copy(std::string path, std::string to);
  void copy_async(std::string path, std::string to, Done<Version> done);
  Status rename(std::string path, std::string to, bool no_replace = false);
  void rename_async(std::string path, std::string to, bool no_replace, Done<void> done);
  // Exchanges two existing names atomically, whatever the types of their files.
  Status exchange(std::string path, std::string to);
  void exchange_async(std::string path, std::string to, Done<void> done);
  Status remove(std::string path);
  void remove_async(std::string path, Done<void> done);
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
  friend class Reader;
  friend class Writer;
  explicit Client(std::shared_ptr<Core> core);
  std::shared_ptr<Core> core_;
};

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
  Status write_at(std::uint64_t offset, std::span<const std::byte> bytes);
  // Up to 8 MiB stay in one piece when other clients append, too.
  Status append(std::span<const std::byte> bytes);
  Status resize(std::uint64_t size);
  // Extends a shorter file with a hole. No space is reserved.
  Status allocate(std::uint64_t size);
  Status punch_hole(Range range);
  // Like Client::seek().
  Result<std::optional<std::uint64_t>> seek(std::uint64_t offset, Seek what);
  Status sync();
  // Also releases its locks.
  Status close();

  // Advisory locks like those of fcntl() in a mount, which they exclude. They belong to this File. Changes under
  // an exclusive lock that was lost are dropped. `in_use` if waiting would cause a deadlock.
  Status lock(LockMode mode, Range range = {});
  // False if another lock blocks it. If that is a shared lock of another session, this takes up to some seconds, until
  // its client is known to be alive.
  Result<bool> try_lock(LockMode mode, Range range = {});
  Status unlock(Range range = {});

 private:
  friend class Session;
  File(std::shared_ptr<Session::Link> link, std::uint64_t number);
  std::shared_ptr<Session::Link> link_;
  std::uint64_t number_;
};

// Reads one version of a file sequentially, with read-ahead. May be used by one thread at a time. When the Client is
// destroyed, a waiting call ends with `cancelled` and later ones with `closed`; the same applies to a Writer.
class Reader {
 public:
  Reader(Reader&&) noexcept = default;
  Reader& operator=(Reader&&) = delete;
  ~Reader();
  const FileInfo& info() const;
  // Reads into the front of `into` and returns the number of bytes; 0 at the end of the file.
  Result<std::size_t> read(std::span<std::byte> into);

 private:
  friend class Client;
  struct State;
  explicit Reader(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

// Writes a file sequentially. The file changes only when commit() succeeds; without commit() the data is discarded. May
// be used by one thread at a time.
class Writer {
 public:
  Writer(Writer&&) noexcept = default;
  Writer& operator=(Writer&&) = delete;
  ~Writer();
  // After an error, all further calls fail. The error may concern earlier data.
  Status write(std::span<const std::byte> bytes);
  Status write(std::string_view text) { return write(as_bytes(text)); }
  Result<Version> commit();

 private:
  friend class Client;
  struct State;
  explicit Writer(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

// Names and values are those of vortex-node's options: see `vortex-node --help`.
struct NodeOptions {
  std::string data = {};       // data directory
  std::string listen = {};     // "host:port"; port 0: any free port
  std::string advertise = {};  // address for other nodes; required when `listen` is a wildcard address
  bool create = false;         // create a new cluster; writes root.key and join.token to `data`
  std::string join = {};       // or join a cluster: a token, or the name of a file that contains one
  std::map<std::string, std::string> settings = {};       // other settings, such as {"topology", "ring"}
  std::function<void(const std::string& line)> log = {};  // called on any thread; if not set, nothing is logged
};

// A node that runs on its own thread. If the disk fails to sync, the whole process is aborted, since data may be lost.
class Node {
 public:
  // Returns when the node has joined its cluster and serves requests.
  static Result<Node> start(NodeOptions options);
  Node(Node&& other) noexcept;
  Node& operator=(Node&& other) noexcept;
  ~Node();  // calls stop()
  // Finishes requests in flight, transfers leaderships and makes everything durable.
  void stop();
  const std::string& id() const;
  const std::string& address() const;
  // The contents of root.key and join.token, which the setting "encryption-key" encrypts; empty if the node has none.
  const std::string& root_key() const;
  const std::string& join_token() const;

 private:
  struct State;
  explicit Node(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace vortex
#pragma GCC visibility pop
