#include "tools/vortex-node/device.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <ostream>

#include "base/real/runner.h"
#include "base/real/system_error.h"
#include "base/units.h"
#include "wal/device/device_disk.h"

namespace vnetfs {

namespace {

// File systems, volume managers and partition tables have their signatures within this distance of either end.
constexpr std::size_t kBlankBytes = 8 * kMiB;
// Smaller devices have no space for the largest chunks and for reclaiming.
constexpr std::uint64_t kFormatBytesMin = 128 * kMiB;

constexpr const char* kFormatUsage =
    "usage: vortex-node format DEVICE\n\n"
    "Prepare a blank block device for chunks. Then start the node with --data DEVICE.\n"
    "A device that is in use, or has any data in its first or last 8 MiB, is refused.\n";

// They only improve the message: anything but zeros is refused.
struct DeviceSignature {
  std::size_t offset;
  std::string_view magic, content;
};
constexpr DeviceSignature kDeviceSignatures[] = {
    {0, "VXDV", "a VortexNetFS chunk store"},
    {0, "XFSB", "an XFS file system"},
    {0, "LUKS", "a LUKS volume"},
    {0, "bluestore", "a Ceph OSD"},
    {3, "NTFS", "an NTFS file system"},
    {512, "LABELONE", "an LVM volume"},
    {512, "EFI PART", "a GPT partition table"},
    {4086, "SWAPSPACE2", "swap space"},
    {4096, "\xfc\x4e\x2b\xa9", "a member of a RAID array"},
    {65600, "_BHRfS_M", "a Btrfs file system"},
    {1080, "\x53\xef", "an ext2, ext3 or ext4 file system"},
    {510, "\x55\xaa", "a partition table or a FAT file system"},
};

std::string device_content(ByteView start) {
  for (const DeviceSignature& known : kDeviceSignatures)
    if (as_text(start).substr(known.offset).starts_with(known.magic)) return std::string(known.content);
  return "data of an unknown kind";
}

Task<Status> check_blank(File& device, std::string path) {
  CO_ASSIGN_OR_RETURN(const std::uint64_t size, co_await device.size());
  if (size < kFormatBytesMin)
    co_return Error(Code::invalid_argument, "it is smaller than " + format_size(kFormatBytesMin));
  ByteVector ends(2 * kBlankBytes, 0xff);  // what is not read is not blank
  auto read = co_await device.read_at(0, MutableBytes(ends).first(kBlankBytes));
  if (read.ok()) read = co_await device.read_at(size - kBlankBytes, MutableBytes(ends).last(kBlankBytes));
  if (!read.ok()) co_return std::move(read).error();
  if (std::ranges::max(ends) == 0) co_return Status();
  const std::string wipe = "\n  blkdiscard --force --zeroout --length " + std::to_string(kBlankBytes) + " --offset ";
  co_return Error(Code::exists, "it holds " + device_content(ends) + ". To destroy all data on it, run:" + wipe + "0 " +
                                    path + wipe + std::to_string(size - kBlankBytes) + " " + path);
}

Task<Result<wal::device::Layout>> format_if_blank(Env& env, std::string path) {
  std::error_code error;
  if (!std::filesystem::is_block_file(path, error))
    co_return Error(Code::invalid_argument, error ? error.message() : std::string("it is not a block device"));
  OpenOptions options;
  options.exclusive = true;
  CO_ASSIGN_OR_RETURN(auto device, co_await env.disk().open(path, options));
  CO_RETURN_IF_ERROR(co_await check_blank(*device, path));
  Id id;
  env.random().fill(id.bytes);
  co_return co_await wal::device::format_device(*device, id);
}

Task<int> format_and_report(Env& env, std::string path, std::ostream& out, std::ostream& err) {
  const auto layout = co_await format_if_blank(env, path);
  if (!layout.ok()) {
    err << "vortex-node: cannot format " << path << ": " << layout.error().message() << "\n";
    co_return 1;
  }
  out << "formatted " << path << " with the id " << layout->id.short_hex() << "; use it with --data " << path << "\n";
  co_return 0;
}

}  // namespace

Result<Id> read_device_id(const std::string& path) {
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return file_error(errno, "open", path);
  ByteVector header(wal::device::kPageBytes);
  const int failure = ::pread(descriptor, header.data(), header.size(), 0) < 0 ? errno : 0;
  ::close(descriptor);
  if (failure != 0) return file_error(failure, "read", path);
  ASSIGN_OR_RETURN(const wal::device::Layout layout, wal::device::identify(path, header));
  return layout.id;
}

int run_format_command(const std::vector<std::string>& arguments, std::ostream& out, std::ostream& err) {
  if (arguments.size() != 1 || arguments[0].starts_with('-')) {
    const bool asked = std::ranges::count(arguments, "--help") + std::ranges::count(arguments, "-h") > 0;
    (asked ? out : err) << kFormatUsage;
    return asked ? 0 : 2;
  }
  Runner runner;
  return runner.run_without_signals(format_and_report(runner.env(), arguments[0], out, err));
}

}  // namespace vnetfs
