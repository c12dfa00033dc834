// The part of the consistency check that concerns the trash.
#include "node/model/schema/trash.h"
#include "node/server/namespace/audit.h"

namespace vnetfs::node {

void Audit::take_trash(const dht::Record& record) {
  if (name_in(record.key, RecordKind::trashed_names)) {
    auto names = decode_record<TrashedNames>(record.value);
    if (!names.ok()) return report_.defect("a count of names in the trash cannot be read");
    trashed_names_[record.key.partition_key] = names->count;
  }
  if (name_in(record.key, RecordKind::retention) && !decode_record<RetentionPolicy>(record.value).ok())
    report_.defect("a retention policy cannot be read");
  if (!name_in(record.key, RecordKind::trash)) return;
  auto trashed = decode_record<TrashRecord>(record.value);
  auto entry = trashed.ok() ? decode_entry(trashed->entry) : Result<Entry>(trashed.error());
  if (!entry.ok()) return report_.defect("a record of the trash cannot be read: " + entry.error().to_string());
  const std::optional<TrashLabel> label = trash_label_in(record.key.name);
  if (!label || trash_key(record.key.partition_key, trashed->path, *label) != record.key)
    report_.defect(trashed->path + " is in the trash under the wrong key");
  if (entry->kind == EntryKind::directory && !decode_record<DirectoryHeader>(trashed->header).ok())
    report_.defect("the header of " + trashed->path + " in the trash cannot be read");
  Named& named = trash_.emplace_back();
  named.partition_key = trashed->partition_key;
  named.name = std::move(trashed->path);
  named.entry = std::move(*entry);
}

// Adds the files in the trash to those whose contents and references are checked.
void Audit::check_trash() {
  report_.trash = trash_.size();
  std::map<Id, std::uint64_t> counted;
  for (Named& named : trash_) {
    const bool known = files_.contains(named.entry.id);
    if (named.entry.kind == EntryKind::linked) {
      ++counted[named.entry.id];
      if (!known) report_.defect(named.name + " in the trash refers to a missing file");
    } else if (named.entry.kind == EntryKind::inode && known) {
      report_.defect("the file of " + named.name + " in the trash exists twice");
    } else if (named.entry.kind == EntryKind::inode) {
      File& file = files_[named.entry.id];
      file.partition_key = named.partition_key;
      file.inode = std::move(*named.entry.inode);
      file.inode.links = 0;
    }
    if (auto file = files_.find(named.entry.id); file != files_.end()) file->second.trashed = true;
  }
  if (counted != trashed_names_) report_.defect("the recorded numbers of names in the trash differ from the trash");
}

}  // namespace vnetfs::node
