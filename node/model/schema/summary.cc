#include "node/model/schema/summary.h"

#include "node/model/schema/record_codec.h"

namespace vnetfs::node {

namespace {

// Sizes are added in two halves, since sparse files can have any size.
enum Sum { names, low_bytes, high_bytes };
constexpr int kHalfBits = 32;

dht::Summary with_usage(const Id& partition_key, TreeUsage usage) {
  dht::Summary summary;
  if (usage.empty()) return summary;
  dht::Sums adds;
  adds.of[names] = usage.files;
  adds.of[low_bytes] = usage.bytes & UINT32_MAX;
  adds.of[high_bytes] = usage.bytes >> kHalfBits;
  summary.addends.push_back({key_of(partition_key, RecordKind::usage), adds});
  return summary;
}

dht::Summary with_footprint(const Footprint& footprint, dht::Summary summary = dht::Summary()) {
  if (footprint.tenant) summary.addends.push_back({footprint_key(*footprint.tenant), {{footprint.bytes, 0, 0}}});
  return summary;
}

dht::Summary of_inode(const Id& id, const Inode& inode) {
  return with_footprint(footprint_of(inode), with_usage(id, {quota_bytes_of(inode), 0}));
}

dht::Summary with_branch(BranchKind kind, std::vector<Id> partition_keys, dht::Summary summary = dht::Summary()) {
  summary.note_kind = static_cast<std::uint8_t>(RecordKind::branch);
  summary.note = encode(Branch{kind, std::move(partition_keys)});
  return summary;
}

dht::Summary with_lease(const Inode& inode, dht::Summary summary) {
  if (!inode.lease) return summary;
  return with_branch(BranchKind::leased, {}, std::move(summary));
}

dht::Summary of_entry(const Id& part, ByteView value) {
  const Result<Entry> entry = decode_entry(value);
  dht::Summary summary = with_usage(part, {entry.ok() && entry->inode ? quota_bytes_of(*entry->inode) : 0, 1});
  if (!entry.ok()) return with_branch(BranchKind::unreadable, {}, std::move(summary));
  summary = with_footprint(footprint_of(*entry), std::move(summary));
  if (entry->inode) return with_lease(*entry->inode, std::move(summary));
  const BranchKind kind = entry->kind == EntryKind::directory ? BranchKind::directory : BranchKind::file;
  return with_branch(kind, {entry->id}, std::move(summary));
}

dht::Summary of_fork(ByteView value) {
  const Result<PartFork> fork = decode_record<PartFork>(value);
  if (!fork.ok()) return with_branch(BranchKind::unreadable, {});
  auto side = [&fork](int bit) { return partition_key_of(fork->directory, fork->part.child_of(bit)); };
  return with_branch(BranchKind::parts, {side(0), side(1)});
}

dht::Summary of_header(const Id& id, ByteView value) {
  static_assert(Inode::kFormat != DirectoryHeader::kFormat);
  if (!value.empty() && value.front() == Inode::kFormat) {
    const Result<Inode> inode = decode_record<Inode>(value);
    return inode.ok() ? with_lease(*inode, of_inode(id, *inode)) : with_branch(BranchKind::unreadable, {});
  }
  const Result<DirectoryHeader> directory = decode_record<DirectoryHeader>(value);
  if (!directory.ok()) return with_branch(BranchKind::unreadable, {});
  const DirectorySettings& own = directory->settings;
  dht::Summary summary = of_inode(id, to_inode(*directory));
  if (!own.replicas && !own.replicas_min && !own.code) return summary;
  // What is inherited counts where it is set.
  FilePolicy policy = own.policy();
  policy.replicas = own.replicas.value_or(0);
  const std::uint8_t use[] = {policy.copies(), own.replicas_min.value_or(0)};
  summary.addends.push_back({key_of(Id(), RecordKind::policy_use, use), {{1, 0, 0}}});
  return summary;
}

bool covers(ByteView name) {
  if (name.empty()) return false;
  switch (static_cast<RecordKind>(name.front())) {
    case RecordKind::entry:
    case RecordKind::trash:
    case RecordKind::upload:
    case RecordKind::reference:
    case RecordKind::session:
    case RecordKind::operation:
    case RecordKind::pending_events:
    case RecordKind::ledger_footprint:
      return true;
    case RecordKind::header:
    case RecordKind::fork:
    case RecordKind::write_lease:
    case RecordKind::open_file:
    case RecordKind::locks:
    case RecordKind::chunk:
      return name.size() == 1;
    default:
      return false;
  }
}

dht::Summary summarize(const dht::KeyView& key, ByteView value) {
  switch (static_cast<RecordKind>(key.name.front())) {
    case RecordKind::entry:
      return of_entry(key.partition_key, value);
    case RecordKind::header:
      return of_header(key.partition_key, value);
    case RecordKind::fork:
      return of_fork(value);
    case RecordKind::write_lease:
      return with_branch(BranchKind::leased, {});
    default:
      return with_footprint(footprint_of(key.name, value));
  }
}

}  // namespace

const dht::Summarizer kSummarizer{covers, summarize};

TreeUsage usage_in(ByteView value) {
  const dht::Sums sums = dht::sums_in(value);
  const std::uint64_t high = sums.of[high_bytes] > UINT32_MAX ? UINT64_MAX : sums.of[high_bytes] << kHalfBits;
  return TreeUsage{sums.of[low_bytes], sums.of[names]} + TreeUsage{high, 0};
}

dht::Key footprint_key(std::uint64_t tenant) { return key_of(Id(), RecordKind::footprint, encode(tenant)); }

std::uint64_t footprint_in(ByteView value) { return dht::sums_in(value).of[0]; }

std::optional<PolicyUse> policy_use_in(ByteView name) {
  const std::optional<ByteView> use = name_in(name, RecordKind::policy_use);
  if (!use || use->size() != 2) return std::nullopt;
  return PolicyUse{(*use)[0], (*use)[1]};
}

}  // namespace vnetfs::node
