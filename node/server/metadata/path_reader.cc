#include "node/server/metadata/path_reader.h"

#include <map>

#include "base/bounded_tasks.h"
#include "base/yield.h"
#include "dht/partition/partition_machine.h"
#include "node/model/schema/entry_views.h"
#include "node/model/schema/write_lease.h"
#include "node/server/metadata/object_walk.h"
#include "node/server/namespace/directory_parts.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kPathStepsMax = 64, kDiskReadsMax = 4;
// Without an answer in this time, the steps are read one by one, which also finds a new leader.
constexpr Duration kPathTimeout = seconds(1);
// A leader returns what it has found after this time. Walks run at the same time so that the disk gets several reads.
constexpr Duration kWalkTime = milliseconds(500);
constexpr std::size_t kWalksAtOnce = 32, kWalkBytesMax = kListingBytesMax * 5 / 4;

using CachedRead = std::optional<dht::ReadResult>;

// The record, if it is in memory and no transaction may have changed it already.
const dht::PackedRecord* certain(const CachedRead& read) {
  const bool unsure = !read || read->writer || (read->record && read->record->in_file());
  return unsure ? nullptr : read->record.get();
}

bool certainly_absent(const CachedRead& read) { return read && !read->record && !read->writer; }

bool is_header_in_root(const dht::PackedRecord& record, const std::string& name) {
  const auto header = decode_record<DirectoryHeader>(record.value());
  return header.ok() && header->parent == kRootDirectory && header->name == name;
}

Result<ByteVector> content_in(const dht::PackedRecord& record, const chunker::Etag& etag) {
  SmallContent small;
  RETURN_IF_ERROR(decode_record_into(record.value(), small));
  if (small.etag != etag) return Code::stale;
  return std::move(small.bytes);
}

// The tables keep the value, whatever happens to the file meanwhile.
Task<Result<ByteVector>> load_content(dht::TableList tables, dht::PackedRecordPtr record, chunker::Etag etag) {
  CO_ASSIGN_OR_RETURN(record, co_await dht::with_value(std::move(tables), std::move(record)));
  co_return content_in(*record, etag);
}

// Reads a path at one instant, as far as that needs no disk.
class PathWalk {
 public:
  // `confirmed`: a version of the first directory's header that is known to have the name in the root, or 0.
  PathWalk(const dht::Partition& state, std::uint32_t partitions, dht::Version confirmed)
      : state_(state), partitions_(partitions), confirmed_(confirmed) {
    key_.name.reserve(1 + kNameMax);
  }

  net::ReadPathResponse read(const net::ReadPathRequest& request) {
    net::ReadPathResponse response;
    Id directory = request.directory;
    if (!request.name_in_root.empty()) {
      response.in_root = has_name_in_root(directory, request.name_in_root);
      if (!response.in_root) return response;
    }
    // The caller may add the step in the root.
    response.steps.reserve(std::min(request.names.size(), kPathStepsMax) + 1);
    for (const std::string& name : request.names) {
      PathStep& step = response.steps.emplace_back();
      if (!read_step(directory, name, step)) {
        response.steps.pop_back();
        break;
      }
      if (response.steps.size() == kPathStepsMax || !step.entry || step.entry->kind != EntryKind::directory) break;
      directory = step.entry->id;
      if (!holds(directory)) break;
      const dht::PackedRecord* header = part_of(directory);
      if (header == nullptr) continue;
      const auto decoded = decode_record<PartHeader>(header->value());
      if (decoded.ok() && decoded->plain) step.part_version = header->version();
    }
    return response;
  }

  // `path`: names below the directory, without a slash in front.
  std::optional<CachedFile> read_file(Id directory, std::string_view path, bool content) {
    for (std::size_t end = 0; end != path.npos; path.remove_prefix(end + 1)) {
      end = path.find('/');
      const std::string_view name = path.substr(0, end);
      if (!check_name(name).ok() || !holds(directory) || part_of(directory) == nullptr) break;
      const CachedRead read = get(directory, RecordKind::entry, as_bytes(name));
      const dht::PackedRecord* entry = certain(read);
      if (!entry) break;
      if (end == path.npos) return take_file(directory, entry->value(), content);
      const Result<EntryHead> head = EntryHead::of(entry->value());
      if (!head.ok() || head->kind != EntryKind::directory) break;
      directory = head->id;
    }
    return std::nullopt;
  }

  // Whatever moves or removes a directory changes its header in the same transaction as its entry.
  bool has_name_in_root(const Id& directory, const std::string& name) {
    const CachedRead read = get(directory, RecordKind::header);
    if (!read || read->writer || !read->record) return false;
    if (read->record->version() == confirmed_) return true;
    if (read->record->in_file()) missed_ = key_;
    if (read->record->in_file() || !is_header_in_root(*read->record, name)) return false;
    confirmed_ = read->record->version();
    return true;
  }

  bool has_part_header(const Id& partition_key, dht::Version version) {
    const dht::PackedRecord* header = part_of(partition_key);
    return header != nullptr && header->version() == version;
  }

  dht::Version confirmed() const { return confirmed_; }
  // The first record that it has needed from the disk.
  const std::optional<dht::Key>& missed() const { return missed_; }

 private:
  bool holds(const Id& directory) const { return dht::partition_of(directory, partitions_) == state_.number(); }

  CachedRead get(const Id& partition_key, RecordKind kind, ByteView name = ByteView()) {
    key_.partition_key = partition_key;
    key_.name.assign(1, static_cast<std::uint8_t>(kind));
    key_.name.insert(key_.name.end(), name.begin(), name.end());
    CachedRead read = state_.get_cached(key_);
    if (!read && !missed_) missed_ = key_;
    return read;
  }

  // Null unless it is certain.
  const dht::PackedRecord* part_of(const Id& directory) {
    if (std::exchange(part_directory_, directory) != directory) part_ = get(directory, RecordKind::part);
    return certain(part_);
  }

  // False if the answer is not certain.
  bool read_step(const Id& directory, std::string_view name, PathStep& step) {
    step.entry.reset();
    // A directory that was split has no header here: its entries may be elsewhere.
    if (part_of(directory) == nullptr) return false;
    const CachedRead entry = get(directory, RecordKind::entry, as_bytes(name));
    // A client may have the entry in its buffer.
    if (certainly_absent(entry) && certainly_absent(get(directory, RecordKind::write_lease))) return true;
    const dht::PackedRecord* record = certain(entry);
    if (!record || !decode_entry_into(record->value(), step.entry.emplace()).ok()) return false;
    step.version = record->version();
    // A client may have removed it.
    return !step.entry->inode || certainly_absent(get(directory, RecordKind::exclusive_lease));
  }

  std::optional<CachedFile> take_file(const Id& directory, ByteView entry, bool content) {
    const std::optional<InodeView> inode = InodeView::in_entry(entry);
    if (!inode || inode->type != FileType::regular || inode->has_lease || inode->patched) return std::nullopt;
    if (!certainly_absent(get(directory, RecordKind::exclusive_lease))) return std::nullopt;
    CachedFile file{.entry = to_vector(entry), .has_chunks = inode->manifest.has_value()};
    if (!content || file.has_chunks) return file;
    if (inode->size == 0) {
      file.content.emplace();
      return file;
    }
    const CachedRead read = get(directory, RecordKind::content, inode->id.bytes);
    if (!read || read->writer || !read->record) return std::nullopt;
    if (read->record->in_file()) {
      file.read_content.emplace(load_content(state_.records().view().tables, read->record, inode->etag));
      return file;
    }
    Result<ByteVector> bytes = content_in(*read->record, inode->etag);
    if (!bytes.ok()) return std::nullopt;
    file.content = std::move(*bytes);
    return file;
  }

  const dht::Partition& state_;
  const std::uint32_t partitions_;
  dht::Version confirmed_;
  dht::Key key_;     // that was read last
  CachedRead part_;  // the header of a part that was read last
  std::optional<Id> part_directory_;
  std::optional<dht::Key> missed_;
};

Task<Status> walk_unless_late(Env& env, const LedPartition& led, const PartQuery& query, Instant enough,
                              ObjectPage& page) {
  page = ObjectPage{.end = PageEnd::more, .next = query.objects.from};
  if (env.now() < enough) page = co_await walk_part(env, led, query, enough);
  co_return Status();
}

}  // namespace

PathReader::PathReader(Env& env, net::Dispatcher& dispatcher, dht::groups::Host& host, net::Peers& peers,
                       const dht::PartitionTable& table, dht::AddressOf address_of)
    : env_(env), host_(host), peers_(peers), table_(table), address_of_(std::move(address_of)) {
  dispatcher.on<net::ReadPath>(
      [this](net::RequestContext, net::ReadPathRequest request) { return read(std::move(request)); });
  dispatcher.on<net::WalkObjects>([this](net::RequestContext context, net::WalkObjectsRequest request) {
    return walk_here(context.payer, std::move(request));
  });
}

const dht::Partition* PathReader::leads(const Id& directory) {
  if (table_.partitions() == 0) return nullptr;
  const dht::PartitionNumber partition = dht::partition_of(directory, table_.partitions());
  if (!host_.may_read_now(partition)) return nullptr;
  const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
  return machine ? &machine->state() : nullptr;
}

bool PathReader::seems_to_exist(const dht::Key& key) {
  if (table_.partitions() == 0) return false;
  const dht::PartitionNumber partition = dht::partition_of(key.partition_key, table_.partitions());
  const auto* machine = static_cast<const dht::PartitionMachine*>(host_.machine(partition));
  if (machine == nullptr) return false;
  const CachedRead read = machine->state().get_cached(key);
  // The filters of the tables rule out nearly all absent records, so one that needs the disk is likely to exist.
  return !read || read->record;
}

dht::Version PathReader::confirmed_version(const std::string& name, const Id& directory) const {
  const TopDirectory* confirmed = confirmed_headers_.find(name);
  return confirmed && confirmed->directory == directory ? confirmed->version : 0;
}

std::optional<CachedFile> PathReader::read_cached(std::string_view path, bool content, const DirectoryParts& parts) {
  const std::size_t slash = path.find('/', 1);
  if (!path.starts_with('/') || slash == path.npos || path.size() > kPathMax) return std::nullopt;
  const TopPath divided{std::string(path.substr(1, slash - 1)), path.substr(slash + 1)};
  if (std::optional<CachedFile> file = read_in_whole(divided, content)) return file;
  return read_in_part(divided, content, parts);
}

std::optional<CachedFile> PathReader::read_in_whole(const TopPath& path, bool content) {
  const TopDirectory* header = confirmed_headers_.find(path.top);
  const dht::Partition* state = header ? leads(header->directory) : nullptr;
  if (!state) return std::nullopt;
  PathWalk walk(*state, table_.partitions(), header->version);
  if (!walk.has_name_in_root(header->directory, path.top)) return std::nullopt;
  return walk.read_file(header->directory, path.below, content);
}

// An entry is in only one part, so one that is found here is current even while a split moves others.
std::optional<CachedFile> PathReader::read_in_part(const TopPath& path, bool content, const DirectoryParts& parts) {
  const TopDirectory* top = top_directories_.find(path.top);
  if (!top || !parts.is_split(top->directory)) return std::nullopt;
  const Id key = parts.locate(top->directory, std::string(path.below.substr(0, path.below.find('/')))).partition_key;
  const ConfirmedPart* confirmed = confirmed_parts_.find(key);
  const dht::Partition* state = confirmed && confirmed->name_in_root == path.top ? leads(key) : nullptr;
  if (!state) return std::nullopt;
  PathWalk walk(*state, table_.partitions(), 0);
  if (!walk.has_part_header(key, confirmed->header)) return std::nullopt;
  return walk.read_file(key, path.below, content);
}

// Also brings the header into the cache.
Task<dht::Version> PathReader::led_part_version(Id partition_key) {
  const dht::Partition* state = leads(partition_key);
  if (!state) co_return 0;
  const auto header = co_await dht::read_record(state->records().view(), key_of(partition_key, RecordKind::part));
  co_return header.ok() && *header ? (*header)->version() : 0;
}

// What is missing is brought into the cache. Otherwise a directory that is only read could stay cold, and each request
// would begin at the root.
Task<Result<net::ReadPathResponse>> PathReader::read(net::ReadPathRequest request) {
  for (std::size_t reads = 0;; ++reads) {
    const dht::Partition* state = leads(request.directory);
    if (!state) co_return net::ReadPathResponse();
    PathWalk walk(*state, table_.partitions(), confirmed_version(request.name_in_root, request.directory));
    net::ReadPathResponse response = walk.read(request);
    if (response.in_root) confirmed_headers_[request.name_in_root] = {request.directory, walk.confirmed()};
    if (!walk.missed() || reads == kDiskReadsMax) co_return response;
    CO_ASSIGN_OR_RETURN(const auto record, co_await dht::read_record(state->records().view(), *walk.missed()));
    if (request.name_in_root.empty() || response.in_root) continue;
    if (!record || !is_header_in_root(*record, request.name_in_root)) co_return response;
    confirmed_headers_.put(request.name_in_root, TopDirectory{request.directory, record->version()});
  }
}

Task<net::ReadPathResponse> PathReader::ask_leader(net::ReadPathRequest request, Duration timeout) {
  if (table_.partitions() == 0) co_return net::ReadPathResponse();
  const dht::PartitionNumber partition = dht::partition_of(request.directory, table_.partitions());
  if (leads(request.directory)) {
    Result<net::ReadPathResponse> response = co_await read(std::move(request));
    co_return response.ok() ? std::move(*response) : net::ReadPathResponse();
  }
  auto leader = table_.next_target(partition, std::vector<NodeId>(), address_of_);
  if (!leader) co_return net::ReadPathResponse();
  const net::CallOptions options(std::min(timeout, kPathTimeout));
  auto reply = co_await peers_.call<net::ReadPath>(std::move(*leader), std::move(request), options);
  if (!reply.ok()) co_return net::ReadPathResponse();
  co_return std::move(reply->response);
}

Task<std::vector<PathStep>> PathReader::read_path(Id directory, std::vector<std::string> names,
                                                  const DirectoryParts& parts, Duration timeout) {
  const std::string top = directory == kRootDirectory && names.size() > 1 ? names.front() : std::string();
  net::ReadPathRequest request{directory, std::move(names)};
  std::optional<TopDirectory> remembered;
  if (const TopDirectory* known = top_directories_.find(top)) {
    remembered = *known;
    request.directory = known->directory;
    request.name_in_root = top;
    request.names.erase(request.names.begin());
  }
  Id part;
  dht::Version part_version = 0;
  if (remembered && parts.is_split(remembered->directory)) {
    part = parts.locate(remembered->directory, request.names.front()).partition_key;
    part_version = co_await led_part_version(part);
  }
  net::ReadPathResponse response = co_await ask_leader(std::move(request), timeout);
  if (part_version != 0 && response.in_root) confirmed_parts_.put(part, ConfirmedPart{top, part_version});
  std::vector<PathStep>& steps = response.steps;
  if (remembered && response.in_root) {
    steps.insert(steps.begin(), PathStep{.version = remembered->version});
    steps.front().entry = entry_of(EntryKind::directory, remembered->directory, FileType::directory);
  } else if (remembered) {
    top_directories_.erase(top);
  } else if (!top.empty() && !steps.empty() && steps[0].entry && steps[0].entry->kind == EntryKind::directory) {
    top_directories_.put(top, TopDirectory{steps[0].entry->id, steps[0].version});
  }
  co_return std::move(steps);
}

// A walk costs its client the same whether another node asks for it or this one.
Task<Result<net::WalkObjectsResponse>> PathReader::walk_here(LoopPayer payer, net::WalkObjectsRequest request) {
  if (payer != 0) co_await yield(env_.loop());
  const LoopCharge charge(env_.loop(), payer);
  const LedPartition led = std::bind_front(&PathReader::leads, this);
  const Instant enough = env_.now() + kWalkTime;
  net::WalkObjectsResponse response{std::vector<ObjectPage>(request.parts.size())};
  BoundedTasks tasks(env_.loop(), kWalksAtOnce);
  for (std::size_t i = 0; i < request.parts.size(); ++i)
    co_await tasks.start(walk_unless_late(env_, led, request.parts[i], enough, response.pages[i]));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  // Each page may exceed its share by some rows.
  std::size_t bytes = 0;
  for (ObjectPage& page : response.pages) {
    bytes += page.rows.size() + page.next.size();
    if (bytes > kWalkBytesMax) page = ObjectPage{.end = PageEnd::irregular};
  }
  co_return response;
}

Task<Status> PathReader::ask_to_walk(LeaderWalk walk, Duration timeout) {
  net::WalkObjectsResponse response;
  if (walk.leader) {
    const net::CallOptions options(std::min(timeout, kWalkTime + kPathTimeout));
    CO_ASSIGN_OR_RETURN(auto reply,
                        co_await peers_.call<net::WalkObjects>(*walk.leader, std::move(walk.request), options));
    response = std::move(reply.response);
  } else {
    const LoopPayer payer = LoopScheduler::payer(env_.loop());
    CO_ASSIGN_OR_RETURN(response, co_await walk_here(payer, std::move(walk.request)));
  }
  if (response.pages.size() != walk.pages.size()) co_return Code::bad_message;
  for (std::size_t i = 0; i < walk.pages.size(); ++i) *walk.pages[i] = std::move(response.pages[i]);
  co_return Status();
}

Task<std::vector<ObjectPage>> PathReader::walk_objects(std::vector<PartQuery> parts, Duration timeout) {
  std::vector<ObjectPage> pages(parts.size(), ObjectPage{.end = PageEnd::irregular});
  std::map<NodeId, LeaderWalk> walks;
  for (std::size_t i = 0; i < parts.size() && table_.partitions() != 0; ++i) {
    std::optional<net::Target> leader;
    if (!leads(parts[i].partition_key)) {
      const dht::PartitionNumber partition = dht::partition_of(parts[i].partition_key, table_.partitions());
      leader = table_.next_target(partition, std::vector<NodeId>(), address_of_);
      if (!leader) continue;
    }
    LeaderWalk& walk = walks[leader ? leader->id : NodeId()];
    walk.leader = std::move(leader);
    walk.request.parts.push_back(std::move(parts[i]));
    walk.pages.push_back(&pages[i]);
  }
  BoundedTasks tasks(env_.loop(), kWalksAtOnce);
  for (auto& entry : walks) co_await tasks.start(ask_to_walk(std::move(entry.second), timeout));
  (void)(co_await tasks.join()).ok();
  co_return pages;
}

}  // namespace vnetfs::node
