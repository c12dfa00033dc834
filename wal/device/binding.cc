#include "wal/device/binding.h"

#include <algorithm>

#include "base/checked_file.h"
#include "base/log.h"
#include "wal/files.h"

namespace vnetfs::wal::device {

namespace {
constexpr const char* kWaysOut =
    ". Restore the current directory. Without it, wipe and format the device once the cluster is healthy, or read it "
    "with `vortex salvage`";

Task<Status> check_unused(Disk& host, DeviceDisk& disk) {
  if (!disk.table().segments().empty())
    co_return Error(Code::bad_config,
                    disk.path() + " holds chunks, but their state is not in " + disk.directory() + kWaysOut);
  auto entries = co_await host.list(disk.directory());
  if (!entries.ok() && !entries.is(Code::not_found)) co_return std::move(entries).error();
  auto temporary = [](const DirectoryEntry& entry) { return entry.name.ends_with(".new"); };
  if (!entries.ok() || std::ranges::all_of(*entries, temporary)) co_return Status();
  co_return Error(Code::bad_config,
                  disk.directory() + " keeps its chunks in files; use an empty directory for " + disk.path());
}

// The directory comes first, so that it is never behind the device.
Task<Status> record_start(Disk& host, DeviceDisk& disk, std::uint64_t starts) {
  const Binding binding{disk.table().layout().id, starts};
  const std::string path = disk.directory() + kBindingFile;
  CO_RETURN_IF_ERROR(co_await host.make_directories(disk.directory()));
  CO_RETURN_IF_ERROR(co_await overwrite_blocks(host, path, encode_binding(binding), BlockChoice::both));
  CO_RETURN_IF_ERROR(co_await host.sync_directory(disk.directory()));
  CO_RETURN_IF_ERROR(co_await sync_parents(host, disk.directory()));
  disk.table().set_starts(starts);
  co_return co_await disk.table().commit();
}
}  // namespace

Task<Result<std::optional<Binding>>> read_binding(Disk& disk, std::string directory) {
  auto bytes = co_await read_copies(disk, directory + kBindingFile, 2 * kPageBytes);
  if (bytes.is(Code::not_found)) co_return std::optional<Binding>();
  if (!bytes.ok()) co_return std::move(bytes).error();
  auto binding = decode_binding(*bytes);
  if (!binding.ok() && bytes->size() > kPageBytes) binding = decode_binding(ByteView(*bytes).subspan(kPageBytes));
  if (!binding.ok()) co_return std::move(binding).error().with_context(directory);
  co_return std::optional<Binding>(*binding);
}

Task<Result<std::unique_ptr<DeviceDisk>>> attach_to_store(Env& env, std::string path, std::string directory,
                                                          DeviceDisk::Access access) {
  CO_ASSIGN_OR_RETURN(const std::optional<Binding> bound, co_await read_binding(env.disk(), directory));
  std::unique_ptr<DeviceDisk> disk;
  if (!path.empty()) {
    CO_ASSIGN_OR_RETURN(disk, co_await DeviceDisk::attach(env, path, directory, access));
  }
  if (bound && (!disk || bound->device != disk->table().layout().id)) {
    std::string text = "the chunks of " + directory + " are on the raw device with the id " + bound->device.short_hex();
    if (disk) text += ", but " + path + " is another one or was formatted again";
    co_return Error(Code::bad_config, text + "; specify that device");
  }
  if (!disk) co_return std::move(disk);
  if (!bound) CO_RETURN_IF_ERROR(co_await check_unused(env.disk(), *disk));
  if (access == DeviceDisk::Access::read_only) co_return std::move(disk);
  const std::uint64_t starts = bound ? bound->starts : disk->table().starts();
  if (starts < disk->table().starts())
    co_return Error(Code::bad_config, directory + " is older than the chunks on " + path + kWaysOut);
  if (starts > disk->table().starts())
    env.log().warn("disk", "the device has missed a start; if it was restored, its missing chunks will be replaced",
                   Field("device", path));
  CO_RETURN_IF_ERROR(co_await record_start(env.disk(), *disk, starts + 1));
  co_return std::move(disk);
}

}  // namespace vnetfs::wal::device
