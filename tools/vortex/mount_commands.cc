// Mounting the cluster as a directory.
#include <unistd.h>

#include <array>
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "node/client/mount/activity_reports.h"
#include "node/client/remote/client_session.h"
#include "node/client/remote/space_left.h"
#include "node/client/transfer/disk_cache.h"
#include "tools/cli/output.h"
#include "tools/mount/background.h"
#include "tools/mount/cache_directory.h"
#include "tools/mount/fuse_server.h"
#include "tools/mount/mount_point.h"
#include "tools/mount/mounted_path.h"
#include "tools/mount/trash_view.h"
#include "tools/remote/remote.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

using remote::Remote;

constexpr Duration kSpaceValid = seconds(5), kDirectoryNamesKept = seconds(1);
constexpr Duration kMountConnectsAgain = milliseconds(250);
// A single change of a name gains nothing from a lease on its directory.
constexpr unsigned kDirectoriesLeasedAfter = 2;
// A single lock, as of a script that must not run twice, gains nothing from a lease.
constexpr unsigned kLocksLeasedAfter = 3;
constexpr std::uint64_t kCacheSizeMin = 2 * kChunkSizeMax;

struct CacheSettings {
  std::string directory;
  std::uint64_t bytes_max = 0;
  node::AccessKeyText key;
};

// Asks the nodes for their space, and keeps the answer for some seconds.
class SpaceReader {
 public:
  explicit SpaceReader(Remote& remote) : remote_(remote) {}

  Task<Result<node::ClusterSpace>> read() {
    if (remote_.env.now() < until_) co_return space_;
    CO_ASSIGN_OR_RETURN(net::StatusReport response,
                        co_await remote_.session.report(net::status::kNodes, remote_.timeout));
    space_ = node::ClusterSpace(remote_.session.ring(), response.nodes);
    until_ = remote_.env.now() + kSpaceValid;
    co_return space_;
  }

 private:
  Remote& remote_;
  node::ClusterSpace space_;
  Instant until_{};
};

Task<void> keep_status(Task<Status> task, Status& status) { status = co_await std::move(task); }

// Completes even if the command was cancelled by a signal.
Task<Status> complete(Loop& loop, Task<Status> task) {
  Status status;
  TaskGroup group(loop);
  group.spawn(keep_status(std::move(task), status));
  co_await group.join();
  co_return status;
}

node::ClientDescription description_of(const std::string& directory) {
  node::ClientDescription client;
  std::array<char, 256> host{};
  if (::gethostname(host.data(), host.size() - 1) == 0) client.host = host.data();
  client.program = "vortex mount";
  client.mount_point = directory;
  client.process = static_cast<std::uint64_t>(::getpid());
  return client;
}

Task<Status> stop(node::Mount& mounted, node::ClientSession& session) {
  Status stored = co_await mounted.stop();
  co_await session.stop();
  co_return stored;
}

Task<void> keep_connecting(Remote& remote) {
  while (true) {
    const Status connected = co_await remote.session.connect(remote.timeout);
    if (connected.ok() || connected.is(Code::cancelled)) co_return;
    const Status slept = co_await sleep_for(remote.env, kMountConnectsAgain);
    if (!slept.ok()) co_return;
  }
}

// With --retry, the session is not connected yet. If the cluster is away, a task of `background` connects it later, and
// the first request of the kernel finds the directory.
Task<Status> start_mount(Remote& remote, node::Mount& mounted, const cli::Invocation& invocation, cli::Output& out,
                         TaskGroup& background) {
  const bool retries = invocation.has("--retry");
  Status connected;
  if (retries) connected = co_await remote.connect(remote.timeout);
  Status started = connected;
  if (connected.ok()) started = co_await mounted.start();
  if (started.ok()) co_return started;
  if (connected.ok())
    started = remote.failed(remote::Attempt::read, invocation.text("--path").value_or("/"), started.error());
  if (!retries || !node::may_succeed(started.error())) co_return started;
  out.warn(std::string(started.error().message()) + "; the files are accessible as soon as the cluster responds");
  if (!connected.ok()) background.spawn(keep_connecting(remote));
  co_return Status();
}

Result<mount::AttributeOptions> attribute_options(const cli::Invocation& invocation) {
  mount::AttributeOptions options;
  const std::string consistency = invocation.text("--consistency").value_or("strict");
  if (consistency != "strict" && consistency != "relaxed")
    return Error(Code::invalid_argument, "--consistency must be 'strict' or 'relaxed'");
  if (consistency == "relaxed") options.directory_names = kDirectoryNamesKept;
  for (auto [name, number] : {std::pair("--uid", &options.uid), std::pair("--gid", &options.gid)}) {
    ASSIGN_OR_RETURN(const std::optional<std::uint64_t> given, invocation.whole_number(name));
    if (given >= UINT32_MAX) return Error(Code::invalid_argument, std::string(name) + " must be less than 4294967295");
    if (given) *number = static_cast<std::uint32_t>(*given);
  }
  return options;
}

// Nothing without --cache-dir.
Result<std::optional<CacheSettings>> cache_settings(const cli::Invocation& invocation, const std::string& mountpoint,
                                                    cli::Output& out) {
  const std::optional<std::string> given = invocation.text("--cache-dir");
  if (!given && invocation.has("--cache-size")) return Error(Code::invalid_argument, "--cache-size needs --cache-dir");
  if (!given) return std::optional<CacheSettings>();
  const Result<std::uint64_t> size = parse_size(invocation.text("--cache-size").value_or("10GiB"));
  if (!size.ok() || *size < kCacheSizeMin)
    return Error(Code::invalid_argument, "--cache-size must be a size of at least " + format_size(kCacheSizeMin));
  ASSIGN_OR_RETURN(const auto connection, cli::connection_settings(invocation, cli::process_environment(), out));
  ASSIGN_OR_RETURN(std::string directory, mount::prepare_cache_directory(*given, mountpoint));
  return std::optional(CacheSettings{std::move(directory), *size, connection.key});
}

net::MountActivity with_cache_figures(net::MountActivity activity, const node::DiskCache* cache) {
  if (cache == nullptr) return activity;
  activity.cache_bytes = cache->bytes();
  activity.total.cache_hits = cache->counts().hits;
  activity.total.cache_misses = cache->counts().misses;
  activity.total.cache_failures = cache->counts().failures;
  return activity;
}

// `cache` may be null.
Task<Status> serve(Remote& remote, std::string directory, const cli::Invocation& invocation, cli::Output& out,
                   mount::Background& background, node::DiskCache* cache) {
  const std::string path = invocation.text("--path").value_or("/");
  SpaceReader space(remote);
  mount::TrashView trash(remote.env, remote.files, remote.names, path, remote.timeout);
  mount::FuseOptions options;
  options.trash = &trash;
  options.mountpoint = directory;
  options.source = invocation.text("--source").value_or(options.source);
  options.location = [&remote, &path] { return mount::location_text(remote.session.members().cluster.hex(), path); };
  options.handles = invocation.text("--handles");
  options.read_only = invocation.has("--read-only");
  options.executes = !invocation.has("--noexec");
  options.access_times = !options.read_only && !invocation.has("--noatime");
  options.allows_others = invocation.has("--allow-other");
  CO_ASSIGN_OR_RETURN(options.attributes, attribute_options(invocation));
  node::MountOptions files;
  files.directory_names_kept = options.attributes.directory_names > Duration(0);
  options.space = [&space] { return space.read(); };
  auto server = std::make_unique<mount::FuseServer>(remote.env, std::move(options));
  files.path = path;
  files.timeout = remote.timeout;
  files.files.lock_lease_after = kLocksLeasedAfter;
  files.files.disk_cache = cache;
  if (invocation.text("--sync") != "close") files.entries.lease_after = kDirectoriesLeasedAfter;
  node::ClientSession session(remote.env, remote.session, remote.files, description_of(directory));
  node::Mount mounted(remote.env, remote.files, remote.names, session, remote.holders, *server, std::move(files));
  TaskGroup tasks(remote.env.loop());
  Status done = co_await start_mount(remote, mounted, invocation, out, tasks);
  if (done.ok()) done = server->mount();
  if (done.ok()) {
    if (!invocation.has("--timeout")) mounted.wait_out_outages();
    std::function<net::MountActivity()> activity = [&] { return with_cache_figures(server->activity(), cache); };
    tasks.spawn(node::report_activity(remote.env, session, description_of(directory), std::move(activity)));
    std::function<void()> ready = [&background] { background.ready(); };
    done = co_await server->serve(mounted, std::move(ready));
  }
  co_await tasks.stop();
  Status stored = co_await complete(remote.env.loop(), stop(mounted, session));
  if (!stored.ok()) remote.env.log().error("mount", "changes are lost", Field("why", stored.error()));
  if (done.is(Code::cancelled)) co_return stored;
  co_return done.ok() ? stored : done;
}

Task<Status> serve_with_cache(Remote& remote, std::string directory, const cli::Invocation& invocation,
                              cli::Output& out, mount::Background& background, const CacheSettings& settings) {
  node::DiskCache cache(remote.env, settings.directory, settings.bytes_max, settings.key);
  Status done = co_await cache.start();
  if (done.is(Code::in_use))
    done = Error(Code::in_use, "another mount uses the cache " + settings.directory + "; give each its own directory");
  if (done.ok()) done = co_await serve(remote, std::move(directory), invocation, out, background, &cache);
  co_await cache.stop();
  co_return done;
}

Status mount_directory(const cli::Invocation& invocation, cli::Output& out) {
  const std::string sync = invocation.text("--sync").value_or("fsync");
  if (sync != "fsync" && sync != "close") return Error(Code::invalid_argument, "--sync must be 'fsync' or 'close'");
  RETURN_IF_ERROR(attribute_options(invocation));
  ASSIGN_OR_RETURN(std::string directory, mount::prepare_mount_point(invocation.arguments[0]));
  ASSIGN_OR_RETURN(const std::optional<CacheSettings> cache, cache_settings(invocation, directory, out));
  // The key may have come from a pipe, which can be read only once.
  cli::Invocation with_key = invocation;
  if (cache) with_key.set("--key", cache->key.to_text());
  out.put("mountpoint", directory);
  mount::Background background;
  if (!invocation.has("--foreground")) {
    ASSIGN_OR_RETURN(bool child, background.start());
    if (!child) return Status();
  }
  mount::return_memory();
  mount::end_on_hangup();
  auto body = [&](Remote& remote, const cli::Invocation& given, cli::Output& to) {
    if (cache) return serve_with_cache(remote, directory, given, to, background, *cache);
    return serve(remote, directory, given, to, background, nullptr);
  };
  if (invocation.has("--retry")) return remote::without_connection(body)(with_key, out);
  return remote::run_with_cluster(with_key, out, body, remote::Subject::files);
}

Status unmount_directory(const cli::Invocation& invocation, cli::Output& out) {
  const bool force = invocation.has("--force");
  const Status stored = force ? Status() : mount::store_files(invocation.arguments[0]);
  Status done = mount::unmount(invocation.arguments[0], force);
  if (done.is(Code::in_use))
    out.hint("'fuser -vm " + invocation.arguments[0] + "' lists them; --force unmounts anyway");
  if (!done.ok() && !stored.ok()) out.hint(stored.error().to_string());
  return done.ok() ? stored : done;
}

}  // namespace

std::vector<cli::Command> mount_commands() {
  std::vector<cli::Command> all;
  all.push_back(cli::declare(
      "Files", "mount", "MOUNTPOINT", "mount the cluster as a directory that all programs can use", mount_directory,
      {{"--path", "PATH", "mount this directory of the cluster (default: /)"},
       {"--read-only", "", "refuse all changes"},
       {"--noatime", "", "do not update the time of access when a file is read"},
       {"--noexec", "", "do not allow starting programs from the mount"},
       {"--sync", "WHEN", "the call that waits until files are durable: fsync or close (default: fsync)"},
       {"--consistency", "LEVEL", "strict, or relaxed: faster, but moved directories stay for 1 s (default: strict)"},
       {"--allow-other", "", "let other users of this machine use the mount, as if root had made it"},
       {"--uid", "NUMBER", "treat this user as the owner of all files"},
       {"--gid", "NUMBER", "treat this group as the group of all files"},
       {"--handles", "FILE", "keep file handles valid for an NFS server, with a table in this local file"},
       {"--cache-dir", "DIR", "keep what was read in this local directory, also for the next mount"},
       {"--cache-size", "SIZE", "limit the files in that directory to this size (default: 10GiB)"},
       {"--source", "NAME", "the device that 'mount' and 'df' show (default: vortex)"},
       {"--retry", "", "mount also if no node responds yet, and keep trying to connect"},
       {"--foreground", "", "do not continue in the background; print log messages"}},
      "Returns when the files are accessible; a process in the background serves them until they are unmounted.\n"
      "While the cluster cannot be reached, programs wait. Only if --timeout is given do their calls fail after that "
      "time;\n"
      "its default does not apply to them.\n"
      "'man mount.vortex' says what programs can rely on, on one machine and between several."));
  all.push_back(
      cli::declare("Files", "unmount", "MOUNTPOINT", "unmount a directory", unmount_directory,
                   {{"--force", "", "end all calls in progress, and unmount even if programs use the directory"}},
                   "Waits up to 5 s until its files are stored; otherwise it unmounts, too, but fails."));
  return all;
}

}  // namespace vnetfs
