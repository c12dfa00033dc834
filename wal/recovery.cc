#include "wal/recovery.h"

#include <algorithm>
#include <limits>

#include "wal/newest_marker.h"
#include "wal/scan.h"

namespace vnetfs::wal {

namespace {

// A segment file, and the segment that it seems to hold.
struct Candidate {
  Slot slot;
  SegmentId segment = 0;           // 0: none
  bool unreadable = false;         // the first block
  bool unreadable_behind = false;  // any other block; only known if the first one is not valid
  bool first_block_zero = true;
  bool zero_behind = true;  // all blocks but the first
  bool discard = false;     // unreadable, and all needed segments are in other files
  bool foreign = false;     // its blocks name different logs
  std::uint64_t log_id = 0;
  std::uint64_t key_id = 0;
};

// More than the number of groups in the missing segments.
constexpr std::uint64_t kLostGroups = std::uint64_t(1) << 40;

// Returns the log id in the first block, or 0 if it is not the first block of a segment.
Task<Result<std::uint64_t>> read_log_id(Candidate& file) {
  if (file.slot.bytes < kBlock) co_return 0;
  SegmentReader reader(*file.slot.file, kBlock);
  CO_ASSIGN_OR_RETURN(ByteView block, co_await reader.at(0, kBlock));
  GroupHeader header;
  bool valid = decode_group_header(block, header) == HeaderState::valid && header.offset == 0;
  co_return valid ? header.log_id : 0;
}

// Determines which segment the file holds. If its first block is damaged, this is the highest segment number in any
// valid group header. Bytes behind the first block may be user data that imitates a header; so they count only if they
// name the log of the other files' first blocks (`log_id`). If there is no such block (`log_id` is 0), all headers must
// agree.
Task<Status> identify_segment(Candidate& file, std::uint64_t log_id) {
  file.segment = 0;
  SegmentReader reader(*file.slot.file, file.slot.bytes);
  for (std::uint64_t at = 0; at + kBlock <= file.slot.bytes; at += kBlock) {
    CO_ASSIGN_OR_RETURN(ByteView block, co_await reader.at(at, kBlock));
    GroupHeader header;
    HeaderState state = decode_group_header(block, header);
    // Read again before relying on it: the read error may be transient.
    if (state != HeaderState::valid && (at == 0 || file.zero_behind) && !all_zero(block)) {
      reader.discard();
      CO_ASSIGN_OR_RETURN(block, co_await reader.at(at, kBlock));
      state = decode_group_header(block, header);
    }
    // A newer version counts only in the first block, which cannot hold user data.
    if (at == 0 && state == HeaderState::unsupported_version)
      co_return Error(Code::unsupported_version, file.slot.name + " was written by a newer version of this program");
    bool valid = state == HeaderState::valid && header.offset == at;
    if (at == 0) {
      file.unreadable = reader.unreadable(0, kBlock);
      file.first_block_zero = all_zero(block) && !reader.unreadable(0, kBlock);
    } else if (file.zero_behind && !all_zero(block)) {
      file.zero_behind = false;
    }
    if (!valid) continue;
    if (at == 0) {
      file.segment = header.segment;
      file.log_id = header.log_id;
      file.key_id = header.key_id;
      break;
    }
    if (log_id != 0 && header.log_id != log_id) continue;
    file.foreign = file.foreign || (file.segment != 0 && header.log_id != file.log_id);
    if (header.segment < file.segment) continue;
    file.segment = header.segment;
    file.log_id = header.log_id;
    file.key_id = header.key_id;
  }
  file.unreadable_behind = reader.unreadable(kBlock, file.slot.bytes);
  co_return Status();
}

// Recorded in the newest segment: the oldest segment in use, and the last group that was known to be synced.
struct LogBounds {
  SegmentId oldest = 0;
  std::uint64_t synced = 0;
};

class Recovery {
 public:
  Recovery(Env& env, std::string directory, Options options, bool read_only)
      : env_(env), directory_(std::move(directory)), options_(std::move(options)), read_only_(read_only) {}

  Task<Result<Recovered>> run() {
    CO_RETURN_IF_ERROR(co_await list());
    std::uint64_t log_id = 0;
    for (Candidate& file : files_) {
      CO_ASSIGN_OR_RETURN(std::uint64_t one, co_await read_log_id(file));
      if (log_id == 0) log_id = one;
    }
    for (Candidate& file : files_) CO_RETURN_IF_ERROR(co_await identify_segment(file, log_id));
    CO_RETURN_IF_ERROR(index_segments());
    CO_ASSIGN_OR_RETURN(marker_, co_await read_newest_marker(env_, directory_));
    // A marker that belongs to an earlier log in this directory is ignored.
    if (log_id_ != 0 && marker_.log_id != log_id_) marker_.segment = 0;
    if (!by_segment_.empty()) CO_RETURN_IF_ERROR(co_await read_bounds());
    CO_RETURN_IF_ERROR(check_readable());
    if (by_segment_.empty()) co_return begin_fresh();
    SegmentId last = by_segment_.rbegin()->first;
    if (std::max(last, marker_.segment) - bounds_.oldest > kSegmentSpanMax)
      co_return Error(Code::damaged, "wal: " + directory_ + " has segments from " + std::to_string(bounds_.oldest) +
                                         " to " + std::to_string(std::max(last, marker_.segment)) +
                                         ", more than a log can have");
    for (SegmentId id = bounds_.oldest; id <= last && !cut_; ++id) CO_RETURN_IF_ERROR(co_await read_segment(id));
    if (!have_group_) co_return begin_fresh();
    if (marker_.segment > last) CO_RETURN_IF_ERROR(co_await report_missing_newest(last));
    co_return finish();
  }

 private:
  Task<Status> list();
  Status index_segments();
  Task<Status> read_bounds();
  bool all_found() const;
  Status check_readable();
  Status give_up_end(const Candidate& file, std::uint64_t offset);
  Task<Status> read_segment(SegmentId id);
  Task<Status> report_missing_newest(SegmentId last);
  Task<Status> read_groups(SegmentId id, Candidate& file);
  void take_group(const ScanResult& found, const std::string& file);
  void damage_pieces(const Body& body, const std::string& file);
  void damage(SegmentId segment, std::string file, std::uint64_t offset, std::uint64_t length, std::string what);
  Task<Status> missing_groups(const GroupHeader& next);
  Result<Recovered> begin_fresh();
  Result<Recovered> finish();
  void sort_files(SegmentId last);

  Env& env_;
  const std::string directory_;
  const Options options_;
  const bool read_only_;
  std::vector<Candidate> files_;
  std::map<SegmentId, std::size_t> by_segment_;
  LogBounds bounds_;
  NewestSegment marker_;
  std::uint64_t log_id_ = 0;
  LossDetector loss_detector_;
  Recovered out_;
  Body body_;

  bool have_group_ = false;
  bool after_damage_ = false;  // the next group may have any sequence
  bool cut_ = false;
  GroupHeader last_;
};

Task<Status> Recovery::list() {
  CO_ASSIGN_OR_RETURN(auto entries, co_await env_.disk().list(directory_));
  for (const DirectoryEntry& entry : entries) {
    if (entry.directory) continue;
    auto number = slot_number(entry.name);
    if (!number) {
      if (entry.name.ends_with(kUnfinishedSuffix)) out_.leftovers.push_back(entry.name);
      continue;
    }
    out_.next_slot = std::max(out_.next_slot, *number + 1);
    Candidate file;
    file.slot.name = entry.name;
    OpenOptions how;
    how.direct = options_.direct;
    how.read_only = read_only_;
    std::string path = directory_ + "/" + entry.name;
    CO_ASSIGN_OR_RETURN(file.slot.file, co_await env_.disk().open(path, how));
    CO_ASSIGN_OR_RETURN(std::uint64_t size, co_await file.slot.file->size());
    file.slot.bytes = std::min<std::uint64_t>(size, kSegmentBytesMax) / kBlock * kBlock;
    files_.push_back(std::move(file));
  }
  co_return Status();
}

Status Recovery::index_segments() {
  for (std::size_t i = 0; i < files_.size(); ++i) {
    const Candidate& file = files_[i];
    if (file.segment == 0) continue;
    if (log_id_ == 0) log_id_ = file.log_id;
    if (file.log_id != log_id_ || file.foreign)
      return Error(Code::damaged,
                   "wal: " + directory_ + " holds segments of different logs, one of them in " + file.slot.name);
    RETURN_IF_ERROR(check_key_id(file.key_id, options_.cipher, directory_));
    if (auto [at, added] = by_segment_.emplace(file.segment, i); !added)
      return Error(Code::damaged, "wal: " + file.slot.name + " and " + files_[at->second].slot.name +
                                      " both claim to be segment " + std::to_string(file.segment));
  }
  return Status();
}

Task<Status> Recovery::read_bounds() {
  while (bounds_.oldest == 0 && !by_segment_.empty()) {
    auto [id, index] = *by_segment_.rbegin();
    Candidate& file = files_[index];
    GroupScanner scanner(*file.slot.file, file.slot.bytes, log_id_, id);
    while (true) {
      CO_ASSIGN_OR_RETURN(ScanResult found, co_await scanner.next());
      if (found.kind == ScanResult::Kind::end) break;
      if (found.kind == ScanResult::Kind::gap) continue;
      bounds_.oldest = std::max(bounds_.oldest, found.header.oldest);
      bounds_.synced = std::max(bounds_.synced, found.header.synced);
    }
    if (bounds_.oldest == 0 && scanner.reader().unreadable(0, file.slot.bytes))
      co_return Error(Code::io_error, "wal: " + file.slot.name + " cannot be read");
    // The file has no group of the segment that it claims to hold, so it is a spare.
    if (bounds_.oldest == 0) by_segment_.erase(id);
  }
  // A later segment was begun, so all groups of this one were synced.
  if (!by_segment_.empty() && marker_.segment > by_segment_.rbegin()->first)
    bounds_.synced = std::numeric_limits<std::uint64_t>::max();
  co_return Status();
}

// True if every segment from the oldest needed one up to the one named by the marker has a file.
bool Recovery::all_found() const {
  if (by_segment_.empty() || bounds_.oldest == 0 || !marker_.certain) return false;
  const SegmentId last = by_segment_.rbegin()->first;
  auto found = static_cast<std::uint64_t>(std::distance(by_segment_.lower_bound(bounds_.oldest), by_segment_.end()));
  return marker_.segment == last && found == std::uint64_t(last) - bounds_.oldest + 1;
}

// An unreadable file might hold the newest segment, unless all segments were found in other files.
Status Recovery::check_readable() {
  for (Candidate& file : files_) {
    if (!file.unreadable || (file.segment != 0 && file.segment >= bounds_.oldest)) continue;
    // If the rest of the file has no needed group, at most the first one of a segment is lost.
    if (!all_found() && (by_segment_.empty() || file.unreadable_behind))
      return Error(Code::io_error, "wal: " + file.slot.name + " cannot be read and may hold needed records");
    if (!all_found()) RETURN_IF_ERROR(give_up_end(file, 0));
    file.discard = true;
  }
  return Status();
}

// An unreadable block must not be mistaken for the end of the log: any records may have followed. That is also true if
// the next segment is missing, so the log continues as in that case. Nothing overwrites the block.
Status Recovery::give_up_end(const Candidate& file, std::uint64_t offset) {
  if (!options_.accept_unreadable_end)
    return Error(Code::io_error, "wal: " + file.slot.name + " cannot be read at " + std::to_string(offset));
  marker_.segment = std::max(marker_.segment, by_segment_.rbegin()->first + 1);
  bounds_.synced = std::numeric_limits<std::uint64_t>::max();
  return Status();
}

void Recovery::damage(SegmentId segment, std::string file, std::uint64_t offset, std::uint64_t length,
                      std::string what) {
  out_.report.damaged_ranges.push_back(Damage{segment, std::move(file), offset, length, std::move(what)});
}

Task<Status> Recovery::read_segment(SegmentId id) {
  auto at = by_segment_.find(id);
  if (at != by_segment_.end()) co_return co_await read_groups(id, files_[at->second]);
  damage(id, std::string(), 0, 0, "the segment is missing");
  loss_detector_.unknown(Lsn(id, 0), Lsn(id + 1, 0));
  after_damage_ = true;
  out_.live.push_back({.id = id});
  co_return Status();
}

// The newest segments are missing. The log continues behind them, so that no position is used twice.
Task<Status> Recovery::report_missing_newest(SegmentId last) {
  loss_detector_.unknown(last_.end(), Lsn(last + 1, 0));
  for (SegmentId id = last + 1; id <= marker_.segment; ++id) CO_RETURN_IF_ERROR(co_await read_segment(id));
  out_.end = LogEnd{.position = Lsn(marker_.segment + 1, 0), .sequence = last_.sequence + kLostGroups};
  co_return Status();
}

// Groups between the last one and `next` are missing, so they must have been at the end of the previous segment.
Task<Status> Recovery::missing_groups(const GroupHeader& next) {
  const Lsn from = last_.end();
  std::string name;
  for (auto& live : out_.live) {
    if (live.id != from.segment() || live.slot.file == nullptr) continue;
    name = live.slot.name;
    if (from.offset() + kBlock > live.slot.bytes || next.segment == live.id || next.sequence <= last_.sequence)
      continue;
    LostTail lost{.offset = from.offset(), .groups = next.sequence - last_.sequence - 1};
    SegmentReader reader(*live.slot.file, live.slot.bytes);
    auto length = static_cast<std::size_t>(live.slot.bytes - lost.offset);
    damage(live.id, name, lost.offset, length, "groups at the end of the segment are missing");
    CO_ASSIGN_OR_RETURN(ByteView bytes, co_await reader.at(lost.offset, length));
    Body rest;
    read_gap(log_id_, from, bytes, lost.groups, rest);
    damage_pieces(rest, name);
    Lsn behind = rest.pieces.empty() ? from : rest.pieces.back().end;
    loss_detector_.unknown(behind, Lsn(next.segment, next.offset));
    out_.lost_tails[live.id] = lost;
    co_return Status();
  }
  damage(from.segment(), name, from.offset(), 0, "groups are missing");
  loss_detector_.unknown(from, next.lsn());
  co_return Status();
}

Task<Status> Recovery::read_groups(SegmentId id, Candidate& file) {
  SegmentSummary summary{.segment = id, .file = file.slot.name, .bytes = file.slot.bytes};
  GroupScanner scanner(*file.slot.file, file.slot.bytes, log_id_, id);
  while (!cut_) {
    CO_ASSIGN_OR_RETURN(ScanResult found, co_await scanner.next());
    if (found.kind == ScanResult::Kind::end) {
      const bool is_newest = id == std::max(by_segment_.rbegin()->first, marker_.segment);
      if (is_newest && scanner.reader().unreadable(found.from, found.from + kBlock))
        CO_RETURN_IF_ERROR(give_up_end(file, found.from));
      break;
    }
    std::uint64_t sequence = last_.sequence + 1;
    if (found.kind == ScanResult::Kind::gap) {
      read_gap(log_id_, Lsn(id, found.from), found.bytes, 0, body_);
      damage(id, file.slot.name, found.from, found.to - found.from, "a group is missing or its header is damaged");
      damage_pieces(body_, file.slot.name);
      // Zeros behind a damaged header are an empty group. A block of nothing but zeros may have had any records.
      if (body_.pieces.empty() && all_zero(found.bytes)) loss_detector_.unknown(Lsn(id, found.from), Lsn(id, found.to));
      after_damage_ = true;
      continue;
    }
    const GroupHeader& header = found.header;
    bool follows = !have_group_ || after_damage_ || (header.sequence == sequence && header.previous == last_.checksum);
    read_group(header, found.bytes, body_);
    if (!body_.intact || !body_.padding_zero) {
      CO_RETURN_IF_ERROR(co_await scanner.read_again(found));
      read_group(header, found.bytes, body_);
    }
    const bool valid = body_.intact && body_.padding_zero && follows;
    if (!valid && header.sequence > bounds_.synced && scanner.reader().unreadable(found.from, found.to))
      CO_RETURN_IF_ERROR(give_up_end(file, found.from));
    if (!valid && header.sequence > bounds_.synced) {
      out_.report.torn_tail = TornTail{.segment = id, .offset = found.from, .bytes = header.bytes()};
      // The missing groups before this one were durable. So the log continues here, behind the damage.
      if (have_group_ && header.sequence > sequence) {
        if (!after_damage_) CO_RETURN_IF_ERROR(co_await missing_groups(header));
        out_.end = LogEnd{.position = header.lsn(), .sequence = header.sequence - 1, .checksum = header.previous};
      }
      cut_ = true;
      break;
    }
    if (!follows) {
      CO_RETURN_IF_ERROR(co_await missing_groups(header));
      read_group(header, found.bytes, body_);
    }
    take_group(found, file.slot.name);
    if (scanner.reader().unreadable(found.from, found.to)) out_.last_group_intact = false;
    if (summary.groups++ == 0) summary.first_sequence = header.sequence;
    summary.last_sequence = header.sequence;
    summary.records += header.records;
    summary.used = found.to;
  }
  if (summary.groups == 0 && cut_ && out_.end.position <= Lsn(id, 0)) co_return Status();
  out_.report.segments.push_back(summary);
  out_.live.push_back({.id = id, .slot = std::move(file.slot)});
  co_return Status();
}

void Recovery::take_group(const ScanResult& found, const std::string& file) {
  if (!body_.intact) {
    std::size_t bad = out_.report.damaged_ranges.size();
    damage_pieces(body_, file);
    if (out_.report.damaged_ranges.size() == bad)
      damage(found.header.segment, file, found.from, found.to - found.from,
             "the records do not match the group header");
  } else {
    for (const Piece& piece : body_.pieces) loss_detector_.record(piece.header, piece.lsn, piece.payload);
  }
  if (!body_.padding_zero) {
    std::uint64_t end = found.from + kGroupHeaderBytes + found.header.body_bytes;
    damage(found.header.segment, file, end, found.to - end, "the padding of a group is not zero");
  }
  have_group_ = true;
  out_.last_group_intact = body_.intact && body_.padding_zero;
  after_damage_ = false;
  last_ = found.header;
}

void Recovery::damage_pieces(const Body& body, const std::string& file) {
  for (const Piece& piece : body.pieces) {
    SegmentId segment = piece.lsn.segment();
    std::uint64_t offset = piece.lsn.offset(), length = piece.end.value - piece.lsn.value;
    switch (piece.kind) {
      case Piece::Kind::record:
        loss_detector_.record(piece.header, piece.lsn, piece.payload);
        break;
      case Piece::Kind::damaged:
        damage(segment, file, offset, length,
               "a record of owner " + std::to_string(piece.header.owner) + " is damaged");
        loss_detector_.damaged(piece.header, piece.lsn, piece.end);
        break;
      case Piece::Kind::unknown:
        damage(segment, file, offset, length, "no recognisable records");
        loss_detector_.unknown(piece.lsn, piece.end);
        break;
    }
  }
}

Result<Recovered> Recovery::begin_fresh() {
  // If the creation of a log was interrupted, its first block may be torn; all other blocks are zero.
  if (bounds_.synced > 0 || marker_.segment > 0)
    return Error(Code::damaged, "wal: no readable group in " + directory_ + ", although the log was in use");
  for (const Candidate& file : files_)
    if (!file.zero_behind)
      return Error(Code::damaged,
                   "wal: " + file.slot.name + " is not empty, but there is no readable group in " + directory_);
  out_.fresh = true;
  sort_files(0);
  return std::move(out_);
}

// All readable files that are not in use are spares.
void Recovery::sort_files(SegmentId last) {
  for (Candidate& file : files_) {
    if (file.slot.file == nullptr) continue;
    if (file.discard) {
      out_.leftovers.push_back(file.slot.name);
      continue;
    }
    Recovered::Spare spare;
    bool next = out_.end.position.offset() == 0 && file.segment == last && last > 0;
    spare.wipe = (file.segment > last) || (file.segment == 0 && !file.first_block_zero);
    out_.report.spares.push_back(file.slot.name);
    spare.slot = std::move(file.slot);
    out_.spares.insert(next ? out_.spares.begin() : out_.spares.end(), std::move(spare));
  }
}

Result<Recovered> Recovery::finish() {
  if (out_.end.position == Lsn())
    out_.end = LogEnd{.position = last_.end(), .sequence = last_.sequence, .checksum = last_.checksum};
  while (out_.live.back().id > out_.end.position.segment()) {
    // The file claims a future segment, which may later be written to another file.
    Recovered::Spare spare{.slot = std::move(out_.live.back().slot), .wipe = true};
    out_.live.pop_back();
    if (spare.slot.file == nullptr) continue;
    std::erase_if(out_.report.segments, [&](const SegmentSummary& it) { return it.file == spare.slot.name; });
    out_.report.spares.push_back(spare.slot.name);
    out_.spares.push_back(std::move(spare));
  }
  loss_detector_.finish(out_.report);
  out_.owners = loss_detector_.owners();
  out_.report.owners = out_.owners.size();
  out_.report.log_id = log_id_;
  out_.end.log_id = log_id_;
  out_.last_group = last_;
  out_.report.end = out_.end.position;
  out_.report.last_sequence = out_.end.sequence;
  sort_files(out_.end.position.segment());
  return std::move(out_);
}

}  // namespace

Task<Result<Recovered>> recover(Env& env, std::string directory, Options options) {
  Recovery recovery(env, std::move(directory), std::move(options), false);
  co_return co_await recovery.run();
}

Task<Result<Recovered>> recover_read_only(Env& env, std::string directory, const Cipher* cipher) {
  Options options;
  options.direct = false;
  options.cipher = cipher;
  options.accept_unreadable_end = true;
  Recovery recovery(env, std::move(directory), std::move(options), true);
  co_return co_await recovery.run();
}

}  // namespace vnetfs::wal
