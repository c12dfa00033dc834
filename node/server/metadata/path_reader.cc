#include "node/server/metadata/path_reader.h"

#include "dht/partition/partition_machine.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kPathStepsMax = 64;
// Without an answer in this time, the steps are read one by one, which also finds a new leader.
constexpr Duration kPathTimeout = seconds(1);

using CachedRead = std::optional<dht::ReadResult>;

// The record, if it is in memory and no transaction may have changed it already.
const dht::PackedRecord* certain(const CachedRead& read) {
  const bool unsure = !read || read->writer || (read->record && read->record->in_file());
  return unsure ? nullptr : read->record.get();
}

bool certainly_absent(const CachedRead& read) { return read && !read->record && !read->writer; }

// Whatever moves or removes a directory changes its header in the same transaction as its entry.
bool has_name_in_root(const dht::Partition& state, const Id& directory, const std::string& name) {
  const CachedRead read = state.get_cached(key_of(directory, RecordKind::header));
  const dht::PackedRecord* record = certain(read);
  if (!record) return false;
  const auto header = decode_record<DirectoryHeader>(record->value());
  return header.ok() && header->parent == kRootDirectory && header->name == name;
}

}  // namespace

PathReader::PathReader(net::Dispatcher& dispatcher, dht::groups::Host& host, net::Peers& peers,
                       const dht::PartitionTable& table, dht::AddressOf address_of)
    : host_(host), peers_(peers), table_(table), address_of_(std::move(address_of)) {
  dispatcher.on<net::ReadPath>([this](net::RequestContext&, net::ReadPathRequest& request) {
    return Result<net::ReadPathResponse>(read(request));
  });
}

const dht::Partition* PathReader::leads(dht::PartitionNumber partition) {
  if (!host_.may_read_now(partition)) return nullptr;
  const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
  return machine ? &machine->state() : nullptr;
}

net::ReadPathResponse PathReader::read(const net::ReadPathRequest& request) {
  net::ReadPathResponse response;
  if (table_.partitions() == 0) return response;
  const dht::PartitionNumber partition = dht::partition_of(request.directory, table_.partitions());
  const dht::Partition* state = leads(partition);
  Id directory = request.directory;
  if (!request.name_in_root.empty()) {
    response.in_root = state && has_name_in_root(*state, directory, request.name_in_root);
    if (!response.in_root) return response;
  }
  for (const std::string& name : request.names) {
    if (!state || response.steps.size() == kPathStepsMax) break;
    if (dht::partition_of(directory, table_.partitions()) != partition) break;
    // A directory that was split has no header here: its entries may be elsewhere.
    if (!certain(state->get_cached(key_of(directory, RecordKind::part)))) break;
    const CachedRead found = state->get_cached(entry_key(directory, name));
    const dht::PackedRecord* record = certain(found);
    if (!record && !certainly_absent(found)) break;
    // A client may have the entry in its buffer.
    if (!record && !certainly_absent(state->get_cached(key_of(directory, RecordKind::write_lease)))) break;
    net::PathStep& step = response.steps.emplace_back();
    if (!record) break;
    step.version = record->version();
    auto entry = decode_entry(record->value());
    if (!entry.ok()) {
      response.steps.pop_back();
      break;
    }
    step.entry = std::move(*entry);
    if (step.entry->kind != EntryKind::directory) break;
    directory = step.entry->id;
    if (dht::partition_of(directory, table_.partitions()) != partition) break;
    const CachedRead part = state->get_cached(key_of(directory, RecordKind::part));
    if (const dht::PackedRecord* header = certain(part)) step.part_version = header->version();
  }
  return response;
}

Task<net::ReadPathResponse> PathReader::ask_leader(net::ReadPathRequest request, Duration timeout) {
  if (table_.partitions() == 0) co_return net::ReadPathResponse();
  const dht::PartitionNumber partition = dht::partition_of(request.directory, table_.partitions());
  if (leads(partition)) co_return read(request);
  auto leader = table_.next_target(partition, std::vector<NodeId>(), address_of_);
  if (!leader) co_return net::ReadPathResponse();
  const net::CallOptions options(std::min(timeout, kPathTimeout));
  auto reply = co_await peers_.call<net::ReadPath>(std::move(*leader), std::move(request), options);
  if (!reply.ok()) co_return net::ReadPathResponse();
  co_return std::move(reply->response);
}

Task<std::vector<PathStep>> PathReader::read_path(Id directory, std::vector<std::string> names, Duration timeout) {
  const std::string top = directory == kRootDirectory && names.size() > 1 ? names.front() : std::string();
  net::ReadPathRequest request{directory, std::move(names)};
  std::optional<PathStep> remembered;
  if (const PathStep* known = top_directories_.find(top)) {
    remembered = *known;
    request.directory = known->entry->id;
    request.name_in_root = top;
    request.names.erase(request.names.begin());
  }
  net::ReadPathResponse response = co_await ask_leader(std::move(request), timeout);
  std::vector<PathStep>& steps = response.steps;
  if (remembered && response.in_root) {
    steps.insert(steps.begin(), std::move(*remembered));
  } else if (remembered) {
    top_directories_.erase(top);
  } else if (!top.empty() && !steps.empty() && steps[0].entry && steps[0].entry->kind == EntryKind::directory) {
    top_directories_.put(top, PathStep{.version = steps[0].version, .entry = steps[0].entry});
  }
  co_return std::move(steps);
}

}  // namespace vnetfs::node
