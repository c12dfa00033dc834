#include "tools/salvage/salvage.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "node/model/schema/inode.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/path.h"
#include "node/model/schema/trash.h"
#include "tools/remote/file_text.h"
#include "tools/remote/parallel_transfers.h"
#include "tools/salvage/file_assembler.h"

namespace vnetfs::salvage {
namespace {

using node::RecordKind;

// So many files are handled before signals get a turn.
constexpr std::uint64_t kFilesPerTurn = 256;

// The paths of files in the trash begin with it.
constexpr std::string_view kTrashDirectory = "trash";

// Blocks. `damaged` if there is no such record.
template <class T>
Result<T> read_record(Metadata& metadata, const dht::PackedRecord* record) {
  if (record == nullptr) return Error(Code::damaged, "its record is missing");
  ASSIGN_OR_RETURN(const ByteVector value, metadata.value(*record));
  return node::decode_record<T>(value);
}

struct PartOwner {
  Id directory;
  std::uint8_t depth = 0;
};

// The directories of the parts that have a partition key of their own. A fork names them, too.
std::map<Id, PartOwner> find_parts(Metadata& metadata) {
  std::map<Id, PartOwner> owners;
  auto add = [&owners](const Id& directory, node::Part part) {
    if (part.depth > 0) owners[node::partition_key_of(directory, part)] = PartOwner{directory, part.depth};
  };
  metadata.records().visit(dht::Key(), [&](const dht::PackedRecord& record) {
    if (node::name_in(record.key().name, RecordKind::part)) {
      auto header = read_record<node::PartHeader>(metadata, &record);
      if (header.ok()) add(header->directory, header->part);
    } else if (node::name_in(record.key().name, RecordKind::fork)) {
      auto fork = read_record<node::PartFork>(metadata, &record);
      if (!fork.ok()) return true;
      for (const node::Part part : {fork->part, fork->part.child_of(0), fork->part.child_of(1)})
        add(fork->directory, part);
    }
    return true;
  });
  return owners;
}

// A directory that the salvaged records describe.
struct Directory {
  std::optional<node::DirectoryHeader> header;
  std::map<Id, std::uint8_t> parts;  // the partition keys with its entries, and their depths
  std::vector<Id> children;          // the directories whose headers name it as their parent
  node::FileTime modified = 0;       // according to its parts
  bool has_entry = false;
};

// All directories of which a header, an entry or a child has survived, and the root. Blocks.
std::map<Id, Directory> find_directories(Metadata& metadata) {
  const std::map<Id, PartOwner> owners = find_parts(metadata);
  std::map<Id, Directory> directories;
  directories[node::kRootDirectory];
  metadata.records().visit(dht::Key(), [&](const dht::PackedRecord& record) {
    const Id& key = record.key().partition_key;
    const auto part = owners.find(key);
    const PartOwner owner = part != owners.end() ? part->second : PartOwner{key, 0};
    const auto kind = static_cast<RecordKind>(record.key().name.front());
    if (kind == RecordKind::header) {
      auto header = read_record<node::DirectoryHeader>(metadata, &record);
      if (!header.ok() || header->id != key) return true;
      if (key != node::kRootDirectory) directories[header->parent].children.push_back(key);
      directories[key].header = std::move(*header);
    } else if (kind == RecordKind::modified) {
      auto modified = read_record<node::PartModified>(metadata, &record);
      if (modified.ok())
        directories[owner.directory].modified = std::max(directories[owner.directory].modified, modified->at);
    } else if (kind == RecordKind::entry) {
      // Large entries are those of files. Other records than those of the file system may have similar names.
      auto entry = record.in_file() ? Result<node::Entry>(node::Entry()) : node::decode_entry(record.value());
      if (!entry.ok() && !directories.contains(owner.directory)) return true;
      directories[owner.directory].parts[key] = owner.depth;
      if (entry.ok() && entry->kind == node::EntryKind::directory) directories[entry->id].has_entry = true;
    }
    return true;
  });
  return directories;
}

// The entries of all its parts, by name.
std::map<std::string, const dht::PackedRecord*> entries_of(const Directory& directory, const dht::RecordMap& records) {
  // While a part is split, entries move to deeper ones.
  std::multimap<std::uint8_t, Id> by_depth;
  for (const auto& [key, depth] : directory.parts) by_depth.emplace(depth, key);
  std::map<std::string, const dht::PackedRecord*> entries;
  for (const auto& part : by_depth) {
    records.visit(node::key_of(part.second, RecordKind::entry), [&](const dht::PackedRecord& record) {
      const std::optional<ByteView> name = node::name_in(record.key().name, RecordKind::entry);
      if (record.key().partition_key != part.second || !name) return false;
      entries[std::string(as_text(*name))] = &record;
      return true;
    });
  }
  return entries;
}

// The files in the trash, as a tree with a path for each.
struct TrashedFiles {
  struct File {
    std::string path;  // the former one; with a number behind it if a directory or a later removal has that
    node::Entry entry;
    Id partition_key;  // of the former entry
  };
  std::vector<File> files;
  // All that lead to the files, parents first. Those that were not removed have no attributes.
  std::map<std::string, std::optional<node::Attributes>> directories;
  std::vector<Error> unreadable;
};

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

// Blocks.
TrashedFiles find_trashed_files(Metadata& metadata) {
  std::multimap<node::FileTime, const dht::PackedRecord*, std::greater<>> latest_first;
  metadata.records().visit(dht::Key(), [&latest_first](const dht::PackedRecord& record) {
    const auto label = node::trash_label_in(record.key().name);
    if (label && node::is_listed_in_trash(record.key().name)) latest_first.emplace(label->removed, &record);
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

// Errors of the output that concern a single file, such as a path that is too long.
bool concerns_one_file(const Error& error) {
  return !error.is(Code::no_space) && !error.is(Code::io_error) && !error.is(Code::cancelled);
}

class Salvager {
 public:
  Salvager(Env& env, Remains remains, OutputTree* output, remote::Progress& progress, Report& report)
      : env_(env),
        metadata_(remains.metadata),
        chunks_(remains.chunks),
        output_(output),
        report_(report),
        directories_(find_directories(remains.metadata)),
        assembler_(env, remains.chunks, remains.tiers, remains.damage, progress),
        transfers_(env) {}

  Task<Status> run();

 private:
  struct File {
    std::string path;
    node::Inode inode;
    Id partition_key;              // of its content record
    std::optional<ChunkId> chunk;  // instead: the content is this chunk
    bool named = true;
  };
  struct FirstName {
    std::string path;
    Outcome outcome;
  };
  using Pending = std::vector<std::pair<Id, std::string>>;  // directories and their paths

  Task<Status> add_named();
  Task<Status> add_tree(Id top, std::string path);
  Task<Status> add_directory(Id id, std::string path, Pending& pending);
  Task<Status> add_entry(const dht::PackedRecord& record, std::string path, Pending& pending);
  // `partition_key`: of the entry.
  Task<Status> add_file(node::Entry entry, Id partition_key, std::string path);
  Task<Status> add_trash();
  Task<Status> add_unnamed_records();
  Task<Status> add_unnamed_chunks();
  Task<Status> add(File file);
  Task<Status> write(File file);
  Task<Result<Outcome>> write_regular(File& file);
  Result<ByteVector> content_record(const File& file);
  Status add_links();
  Status make_lost_and_found(const std::string& name);
  Status note(const std::string& path, bool named, Result<Outcome> outcome);

  Env& env_;
  Metadata& metadata_;
  const ChunkCopies& chunks_;
  OutputTree* const output_;
  Report& report_;
  const std::map<Id, Directory> directories_;
  std::set<Id> visited_;
  std::set<std::string> made_;                         // lost+found and its directories
  std::unordered_set<const dht::PackedRecord*> used_;  // inodes and contents
  std::map<Id, FirstName> first_names_;                // of files that have several
  std::vector<std::pair<Id, std::string>> links_;
  std::uint64_t added_ = 0;
  FileAssembler assembler_;
  remote::ParallelTransfers transfers_;
};

Task<Status> Salvager::run() {
  for (auto step :
       {&Salvager::add_named, &Salvager::add_trash, &Salvager::add_unnamed_records, &Salvager::add_unnamed_chunks}) {
    const Status added = co_await (this->*step)();
    if (!added.ok()) transfers_.fail(added.error());
    CO_RETURN_IF_ERROR(co_await transfers_.join());
  }
  CO_RETURN_IF_ERROR(add_links());
  if (output_ != nullptr) output_->finish();
  co_return Status();
}

Status Salvager::note(const std::string& path, bool named, Result<Outcome> outcome) {
  if (!outcome.ok() && !concerns_one_file(outcome.error())) return outcome.error();
  if (!outcome.ok()) outcome = Outcome{State::lost, 0, std::string(outcome.error().message())};
  Report::Counts& with_names = path.starts_with(kTrashDirectory) ? report_.trash : report_.files;
  ++(named ? with_names : report_.unnamed)[static_cast<std::size_t>(outcome->state)];
  if (outcome->state != State::lost) report_.bytes += outcome->size;
  report_.on_file(path, *outcome);
  return Status();
}

Status Salvager::make_lost_and_found(const std::string& name) {
  for (const std::string& path : {std::string("lost+found"), "lost+found/" + name})
    if (output_ != nullptr && made_.insert(path).second) RETURN_IF_ERROR(output_->make_directory(path, std::nullopt));
  return Status();
}

Task<Status> Salvager::add_named() {
  CO_RETURN_IF_ERROR(co_await add_tree(node::kRootDirectory, "/"));
  // First the directories that nothing leads to. What remains after them is in a circle, or has failed.
  for (const bool only_tops : {true, false}) {
    for (const auto& each : directories_) {
      const Directory& directory = each.second;
      if (visited_.contains(each.first) || (only_tops && (directory.has_entry || directory.header))) continue;
      if (directory.parts.empty() && directory.children.empty()) continue;
      CO_RETURN_IF_ERROR(make_lost_and_found("directories"));
      ++report_.unattached;
      CO_RETURN_IF_ERROR(co_await add_tree(each.first, "lost+found/directories/" + each.first.hex()));
    }
  }
  co_return Status();
}

Task<Status> Salvager::add_tree(Id top, std::string path) {
  Pending pending;
  pending.emplace_back(top, std::move(path));
  while (!pending.empty()) {
    std::pair<Id, std::string> next = std::move(pending.back());
    pending.pop_back();
    if (!visited_.contains(next.first)) CO_RETURN_IF_ERROR(co_await add_directory(next.first, next.second, pending));
  }
  co_return Status();
}

Task<Status> Salvager::add_directory(Id id, std::string path, Pending& pending) {
  const Directory& directory = directories_.at(id);
  std::optional<node::Attributes> attributes;
  if (directory.header) attributes = directory.header->attributes;
  if (attributes && directory.modified != 0) attributes->modified = directory.modified;
  if (output_ != nullptr) {
    const Status made = output_->make_directory(path, std::move(attributes));
    if (!made.ok()) co_return note(path, true, made.error());
  }
  visited_.insert(id);
  ++report_.directories;
  if (!directory.header && id != node::kRootDirectory) {
    const Outcome unknown{directory.parts.empty() ? State::lost : State::partial, 0,
                          "entries of the directory are missing"};
    CO_RETURN_IF_ERROR(note(path + "/", true, unknown));
  }
  const std::map<std::string, const dht::PackedRecord*> entries = entries_of(directory, metadata_.records());
  for (const auto& entry : entries)
    if (node::check_name(entry.first).ok())
      CO_RETURN_IF_ERROR(co_await add_entry(*entry.second, remote::below(path, entry.first), pending));
  // A directory knows its parent and its name, so it does not depend on its entry.
  for (const Id& child : directory.children) {
    const std::string& name = directories_.at(child).header->name;
    const bool free = node::check_name(name).ok() && !entries.contains(name);
    if (!directories_.at(child).has_entry) pending.emplace_back(child, remote::below(path, free ? name : child.hex()));
  }
  co_return Status();
}

Task<Status> Salvager::add_entry(const dht::PackedRecord& record, std::string path, Pending& pending) {
  auto value = metadata_.value(record);
  if (!value.ok()) co_return note(path, true, value.error());
  auto entry = node::decode_entry(*value);
  if (!entry.ok()) co_return note(path, true, entry.error());
  if (entry->kind == node::EntryKind::directory) {
    if (directories_.contains(entry->id)) pending.emplace_back(entry->id, std::move(path));
    co_return Status();
  }
  co_return co_await add_file(std::move(*entry), record.key().partition_key, std::move(path));
}

Task<Status> Salvager::add_trash() {
  TrashedFiles trash = find_trashed_files(metadata_);
  for (const Error& error : trash.unreadable) CO_RETURN_IF_ERROR(note(std::string(kTrashDirectory), true, error));
  // If one of them fails, so do its files. No symbolic link gets its name, so they are not created elsewhere.
  for (auto& [path, attributes] : trash.directories)
    if (output_ != nullptr) (void)output_->make_directory(path, std::move(attributes)).ok();
  for (TrashedFiles::File& file : trash.files) {
    const auto first = first_names_.find(file.entry.id);
    const bool has_name = first != first_names_.end() && !first->second.path.starts_with(kTrashDirectory);
    if (!has_name) CO_RETURN_IF_ERROR(co_await add_file(std::move(file.entry), file.partition_key, file.path));
  }
  co_return Status();
}

Task<Status> Salvager::add_file(node::Entry entry, Id partition_key, std::string path) {
  File file{.path = std::move(path), .partition_key = entry.inode ? partition_key : entry.id};
  if (entry.inode) {
    file.inode = std::move(*entry.inode);
    co_return co_await add(std::move(file));
  }
  if (first_names_.contains(entry.id)) {
    links_.emplace_back(entry.id, std::move(file.path));
    co_return Status();
  }
  const dht::PackedRecord* header = metadata_.records().find(node::key_of(entry.id, RecordKind::header));
  auto inode = read_record<node::Inode>(metadata_, header);
  if (!inode.ok()) co_return note(file.path, true, inode.error());
  used_.insert(header);
  first_names_[entry.id].path = file.path;
  file.inode = std::move(*inode);
  co_return co_await add(std::move(file));
}

// Inodes whose names are lost, then the contents of small files whose inodes are lost.
Task<Status> Salvager::add_unnamed_records() {
  for (const RecordKind kind : {RecordKind::header, RecordKind::content}) {
    std::vector<const dht::PackedRecord*> unused;
    metadata_.records().visit(dht::Key(), [&](const dht::PackedRecord& record) {
      if (node::name_in(record.key().name, kind) && !used_.contains(&record)) unused.push_back(&record);
      return true;
    });
    for (const dht::PackedRecord* record : unused) {
      File file{.partition_key = record->key().partition_key, .named = false};
      if (kind == RecordKind::header) {
        auto inode = read_record<node::Inode>(metadata_, record);
        if (!inode.ok() || inode->id != file.partition_key || inode->type != node::FileType::regular) continue;
        file.inode = std::move(*inode);
      } else {
        auto content = read_record<node::SmallContent>(metadata_, record);
        if (!content.ok() || record->key().name.size() != 1 + Id::kSize) continue;
        std::ranges::copy(record->key().name.subspan(1), file.inode.id.bytes.begin());
        file.inode.etag = content->etag;
        file.inode.size = content->bytes.size();
      }
      file.path = "lost+found/files/" + file.inode.id.hex();
      CO_RETURN_IF_ERROR(make_lost_and_found("files"));
      CO_RETURN_IF_ERROR(co_await add(std::move(file)));
    }
    CO_RETURN_IF_ERROR(co_await transfers_.join());
  }
  co_return Status();
}

Task<Status> Salvager::add_unnamed_chunks() {
  const std::vector<ChunkId> live = chunks_.live();
  report_.chunks = live.size();
  for (const ChunkId& chunk : live) {
    if (assembler_.used(chunk)) {
      ++report_.chunks_in_files;
      continue;
    }
    File file{.path = "lost+found/chunks/" + chunk.hex(), .chunk = chunk, .named = false};
    CO_RETURN_IF_ERROR(make_lost_and_found("chunks"));
    CO_RETURN_IF_ERROR(co_await add(std::move(file)));
  }
  co_return Status();
}

Task<Status> Salvager::add(File file) {
  if (++added_ % kFilesPerTurn == 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, Duration(0)));
  if (!file.chunk && !file.inode.manifest) co_return co_await write(std::move(file));
  const bool started = co_await transfers_.start(write(std::move(file)));
  if (started) co_return Status();
  co_return co_await transfers_.join();
}

Task<Status> Salvager::write(File file) {
  Result<Outcome> outcome = Outcome();
  if (file.inode.type == node::FileType::regular) {
    outcome = co_await write_regular(file);
  } else if (output_ != nullptr) {
    const Status made = output_->make_other(file.path, file.inode);
    if (!made.ok()) outcome = made.error();
  }
  if (const auto first = first_names_.find(file.inode.id); first != first_names_.end())
    first->second.outcome = outcome.ok() ? *outcome : Outcome{State::lost, 0, "its first name could not be created"};
  co_return note(file.path, file.named, std::move(outcome));
}

Task<Result<Outcome>> Salvager::write_regular(File& file) {
  std::optional<remote::Descriptor> local;
  if (output_ != nullptr) {
    CO_ASSIGN_OR_RETURN(remote::Descriptor created, output_->create_file(file.path));
    local.emplace(std::move(created));
  }
  const remote::Descriptor* to = local ? &*local : nullptr;
  Result<Outcome> outcome = Outcome();
  if (file.chunk) {
    outcome = co_await assembler_.write_chunk(*file.chunk, to);
    if (outcome.ok()) file.inode.size = outcome->size;
  } else {
    outcome = co_await assembler_.write_file(file.inode, content_record(file), to);
  }
  const State state = outcome.ok() ? outcome->state : State::lost;
  if (local) CO_RETURN_IF_ERROR(output_->finish_file(file.path, *local, file.inode, state));
  co_return outcome;
}

Result<ByteVector> Salvager::content_record(const File& file) {
  if (!file.inode.has_content_record()) return ByteVector();
  const dht::PackedRecord* record =
      metadata_.records().find(node::key_of(file.partition_key, RecordKind::content, file.inode.id.bytes));
  ASSIGN_OR_RETURN(node::SmallContent content, read_record<node::SmallContent>(metadata_, record));
  if (content.etag != file.inode.etag) return Error(Code::damaged, "its content is that of another version");
  used_.insert(record);
  return std::move(content.bytes);
}

Status Salvager::add_links() {
  for (const auto& [id, path] : links_) {
    const FirstName& first = first_names_.at(id);
    Status linked;
    if (output_ != nullptr && first.outcome.state != State::lost)
      linked = output_->link(first.path, path, first.outcome.state);
    RETURN_IF_ERROR(note(path, true, linked.ok() ? Result<Outcome>(first.outcome) : linked.error()));
  }
  return Status();
}

}  // namespace

Task<Status> salvage_files(Env& env, Remains remains, OutputTree* output, remote::Progress& progress, Report& report) {
  Salvager salvager(env, remains, output, progress, report);
  co_return co_await salvager.run();
}

}  // namespace vnetfs::salvage
