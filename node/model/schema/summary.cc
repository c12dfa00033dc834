#include "node/model/schema/summary.h"

#include "node/model/schema/record_codec.h"

namespace vnetfs::node {

namespace {

// Sizes are added in two halves, since sparse files can have any size.
enum Sum { names, low_bytes, high_bytes };
constexpr int kHalfBits = 32;

dht::Summary with_usage(const Id& partition_key, TreeUsage usage) {
  dht::Summary summary{.total = key_of(partition_key, RecordKind::usage)};
  summary.adds.of[names] = usage.files;
  summary.adds.of[low_bytes] = usage.bytes & UINT32_MAX;
  summary.adds.of[high_bytes] = usage.bytes >> kHalfBits;
  return summary;
}

dht::Summary with_branch(BranchKind kind, std::vector<Id> partition_keys, dht::Summary summary = dht::Summary()) {
  summary.note_kind = static_cast<std::uint8_t>(RecordKind::branch);
  summary.note = encode(Branch{kind, std::move(partition_keys)});
  return summary;
}

dht::Summary with_lease(const Inode& inode, dht::Summary summary) {
  return inode.lease ? with_branch(BranchKind::leased, {}, std::move(summary)) : summary;
}

dht::Summary of_entry(const Id& part, ByteView value) {
  const Result<Entry> entry = decode_entry(value);
  dht::Summary summary = with_usage(part, {entry.ok() && entry->inode ? entry->inode->size : 0, 1});
  if (!entry.ok()) return with_branch(BranchKind::unreadable, {}, std::move(summary));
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
    return inode.ok() ? with_lease(*inode, with_usage(id, {inode->size, 0})) : with_branch(BranchKind::unreadable, {});
  }
  const Result<DirectoryHeader> directory = decode_record<DirectoryHeader>(value);
  if (!directory.ok()) return with_branch(BranchKind::unreadable, {});
  const DirectorySettings& own = directory->settings;
  if (!own.replicas && !own.replicas_min && !own.code) return dht::Summary();
  // What is inherited counts where it is set.
  FilePolicy policy = own.policy();
  policy.replicas = own.replicas.value_or(0);
  const std::uint8_t use[] = {policy.copies(), own.replicas_min.value_or(0)};
  dht::Summary summary{.total = key_of(Id(), RecordKind::policy_use, use)};
  summary.adds.of[names] = 1;
  return summary;
}

bool covers(ByteView name) {
  if (name.empty()) return false;
  const auto kind = static_cast<RecordKind>(name.front());
  return kind == RecordKind::entry || (name.size() == 1 && (kind == RecordKind::header || kind == RecordKind::fork ||
                                                            kind == RecordKind::write_lease));
}

dht::Summary summarize(const dht::KeyView& key, ByteView value) {
  switch (static_cast<RecordKind>(key.name.front())) {
    case RecordKind::entry:
      return of_entry(key.partition_key, value);
    case RecordKind::header:
      return of_header(key.partition_key, value);
    case RecordKind::fork:
      return of_fork(value);
    default:
      return with_branch(BranchKind::leased, {});
  }
}

}  // namespace

const dht::Summarizer kSummarizer{covers, summarize};

TreeUsage usage_in(ByteView value) {
  const dht::Sums sums = dht::sums_in(value);
  const std::uint64_t high = sums.of[high_bytes] > UINT32_MAX ? UINT64_MAX : sums.of[high_bytes] << kHalfBits;
  return TreeUsage{sums.of[low_bytes], sums.of[names]} + TreeUsage{high, 0};
}

std::optional<PolicyUse> policy_use_in(ByteView name) {
  const std::optional<ByteView> use = name_in(name, RecordKind::policy_use);
  if (!use || use->size() != 2) return std::nullopt;
  return PolicyUse{(*use)[0], (*use)[1]};
}

}  // namespace vnetfs::node
