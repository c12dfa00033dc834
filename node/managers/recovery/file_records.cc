#include "node/managers/recovery/file_records.h"

#include "dht/partition/limits.h"
#include "node/server/scan/led_records.h"

namespace vnetfs::node {

namespace {

constexpr Duration kFileRecordTimeout = seconds(10);
constexpr std::size_t kFileRecordsInResponse = 768;
static_assert(kFileRecordsInResponse * (dht::kRecordNameMax + 256) < kFrameBodyMax);

bool may_be_listed(ByteView name) {
  return name_in(name, RecordKind::entry) || name_in(name, RecordKind::header) || name_in(name, RecordKind::trash);
}

void add_file_record(dht::Record record, net::ListFileRecordsResponse& response) {
  std::optional<FileRecord> found = FileRecord::of(std::move(record));
  if (!found) return;
  const std::uint32_t links = found->is_inode_record() ? found->inode->links : 0;
  dht::Key& key = found->record.key;
  response.files.push_back({found->file, found->inode.has_value(), links, key.partition_key, std::move(key.name)});
}

}  // namespace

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
  CO_RETURN_IF_ERROR(co_await metadata.host().read_barrier(request.partition, env.now() + kFileRecordTimeout));
  net::ListFileRecordsResponse response;
  std::vector<dht::Key> on_disk;
  VisitRecord gather = [&response, &on_disk](const dht::PackedRecord& packed) {
    if (!may_be_listed(packed.key().name)) return true;
    dht::Record record{.key = packed.key().copy()};
    response.more = response.files.size() + on_disk.size() >= kFileRecordsInResponse;
    if (response.more) {
      response.next_partition_key = record.key.partition_key;
      response.next_name = std::move(record.key.name);
    } else if (packed.in_file()) {
      on_disk.push_back(std::move(record.key));
    } else {
      record.value = to_vector(packed.value());
      add_file_record(std::move(record), response);
    }
    return !response.more;
  };
  const HostRecords led(metadata.host());
  if (led.state(request.partition) == nullptr) co_return Code::not_leader;
  dht::Key from{request.partition_key, std::move(request.name)};
  CO_RETURN_IF_ERROR(co_await walk_records(env, led, request.partition, std::move(from), gather));
  for (dht::Key& key : on_disk) {
    CO_ASSIGN_OR_RETURN(auto record, co_await metadata.records().get(std::move(key), kFileRecordTimeout));
    if (record) add_file_record(std::move(*record), response);
  }
  co_return response;
}

}  // namespace vnetfs::node
