#include "tools/salvage/trashed_files.h"

#include <algorithm>

#include "node/model/schema/path.h"
#include "node/model/schema/trash.h"
#include "tools/salvage/directories.h"

namespace vnetfs::salvage {

namespace {

Status add_trashed(Metadata& metadata, const dht::PackedRecord& record, TrashedFiles& trash) {
  ASSIGN_OR_RETURN(const node::TrashRecord trashed, read_record<node::TrashRecord>(metadata, &record));
  ASSIGN_OR_RETURN(node::Entry entry, node::decode_entry(trashed.entry));
  ASSIGN_OR_RETURN(const node::Path former, node::Path::parse(trashed.path));
  if (former.root()) return Error(Code::damaged, "its path is empty");
  std::string path(kTrashDirectory);
  for (const std::string& name : former.names) {
    RETURN_IF_ERROR(node::check_name(name));
    trash.directories[path];
    path.append("/").append(name);
  }
  if (entry.kind != node::EntryKind::directory) {
    trash.files.push_back(TrashedFiles::File{std::move(path), std::move(entry), trashed.partition_key});
    return Status();
  }
  std::optional<node::Attributes>& attributes = trash.directories[path];
  auto header = node::decode_record<node::DirectoryHeader>(trashed.header);
  if (header.ok() && !attributes) attributes = std::move(header->attributes);
  return Status();
}

// Like the numbered backups of cp: "report.txt.~1~".
std::string numbered_path(const std::string& path, std::uint64_t number) {
  const std::string suffix = ".~" + std::to_string(number) + "~";
  return path.substr(0, path.rfind('/') + 1 + kNameMax - suffix.size()) + suffix;
}

}  // namespace

TrashedFiles find_trashed_files(Metadata& metadata) {
  std::multimap<node::FileTime, const dht::PackedRecord*, std::greater<>> latest_first;
  metadata.records().visit(dht::Key(), [&latest_first](const dht::PackedRecord& record) {
    if (const auto label = node::trash_label_in(record.key().name)) latest_first.emplace(label->removed, &record);
    return true;
  });
  TrashedFiles trash;
  for (const auto& removed : latest_first) {
    const Status added = add_trashed(metadata, *removed.second, trash);
    if (!added.ok()) trash.unreadable.push_back(added.error());
  }
  std::map<std::string, std::uint64_t> numbers;  // by the paths that are taken: the last one that was used for it
  for (TrashedFiles::File& file : trash.files) {
    const std::string former = file.path;
    while (trash.directories.contains(file.path) || !numbers.emplace(file.path, 0).second)
      file.path = numbered_path(former, ++numbers[former]);
  }
  return trash;
}

}  // namespace vnetfs::salvage
