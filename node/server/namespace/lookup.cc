// Looking up names, inodes and small files' contents.
#include <algorithm>

#include "node/server/namespace/tree.h"
#include "node/server/namespace/tree_transaction.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

Task<Result<std::optional<Entry>>> Tree::entry(FoundDirectory directory, std::string name, Duration timeout) {
  TreeTransaction tx(*this, timeout);
  CO_ASSIGN_OR_RETURN(Slot slot, co_await tx.find(directory, std::move(name)));
  if (!slot.exists()) co_return std::nullopt;
  co_return std::move(slot.entry);
}

Task<Result<Slot>> Tree::slot(FoundDirectory directory, std::string name, Duration timeout) {
  TreeTransaction tx(*this, timeout);
  co_return co_await tx.find(directory, std::move(name));
}

Task<Result<std::vector<Slot>>> Tree::slots(FoundDirectory directory, std::vector<std::string> names,
                                            Duration timeout) {
  std::vector<Slot> slots;
  if (names.size() > 1 && options_.paths != nullptr && !parts_.is_split(directory.id)) {
    std::vector<PathStep> steps = co_await options_.paths->read_path(directory.id, names, parts_, timeout);
    slots.reserve(steps.size());
    Id at = directory.id;
    for (std::size_t i = 0; i < std::min(steps.size(), names.size()); ++i) {
      Slot& slot = slots.emplace_back();
      slot.location = parts_.locate(at, names[i]);
      slot.version = steps[i].version;
      if (steps[i].entry) slot.entry = std::move(*steps[i].entry);
      const Id next = slot.entry.id;
      if (steps[i].part_version != 0)
        parts_.note_parent(next, FoundDirectory(next, at, names[i]), steps[i].part_version);
      at = next;
    }
  }
  if (slots.empty()) {
    CO_ASSIGN_OR_RETURN(Slot first, co_await slot(directory, std::move(names.front()), timeout));
    slots.push_back(std::move(first));
  }
  co_return slots;
}

Task<Result<Inode>> Tree::lookup(FoundDirectory directory, std::string name, Duration timeout,
                                 std::optional<Slot> known, std::optional<Id> file, std::optional<LeaseReader> reader) {
  TreeTransaction tx(*this, timeout);
  tx.reader = reader;
  while (true) {
    CO_ASSIGN_OR_RETURN(Slot slot, co_await tx.known_or_found(known, directory, name, file));
    if (!slot.exists()) co_return Code::not_found;
    auto inode = co_await tx.inode_of(std::move(slot));
    if (inode.ok() || options_.is_snapshot) co_return inode;
    if (!inode.is(Code::stale) && !inode.is(Code::not_found)) co_return inode.error();
    CO_RETURN_IF_ERROR(co_await tx.back_off());
  }
}

Task<Result<Inode>> Tree::directory(Id id, Duration timeout, std::optional<LeaseReader> reader) {
  TreeTransaction tx(*this, timeout);
  tx.reader = reader;
  Slot slot{.entry = entry_of(EntryKind::directory, id, FileType::directory)};
  auto inode = co_await tx.inode_of(std::move(slot));
  if (inode.is(Code::stale)) co_return Error(Code::not_found, "the directory has been removed");
  co_return inode;
}

Task<Result<Id>> Tree::parent(Id directory, Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto header, co_await read_directory_header(records_, directory, timeout));
  if (!header.exists()) co_return Error(Code::not_found, "the directory has been removed");
  co_return header.value.parent;
}

Task<Result<SmallFile>> Tree::read_small(FoundDirectory directory, std::string name, Duration timeout,
                                         std::optional<Slot> known, std::optional<Id> file,
                                         std::optional<LeaseReader> reader) {
  TreeTransaction tx(*this, timeout);
  tx.reader = reader;
  std::pair<dht::Key, dht::Version> without_content;
  while (true) {
    CO_ASSIGN_OR_RETURN(Slot slot, co_await tx.known_or_found(known, directory, name, file));
    if (!slot.exists()) co_return Code::not_found;
    if (slot.entry.kind == EntryKind::directory) co_return Code::is_directory;
    auto loaded = co_await tx.load_inode(slot);
    if (!loaded.ok() && !loaded.is(Code::stale)) co_return loaded.error();
    if (loaded.ok()) {
      if (!loaded->inode.uses_content_record()) co_return Error(Code::stale, "the file has no content record");
      auto bytes = co_await tx.content_of(loaded->key.partition_key, loaded->inode);
      if (bytes.ok()) co_return SmallFile{std::move(loaded->inode), std::move(*bytes)};
      if (!bytes.is(Code::stale)) co_return bytes.error();
      // Inode and content change together. A recovery cannot remove such a file from a snapshot.
      const std::pair inode(loaded->key, loaded->version);
      if (std::exchange(without_content, inode) == inode) co_return Error(Code::damaged, "its content is lost");
    }
    CO_RETURN_IF_ERROR(co_await tx.back_off());
  }
}

}  // namespace vnetfs::node
