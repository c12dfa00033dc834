#include "node/managers/recovery/file_census.h"

#include <algorithm>
#include <tuple>

#include "base/log.h"
#include "dht/partition/limits.h"
#include "dht/records_client/epoch_records.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/readable.h"
#include "node/model/schema/snapshot.h"
#include "node/server/namespace/tree_types.h"
#include "node/server/scan/led_records.h"

namespace vnetfs::node {
namespace {

constexpr std::size_t kFileRecordsInResponse = 768;
static_assert(kFileRecordsInResponse * (dht::kRecordNameMax + 256) < kFrameBodyMax);

Status add_file_record(dht::Record record, net::ListFileRecordsResponse& response) {
  RETURN_IF_ERROR(check_readable(record));
  std::optional<FileRecord> found = FileRecord::of(std::move(record));
  if (!found) return Status();
  const std::uint32_t links = found->is_inode_record() ? found->inode->links : 0;
  dht::Key& key = found->record.key;
  response.files.push_back({found->file, found->inode.has_value(), links, key.partition_key, std::move(key.name)});
  return Status();
}

constexpr Duration kCensusTimeout = seconds(10);
// 128 MiB. With more files than that, the records are listed several times.
constexpr std::size_t kTalliesMax = 8 * 1024 * 1024;
// Files that are repaired after one listing, and their records.
constexpr std::size_t kSuspectsMax = 65'536, kSuspectKeysMax = 4 * kSuspectsMax;
// Names that must be unchanged when a count of links is raised. Too high a count only wastes space.
constexpr std::size_t kNamesRequiredMax = 64;

// An inode record stays, since names refer to its id. Otherwise the latest copy does: the references are as it needs.
bool keeps_id_rather(const FileRecord& a, const FileRecord& b) {
  auto rank = [](const FileRecord& file) {
    return std::tuple(file.is_inode_record(), file.inode->version, file.inode->attributes.changed);
  };
  return rank(a) > rank(b);
}

}  // namespace

bool FileRecord::may_be_named(ByteView name) {
  return name_in(name, RecordKind::entry) || name_in(name, RecordKind::header) || name_in(name, RecordKind::trash);
}

std::optional<FileRecord> FileRecord::of(dht::Record record) {
  FileRecord found{.record = std::move(record)};
  ByteView value = found.record.value;
  if (found.is_inode_record()) {
    auto inode = decode_record<Inode>(value);
    if (!inode.ok() || inode->id != found.record.key.partition_key) return std::nullopt;
    found.file = inode->id;
    found.inode = std::move(*inode);
    return found;
  }
  if (name_in(found.record.key, RecordKind::trash)) {
    auto trashed = decode_record<TrashRecord>(value);
    if (!trashed.ok()) return std::nullopt;
    value = found.trashed.emplace(std::move(*trashed)).entry;
  }
  auto entry = decode_entry(value);
  if (!entry.ok() || entry->kind == EntryKind::directory || (found.trashed && !entry->inode)) return std::nullopt;
  found.file = entry->id;
  found.inode = std::move(entry->inode);
  return found;
}

Task<Result<net::ListFileRecordsResponse>> list_file_records(Env& env, Metadata& metadata,
                                                             net::ListFileRecordsRequest request) {
  CO_RETURN_IF_ERROR(co_await metadata.host().read_barrier(request.partition, env.now() + kCensusTimeout));
  net::ListFileRecordsResponse response;
  std::vector<dht::Key> on_disk;
  Status added;
  VisitRecord gather = [&response, &on_disk, &added](const dht::PackedRecord& packed) {
    if (!FileRecord::may_be_named(packed.key().name)) return true;
    dht::Record record{.key = packed.key().copy()};
    response.more = response.files.size() + on_disk.size() >= kFileRecordsInResponse;
    if (response.more) {
      response.next_partition_key = record.key.partition_key;
      response.next_name = std::move(record.key.name);
    } else if (packed.in_file()) {
      on_disk.push_back(std::move(record.key));
    } else {
      record.value = to_vector(packed.value());
      added = add_file_record(std::move(record), response);
    }
    return added.ok() && !response.more;
  };
  const HostRecords led(metadata.host());
  if (led.state(request.partition) == nullptr) co_return Code::not_leader;
  dht::Key from{request.partition_key, std::move(request.name)};
  CO_RETURN_IF_ERROR(co_await walk_records(env, led, request.partition, dht::RecordRange::between(from), gather));
  CO_RETURN_IF_ERROR(std::move(added));
  for (dht::Key& key : on_disk) {
    CO_ASSIGN_OR_RETURN(auto record, co_await metadata.records().get(std::move(key), kCensusTimeout));
    if (record) CO_RETURN_IF_ERROR(add_file_record(std::move(*record), response));
  }
  co_return response;
}

Task<Status> FileCensus::run(std::uint64_t& repaired) {
  for (std::uint64_t first = 0, last = 0; last != UINT64_MAX; first = last + 1) {
    last = UINT64_MAX;
    CO_ASSIGN_OR_RETURN(const std::set<std::uint64_t> suspects, co_await find_suspects(first, last));
    if (suspects.empty()) continue;
    std::map<Id, std::vector<dht::Key>> keys;
    std::size_t count = 0;
    Take take = [&](net::FileRecordKey& listed) {
      if (suspects.contains(listed.file.prefix()) && count++ < kSuspectKeysMax)
        keys[listed.file].push_back(dht::Key{listed.partition_key, std::move(listed.name)});
    };
    CO_RETURN_IF_ERROR(co_await list_all(take));
    for (auto& file : keys) {
      Status done = co_await repair(file.first, std::move(file.second), repaired);
      if (done.is(Code::stale)) ++repaired;
      if (!done.ok() && !done.is(Code::stale)) co_return done;
    }
  }
  co_return Status();
}

Task<Status> FileCensus::check_holds(std::uint64_t& repaired) {
  CO_ASSIGN_OR_RETURN(const std::vector<dht::EpochHold> holds,
                      co_await metadata_.epochs().holds(SIZE_MAX, kCensusTimeout));
  for (const dht::EpochHold& hold : holds) CO_RETURN_IF_ERROR(co_await check_hold(hold, repaired));
  co_return Status();
}

// The snapshot gets its name again if its directory exists, and can be read at the epoch.
Task<Status> FileCensus::check_hold(dht::EpochHold hold, std::uint64_t& repaired) {
  CO_ASSIGN_OR_RETURN(const auto record, co_await metadata_.records().get(hold.owner, kCensusTimeout));
  if (record) {
    const auto snapshot = decode_record<SnapshotRecord>(record->value);
    if (!snapshot.ok() || snapshot->epoch == hold.epoch) co_return Status();
  }
  const dht::Key directory = key_of(hold.owner.partition_key, RecordKind::header);
  CO_ASSIGN_OR_RETURN(const auto header, co_await metadata_.records().get(directory, kCensusTimeout));
  dht::EpochRecords then(env_, metadata_.partitions(), hold.epoch);
  const auto earlier = co_await then.get(directory, kCensusTimeout);
  if (!earlier.is(Code::expired)) CO_RETURN_IF_ERROR(earlier);
  const bool restores = !record && header && earlier.ok();
  BatchPlan plan;
  plan.require_version(hold.owner, record ? record->version : 0);
  if (restores) {
    plan.require_exists(directory);
    plan.write(hold.owner, encode_record(SnapshotRecord{.epoch = hold.epoch, .created = hold.taken}));
  } else if (!record) {
    losses_.note(plan, directory.partition_key, {dht::Loss::Kind::record, hold.owner});
  }
  dht::Batch batch = plan.take();
  // Sharing requires that the hold still exists, so a snapshot that was just deleted does not return.
  if (restores) dht::EpochCoordinator::share(batch, hold, hold.owner);
  if (!restores) dht::EpochCoordinator::release(batch, hold.epoch, hold.owner);
  CO_RETURN_IF_ERROR(co_await metadata_.records().commit(std::move(batch), kCensusTimeout));
  repaired += restores;
  co_return Status();
}

Task<Status> FileCensus::list_all(Take take) {
  for (std::uint32_t partition = 0; partition < partitions_; ++partition) {
    net::ListFileRecordsRequest request{.partition = partition};
    for (bool more = true; more;) {
      CO_ASSIGN_OR_RETURN(net::ListFileRecordsResponse page, co_await list_(request));
      for (net::FileRecordKey& listed : page.files) take(listed);
      more = page.more;
      request.partition_key = page.next_partition_key;
      request.name = std::move(page.next_name);
    }
  }
  co_return Status();
}

Task<Result<std::set<std::uint64_t>>> FileCensus::find_suspects(std::uint64_t first, std::uint64_t& last) {
  std::vector<Tally> tallies;
  Take take = [&](net::FileRecordKey& listed) {
    const std::uint64_t file = listed.file.prefix();
    if (file < first || file > last) return;
    const auto links = static_cast<std::int32_t>(std::min(listed.links, kLinksMax));
    tallies.push_back(listed.has_inode ? Tally{file, 1, -links} : Tally{file, 0, 1});
    if (tallies.size() < kTalliesMax) return;
    last = first + (last - first) / 2;
    std::erase_if(tallies, [&last](const Tally& tally) { return tally.file > last; });
  };
  CO_RETURN_IF_ERROR(co_await list_all(take));
  std::sort(tallies.begin(), tallies.end(), [](const Tally& a, const Tally& b) { return a.file < b.file; });
  std::set<std::uint64_t> suspects;
  for (std::size_t at = 0; at < tallies.size() && suspects.size() < kSuspectsMax;) {
    Tally sum = tallies[at];
    for (++at; at < tallies.size() && tallies[at].file == sum.file; ++at) {
      sum.inodes += tallies[at].inodes;
      sum.extra_names += tallies[at].extra_names;
    }
    if (sum.inodes > 1 || (sum.inodes == 1 && sum.extra_names > 0)) suspects.insert(sum.file);
    if (suspects.size() == kSuspectsMax) last = sum.file;
  }
  co_return suspects;
}

// A file that was moved during the listing is a suspect, too. The conditions of the batches tell the difference.
Task<Status> FileCensus::repair(Id file, std::vector<dht::Key> keys, std::uint64_t& repaired) {
  std::vector<FileRecord> inodes, names;
  for (dht::Key& key : keys) {
    CO_ASSIGN_OR_RETURN(auto record, co_await metadata_.records().get(std::move(key), kCensusTimeout));
    if (!record) continue;
    std::optional<FileRecord> found = FileRecord::of(std::move(*record));
    if (found && found->file == file) (found->inode ? inodes : names).push_back(std::move(*found));
  }
  if (inodes.empty()) co_return Status();
  std::iter_swap(inodes.begin(), std::min_element(inodes.begin(), inodes.end(), keeps_id_rather));
  for (std::size_t i = 1; i < inodes.size(); ++i) {
    CO_RETURN_IF_ERROR(co_await separate(std::move(inodes[i]), inodes.front()));
    ++repaired;
  }
  if (!inodes.front().is_inode_record() || names.size() <= inodes.front().inode->links) co_return Status();
  CO_RETURN_IF_ERROR(co_await raise_links(std::move(inodes.front()), names));
  ++repaired;
  co_return Status();
}

Task<Status> FileCensus::separate(FileRecord copy, const FileRecord& kept) {
  BatchPlan plan;
  plan.require_version(kept.record.key, kept.record.version);
  plan.require_version(copy.record.key, copy.record.version);
  Inode inode = std::move(*copy.inode);
  inode.id = env_.random().id();
  inode.version = next_version(inode.version, env_.clock().wall_now().time_since_epoch().count());
  if (inode.manifest) inode.uploads.assign(1, env_.random().id());
  inode.borrowed = false;
  const dht::Key old_content = key_of(copy.content_at(), RecordKind::content, copy.file.bytes);
  CO_ASSIGN_OR_RETURN(auto content, co_await metadata_.records().get(old_content, kCensusTimeout));
  if (content && inode.has_content_record()) {
    plan.require_version(old_content, content->version);
    plan.write(key_of(copy.content_at(), RecordKind::content, inode.id.bytes), std::move(content->value));
    if (copy.content_at() != kept.content_at()) plan.erase(old_content);
  }
  ByteVector entry = encode_record(entry_with(std::move(inode)));
  if (copy.trashed) copy.trashed->entry = entry;
  plan.write(copy.record.key, copy.trashed ? encode_record(*copy.trashed) : std::move(entry));
  co_return co_await commit(plan.take(), "a file that was moved or linked exists twice: made a copy", copy.file);
}

Task<Status> FileCensus::raise_links(FileRecord file, const std::vector<FileRecord>& names) {
  BatchPlan plan;
  plan.require_version(file.record.key, file.record.version);
  for (std::size_t i = 0; i < std::min(names.size(), kNamesRequiredMax); ++i)
    plan.require_version(names[i].record.key, names[i].record.version);
  file.inode->links = static_cast<std::uint32_t>(names.size());
  file.inode->version = next_version(file.inode->version, env_.clock().wall_now().time_since_epoch().count());
  plan.write(file.record.key, encode_record(*file.inode));
  co_return co_await commit(plan.take(), "raised the count of links of a file", file.file);
}

Task<Status> FileCensus::commit(dht::Batch batch, const char* what, Id file) {
  CO_ASSIGN_OR_RETURN(const dht::Commit done, co_await metadata_.records().commit(std::move(batch), kCensusTimeout));
  if (!done.done) co_return Code::stale;
  env_.log().warn("recovery", what, Field("inode", file));
  co_return Status();
}

}  // namespace vnetfs::node
