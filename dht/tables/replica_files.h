// The tables and value files in the directory of a replica. A file is deleted when nothing refers to it any more.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dht/tables/table_store.h"

namespace vnetfs::dht {

enum class FileKind : std::uint8_t { table, values };
// "table-7" or "values-8". A number is used for only one file.
std::string file_name(FileKind kind, std::uint32_t number);
std::optional<std::pair<FileKind, std::uint32_t>> parse_file_name(std::string_view name);

// For Cipher::seal().
inline constexpr std::string_view kValueContext = "record value";
inline std::size_t stored_value_size(std::size_t size, const Cipher* cipher) {
  return size + (cipher ? Cipher::kSealBytes : 0);
}
// `damaged` unless the bytes are those that were written for this location.
Result<ByteVector> decode_value(ByteVector stored, const ValueLocation& location, const Cipher* cipher);

class DataFile {
 public:
  // The first damage that was found in any file of a replica.
  using Damage = std::shared_ptr<std::optional<Error>>;

  DataFile(TableStore& store, const std::string& directory, FileKind kind, std::uint32_t number, Damage damage);
  ~DataFile() { store_.open_files.erase(this); }

  TableStore& store() const { return store_; }
  const std::string& path() const { return path_; }
  FileKind kind() const { return kind_; }
  std::uint32_t number() const { return number_; }

  Task<Result<std::shared_ptr<File>>> open(bool create = false);
  // False unless the file is open, and the kernel has all these bytes in memory.
  bool read_cached(std::uint64_t offset, MutableBytes into);
  // Reads at least `needed` and at most `wanted` bytes, and passes them to `take`. Tries again if either fails, since
  // the error may not be on the disk; then notes the damage.
  Task<Status> read(std::uint64_t offset, std::size_t needed, std::size_t wanted,
                    std::function<Status(ByteVector&)> take);
  Task<Result<ByteVector>> read_value(ValueLocation location);

  std::uint64_t size = 0;  // without what is being written
  bool appendable = true;  // no writer is using the value file, and it is not being emptied

 private:
  TableStore& store_;
  const std::string path_;
  const FileKind kind_;
  const std::uint32_t number_;
  const Damage damage_;
};
using DataFilePtr = std::shared_ptr<DataFile>;

class ReplicaFiles {
 public:
  ReplicaFiles(TableStore& store, std::string directory) : store_(store), directory_(std::move(directory)) {}

  TableStore& store() const { return store_; }
  // Lists the existing files.
  Task<Status> load();
  // `damaged` if there is no such file.
  Result<DataFilePtr> find(FileKind kind, std::uint32_t number) const;
  // By number.
  std::vector<DataFilePtr> all(FileKind kind) const;
  // A file that does not exist yet.
  DataFilePtr add(FileKind kind);
  // A value file for one writer, which makes it `appendable` again.
  DataFilePtr take_value_file();

  // A checkpoint that names these files may become the one that the next start loads.
  void keep(const std::vector<DataFilePtr>& files) { kept_.insert(kept_.end(), files.begin(), files.end()); }
  // It has, so the files of earlier checkpoints are not needed any more.
  void keep_only(std::vector<DataFilePtr> files) { kept_ = std::move(files); }
  // Deletes the files that are referred to by no table, reader, writer or checkpoint.
  Task<void> remove_unused();
  bool has_unused() const;

  // The size of all files.
  std::uint64_t bytes() const;
  const std::optional<Error>& damage() const { return *damage_; }
  // All that is in use was just read without an error.
  void clear_damage() { damage_->reset(); }

 private:
  TableStore& store_;
  const std::string directory_;
  std::map<std::uint32_t, DataFilePtr> files_;
  std::uint32_t next_ = 1;
  std::vector<DataFilePtr> kept_;
  const DataFile::Damage damage_ = std::make_shared<std::optional<Error>>();
};

}  // namespace vnetfs::dht
