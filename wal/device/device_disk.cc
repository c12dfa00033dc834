#include "wal/device/device_disk.h"

#include <algorithm>

#include "base/delegating_env.h"
#include "wal/device/segment_file.h"
#include "wal/value_store/format.h"

namespace vnetfs::wal::device {

namespace {
class EnvWithDisk final : public DelegatingEnv {
 public:
  EnvWithDisk(Env& env, Disk& disk) : DelegatingEnv(env), disk_(disk) {}
  Disk& disk() override { return disk_; }

 private:
  Disk& disk_;
};

Task<Result<Layout>> read_layout(File& device, std::string path, std::uint64_t offset) {
  Buffer page = Buffer::allocate(kPageBytes);
  CO_ASSIGN_OR_RETURN(const std::size_t got, co_await device.read_at(offset, page.writable()));
  co_return identify(path, page.view().first(got));
}
}  // namespace

Result<Layout> identify(const std::string& path, ByteView header) {
  auto layout = decode_layout(header);
  if (layout.ok()) return layout;
  if (!layout.is(Code::damaged)) return std::move(layout).error().with_context(path);
  return Error(Code::bad_config, path + " is not formatted for VortexNetFS, or its header is damaged. If it is a new " +
                                     "device, run: vortex-node format " + path);
}

DeviceDisk::DeviceDisk(Env& env, std::string path, std::string directory, std::unique_ptr<File> device, Layout layout)
    : host_(env.disk()),
      path_(std::move(path)),
      directory_(std::move(directory)),
      env_(std::make_unique<EnvWithDisk>(env, *this)),
      device_(std::move(device)),
      table_(env, *device_, layout) {}

Task<Result<std::unique_ptr<DeviceDisk>>> DeviceDisk::attach(Env& env, std::string path, std::string directory,
                                                             Access access) {
  OpenOptions options, uncached;
  options.read_only = uncached.read_only = access == Access::read_only;
  options.exclusive = uncached.direct = true;
  CO_ASSIGN_OR_RETURN(auto file, co_await env.disk().open(path, options));
  CO_ASSIGN_OR_RETURN(const std::uint64_t size, co_await file->size());
  auto layout = co_await read_layout(*file, path, 0);
  // Never for writing: the device may have been given to a file system, which has left the last page alone.
  if (!layout.ok() && options.read_only && size >= kPageBytes)
    layout = co_await read_layout(*file, path, (size / kPageBytes - 1) * kPageBytes);
  if (!layout.ok()) co_return std::move(layout).error();
  if (size < layout->bytes && !options.read_only)
    co_return Error(Code::bad_config, path + " is smaller than when it was formatted; restore its size");
  std::unique_ptr<DeviceDisk> disk(new DeviceDisk(env, path, std::move(directory), std::move(file), *layout));
  CO_ASSIGN_OR_RETURN(disk->uncached_, co_await env.disk().open(path, uncached));
  Status loaded = co_await disk->table_.load(options.read_only);
  if (!loaded.ok()) co_return std::move(loaded).error().with_context(path);
  co_return std::move(disk);
}

std::optional<std::uint32_t> DeviceDisk::segment_of(std::string_view path) const {
  if (!path.starts_with(directory_ + "/")) return std::nullopt;
  return values::parse_segment_name(path.substr(directory_.size() + 1));
}

// Without a sync, which would also wait for all chunks in the page cache.
Task<Status> DeviceDisk::probe(Access access) {
  auto layout = co_await read_layout(*uncached_, path_, 0);
  if (!layout.ok() && !layout.is(Code::bad_config)) co_return std::move(layout).error();
  if (!layout.ok() || layout->id != table_.layout().id)
    co_return Error(Code::io_error, path_ + " is gone or was overwritten");
  if (access == Access::read_only) co_return Status();
  Buffer page = Buffer::allocate(kPageBytes);
  std::ranges::fill(page.writable(), 0);
  const ByteView zeros = page;
  co_return co_await uncached_->write_at(layout->probe_offset(), std::span(&zeros, 1));
}

Task<Result<std::unique_ptr<File>>> DeviceDisk::open(std::string path, OpenOptions options) {
  const Access access = options.read_only ? Access::read_only : Access::read_write;
  if (options.direct) CO_RETURN_IF_ERROR(co_await probe(access));
  const auto number = segment_of(path);
  if (!number) co_return co_await host_.open(std::move(path), options);
  if (options.truncate) co_return Code::unsupported;
  const bool exists = table_.segments().contains(*number);
  if (!exists && !options.create) co_return Error(Code::not_found, path + " is not on " + path_);
  if (options.create && (!exists || options.exclusive)) CO_RETURN_IF_ERROR(table_.create(*number));
  co_return std::make_unique<SegmentFile>(*device_, table_, table_.segments().at(*number));
}

Task<Status> DeviceDisk::rename(std::string from, std::string to) {
  if (segment_of(from) || segment_of(to)) co_return Code::unsupported;
  co_return co_await host_.rename(std::move(from), std::move(to));
}

Task<Status> DeviceDisk::remove(std::string path) {
  const auto number = segment_of(path);
  if (!number) co_return co_await host_.remove(std::move(path));
  if (!table_.segments().contains(*number)) co_return Error(Code::not_found, path + " is not on " + path_);
  table_.remove(*number);
  co_return Status();
}

Task<Status> DeviceDisk::sync_directory(std::string path) {
  if (path == directory_) CO_RETURN_IF_ERROR(co_await table_.commit());
  co_return co_await host_.sync_directory(std::move(path));
}

Task<Result<std::vector<DirectoryEntry>>> DeviceDisk::list(std::string path) {
  CO_ASSIGN_OR_RETURN(auto entries, co_await host_.list(path));
  if (path != directory_) co_return entries;
  for (const auto& [number, segment] : table_.segments())
    entries.push_back({.name = values::segment_name(number), .size = segment->size});
  std::ranges::sort(entries, {}, &DirectoryEntry::name);
  co_return entries;
}

Task<Result<DiskSpace>> DeviceDisk::space(std::string path) {
  if (path == directory_) co_return table_.space();
  co_return co_await host_.space(std::move(path));
}

}  // namespace vnetfs::wal::device
