#include "node/managers/recovery/replica_content.h"

#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

namespace {

// Values in files are not copied, since no command reads them.
void copy_partition(const dht::Partition& from, dht::Partition& to) {
  ByteVector tables;
  Encoder encoder(tables);
  from.encode_tables(encoder);
  if (from.epochs().used()) from.epochs().encode(encoder);
  Decoder decoder(tables);
  CHECK(to.decode_tables(decoder) && (!from.epochs().used() || to.decode_epochs(decoder)));
  const std::vector<const dht::RecordMap*> maps = from.all_records();
  for (std::size_t map = 0; map < maps.size(); ++map) {
    auto copy = [&to, map](const dht::PackedRecord& record) {
      return to.restore_record(record.key(), record.version(), record.value(), record.in_file(), map);
    };
    maps[map]->visit(dht::Key(), copy);
  }
}

// Only inodes with many attributes or chunks are so large that they are in files.
void count_record(const dht::PackedRecord& record, net::ReplicaContent& content) {
  const dht::KeyView key = record.key();
  if (name_in(key.name, RecordKind::entry)) {
    Result<Entry> entry = Code::not_found;
    if (!record.in_file()) entry = decode_entry(record.value());
    if (!entry.ok() || entry->kind != EntryKind::directory) ++content.files;
  } else if (name_in(key.name, RecordKind::header) && !record.in_file()) {
    auto header = decode_record<DirectoryHeader>(record.value());
    if (header.ok() && header->id == key.partition_key) ++content.directories;
    if (const auto chunk = chunk_record_in(record); chunk.ok() && *chunk) ++content.chunks;
  }
}

net::ReplicaContent count_partition(const dht::Partition& state) {
  net::ReplicaContent content{.records = state.records().size(), .transactions = state.intents().size()};
  auto count = [&content](const dht::PackedRecord& record) {
    count_record(record, content);
    return true;
  };
  state.records().visit(dht::Key(), count);
  return content;
}

}  // namespace

net::ReplicaContent content_of(const dht::Partition& state, const std::vector<dht::raft::Entry>& unapplied) {
  if (unapplied.empty()) return count_partition(state);
  dht::Partition copy(state.number());
  copy_partition(state, copy);
  for (const dht::raft::Entry& entry : unapplied)
    if (auto command = dht::decode_command(entry.data); command.ok()) copy.apply(entry.index, std::move(*command));
  return count_partition(copy);
}

}  // namespace vnetfs::node
