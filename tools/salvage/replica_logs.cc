#include "tools/salvage/replica_logs.h"

#include <algorithm>

#include "base/hash.h"
#include "dht/partition/key_space.h"
#include "wal/recovery.h"
#include "wal/scan.h"

namespace vnetfs::salvage {

namespace {

// Term, index and kind precede the content of an entry (docs/formats/metadata-log.md).
constexpr std::size_t kEntryHeadBytes = 17;

struct LogSegment {
  std::uint64_t log_id = 0;
  wal::SegmentId id = 0;
  wal::Slot slot;
};

// Takes the records of one log in order, like dht::groups::ReplicaImageReader, but continues after missing ones.
class LogReader {
 public:
  LogReader(Env& env, std::string directory, Logs& logs, DamageList& damage, const Cipher* cipher)
      : env_(env),
        directory_(std::move(directory)),
        wal_(directory_ + "/wal"),
        logs_(logs),
        damage_(damage),
        cipher_(cipher) {}

  Task<Status> run() {
    auto recovered = co_await wal::recover_read_only(env_, wal_, cipher_);
    if (recovered.is(Code::cancelled) || recovered.is(Code::unsupported_version)) co_return recovered.error();
    if (recovered.ok()) {
      take_report(*recovered);
    } else {
      damage_.add(wal_, recovered.error());
      if (!recovered.is(Code::bad_config)) co_await guess_segments();
    }
    for (LogSegment& segment : segments_) {
      logs_.files.push_back(wal_ + "/" + segment.slot.name);
      const Status read = co_await read_segment(segment);
      if (read.is(Code::cancelled)) co_return read;
      if (!read.ok()) damage_.add(logs_.files.back(), read.error());
    }
    for (auto& [owner, replica] : replicas_) {
      replica.directory = directory_;
      const auto lost = lost_before_.find(owner);
      replica.end_uncertain = !recovered.ok() || (lost != lost_before_.end() && lost->second > last_entry_[owner]);
      logs_.replicas[static_cast<dht::raft::GroupId>(owner - 1)].push_back(std::move(replica));
    }
    co_return Status();
  }

 private:
  void take_report(wal::Recovered& recovered) {
    for (const wal::Damage& range : recovered.report.damaged_ranges)
      damage_.add(Damage{wal_ + "/" + range.file, range.offset, range.what});
    for (const wal::OwnerLoss& loss : recovered.report.losses)
      lost_before_[loss.owner] = std::max(lost_before_[loss.owner], loss.before);
    for (auto& live : recovered.live)
      if (live.slot.file) segments_.push_back(LogSegment{recovered.report.log_id, live.id, std::move(live.slot)});
  }

  // For a log that a node would refuse: each file is the segment that its first intact group names.
  Task<void> guess_segments() {
    auto files = co_await env_.disk().list(wal_);
    if (!files.ok()) co_return;
    OpenOptions read_only;
    read_only.read_only = true;
    wal::SegmentId oldest = 0;
    for (const DirectoryEntry& file : *files) {
      if (!wal::slot_number(file.name)) continue;
      auto opened = co_await env_.disk().open(wal_ + "/" + file.name, read_only);
      if (!opened.ok()) continue;
      const std::uint64_t bytes = std::min<std::uint64_t>(file.size, wal::kSegmentBytesMax) / wal::kBlock * wal::kBlock;
      wal::SegmentReader reader(**opened, bytes);
      for (std::uint64_t at = 0; at < bytes; at += wal::kBlock) {
        auto block = co_await reader.at(at, wal::kBlock);
        wal::GroupHeader header;
        if (!block.ok()) break;
        if (wal::decode_group_header(*block, header) != wal::HeaderState::valid || header.offset != at) continue;
        segments_.push_back(LogSegment{header.log_id, header.segment, wal::Slot{file.name, std::move(*opened), bytes}});
        oldest = std::max(oldest, header.oldest);
        break;
      }
    }
    std::erase_if(segments_, [oldest](const LogSegment& segment) { return segment.id < oldest; });
    std::ranges::sort(segments_, std::less<>(), &LogSegment::id);
  }

  Task<Status> read_segment(LogSegment& segment) {
    wal::GroupScanner scanner(*segment.slot.file, segment.slot.bytes, segment.log_id, segment.id);
    wal::Body body;
    for (bool more = true; more;) {
      CO_ASSIGN_OR_RETURN(wal::ScanResult found, co_await scanner.next());
      more = found.kind != wal::ScanResult::Kind::end;
      if (!more) {
        // The last groups may have lost their headers. Records of an older segment do not match their checksums.
        if (found.from + wal::kBlock > segment.slot.bytes) break;
        CO_ASSIGN_OR_RETURN(found.bytes, co_await scanner.reader().at(found.from, segment.slot.bytes - found.from));
        if (wal::all_zero(found.bytes)) break;
      }
      if (found.kind == wal::ScanResult::Kind::group) {
        wal::read_group(found.header, found.bytes, body);
      } else {
        wal::read_gap(segment.log_id, wal::Lsn(segment.id, found.from), found.bytes, 0, body);
      }
      for (const wal::Piece& piece : body.pieces)
        if (piece.kind == wal::Piece::Kind::record) take(piece);
    }
    co_return Status();
  }

  void take(const wal::Piece& piece) {
    using dht::groups::RecordKind;
    const wal::OwnerId owner = piece.header.owner;
    if (owner == 0 || owner > dht::kPartitionsMax) return;
    if (piece.header.type == wal::RecordType::drop) replicas_.erase(owner);
    if (piece.header.type != wal::RecordType::data) return;
    ByteVector buffer;
    const auto payload = wal::open_payload(piece.header, piece.payload, buffer, cipher_);
    if (!payload.ok()) {
      lost_before_[owner] = std::max(lost_before_[owner], piece.end);
      return damage_.add(Damage{logs_.files.back(), piece.lsn.offset(), "a record cannot be decrypted"});
    }
    ReplicaLog& replica = replicas_[owner];
    const auto kind = static_cast<RecordKind>(piece.header.kind);
    const std::uint8_t* bytes = payload->data();
    if (kind == RecordKind::entry && payload->size() >= kEntryHeadBytes) {
      LoggedEntry entry{.index = load_le<Index>(bytes + 8), .term = load_le<dht::raft::Term>(bytes)};
      entry.file = static_cast<std::uint32_t>(logs_.files.size() - 1);
      entry.offset = static_cast<std::uint32_t>(piece.lsn.offset() + wal::kRecordHeaderBytes);
      entry.owner = owner;
      entry.sequence = piece.header.sequence;
      if (bytes[16] == static_cast<std::uint8_t>(dht::raft::EntryKind::command))
        entry.length = static_cast<std::uint32_t>(piece.payload.size());
      entry.checksum = static_cast<std::uint32_t>(xxh3(piece.payload));
      cut(replica, entry.index);
      replica.entries.push_back(entry);
      last_entry_[owner] = piece.lsn;
    } else if (kind == RecordKind::cut && payload->size() == sizeof(Index)) {
      cut(replica, load_le<Index>(bytes));
    } else if (kind == RecordKind::base) {
      auto base = decode<dht::groups::Base>(*payload);
      if (base.ok() && base->discard) replica.entries.clear();
      if (base.ok()) replica.base = std::move(*base);
    }
  }

  static void cut(ReplicaLog& replica, Index from) {
    while (!replica.entries.empty() && replica.entries.back().index >= from) replica.entries.pop_back();
  }

  Env& env_;
  const std::string directory_, wal_;
  Logs& logs_;
  DamageList& damage_;
  const Cipher* const cipher_;
  std::vector<LogSegment> segments_;
  std::map<wal::OwnerId, ReplicaLog> replicas_;
  std::map<wal::OwnerId, wal::Lsn> last_entry_, lost_before_;
};

// Term and index of the last entry, by which Raft compares logs.
std::pair<dht::raft::Term, Index> end_of(const ReplicaLog& replica) {
  std::pair<dht::raft::Term, Index> end;
  if (replica.base) end = {replica.base->term, replica.base->index};
  if (replica.entries.empty()) return end;
  return std::max(end, {replica.entries.back().term, replica.entries.back().index});
}

// The entry with this index that precedes `later` (term and index) in the merged log. A replica that has that entry too
// has the right one. Otherwise the highest possible term is the best guess.
const LoggedEntry* predecessor(const std::vector<ReplicaLog>& replicas, Index index,
                               std::pair<dht::raft::Term, Index> later) {
  const LoggedEntry* best = nullptr;
  for (const ReplicaLog& replica : replicas) {
    const LoggedEntry* entry = find_entry(replica.entries, index);
    if (entry == nullptr || entry->term > later.first) continue;
    const LoggedEntry* next = find_entry(replica.entries, later.second);
    if (next != nullptr && next->term == later.first) return entry;
    if (best == nullptr || entry->term > best->term) best = entry;
  }
  return best;
}

}  // namespace

Task<Status> read_log(Env& env, std::string directory, Logs& logs, DamageList& damage, const Cipher* cipher) {
  LogReader reader(env, std::move(directory), logs, damage, cipher);
  co_return co_await reader.run();
}

Result<ByteVector> read_command(const std::string& path, const LoggedEntry& entry, const Cipher* cipher) {
  const Buffer stored = read_range(path, entry.offset, entry.length);
  if (entry.length == 0 || static_cast<std::uint32_t>(xxh3(stored)) != entry.checksum) return Code::damaged;
  wal::RecordHeader header;
  header.owner = entry.owner;
  header.sequence = entry.sequence;
  header.kind = static_cast<decltype(header.kind)>(dht::groups::RecordKind::entry);
  ByteVector buffer;
  ASSIGN_OR_RETURN(const ByteView payload, wal::open_payload(header, stored, buffer, cipher));
  return to_vector(payload.subspan(kEntryHeadBytes));
}

void keep_latest_epoch(std::vector<ReplicaLog>& replicas) {
  std::set<std::uint32_t> epochs;
  for (const ReplicaLog& replica : replicas)
    if (replica.base) epochs.insert(replica.base->group_epoch);
  if (epochs.size() <= 1) return;
  std::erase_if(replicas, [&epochs](const ReplicaLog& replica) {
    return !replica.base || replica.base->group_epoch != *epochs.rbegin();
  });
}

const LoggedEntry* find_entry(const std::vector<LoggedEntry>& entries, Index index) {
  const auto found = std::ranges::lower_bound(entries, index, std::less<>(), &LoggedEntry::index);
  return found != entries.end() && found->index == index ? &*found : nullptr;
}

MergedLog merge_logs(const std::vector<ReplicaLog>& replicas) {
  std::pair<dht::raft::Term, Index> later;
  std::vector<Index> indices;
  for (const ReplicaLog& replica : replicas) {
    later = std::max(later, end_of(replica));
    for (const LoggedEntry& entry : replica.entries) indices.push_back(entry.index);
  }
  MergedLog merged{.last = later.second};
  // Damage hardly takes the same entries from two logs.
  auto ends_there = [&later](const ReplicaLog& replica) { return end_of(replica) == later; };
  merged.end_uncertain =
      std::ranges::all_of(replicas, &ReplicaLog::end_uncertain) && std::ranges::count_if(replicas, ends_there) < 2;
  std::ranges::sort(indices, std::greater<>());
  indices.erase(std::unique(indices.begin(), indices.end()), indices.end());
  for (const Index index : indices) {
    const LoggedEntry* entry = index <= later.second ? predecessor(replicas, index, later) : nullptr;
    if (entry == nullptr) continue;
    merged.entries.push_back(*entry);
    later = {entry->term, entry->index};
  }
  std::ranges::reverse(merged.entries);
  return merged;
}

}  // namespace vnetfs::salvage
