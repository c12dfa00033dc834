#include "node/server/feed/feed_service.h"

#include "base/bounded_tasks.h"
#include "base/cipher.h"
#include "net/base32.h"
#include "net/typed_handlers.h"
#include "node/model/access/policy_limits.h"
#include "node/model/schema/path_text.h"
#include "node/server/admin/ask_members.h"
#include "node/server/feed/change_filter.h"
#include "node/server/feed/journal_switch.h"
#include "node/server/service/handlers.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kChangesExaminedMax = 4096, kEndsReadAtOnce = 32;
// A request may read from every partition, so only a few of one access key run at once.
constexpr std::size_t kFeedRequestBytes = ResponseMemory::kKeyBytesMax / 16;
// A member that does not respond costs half of this time. Its partitions are then read one by one.
constexpr Duration kEndsKnownWithin = seconds(1);

// Empty journals are left out.
using CursorContent = std::vector<std::pair<std::uint16_t, dht::JournalPosition>>;
static_assert(dht::kPartitionsMax - 1 <= UINT16_MAX);

std::string seal_cursor(const Cipher& cipher, const Id& directory, const JournalPositions& positions) {
  CursorContent content;
  for (std::size_t partition = 0; partition < positions.size(); ++partition)
    if (positions[partition].offset > 0)
      content.emplace_back(static_cast<std::uint16_t>(partition), positions[partition]);
  return net::to_base32(cipher.seal(directory.bytes, encode(content)));
}

Result<JournalPositions> open_cursor(const Cipher& cipher, const Id& directory, ByteView sealed,
                                     std::size_t partitions) {
  const Result<ByteVector> plain = cipher.open(directory.bytes, sealed);
  if (!plain.ok()) return cursor_expired();
  ASSIGN_OR_RETURN(const CursorContent content, decode<CursorContent>(*plain));
  JournalPositions positions(partitions);
  for (const auto& [partition, position] : content) {
    if (partition >= partitions) return cursor_expired();
    positions[partition] = position;
  }
  return positions;
}

Task<Result<Namespace::Base>> find_top(const FileService::ReadAt& at, const Caller& caller, Duration timeout) {
  if (at.list_of) co_return Error(Code::invalid_path, "the list of snapshots has no changes; name one of them");
  auto top = co_await at.names->find_directory(caller, at.path, Permission::read, timeout);
  if (top.ok()) CO_RETURN_IF_ERROR(caller.check_listing(top->path));
  co_return top;
}

Task<Status> fill_page(Env& env, JournalReader& journal, ChangeFilter& filter, Instant enough, FeedPage& page) {
  for (std::size_t examined = 0, bytes = 0;
       journal.more() && examined < kChangesExaminedMax && bytes < kChangesBytesMax;) {
    CO_ASSIGN_OR_RETURN(const JournalRecord record, co_await journal.next());
    CO_ASSIGN_OR_RETURN(std::vector<FeedChange> changes, co_await filter.changes_in(record));
    examined += record.changes.size();
    bytes += estimated_size(changes);
    std::ranges::move(changes, std::back_inserter(page.changes));
    if (env.now() >= enough) break;
  }
  page.more = journal.more();
  co_return Status();
}

}  // namespace

FeedService::FeedService(net::Dispatcher& dispatcher, dht::Membership& membership, Metadata& metadata,
                         FileService& files)
    : env_(files.env()),
      membership_(membership),
      metadata_(metadata),
      files_(files),
      tree_(files.names().tree()),
      memory_(env_.loop()),
      served_(env_.metrics().counter("vortex_feed_changes_total", "Changes returned to readers of the change feed")) {
  serve_callers<net::ReadChanges>(dispatcher, files, std::bind_front(&FeedService::read, this));
  serve_callers<net::FindNames>(dispatcher, files, std::bind_front(&FeedService::find_names, this));
  dispatcher.on<net::GetJournalEnds>([this](net::RequestContext&, net::GetJournalEndsRequest&) {
    return Result<net::GetJournalEndsResponse>(led_ends());
  });
}

net::GetJournalEndsResponse FeedService::led_ends() {
  net::GetJournalEndsResponse response;
  dht::groups::Host& host = metadata_.host();
  for (const dht::PartitionNumber partition : host.led()) {
    const auto* machine = static_cast<const dht::PartitionMachine*>(host.machine(partition));
    if (!machine || partition >= tree_.partition_keys().bins().size() || !host.may_read_now(partition)) continue;
    const dht::Key key = dht::journal_end_key(tree_.partition_keys().bins()[partition]);
    const std::optional<dht::ReadResult> read = machine->state().get_cached(key);
    if (!read || (read->record && read->record->in_file())) continue;
    // A transaction is acknowledged before its writes are among the records.
    if (!machine->state().foreign_writers(key.partition_key, key.name, ByteVector()).empty()) continue;
    response.ends.push_back(
        {partition, read->record ? dht::journal_end_in(read->record->value()) : dht::JournalPosition()});
  }
  return response;
}

Task<Result<JournalPositions>> FeedService::find_ends(dht::Records& records, Duration timeout) {
  const std::vector<Id>& bins = tree_.partition_keys().bins();
  JournalPositions ends(bins.size());
  std::vector<bool> known(bins.size());
  auto take = [&](const net::GetJournalEndsResponse& response) {
    for (const net::JournalEnd& end : response.ends) {
      if (end.partition >= bins.size()) continue;
      ends[end.partition] = end.position;
      known[end.partition] = true;
    }
  };
  if (&records == &tree_.records() && membership_.directory().member_count() < bins.size()) {
    take(led_ends());
    const net::GetJournalEndsRequest request;
    co_await ask_members<net::GetJournalEnds>(env_, membership_, request, env_.now() + kEndsKnownWithin, take);
  }
  BoundedTasks tasks(env_.loop(), kEndsReadAtOnce);
  for (std::size_t partition = 0; partition < bins.size(); ++partition)
    if (!known[partition]) co_await tasks.start(read_journal_end(records, bins[partition], ends[partition], timeout));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  co_return ends;
}

Task<Result<FeedPage>> FeedService::read(Caller caller, net::ReadChangesRequest request, Duration timeout) {
  const Instant enough = env_.now() + timeout / 4;
  const std::optional<ByteVector> sealed = net::from_base32(request.cursor);
  if (!sealed || (!sealed->empty() && sealed->size() <= Cipher::kSealBytes))
    co_return Error(Code::invalid_argument, "that is not a cursor of the change feed");
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree_));
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory_.reserve(caller, kFeedRequestBytes));
  CO_ASSIGN_OR_RETURN(const auto at, co_await files_.read_at(caller, std::move(request.path), timeout));
  CO_ASSIGN_OR_RETURN(const Namespace::Base top, co_await find_top(at, caller, timeout));
  dht::Records& records = at.names->tree().records();
  CO_ASSIGN_OR_RETURN(auto key, co_await use_cursor_key(tree_, timeout));
  const bool starts = !key.exists() && sealed->empty();
  if (starts) CO_RETURN_IF_ERROR(co_await start_journals(tree_, timeout));
  if (starts || at.snapshot) {
    CO_ASSIGN_OR_RETURN(key, co_await read_cursor_key(records, bin, timeout));
  }
  if (!key.exists() && at.snapshot) co_return Error(Code::expired, "the snapshot is older than the change feed");
  if (!key.exists()) co_return cursor_expired();
  const Cipher cipher(SecretKey(key.value.secret.bytes), env_.random());
  CO_ASSIGN_OR_RETURN(JournalPositions ends, co_await find_ends(records, timeout));
  JournalPositions from = ends;
  if (!sealed->empty()) {
    CO_ASSIGN_OR_RETURN(from, open_cursor(cipher, top.id, *sealed, ends.size()));
  }
  JournalReader journal(env_, records, tree_.partition_keys().bins(), timeout);
  CO_RETURN_IF_ERROR(co_await journal.open(std::move(from), std::move(ends)));
  ChangeFilter filter(env_, records, caller, top, timeout);
  FeedPage page{.directory = top.path.to_string()};
  const PolicyLimits* limits = caller.rights->policy_limits();
  page.partial = limits && limits->forbid_below(Permission::read, page.directory);
  CO_RETURN_IF_ERROR(co_await fill_page(env_, journal, filter, enough, page));
  page.cursor = seal_cursor(cipher, top.id, journal.positions());
  served_.add(page.changes.size());
  co_return page;
}

Task<Result<net::FindNamesResponse>> FeedService::find_names(Caller caller, net::FindNamesRequest request,
                                                             Duration timeout) {
  CO_ASSIGN_OR_RETURN(const auto at, co_await files_.read_at(caller, std::move(request.directory), timeout));
  CO_ASSIGN_OR_RETURN(const Namespace::Base top, co_await find_top(at, caller, timeout));
  ChangeFilter filter(env_, at.names->tree().records(), caller, top, timeout);
  net::FindNamesResponse response;
  CO_ASSIGN_OR_RETURN(response.paths, co_await filter.paths_of(request.file));
  for (std::string& path : response.paths) path = relative_path(top.path.to_string(), path);
  co_return response;
}

}  // namespace vnetfs::node
