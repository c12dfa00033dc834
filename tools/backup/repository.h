// A backup directory: objects that are named by their content, and a summary for each backup.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/backup/format.h"
#include "tools/backup/storage.h"
#include "tools/remote/local_io.h"

namespace vnetfs::backup {

// All calls block. Several threads may call the const ones at once.
class Repository {
 public:
  using Use = Storage::Use;
  // `in_use` if another command is in the way. `permission_denied` for a wrong or missing passphrase.
  static Result<std::unique_ptr<Repository>> open(std::unique_ptr<Storage> storage, Use use,
                                                  const std::optional<std::string>& passphrase, Random& random);

  const std::string& directory() const { return storage_->directory(); }
  bool encrypted() const { return encrypted_; }
  // Calls `work` with each number below `count`, on as many threads as suit the storage.
  void for_each(std::size_t count, const std::function<void(std::size_t)>& work) const;

  // --- objects ---
  static constexpr unsigned kGroups = Storage::kGroups;
  Id name_of(const ObjectKey& key) const { return codec_.name_of(key); }
  std::string path_of(const Id& name) const { return storage_->path(Storage::object_file(name)); }
  Result<std::uint64_t> size_of(const Id& name) const { return storage_->size_of(name); }
  // False also if the storage cannot tell.
  bool has(const Id& name) const { return size_of(name).ok(); }
  // `damaged` if the object is missing, unreadable or invalid.
  Result<Object> read(const Id& name) const;
  Result<ByteVector> read(const ObjectKey& key) const;
  Result<std::vector<Id>> names_in(unsigned group) const;
  // Returns the size of the file.
  Result<std::uint64_t> remove(const Id& name) const;

  // Writes an object, which is certain to exist only after publish(). Returns the size of its file. `salt` must be
  // random.
  Result<std::uint64_t> stage(const Id& name, ObjectKind kind, ByteView content, const Id& salt,
                              std::uint64_t id_salt = 0) const;
  // Gives staged objects their names when their content is durable.
  Status publish(const std::vector<Id>& names) const { return storage_->publish(names); }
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
  explicit Repository(std::unique_ptr<Storage> storage) : storage_(std::move(storage)) {}
  Status read_settings(Use use, const std::optional<std::string>& passphrase);
  Result<Object> read_file(const std::string& from, const Id& name, std::size_t content_max) const;

  const std::unique_ptr<Storage> storage_;
  ObjectCodec codec_;
  bool encrypted_ = false;
};

}  // namespace vnetfs::backup
