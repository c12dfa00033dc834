#include "node/managers/trash/trash_service.h"

#include <algorithm>

#include "base/loop_scheduler.h"
#include "net/typed_handlers.h"
#include "node/model/schema/readable.h"
#include "node/server/namespace/settings_index.h"
#include "node/server/service/handlers.h"
#include "node/server/service/response_memory.h"
#include "node/server/settings/ancestors.h"

namespace vnetfs::node {
namespace {

// A response ends when it has so many items, or after a page with which their records have so many bytes.
constexpr std::uint32_t kTrashItemsAtOnce = 1000, kTrashBytesAtOnce = 256 * kKiB;

// Nothing if the record cannot be read.
std::optional<net::TrashItem> item_of(std::uint32_t partition, const dht::Record& record) {
  const std::optional<TrashLabel> label = trash_label_in(record.key.name);
  auto trashed = decode_record<TrashRecord>(record.value);
  if (!label || !trashed.ok()) return std::nullopt;
  auto entry = decode_entry(trashed->entry);
  if (!entry.ok()) return std::nullopt;
  return net::TrashItem{.key = {partition, record.key.name},
                        .path = std::move(trashed->path),
                        .type = static_cast<std::uint8_t>(entry->type),
                        .size = label->size,
                        .removed = label->removed,
                        .expires = label->removed + Duration(seconds(label->kept_s)).count(),
                        .id = label->id};
}

bool is_at(const Path& wanted, bool below, const std::string& text) {
  auto path = Path::parse(text);
  return path.ok() && (below ? wanted.covers(*path) : wanted.names == path->names);
}

// A response ends with the directory that exceeds this size.
constexpr std::size_t kPolicyBytesAtOnce = kFrameBodyMax / 4;
// A request reads from every partition, so only a few of one access key run at once.
constexpr std::size_t kPolicyListingBytes = ResponseMemory::kKeyBytesMax / 4;

// Lists the indexed settings of all directories, so that a backup needs no request for each.
Task<Result<net::ListPoliciesResponse>> list_policies(FileService& files, ResponseMemory& memory,
                                                      net::RequestContext context, std::optional<Id> after) {
  const Caller caller = files.caller_of(context);
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(caller, kPolicyListingBytes));
  Env& env = files.env();
  const Instant enough = env.now() + time_left(env, context) / 4;
  SettingsIndex index(files.names().tree(), after);
  net::ListPoliciesResponse response;
  std::size_t bytes = 0;
  do {
    CO_RETURN_IF_ERROR(co_await next_turn(env.loop()));
    CO_ASSIGN_OR_RETURN(auto found, co_await index.next(time_left(env, context)));
    response.next.reset();
    if (!found) break;
    response.next = found->directory;
    net::ListedPolicy listed{.directory = found->directory};
    CO_ASSIGN_OR_RETURN(listed.path, co_await index.path_of(listed.directory, time_left(env, context)));
    const bool readable = !listed.path.empty() && caller.rights->allow(Permission::read, listed.path);
    if (!readable && !caller.may(Permission::read, Path())) continue;
    CO_ASSIGN_OR_RETURN(listed.settings, std::move(found->settings));
    bytes += encode(listed).size();
    response.policies.push_back(std::move(listed));
  } while (bytes < kPolicyBytesAtOnce && env.now() < enough);
  co_return response;
}

}  // namespace

void TrashService::serve(net::Dispatcher& dispatcher) {
  auto checked = [](TrashService* self, Caller caller, auto request,
                    Duration timeout) -> decltype(self->answer(caller, request, timeout)) {
    if (self->tree_.partition_keys().bins().empty()) co_return Error(Code::busy, "the node is starting");
    co_return co_await self->answer(std::move(caller), std::move(request), timeout);
  };
  serve_callers<net::ListTrash, net::EmptyTrash, net::GetSettings>(dispatcher, files_, std::bind_front(checked, this));
  auto memory = std::make_shared<ResponseMemory>(env_.loop());
  dispatcher.on<net::ListPolicies>([this, memory](net::RequestContext context, net::ListPoliciesRequest request) {
    return list_policies(files_, *memory, std::move(context), request.after);
  });
}

// Reads only the range of the path, so that positions contain no other paths.
Task<Result<TrashService::Found>> TrashService::find(Path path, bool below, TrashKey after, Duration timeout) {
  const Instant begun = env_.now();
  const TrashRange range = trash_range(path.to_string(), below);
  Found found;
  std::size_t bytes = 0;
  while (after.partition < tree_.partition_keys().bins().size()) {
    const bool full = found.records.size() >= kTrashItemsAtOnce || bytes >= kTrashBytesAtOnce;
    if (full || env_.now() - begun > timeout / 4) {
      found.listed.next = std::move(after);
      break;
    }
    ByteVector from = after.name;
    from.push_back(0);
    from = std::clamp(from, range.begin, range.end);
    const dht::ScanLimits limits{kTrashItemsAtOnce - static_cast<std::uint32_t>(found.records.size()),
                                 kTrashBytesAtOnce};
    const Id bin = tree_.partition_keys().bins()[after.partition];
    CO_ASSIGN_OR_RETURN(dht::Page page,
                        co_await tree_.records().scan(bin, std::move(from), range.end, limits, timeout * 3 / 4));
    for (dht::Record& record : page.records) {
      after.name = record.key.name;
      std::optional<net::TrashItem> item = item_of(after.partition, record);
      if (!item) CO_RETURN_IF_ERROR(check_readable(record));
      if (!item || !is_at(path, below, item->path)) continue;
      bytes += record.key.name.size() + record.value.size();
      found.listed.items.push_back(std::move(*item));
      found.records.push_back(std::move(record));
    }
    if (!page.next.empty()) continue;
    ++after.partition;
    after.name.clear();
  }
  co_return found;
}

Task<Result<net::ListTrashResponse>> TrashService::answer(Caller caller, net::ListTrashRequest request,
                                                          Duration timeout) {
  CO_ASSIGN_OR_RETURN(Path path, Path::parse(request.path));
  if (!caller.may_all(Permission::read, path)) co_return caller.denied("read", path);
  CO_ASSIGN_OR_RETURN(Found found, co_await find(std::move(path), request.below, std::move(request.after), timeout));
  co_return std::move(found.listed);
}

Task<Result<net::EmptyTrashResponse>> TrashService::answer(Caller caller, net::EmptyTrashRequest request,
                                                           Duration timeout) {
  CO_ASSIGN_OR_RETURN(Path path, Path::parse(request.path));
  if (!caller.may(Permission::read, path)) co_return caller.denied("read", path);
  if (!caller.may_all(Permission::write, path)) co_return caller.denied("write", path);
  if (!caller.may_all(Permission::manage, path)) co_return caller.cannot_manage("empty the trash", path);
  const ChangeTarget above{.caller = caller, .path = path};
  const Instant until = env_.now() + timeout / 2;
  CO_ASSIGN_OR_RETURN(Found found, co_await find(std::move(path), true, std::move(request.after), timeout / 2));
  net::EmptyTrashResponse response{.next = std::move(found.listed.next)};
  // Partition by partition, so that batches are no transactions, and in pieces, so that the response is in time.
  constexpr std::size_t kPiece = 64;
  const std::vector<net::TrashItem>& items = found.listed.items;
  for (std::size_t at = 0; at < items.size();) {
    const std::uint32_t partition = items[at].key.partition;
    std::vector<dht::Record> piece;
    while (at < items.size() && items[at].key.partition == partition && piece.size() < kPiece)
      piece.push_back(std::move(found.records[at++]));
    CO_ASSIGN_OR_RETURN(std::size_t purged, co_await tree_.purge(above, std::move(piece), timeout / 2));
    response.purged += purged;
    if (env_.now() < until) continue;
    response.next = items[at - 1].key;
    break;
  }
  co_return response;
}

Task<Result<net::GetSettingsResponse>> TrashService::answer(Caller caller, net::GetSettingsRequest request,
                                                            Duration timeout) {
  CO_ASSIGN_OR_RETURN(const FileService::ReadAt at, co_await files_.read_at(caller, std::move(request.path), timeout));
  if (at.list_of) co_return Error(Code::unsupported, "the list of snapshots has no settings");
  Tree& tree = at.names->tree();
  CO_ASSIGN_OR_RETURN(const auto directory,
                      co_await at.names->find_directory(caller, at.path, Permission::read, timeout));
  CO_ASSIGN_OR_RETURN(const Inode inode, co_await tree.directory(directory.id, timeout));
  net::GetSettingsResponse response;
  if (inode.settings) response.own = *inode.settings;
  CO_ASSIGN_OR_RETURN(response.applied,
                      co_await tree.ancestors().settings_in(directory.id, Ancestors::Source::records, timeout));
  response.default_trash = !response.applied.trash_s;
  response.applied.trash_s = tree_.trash().kept_s(response.applied);
  co_return response;
}

}  // namespace vnetfs::node
