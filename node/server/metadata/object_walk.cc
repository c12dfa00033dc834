#include "node/server/metadata/object_walk.h"

#include <deque>

#include "node/model/protocol/object_row.h"
#include "node/model/schema/entry_views.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/object_places.h"
#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

namespace {

// What lies deeper is left unread, since each level has a cursor.
constexpr std::size_t kWalkDepthMax = 32;
// Names and directories that are read for each row at most, and before other tasks run.
constexpr std::uint32_t kWalkStepsForRow = 24, kWalkStepsAtOnce = 256;

// Whether all keys of a subdirectory come before `name`, which is greater than its own.
bool keys_precede(std::string_view directory, std::string_view name) {
  return !name.starts_with(directory) || static_cast<unsigned char>(name[directory.size()]) > '/';
}

std::string_view name_at(const dht::RecordCursor& cursor) {
  return as_text(dht::key_in(cursor.get().key).name.subspan(1));
}

class ObjectWalk {
 public:
  ObjectWalk(Env& env, const LedPartition& led, const PartQuery& query, Instant enough)
      : env_(env), led_(led), query_(query), enough_(enough) {}
  Task<ObjectPage> run();

 private:
  // A directory that is being read. Its memory serves the next one at the same depth.
  struct Level {
    Id partition_key;
    std::string_view from;  // the least key that is wanted, relative to it
    std::unique_ptr<dht::RecordCursor> cursor;
    // Subdirectories whose keys are not due yet, the earliest last. Their names are the first `length` bytes of `name`.
    struct Passed {
      std::size_t length;
      Id id;
    };
    std::vector<Passed> passed;
    std::string name;

    void pass(std::string_view directory, const Id& id) {
      name = directory;
      passed.push_back({directory.size(), id});
    }
  };
  // What precedes the entries.
  struct Markers {
    PartState part;
    std::optional<DirectoryHeader> header;
    bool leased = false;
  };

  Task<Status> walk(std::size_t depth, Id partition_key, std::string_view from);
  // Returns false if the entries are not to be read.
  Task<Result<bool>> open(Level& level, std::size_t depth);
  Status take_marker(const Level& level, ByteView value, Markers& markers) const;
  Task<Status> seek_from(Level& level, std::string_view prefix);
  Task<Result<std::optional<Entry>>> find(Level& level, std::string_view name);
  void seek(Level& level, std::string_view name);
  Status take_entry(Level& level, ByteView value);
  Task<Status> descend(std::size_t depth, std::string_view name, Id directory, std::string_view from);
  Task<Status> group(Id directory);

  bool running() const { return page_.end == PageEnd::complete; }
  // Ends the page before this key of the current directory, if it is full.
  bool ends_before(std::string_view name, std::string_view slash = {});
  void add(const ObjectRow& row);
  void leave_unread(const Id& directory, std::string_view from);

  Env& env_;
  const LedPartition& led_;
  const PartQuery& query_;
  const Instant enough_;
  const ByteVector markers_begin_ = begin_of(RecordKind::write_lease), entries_end_ = end_of(RecordKind::entry);
  std::deque<Level> levels_;
  std::string base_;  // the key of the current directory
  ByteVector sought_;
  ObjectPage page_;
  std::uint32_t rows_ = 0, pause_at_ = kWalkStepsAtOnce;
  bool advanced_ = false;  // a page that ends now continues at a later key than this one
  bool late_ = false;
  // While set, the first row is not added, but noted here, and ends the walk.
  std::optional<ObjectRow::Kind>* probe_ = nullptr;
  bool probes_files_ = false;  // the keys of directories themselves are left out, which saves decoding their headers
};

Task<ObjectPage> ObjectWalk::run() {
  const Status walked = co_await walk(0, query_.partition_key, query_.objects.from);
  if (!walked.ok()) page_.end = PageEnd::irregular;
  co_return std::move(page_);
}

void ObjectWalk::add(const ObjectRow& row) {
  advanced_ = true;
  if (probe_) {
    *probe_ = row.kind;
    page_.end = PageEnd::more;
    return;
  }
  row.append_to(page_.rows, base_);
  ++rows_;
}

void ObjectWalk::leave_unread(const Id& directory, std::string_view from) {
  add({.kind = ObjectRow::Kind::unread, .directory = directory, .from = from});
}

bool ObjectWalk::ends_before(std::string_view name, std::string_view slash) {
  const std::uint32_t max = query_.objects.max;
  const bool full = rows_ >= max || page_.rows.size() >= query_.bytes || page_.steps >= max * kWalkStepsForRow;
  if (!advanced_ || !(full || late_)) return false;
  page_.end = PageEnd::more;
  page_.next.assign(name).append(slash);
  return true;
}

void ObjectWalk::seek(Level& level, std::string_view name) {
  sought_.assign(1, static_cast<std::uint8_t>(RecordKind::entry));
  sought_.insert(sought_.end(), name.begin(), name.end());
  level.cursor->seek(level.partition_key, sought_, entries_end_);
}

Task<Result<std::optional<Entry>>> ObjectWalk::find(Level& level, std::string_view name) {
  ++page_.steps;
  seek(level, name);
  dht::RecordCursor& cursor = *level.cursor;
  while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env_));
  if (cursor.done() || name_at(cursor) != name) co_return std::nullopt;
  CO_ASSIGN_OR_RETURN(const auto record, co_await dht::with_value(cursor.tables(), cursor.record()));
  CO_ASSIGN_OR_RETURN(std::optional<Entry> entry, decode_entry(record->value()));
  co_return entry;
}

Status ObjectWalk::take_marker(const Level& level, ByteView value, Markers& markers) const {
  const dht::RecordVersion record = level.cursor->get();
  const auto kind = static_cast<RecordKind>(dht::key_in(record.key).name.front());
  if (kind == RecordKind::write_lease) markers.leased = true;
  if (kind == RecordKind::part) markers.part.header = record.version;
  if (kind == RecordKind::fork) markers.part.fork = record.version;
  // The others describe the directory's own key.
  if (!level.from.empty() || probes_files_) return Status();
  if (kind == RecordKind::header) {
    ASSIGN_OR_RETURN(markers.header, decode_record<DirectoryHeader>(value));
    if (std::ranges::count(markers.header->attributes.xattrs, kImpliedAttribute, &Xattr::name) > 0)
      markers.header.reset();
  }
  if (kind == RecordKind::modified && markers.header) {
    ASSIGN_OR_RETURN(const PartModified modified, decode_record<PartModified>(value));
    markers.part.modified = modified.at;
  }
  return Status();
}

Task<Result<bool>> ObjectWalk::open(Level& level, std::size_t depth) {
  const Error irregular(Code::unsupported);
  dht::RecordCursor& cursor = *level.cursor;
  Markers markers;
  while (true) {
    // The caller has several such directories read at the same time.
    if (depth > 0 && level.from.empty() && !cursor.ready()) {
      leave_unread(level.partition_key, level.from);
      co_return false;
    }
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env_));
    if (cursor.done() || name_in(dht::key_in(cursor.get().key).name, RecordKind::entry)) break;
    dht::PackedRecordPtr large;
    if (cursor.get().kind == dht::ValueKind::location && level.from.empty()) {
      CO_ASSIGN_OR_RETURN(large, co_await dht::with_value(cursor.tables(), cursor.record()));
    }
    CO_RETURN_IF_ERROR(take_marker(level, large ? large->value() : cursor.get().value, markers));
    cursor.next();
  }
  if (markers.part.fork != 0 && depth == 0) page_.end = PageEnd::split;
  if (markers.part.fork != 0 && depth > 0) leave_unread(level.partition_key, level.from);
  if (markers.part.fork != 0) co_return false;
  if (markers.leased || markers.part.header == 0) co_return irregular;
  // Escaped names can stand for any key of the directory. Most other names come after theirs.
  const bool may_have_escaped = !cursor.done() && name_at(cursor) <= kEscapedDirectory;
  if (may_have_escaped) {
    CO_ASSIGN_OR_RETURN(const std::optional<Entry> escaped, co_await find(level, kEscapedDirectory));
    if (escaped) co_return irregular;
  }
  if (markers.header) add(ObjectRow::of("", directory_inode(std::move(*markers.header), std::span(&markers.part, 1))));
  const std::string_view prefix = depth == 0 ? std::string_view(query_.objects.prefix) : std::string_view();
  if (may_have_escaped || !level.from.empty()) CO_RETURN_IF_ERROR(co_await seek_from(level, prefix));
  co_return true;
}

// The keys of a directory "a" are still to come after the key "a-b".
Task<Status> ObjectWalk::seek_from(Level& level, std::string_view prefix) {
  const std::string_view first = level.from.substr(0, std::min(level.from.find('/'), kNameMax + 1));
  for (std::size_t length = std::max<std::size_t>(prefix.size(), 1); length < first.size(); ++length) {
    const std::string_view name = first.substr(0, length);
    if (keys_precede(name, first) || !name.starts_with(prefix) || !is_natural(name)) continue;
    CO_ASSIGN_OR_RETURN(const std::optional<Entry> entry, co_await find(level, name));
    if (entry && entry->kind == EntryKind::directory) level.pass(name, entry->id);
  }
  seek(level, first);
  co_return Status();
}

Status ObjectWalk::take_entry(Level& level, ByteView value) {
  const std::string_view name = name_at(*level.cursor);
  const Result<EntryHead> entry = EntryHead::of(value);
  if (!entry.ok()) return entry.error();
  const bool passed = name < level.from;
  if (entry->kind == EntryKind::directory && is_natural(name) && !(passed && keys_precede(name, level.from))) {
    level.pass(name, entry->id);
    return Status();
  }
  if (passed) return Status();
  advanced_ = true;
  if (entry->type != FileType::regular || !is_natural(name)) return Status();
  if (probe_) {
    add(ObjectRow());
    return Status();
  }
  const Result<ObjectRow> row = ObjectRow::of_entry(name, value);
  if (!row.ok()) return row.error();
  add(*row);
  return Status();
}

Task<Status> ObjectWalk::walk(std::size_t depth, Id partition_key, std::string_view from) {
  ++page_.steps;
  const dht::Partition* state = depth < kWalkDepthMax ? led_(partition_key) : nullptr;
  if (!state && depth > 0) {
    leave_unread(partition_key, from);
    co_return Status();
  }
  if (!state || !state->foreign_writers(partition_key, markers_begin_, entries_end_).empty()) co_return Code::busy;
  Level& level = depth < levels_.size() ? levels_[depth] : levels_.emplace_back();
  level.partition_key = partition_key;
  level.from = from;
  level.passed.clear();
  state->records().scan(level.cursor, partition_key, markers_begin_, entries_end_);
  CO_ASSIGN_OR_RETURN(const bool opened, co_await open(level, depth));
  dht::RecordCursor& cursor = *level.cursor;
  while (opened && running()) {
    if (page_.steps >= pause_at_) {
      pause_at_ = page_.steps + kWalkStepsAtOnce;
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, Duration(0)));
      late_ = env_.now() >= enough_;
    }
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env_));
    const std::string_view name = cursor.done() ? std::string_view() : name_at(cursor);
    const bool ended = cursor.done() || (depth == 0 && !name.starts_with(query_.objects.prefix));
    const std::string_view due(level.name.data(), level.passed.empty() ? 0 : level.passed.back().length);
    if (!due.empty() && (ended || keys_precede(due, name))) {
      if (ends_before(due, "/")) break;
      const Id directory = level.passed.back().id;
      level.passed.pop_back();
      CO_RETURN_IF_ERROR(co_await descend(depth + 1, due, directory, from));
      continue;
    }
    if (ended || ends_before(name)) break;
    ++page_.steps;
    dht::PackedRecordPtr large;
    if (cursor.get().kind == dht::ValueKind::location) {
      CO_ASSIGN_OR_RETURN(large, co_await dht::with_value(cursor.tables(), cursor.record()));
    }
    CO_RETURN_IF_ERROR(take_entry(level, large ? large->value() : cursor.get().value));
    cursor.next();
  }
  co_return Status();
}

// `from` is that of the parent.
Task<Status> ObjectWalk::descend(std::size_t depth, std::string_view name, Id directory, std::string_view from) {
  const bool resumes = from.size() > name.size() && from.starts_with(name) && from[name.size()] == '/';
  from = resumes ? from.substr(name.size() + 1) : std::string_view();
  const std::size_t parent = base_.size();
  base_.append(name).push_back('/');
  if (depth > 1 || !query_.objects.group) {
    CO_RETURN_IF_ERROR(co_await walk(depth, directory, from));
  } else if (from.empty()) {
    CO_RETURN_IF_ERROR(co_await group(directory));
  }
  if (page_.end == PageEnd::more && !probe_) {
    leave_unread(directory, page_.next);
    page_.next.assign(name).push_back('/' + 1);
  }
  base_.resize(parent);
  advanced_ = true;
  co_return Status();
}

Task<Status> ObjectWalk::group(Id directory) {
  std::optional<ObjectRow::Kind> first;
  probe_ = &first;
  probes_files_ = true;
  CO_RETURN_IF_ERROR(co_await walk(1, directory, std::string_view()));
  probes_files_ = false;
  if (first != ObjectRow::Kind::object) {
    first.reset();
    page_.end = PageEnd::complete;
    CO_RETURN_IF_ERROR(co_await walk(1, directory, std::string_view()));
  }
  probe_ = nullptr;
  if (std::exchange(page_.end, PageEnd::complete) == PageEnd::complete) co_return Status();
  if (first == ObjectRow::Kind::object) {
    add({.kind = ObjectRow::Kind::prefix});
  } else {
    leave_unread(directory, std::string_view());
  }
  co_return Status();
}

}  // namespace

Task<ObjectPage> walk_part(Env& env, const LedPartition& led, const PartQuery& query, Instant enough) {
  ObjectWalk walk(env, led, query, enough);
  co_return co_await walk.run();
}

}  // namespace vnetfs::node
