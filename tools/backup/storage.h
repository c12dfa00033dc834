// Where the files of a backup directory are: in a local directory, or in an S3 store.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/id.h"
#include "base/result.h"
#include "base/time.h"
#include "net/s3/location.h"

namespace vnetfs::backup {

inline constexpr const char* kSettingsName = "format";
// Has the objects that are staged, but not published.
inline constexpr const char* kStagedDirectory = "incoming";

// Names of files are relative, such as "backups/1". All calls block, and several threads may make them at once.
class Storage {
 public:
  enum class Use {
    read,    // beside other readers and one command that adds
    add,     // creates the directory if it does not exist
    remove,  // alone
  };
  using MakeSettings = std::function<Result<ByteVector>()>;
  using VisitName = std::function<Status(const std::string&)>;

  // Objects are kept in groups, by the first byte of their names.
  static constexpr unsigned kGroups = 256;
  static std::string group_directory(unsigned group) {
    const auto byte = static_cast<std::uint8_t>(group);
    return "objects/" + to_hex(ByteView(&byte, 1));
  }
  static std::string object_file(const Id& name) { return group_directory(name.bytes[0]) + "/" + name.hex(); }

  explicit Storage(std::string directory) : directory_(std::move(directory)) {}
  virtual ~Storage() = default;
  const std::string& directory() const { return directory_; }
  std::string path(const std::string& file) const { return directory_ + "/" + file; }

  // Takes the locks, until it is destroyed. A new directory gets these settings.
  virtual Status open(Use use, const MakeSettings& settings) = 0;
  // Precedes all other changes.
  virtual Status make_directories() { return Status(); }
  // How many small reads or removals are worth making at once.
  virtual std::size_t parallelism() const { return 1; }

  // `damaged` if the file is missing, unreadable or too large, but not if the storage cannot be reached.
  virtual Result<ByteVector> read(const std::string& file, std::size_t bytes_max) = 0;
  // In any order, until `visit` fails. A missing directory is empty.
  virtual Status list(const std::string& directory, const VisitName& visit) = 0;
  virtual Status write_durably(const std::string& file, ByteView bytes) = 0;
  // Succeeds if the file does not exist. It is durable after sync().
  virtual Status remove(const std::string& file) = 0;
  virtual Status sync() { return Status(); }

  // The size of the file of an object; `not_found` if there is none.
  virtual Result<std::uint64_t> size_of(const Id& name) = 0;
  // Writes an object. It has its name after publish() at the latest, and not before it is durable.
  virtual Status stage(const Id& name, ByteView bytes) = 0;
  virtual Status publish(const std::vector<Id>&) { return Status(); }

 protected:
  Error has_no_settings() const {
    return Error(Code::not_found, directory_ + " is not a backup directory: it has no file '" + kSettingsName + "'");
  }
  Error has_other_files() const {
    return Error(Code::not_empty, directory_ + " is neither empty nor a backup directory");
  }

 private:
  const std::string directory_;
};

std::unique_ptr<Storage> local_storage(std::string directory);
// Gives up when the store has failed for `timeout`.
Result<std::unique_ptr<Storage>> s3_storage(const s3_client::Location& location, Duration timeout);

}  // namespace vnetfs::backup
