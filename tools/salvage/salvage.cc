#include "tools/salvage/salvage.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/model/schema/edit_records.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/keys.h"
#include "tools/remote/file_text.h"
#include "tools/remote/parallel_transfers.h"
#include "tools/salvage/file_assembler.h"
#include "tools/salvage/name_index.h"

namespace vnetfs::salvage {
namespace {

using node::RecordKind;

// Signals get a turn after this many files.
constexpr std::uint64_t kFilesPerTurn = 256;

// Errors of the output that concern a single file, such as a path that is too long.
bool concerns_one_file(const Error& error) {
  return !error.is(Code::no_space) && !error.is(Code::io_error) && !error.is(Code::cancelled);
}

class Salvager {
 public:
  Salvager(Env& env, Remains remains, Outputs outputs, remote::Progress& progress, Report& report)
      : env_(env),
        metadata_(remains.metadata),
        chunks_(remains.chunks),
        scratch_(remains.scratch),
        output_(outputs.tree),
        backup_(outputs.backup),
        report_(report),
        names_(metadata_, scratch_),
        assembler_(env, remains.chunks, remains.tiers, remains.damage, scratch_, progress),
        transfers_(env) {}

  Task<Status> run();

 private:
  struct File {
    std::string path;
    node::Inode inode;
    Id partition_key;              // of its content record
    std::optional<ChunkId> chunk;  // instead: the content is this chunk
    bool named = true;
    bool is_first_name = false;
    BackupSlot* slot = nullptr;
  };
  struct Level {
    Id directory;
    std::size_t path_size = 0;
    std::string after;  // the last name that was added
  };
  struct FirstName {
    std::string path;
    Outcome outcome;
    VORTEX_FIELDS(path, outcome)
  };

  bool is_for_backup(const std::string& path) const { return backup_ != nullptr && path.starts_with('/'); }
  Task<Status> add_named();
  Task<Status> add_tree(Id top, std::string path);
  // Returns whether its entries are to follow.
  Task<Result<bool>> add_directory(Id id, std::string path);
  // `partition_key`: of the entry.
  Task<Status> add_file(node::Entry entry, Id partition_key, std::string path);
  Task<Status> add_trash();
  Task<Status> add_unnamed_records();
  Task<Status> add_unnamed_chunks();
  Task<Status> add(File file);
  Task<Status> write(File file);
  Task<Result<Outcome>> write_to_backup(File& file);
  Task<Result<Outcome>> write_regular(File& file, State expected);
  Task<Result<Outcome>> assemble(File& file, ContentSink* to);
  Result<ByteVector> content_record(const File& file);
  // Adds the edit records that can be read. False if there are others.
  bool add_edits(const node::Inode& file, ByteVector& content);
  Status add_links();
  Status make_lost_and_found(const std::string& name);
  Status note(const std::string& path, bool named, Result<Outcome> outcome);

  Env& env_;
  Metadata& metadata_;
  const ChunkCopies& chunks_;
  ScratchSpace& scratch_;
  OutputTree* const output_;
  BackupOutput* const backup_;
  Report& report_;
  NameIndex names_;
  std::set<std::string> made_;        // lost+found and its directories
  ScratchMap used_{scratch_};         // the sort keys of inodes and contents
  ScratchMap first_names_{scratch_};  // FirstName, by the ids of files that have several
  ScratchMap links_{scratch_};        // their other paths, by id and a number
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
  co_return scratch_.status;
}

Status Salvager::note(const std::string& path, bool named, Result<Outcome> outcome) {
  RETURN_IF_ERROR(scratch_.status);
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
  if (backup_ != nullptr)
    for (const Error& error : backup_->read_settings(metadata_)) CO_RETURN_IF_ERROR(note("settings", true, error));
  CO_RETURN_IF_ERROR(co_await add_tree(node::kRootDirectory, "/"));
  // First the directories that nothing leads to. What remains after them is in a circle, or has failed.
  for (const bool only_tops : {true, false}) {
    for (auto id = names_.next_unvisited(std::nullopt, only_tops); id; id = names_.next_unvisited(id, only_tops)) {
      CO_RETURN_IF_ERROR(make_lost_and_found("directories"));
      ++report_.unattached;
      CO_RETURN_IF_ERROR(co_await add_tree(*id, "lost+found/directories/" + id->hex()));
    }
  }
  co_return Status();
}

// Adds the entries of the tree in the order that a backup has.
Task<Status> Salvager::add_tree(Id top, std::string path) {
  std::vector<Level> levels;
  CO_ASSIGN_OR_RETURN(bool entered, co_await add_directory(top, path));
  if (entered) levels.push_back(Level{top, path.size()});
  while (!levels.empty()) {
    std::optional<NameIndex::Child> child = names_.next_child(levels.back().directory, levels.back().after);
    if (!child) {
      levels.pop_back();
      continue;
    }
    levels.back().after = child->name;
    path = remote::below(path.substr(0, levels.back().path_size), child->name);
    if (!child->entry.ok()) {
      CO_RETURN_IF_ERROR(note(path, true, child->entry.error()));
    } else if (child->entry->kind != node::EntryKind::directory) {
      CO_RETURN_IF_ERROR(co_await add_file(std::move(*child->entry), child->partition_key, path));
    } else {
      CO_ASSIGN_OR_RETURN(entered, co_await add_directory(child->entry->id, path));
      if (entered) levels.push_back(Level{child->entry->id, path.size()});
    }
  }
  co_return Status();
}

Task<Result<bool>> Salvager::add_directory(Id id, std::string path) {
  const std::optional<NameIndex::Directory> directory = names_.directory(id);
  if (!directory) co_return false;
  const std::optional<node::Inode>& inode = directory->inode;
  if (is_for_backup(path)) {
    const node::Inode unknown{.id = id, .type = node::FileType::directory, .attributes = {.mode = 0700}};
    CO_ASSIGN_OR_RETURN(BackupSlot* const slot, co_await backup_->add(path, inode.value_or(unknown)));
    slot->finish(true);
  } else if (output_ != nullptr) {
    const Status made = output_->make_directory(path, inode ? std::optional(inode->attributes) : std::nullopt);
    if (!made.ok()) CO_RETURN_IF_ERROR(note(path, true, made.error()));
    if (!made.ok()) co_return false;
  }
  names_.mark_visited(id);
  if (!path.starts_with(kTrashDirectory)) ++report_.directories;
  if (directory->state != State::whole)
    CO_RETURN_IF_ERROR(note(path + "/", true, Outcome{directory->state, 0, "entries of the directory are missing"}));
  co_return true;
}

Task<Status> Salvager::add_trash() {
  const std::string path(kTrashDirectory);
  for (std::uint64_t i = 0; i < names_.unreadable_in_trash(); ++i)
    CO_RETURN_IF_ERROR(note(path, true, Error(Code::damaged, "the record of a removed file is damaged")));
  co_return co_await add_tree(NameIndex::trash_directory(), path);
}

Task<Status> Salvager::add_file(node::Entry entry, Id partition_key, std::string path) {
  File file{.path = std::move(path), .partition_key = entry.inode ? partition_key : entry.id};
  if (entry.inode) {
    file.inode = std::move(*entry.inode);
    co_return co_await add(std::move(file));
  }
  const std::optional<FirstName> first = first_names_.find_as<FirstName>(entry.id.bytes);
  if (first && file.path.starts_with(kTrashDirectory) && !first->path.starts_with(kTrashDirectory)) co_return Status();
  // In a backup, each name has the whole file.
  if (first && !is_for_backup(first->path)) {
    links_.put(concatenated(entry.id.bytes, ordered_key(++added_)), as_bytes(file.path));
    co_return Status();
  }
  const dht::Key header = node::key_of(entry.id, RecordKind::header);
  auto inode = metadata_.decoded<node::Inode>(header);
  if (!inode.ok()) co_return note(file.path, true, inode.error());
  used_.put(dht::SortKey(header).view());
  file.is_first_name = !first;
  if (!first) first_names_.put(entry.id.bytes, encode(FirstName{file.path}));
  file.inode = std::move(*inode);
  co_return co_await add(std::move(file));
}

// Inodes whose names are lost, then the contents of small files whose inodes are lost.
Task<Status> Salvager::add_unnamed_records() {
  for (const RecordKind kind : {RecordKind::header, RecordKind::content}) {
    const ScratchRecords& records = metadata_.records();
    const dht::Key from = node::key_of(Id(), kind);
    for (dht::PackedRecordPtr record = records.first(from); record; record = records.after(*record)) {
      if (dht::section_of(record->key().name) != dht::section_of(from.name)) break;
      if (!node::name_in(record->key().name, kind) || used_.find(record->sort_key())) continue;
      File file{.partition_key = record->key().partition_key, .named = false};
      if (kind == RecordKind::header) {
        auto inode = metadata_.decoded<node::Inode>(record->key());
        if (!inode.ok() || inode->id != file.partition_key || inode->type != node::FileType::regular) continue;
        file.inode = std::move(*inode);
      } else {
        auto content = metadata_.decoded<node::SmallContent>(record->key());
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
  for (auto chunk = chunks_.next_live(ChunkId()); chunk; chunk = chunks_.next_live(*chunk)) {
    ++report_.chunks;
    if (assembler_.used(*chunk)) {
      ++report_.chunks_in_files;
      continue;
    }
    File file{.path = "lost+found/chunks/" + chunk->hex(), .chunk = chunk, .named = false};
    CO_RETURN_IF_ERROR(make_lost_and_found("chunks"));
    CO_RETURN_IF_ERROR(co_await add(std::move(file)));
  }
  co_return Status();
}

Task<Status> Salvager::add(File file) {
  if (++added_ % kFilesPerTurn == 0) CO_RETURN_IF_ERROR(co_await sleep_for(env_, Duration(0)));
  if (is_for_backup(file.path)) {
    CO_ASSIGN_OR_RETURN(file.slot, co_await backup_->add(file.path, file.inode));
  }
  if (!file.chunk && !file.inode.manifest && (!file.slot || file.inode.size == 0))
    co_return co_await write(std::move(file));
  const bool started = co_await transfers_.start(write(std::move(file)));
  if (started) co_return Status();
  co_return co_await transfers_.join();
}

Task<Status> Salvager::write(File file) {
  Result<Outcome> outcome = Outcome();
  if (file.slot) {
    outcome = co_await write_to_backup(file);
  } else if (file.inode.type == node::FileType::regular) {
    outcome = co_await write_regular(file, State::whole);
  } else if (output_ != nullptr) {
    const Status made = output_->make_other(file.path, file.inode);
    if (!made.ok()) outcome = made.error();
  }
  if (file.is_first_name) {
    const Outcome failed{State::lost, 0, "its first name could not be created"};
    first_names_.put(file.inode.id.bytes, encode(FirstName{file.path, outcome.ok() ? *outcome : failed}));
  }
  co_return note(file.path, file.named, std::move(outcome));
}

Task<Result<Outcome>> Salvager::write_to_backup(File& file) {
  Result<Outcome> outcome = Outcome();
  if (file.inode.type == node::FileType::regular) outcome = co_await assemble(file, file.slot);
  std::exchange(file.slot, nullptr)->finish(outcome.ok() && outcome->state == State::whole);
  if (!outcome.ok() || outcome->state != State::partial) co_return outcome;
  // A restore would pass its zeros off as content.
  co_return co_await write_regular(file, State::partial);
}

Task<Result<Outcome>> Salvager::write_regular(File& file, State expected) {
  if (output_ == nullptr) co_return co_await assemble(file, nullptr);
  CO_ASSIGN_OR_RETURN(const remote::Descriptor local, output_->create_file(file.path, expected));
  LocalContent content(env_, local);
  Result<Outcome> outcome = co_await assemble(file, &content);
  if (outcome.ok()) outcome->state = std::max(outcome->state, expected);
  CO_RETURN_IF_ERROR(output_->finish_file(file.path, local, file.inode, outcome.ok() ? outcome->state : State::lost));
  co_return outcome;
}

Task<Result<Outcome>> Salvager::assemble(File& file, ContentSink* to) {
  if (file.chunk) {
    Result<Outcome> outcome = co_await assembler_.write_chunk(*file.chunk, to);
    if (outcome.ok()) file.inode.size = outcome->size;
    co_return outcome;
  }
  Result<ByteVector> content = content_record(file);
  const bool lacks_edits = content.ok() && file.inode.edits && !add_edits(file.inode, *content);
  co_return co_await assembler_.write_file(file.inode, std::move(content), to, lacks_edits);
}

bool Salvager::add_edits(const node::Inode& file, ByteVector& content) {
  Result<node::Patches> patches = node::Patches::decode(content);
  if (!patches.ok()) return false;
  bool complete = true;
  for (std::uint64_t number = file.edits->first; number < file.edits->end; ++number) {
    const Result<ByteVector> record = metadata_.value(node::edit_key(file.id, number));
    if (!record.ok() || !node::apply_edit_record(*record, *patches).ok()) complete = false;
  }
  content = patches->encode();
  return complete;
}

Result<ByteVector> Salvager::content_record(const File& file) {
  if (!file.inode.has_content_record()) return ByteVector();
  const dht::Key key = node::key_of(file.partition_key, RecordKind::content, file.inode.id.bytes);
  ASSIGN_OR_RETURN(node::SmallContent content, metadata_.decoded<node::SmallContent>(key));
  if (content.etag != file.inode.content_record_etag())
    return Error(Code::damaged, "its content is that of another version");
  used_.put(dht::SortKey(key).view());
  return std::move(content.bytes);
}

Status Salvager::add_links() {
  for (auto link = links_.first(); link; link = links_.after(link->key)) {
    const std::string path(as_text(link->value));
    const FirstName first = first_names_.find_as<FirstName>(leading_id(link->key).bytes).value_or(FirstName());
    RETURN_IF_ERROR(scratch_.status);
    Status linked;
    if (output_ != nullptr && first.outcome.state != State::lost)
      linked = output_->link(first.path, path, first.outcome.state);
    RETURN_IF_ERROR(note(path, true, linked.ok() ? Result<Outcome>(first.outcome) : linked.error()));
  }
  return Status();
}

}  // namespace

Task<Status> salvage_files(Env& env, Remains remains, Outputs outputs, remote::Progress& progress, Report& report) {
  Salvager salvager(env, remains, outputs, progress, report);
  co_return co_await salvager.run();
}

}  // namespace vnetfs::salvage
