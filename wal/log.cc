#include "wal/log.h"

#include <algorithm>
#include <functional>

#include "base/log.h"
#include "wal/files.h"
#include "wal/reported_damage.h"
#include "wal/scan.h"

namespace vnetfs::wal {

Log::Log(Env& env, std::string directory, const Options& options)
    : env_(env),
      options_(options),
      segments_(env, std::move(directory), options),
      owners_(segments_),
      committer_(env, segments_, owners_, options),
      writer_(env.loop()),
      helpers_(env.loop()) {}

Log::~Log() { CHECK(writer_.size() == 0 && helpers_.size() == 0); }

Task<Result<std::unique_ptr<Log>>> Log::open(Env& env, std::string directory, Options options) {
  CO_RETURN_IF_ERROR(options.check());
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories(directory));
  CO_ASSIGN_OR_RETURN(Recovered recovered, co_await recover(env, directory, options));
  std::unique_ptr<Log> log(new Log(env, directory, options));
  CO_RETURN_IF_ERROR(co_await log->start(std::move(recovered)));
  co_return log;
}

Task<Status> Log::start(Recovered recovered) {
  for (const std::string& name : recovered.leftovers) {
    std::string path = segments_.directory() + "/" + name;
    auto removed = co_await env_.disk().remove(path);
    if (!removed.ok())
      env_.log().warn("wal", "cannot delete a leftover file", Field("path", path), Field("error", removed.error()));
  }
  // The names of files that a killed process created may not be durable yet.
  CO_RETURN_IF_ERROR(co_await env_.disk().sync_directory(segments_.directory()));
  segments_.set_next_slot(recovered.next_slot);
  LogEnd end = recovered.end;
  end.unfinished_group = recovered.report.torn_tail && recovered.report.torn_tail->segment == end.position.segment();
  if (recovered.fresh) {
    CO_RETURN_IF_ERROR(co_await sync_parents(env_.disk(), segments_.directory()));
    CO_RETURN_IF_ERROR(co_await begin_log(recovered.spares));
    end = committer_.end();
  } else {
    for (auto& spare : recovered.spares) {
      if (spare.wipe) CO_RETURN_IF_ERROR(co_await wipe(spare.slot));
    }
    CO_RETURN_IF_ERROR(check_owners(recovered.owners.size()));
    CO_RETURN_IF_ERROR(co_await rewrite_last_group(recovered));
    for (auto& live : recovered.live) segments_.adopt_live(live.id, std::move(live.slot));
    committer_.begin(end);
  }
  const SegmentId newest = segments_.current();
  CO_ASSIGN_OR_RETURN(auto marker, co_await NewestSegmentMarker::open(env_, segments_.directory(), end.log_id, newest,
                                                                      options_.direct));
  segments_.set_marker(std::move(marker));
  for (auto& spare : recovered.spares)
    if (spare.slot.file != nullptr) segments_.adopt_spare(std::move(spare.slot));
  for (const auto& [id, state] : recovered.owners) {
    Owner& owner = owners_.find_or_add(id, state.truncated);
    owner.sequence = state.sequence;
    for (const auto& span : state.spans) owners_.wrote(owner, span.last);
  }
  report_ = std::move(recovered.report);
  lost_tails_ = std::move(recovered.lost_tails);
  report_.log_id = end.log_id;
  report_.new_damage = co_await take_new_damage(env_, segments_.directory(), end.log_id, report_.damaged_ranges);
  if (report_.new_damage.size() < report_.damaged_ranges.size())
    env_.log().warn("wal", "the log still contains damage that was reported before",
                    Field("ranges", report_.damaged_ranges.size() - report_.new_damage.size()));
  if (report_.torn_tail)
    env_.log().warn("wal", "the last write is incomplete, as after a power cut, and is discarded",
                    Field("segment", report_.torn_tail->segment), Field("offset", report_.torn_tail->offset));
  for (const Damage& damage : report_.new_damage)
    env_.log().error("wal", "the log is damaged", Field("segment", damage.segment), Field("file", damage.file),
                     Field("offset", damage.offset), Field("length", damage.length), Field("what", damage.what));
  if (segments_.retire(1) || recovered.last_group.records > 0) committer_.request_empty_group();

  helpers_.spawn(segments_.keep_spares(std::bind_front(&Committer::spares_changed, &committer_)));
  writer_.spawn(committer_.run());
  co_return Status();
}

// The table of all owners must fit into a group.
Status Log::check_owners(std::size_t owners) const {
  if (owners <= options_.owners_max()) return Status();
  std::size_t needed = 4 * (owners * kOwnerEntryBytes + 2 * kGroupHeaderBytes);
  return Error(Code::bad_config, "wal: the log has " + std::to_string(owners) +
                                     " owners; group_bytes must be at least " +
                                     std::to_string((needed + kBlock - 1) / kBlock * kBlock));
}

namespace {
// Recovery has read this group successfully, so a mismatch is a transient read error.
constexpr int kReadsOfLastGroup = 4;

Task<Status> read_group_whole(File& file, const Recovered& recovered, MutableBytes into) {
  CO_ASSIGN_OR_RETURN(std::size_t got, co_await file.read_at(recovered.last_group.offset, into));
  GroupHeader header;
  bool same = got == into.size() && decode_group_header(into, header) == HeaderState::valid &&
              header.checksum == recovered.last_group.checksum && header.bytes() == into.size();
  Body body;
  if (same) read_group(header, into, body);
  if (!same || !body.intact || !body.padding_zero)
    co_return Error(Code::damaged, "it has changed since recovery read it");
  co_return Status();
}
}  // namespace

// The last group may not be durable: a killed process may have left it in the page cache only, and after a failed sync
// the kernel considers its pages clean and never writes them. So it is written again before it is relied upon, after
// verifying the bytes that were read.
Task<Status> Log::rewrite_last_group(Recovered& recovered) {
  for (auto& live : recovered.live) {
    if (live.id != recovered.last_group.segment || live.slot.file == nullptr) continue;
    // The group is damaged, which recovery has reported; rewriting it would not help.
    if (!recovered.last_group_intact) co_return co_await live.slot.file->sync();
    Buffer bytes = Buffer::allocate(recovered.last_group.bytes());
    Status read;
    for (int attempt = 0; attempt < kReadsOfLastGroup; ++attempt) {
      read = co_await read_group_whole(*live.slot.file, recovered, bytes.writable());
      if (!read.is(Code::damaged) && !read.is(Code::io_error)) break;
    }
    if (!read.ok()) co_return Error(read.error()).with_context("wal: the last group in " + live.slot.name);
    ByteView view = bytes;
    CO_RETURN_IF_ERROR(co_await live.slot.file->write_durable(recovered.last_group.offset, std::span(&view, 1)));
  }
  co_return Status();
}

// Writes the first group, so that the log exists before the first append.
Task<Status> Log::begin_log(std::vector<Recovered::Spare>& spares) {
  Slot slot;
  for (auto& spare : spares) {
    if (spare.wipe) CO_RETURN_IF_ERROR(co_await wipe(spare.slot));
    if (slot.file == nullptr && spare.slot.bytes == options_.segment_bytes) slot = std::move(spare.slot);
  }
  if (slot.file == nullptr) {
    CO_ASSIGN_OR_RETURN(slot, co_await segments_.prepare());
  }
  std::uint64_t log_id = 0;
  while (log_id == 0) log_id = env_.random().next();
  Group group(options_.group_bytes, options_.cipher);
  group.start(log_id, Lsn(1, 0), true);
  group.add_owner_table(std::vector<OwnerState>());
  GroupHeader header{.sequence = 1, .oldest = 1};
  ByteView bytes = group.finish(header);
  CO_RETURN_IF_ERROR(co_await slot.file->write_durable(0, std::span(&bytes, 1)));
  segments_.adopt_live(1, std::move(slot));
  committer_.begin(LogEnd{log_id, header.end(), header.sequence, header.checksum});
  co_return Status();
}

Task<Status> Log::wipe(Slot& slot) {
  Buffer zeros = Buffer::allocate(kBlock);
  std::memset(zeros.writable().data(), 0, kBlock);
  ByteView bytes = zeros;
  co_return co_await slot.file->write_durable(0, std::span(&bytes, 1));
}

Task<Status> Log::truncate(OwnerId id, Lsn before) {
  const Owner* owner = owners_.find(id);
  if (owner == nullptr || before <= owner->truncated) co_return committer_.state();
  if (before > end()) co_return Error(Code::invalid_argument, "cannot truncate beyond the end of the log");
  const Request request{.type = RecordType::truncate, .owner = id, .before = before};
  CO_RETURN_IF_ERROR(co_await committer_.append(request));
  co_return Status();
}

Task<Status> Log::drop_owner(OwnerId id) {
  if (owners_.find(id) == nullptr) co_return committer_.state();
  const Request request{.type = RecordType::drop, .owner = id};
  auto dropped = co_await committer_.append(request);
  if (dropped.ok() || dropped.is(Code::not_found)) co_return Status();
  co_return dropped.error();
}

Task<Status> Log::close() {
  committer_.close();
  co_await writer_.join();
  Status state = committer_.state();
  co_await stop();
  co_return state;
}

Task<void> Log::stop() {
  co_await writer_.stop();
  co_await helpers_.stop();
  committer_.fail(Error(Code::cancelled, "the log was stopped"));
}

// --- replay ---

namespace {
class IgnoreRecords final : public ReplayHandler {
 public:
  Status record(const StoredRecord&) override { return Status(); }
};

class Pin {
 public:
  explicit Pin(Segments& segments) : segments_(segments) { segments_.pin(); }
  ~Pin() { segments_.unpin(); }
  Pin(const Pin&) = delete;
  Pin& operator=(const Pin&) = delete;

 private:
  Segments& segments_;
};
}  // namespace

Task<Status> Log::verify(Lsn from) {
  IgnoreRecords ignore;
  co_return co_await replay_filtered(std::nullopt, from, ignore);
}

Task<Status> Log::replay_filtered(std::optional<OwnerId> only, Lsn from, ReplayHandler& to) {
  Pin pin(segments_);
  SegmentReplay what{.only = only, .from = from, .stop = end()};
  std::uint64_t last = committer_.end().sequence;
  SegmentId first = std::max(segments_.oldest(), from.segment());
  for (SegmentId id = first; id <= what.stop.segment(); ++id) {
    // It was truncated meanwhile, or recovery has reported it as missing.
    if (id < segments_.oldest() || segments_.slot(id).file == nullptr) {
      what.sequence = 0;
      continue;
    }
    what.segment = id;
    what.file = segments_.slot(id).file.get();
    what.bytes = segments_.slot(id).bytes;
    CO_RETURN_IF_ERROR(co_await replay_segment(what, to));
  }
  if (what.sequence != 0 && what.sequence != last) co_return damaged_since_start(what, what.stop.offset());
  co_return Status();
}

bool Log::known_damage(SegmentId segment, std::uint64_t from, std::uint64_t end) const {
  return std::any_of(report_.damaged_ranges.begin(), report_.damaged_ranges.end(), [=](const Damage& damage) {
    return damage.segment == segment && damage.offset < end && damage.offset + damage.length >= from;
  });
}

Error Log::damaged_since_start(const SegmentReplay& what, std::uint64_t offset) const {
  return Error(Code::damaged, "wal: segment " + std::to_string(what.segment) +
                                  " was damaged after recovery, at offset " + std::to_string(offset));
}

// Everything must still be there, except for damage that recovery has reported.
Task<Status> Log::replay_segment(SegmentReplay& what, ReplayHandler& to) {
  GroupScanner scanner(*what.file, what.bytes, report_.log_id, what.segment);
  Body body;
  while (true) {
    CO_ASSIGN_OR_RETURN(ScanResult found, co_await scanner.next());
    if (found.kind == ScanResult::Kind::end || Lsn(what.segment, found.from) >= what.stop) break;
    if (Lsn(what.segment, found.to) <= what.from) continue;
    bool known = known_damage(what.segment, found.from, found.to);
    if (found.kind == ScanResult::Kind::group) {
      read_group(found.header, found.bytes, body);
      if (!body.intact && !known) {
        CO_RETURN_IF_ERROR(co_await scanner.read_again(found));
        read_group(found.header, found.bytes, body);
      }
      bool follows = what.sequence == 0 || found.header.sequence == what.sequence + 1;
      bool gap_explained =
          known || (found.from == 0 && known_damage(what.segment - 1, what.group_end, kSegmentBytesMax));
      if ((!body.intact && !known) || (!follows && !gap_explained)) co_return damaged_since_start(what, found.from);
      what.group_end = found.to;
      what.sequence = found.header.sequence;
    } else {
      if (!known) co_return damaged_since_start(what, found.from);
      read_gap(report_.log_id, Lsn(what.segment, found.from), found.bytes, 0, body);
      what.sequence = 0;
    }
    CO_RETURN_IF_ERROR(replay_pieces(what, body, to));
  }
  auto lost = lost_tails_.find(what.segment);
  if (lost == lost_tails_.end()) co_return Status();
  auto [offset, groups] = lost->second;
  auto length = static_cast<std::size_t>(what.bytes - offset);
  CO_ASSIGN_OR_RETURN(ByteView rest, co_await scanner.reader().at(offset, length));
  read_gap(report_.log_id, Lsn(what.segment, offset), rest, groups, body);
  what.sequence = 0;
  co_return replay_pieces(what, body, to);
}

Status Log::replay_pieces(const SegmentReplay& what, const Body& body, ReplayHandler& to) const {
  ByteVector buffer;
  for (const Piece& piece : body.pieces) {
    if (piece.kind != Piece::Kind::record || piece.header.type != RecordType::data || piece.lsn < what.from) continue;
    if (what.only && *what.only != piece.header.owner) continue;
    const Owner* owner = owners_.find(piece.header.owner);
    if (owner == nullptr || piece.lsn < owner->truncated) continue;
    const bool last = (piece.header.flags & kFlagLastOfBatch) != 0;
    ASSIGN_OR_RETURN(const ByteView payload, open_payload(piece.header, piece.payload, buffer, options_.cipher));
    RETURN_IF_ERROR(to.record(StoredRecord{piece.header.owner, piece.header.kind, piece.lsn, last, payload}));
  }
  return Status();
}

}  // namespace vnetfs::wal
