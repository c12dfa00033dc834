#include "node/managers/recovery/snapshot_restorer.h"

#include "dht/groups/group_recovery.h"
#include "node/model/schema/snapshot_reference.h"
#include "node/model/schema/trash.h"

namespace vnetfs::node {

namespace {
constexpr Duration kSnapshotReadTimeout = seconds(10);
}  // namespace

SnapshotRestorer::SnapshotRestorer(Env& env, Metadata& metadata, ReferenceRestorer& references,
                                   std::uint32_t partitions, const Id& directory, dht::SnapshotEpoch epoch)
    : metadata_(metadata), references_(references), then_(env, metadata.partitions(), epoch) {
  snapshot_.upload = snapshot_upload(directory, epoch);
  snapshot_.lacking.resize(partitions);
  parts_.push_back(PartToRead{directory, Part()});
}

Task<Status> SnapshotRestorer::run(net::RestoredRecords& counts) {
  CO_RETURN_IF_ERROR(co_await find_lacking());
  if (std::ranges::count(snapshot_.lacking, true) == 0) co_return Status();
  while (!parts_.empty()) {
    const PartToRead next = parts_.back();
    parts_.pop_back();
    Status read = co_await read_part(next, counts);
    // Clients cannot read this part either, nor what is below it.
    if (!read.ok() && !read.is(Code::expired)) co_return read;
  }
  co_return Status();
}

Task<Status> SnapshotRestorer::find_lacking() {
  // Any key of a partition tells.
  const std::vector<Id> keys = trash_bins(static_cast<std::uint32_t>(snapshot_.lacking.size()));
  for (std::uint32_t partition = 0; partition < keys.size(); ++partition) {
    if (metadata_.host().recovery().known().epoch_of(partition) == 0) continue;
    auto read = co_await then_.get(key_of(keys[partition], RecordKind::header), kSnapshotReadTimeout);
    if (!read.ok() && !read.is(Code::expired)) co_return read.error();
    snapshot_.lacking[partition] = !read.ok();
  }
  co_return Status();
}

Task<Status> SnapshotRestorer::read_part(PartToRead next, net::RestoredRecords& counts) {
  const Id partition_key = partition_key_of(next.directory, next.part);
  const dht::ScanLimits limits;
  for (ByteVector from = begin_of(RecordKind::fork); !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await then_.scan(partition_key, std::move(from), end_of(RecordKind::entry),
                                                            limits, kSnapshotReadTimeout));
    for (const dht::Record& record : page.records) {
      for (int side = 0; side < 2 && name_in(record.key, RecordKind::fork); ++side)
        parts_.push_back(PartToRead{next.directory, next.part.child_of(side)});
      if (!name_in(record.key, RecordKind::entry)) continue;
      auto entry = decode_entry(record.value);
      if (entry.ok()) CO_RETURN_IF_ERROR(co_await read_entry(std::move(*entry), counts));
    }
    from = std::move(page.next);
  }
  co_return Status();
}

Task<Status> SnapshotRestorer::read_entry(Entry entry, net::RestoredRecords& counts) {
  if (entry.kind == EntryKind::directory) parts_.push_back(PartToRead{entry.id, Part()});
  if (entry.kind == EntryKind::linked) {
    auto record = co_await then_.get(key_of(entry.id, RecordKind::header), kSnapshotReadTimeout);
    if (!record.ok() && !record.is(Code::expired)) co_return record.error();
    if (!record.ok() || !*record) co_return Status();
    auto inode = decode_record<Inode>((*record)->value);
    if (inode.ok()) entry.inode = std::move(*inode);
  }
  if (!entry.inode) co_return Status();
  co_return co_await references_.restore(snapshot_, *entry.inode, counts);
}

}  // namespace vnetfs::node
