// A Disk that keeps the segments of one value store on a raw device, and all other files on the Env's own disk.
#pragma once

#include <memory>
#include <string>

#include "base/env.h"
#include "wal/device/slot_table.h"

namespace vnetfs::wal::device {

// Decodes the first page of the device at `path`. Errors tell an administrator what to do.
Result<Layout> identify(const std::string& path, ByteView header);

class DeviceDisk final : public Disk {
 public:
  enum class Access : std::uint8_t { read_only, read_write };
  // The segments appear in `directory`. `in_use` if the device is mounted or attached already. Reading only, it
  // tolerates a damaged first header and lost pages of the table. The result must outlive its open files.
  static Task<Result<std::unique_ptr<DeviceDisk>>> attach(Env& env, std::string path, std::string directory,
                                                          Access access);

  // The Env given to attach(), with this disk in place of its own.
  Env& env() { return *env_; }
  SlotTable& table() { return table_; }
  const std::string& path() const { return path_; }
  const std::string& directory() const { return directory_; }

  // Opening a file with `direct`, which tests whether a disk responds, tests the device for the same access.
  Task<Result<std::unique_ptr<File>>> open(std::string path, OpenOptions options) override;
  Task<Status> rename(std::string from, std::string to) override;
  Task<Status> remove(std::string path) override;
  Task<Status> make_directories(std::string path) override { return host_.make_directories(std::move(path)); }
  Task<Status> sync_directory(std::string path) override;
  Task<Result<std::vector<DirectoryEntry>>> list(std::string path) override;
  // For the directory of the store: that of the device.
  Task<Result<DiskSpace>> space(std::string path) override;
  Task<Result<std::unique_ptr<FileLock>>> lock(std::string path) override { return host_.lock(std::move(path)); }

 private:
  DeviceDisk(Env& env, std::string path, std::string directory, std::unique_ptr<File> device, Layout layout);
  std::optional<std::uint32_t> segment_of(std::string_view path) const;
  Task<Status> probe(Access access);

  Disk& host_;
  const std::string path_, directory_;
  const std::unique_ptr<Env> env_;
  const std::unique_ptr<File> device_;
  std::unique_ptr<File> uncached_;  // the device again
  SlotTable table_;
};

}  // namespace vnetfs::wal::device
