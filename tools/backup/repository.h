// A backup directory: objects that are named by their content, and a summary for each backup.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/backup/format.h"
#include "tools/remote/local_io.h"

namespace vnetfs::backup {

// All calls block. Several threads may call the const ones at once.
class Repository {
 public:
  enum class Use {
    read,    // beside other readers and one command that adds
    add,     // creates the directory if it does not exist
    remove,  // alone
  };
  // `in_use` if another command is in the way. `permission_denied` for a wrong or missing passphrase.
  static Result<std::unique_ptr<Repository>> open(std::string directory, Use use,
                                                  const std::optional<std::string>& passphrase, Random& random);

  const std::string& directory() const { return directory_; }
  bool encrypted() const { return encrypted_; }

  // --- objects ---
  // They are kept in groups, by the first byte of their names.
  static constexpr unsigned kGroups = 256;
  Id name_of(const ObjectKey& key) const { return codec_.name_of(key); }
  std::string path_of(const Id& name) const;
  bool has(const Id& name) const;
  // `damaged` if the object is missing, unreadable or invalid.
  Result<Object> read(const Id& name) const;
  Result<ByteVector> read(const ObjectKey& key) const;
  Result<std::vector<Id>> names_in(unsigned group) const;
  // Returns the size of the file.
  Result<std::uint64_t> remove(const Id& name) const;

  // Writes an object, which exists only after publish(). Returns the size of its file. `salt` must be random.
  Result<std::uint64_t> stage(const Id& name, ObjectKind kind, ByteView content, const Id& salt,
                              std::uint64_t id_salt = 0) const;
  // Gives staged objects their names when their content is durable.
  Status publish(const std::vector<Id>& names) const;
  // Publishes what an interrupted command has staged completely, and removes the rest.
  Status adopt_staged() const;

  // --- backups ---
  // Ascending.
  Result<std::vector<std::uint32_t>> numbers() const;
  Result<Summary> summary(std::uint32_t number) const;
  // Its objects must be published. The backup is durable on return.
  Status add(const Summary& summary, const Id& salt) const;
  // Durable on return.
  Status remove_backups(const std::vector<std::uint32_t>& numbers) const;

 private:
  explicit Repository(std::string directory) : directory_(std::move(directory)) {}
  Status lock_for_changes(Use use);
  Status initialize(const std::optional<std::string>& passphrase, Random& random);
  Status unlock(const std::optional<std::string>& passphrase);
  Status make_directories() const;
  Result<Object> read_file(const std::string& path, const Id& name, std::size_t content_max) const;
  Status write_durably(const std::string& path, ByteView bytes) const;
  std::string path(const std::string& name) const { return directory_ + "/" + name; }
  std::string group_path(unsigned group) const;
  std::string staged_path(const Id& name) const { return path("incoming/" + name.hex()); }
  std::string summary_path(std::uint32_t number) const { return path("backups/" + std::to_string(number)); }

  const std::string directory_;
  std::optional<remote::Descriptor> lock_, settings_file_;  // both are locked
  ObjectCodec codec_;
  bool encrypted_ = false;
};

}  // namespace vnetfs::backup
