#include "node/server/leases/client_leases.h"

#include <algorithm>

#include "node/model/protocol/cached_directories.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kClientsMax = 1024;
constexpr std::size_t kDirectoriesMax = 4096;                    // of one client
constexpr std::size_t kAllDirectoriesMax = dht::kLeasesHeldMax;  // of all clients: each may need a lease of its own
// A client that was silent for this time is forgotten when another one arrives.
constexpr Duration kSilent = seconds(10);
// A request of watch() is answered after this time, if nothing was recalled.
constexpr Duration kWatchTime = milliseconds(400);
// How long a client relies on a response. The leases of this node last longer, since they are extended early.
constexpr Duration kReliedMax = milliseconds(1400);
// A directory is recalled if its lease ends earlier: its leader does not extend it.
constexpr Duration kLeftMin = milliseconds(600);
static_assert(kReliedMax < dht::kLeaseTime && kLeftMin > kWatchTime);
// After a client has delayed a change, its access key gets no further directories for this time. It doubles with each
// delay until there was none for a while. Short at first: a machine that is switched off also causes a delay.
constexpr Duration kDelayedPauseMin = seconds(2), kDelayedPauseMax = std::chrono::minutes(10);
constexpr Duration kDelaysForgotten = std::chrono::minutes(10);
// What confirmations take longer than kConfirmedSoon adds up, and counts as a delay when it reaches kLateMax.
constexpr Duration kConfirmedSoon = milliseconds(50), kLateMax = seconds(1);
constexpr Duration kAcquireTimeout = seconds(1);
constexpr std::size_t kEntriesAtOnce = 1000;

// An access key may use as much as it leaves to the others, as in net/load.h: a single one gets half.
constexpr bool fits(std::size_t max, std::size_t all, std::size_t of_key) { return all < max && of_key < max - all; }

// The end of a write lease would recall the read lease. So that of a directory is ended first, unless it has the hold
// `own`. A file that is being written gets none: then the result is false.
Task<Result<bool>> prepare_lease(Tree& tree, Id id, std::optional<Id> own, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const auto header, co_await tree.records().get(key_of(id, RecordKind::header), timeout));
  if (!header) co_return Error(Code::unsupported, "only an inode with a record of its own can be kept");
  if (const Result<Inode> file = decode_record<Inode>(header->value); file.ok()) co_return !file->lease;
  ListOptions how;
  how.hold = own;
  CO_RETURN_IF_ERROR(co_await tree.list(id, std::string(), 1, timeout, how));
  co_return true;
}

}  // namespace

ClientLeases::ClientLeases(FileService& files, dht::ReadLeases& leases, std::size_t limit_scale)
    : env_(files.env()),
      files_(files),
      leases_(leases),
      clients_max_(limit_scale * kClientsMax),
      clients_gauge_(env_.metrics().gauge("vortex_leases_clients", "Clients that keep directories through this node")) {
  leases_.on_recall([this](std::vector<Id> directories) { return recall(std::move(directories)); });
}

void ClientLeases::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::WatchLeases>([this](net::RequestContext context, net::WatchLeasesRequest request) {
    return watch(files_.caller_of(context), std::move(request));
  });
  auto on_cache = [](ClientLeases* self, std::shared_ptr<ResponseMemory> memory, net::RequestContext context,
                     net::CacheDirectoryRequest request) -> Task<Result<net::CacheDirectoryResponse>> {
    Caller caller = self->files_.caller_of(context);
    CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory->reserve_listing(caller, kEntriesAtOnce));
    const Duration timeout = time_left(self->env_, context);
    co_return co_await self->keep(std::move(caller), std::move(request), timeout);
  };
  dispatcher.on<net::CacheDirectory>(on_cache, this, std::make_shared<ResponseMemory>(env_.loop()));
}

void ClientLeases::stop() {
  stopping_ = true;
  for (const auto& [number, client] : clients_) {
    while (!client->directories.empty()) recall(*client, client->directories.begin()->first);
    client->changed.notify_all();
  }
}

// --- clients ---

ClientLeases::ClientPtr ClientLeases::find(std::uint64_t number, const Caller& caller) const {
  auto found = clients_.find(number);
  return found != clients_.end() && found->second->key == caller.key ? found->second : nullptr;
}

Result<std::uint64_t> ClientLeases::add(const Caller& caller) {
  forget_silent();
  std::size_t of_key = 0;
  for (const auto& [name, client] : clients_) of_key += client->key == caller.key;
  if (!fits(clients_max_, clients_.size(), of_key))
    return Error(Code::busy, "too many clients keep directories through this node");
  std::uint64_t number = 0;
  while (number == 0 || clients_.contains(number)) number = env_.random().id().prefix();  // not to be guessed
  auto client = std::make_shared<Client>(env_.loop());
  client->key = caller.key;
  clients_.emplace(number, std::move(client));
  clients_gauge_.set(clients_.size());
  return number;
}

void ClientLeases::forget_silent() {
  const Instant now = env_.now();
  std::erase_if(clients_, [now](const auto& known) {
    const Client& client = *known.second;
    return now >= client.relies_until && now >= client.heard + kSilent;
  });
}

void ClientLeases::confirm(Client& client, std::uint64_t last) {
  client.confirmed = std::max(client.confirmed, std::min(last, client.last));
  const Instant now = env_.now();
  Duration waited{};
  for (; !client.recalls.empty() && client.recalls.front().number <= client.confirmed; client.recalls.pop_front()) {
    const Recall& done = client.recalls.front();
    // After that time the delay has been noted already.
    if (done.awaited && now < done.relied_until) waited = std::max<Duration>(waited, now - *done.awaited);
  }
  if (waited > kConfirmedSoon) note_late(client.key, waited);
}

void ClientLeases::recall(Client& client, Id part) {
  const Id directory = client.directories.extract(part).mapped().directory;
  client.recalls.push_back({++client.last, part, directory, client.relies_until});
  client.changed.notify_all();
}

ClientLeases::Delays& ClientLeases::delays_of(const std::string& key) {
  const Instant now = env_.now();
  std::erase_if(delays_, [now](const auto& known) { return now >= known.second.forgotten_at; });
  const auto [delays, fresh] = delays_.try_emplace(key);
  if (fresh) delays->second.forgotten_at = now + kDelaysForgotten;
  return delays->second;
}

void ClientLeases::note_late(const std::string& key, Duration waited) {
  Delays& delays = delays_of(key);
  delays.late += waited - kConfirmedSoon;
  if (delays.late < kLateMax) return;
  delays.late = Duration(0);
  note_delay(key);
}

bool ClientLeases::is_barred(const std::string& key) const {
  const auto delays = delays_.find(key);
  return delays != delays_.end() && delays->second.pause > kDelayedPauseMin &&
         env_.now() < delays->second.refused_until;
}

void ClientLeases::note_delay(const std::string& key) {
  const Instant now = env_.now();
  Delays& delays = delays_of(key);
  if (now < delays.refused_until) return;
  delays.pause = std::clamp(2 * delays.pause, kDelayedPauseMin, kDelayedPauseMax);
  delays.refused_until = now + delays.pause;
  delays.forgotten_at = delays.refused_until + kDelaysForgotten;
}

void ClientLeases::extend(Client& client) {
  const Instant now = env_.now();
  Instant until = now + kReliedMax;
  std::erase_if(client.directories, [now](const auto& cached) { return now >= cached.second.until; });
  const bool barred = is_barred(client.key);
  std::vector<Id> ending;
  for (const auto& [directory, cached] : client.directories) {
    // This also has the lease extended.
    const bool held = !barred && leases_.held(directory) == cached.lease;
    const Instant end = leases_.held_until(directory);
    if (held && end >= now + kLeftMin) {
      until = std::min(until, end);
    } else {
      ending.push_back(directory);
    }
  }
  for (const Id& directory : ending) recall(client, directory);
  client.relies_until = std::max(client.relies_until, until);
}

Task<bool> ClientLeases::wait(ClientPtr client, Instant until) {
  Event& changed = client->changed;
  TimerId timer = env_.clock().call_at(until, [&changed] { changed.notify_all(); });
  const bool woken = co_await changed.wait();
  env_.clock().cancel(timer);
  co_return woken;
}

// --- requests ---

Task<Result<net::WatchLeasesResponse>> ClientLeases::watch(Caller caller, net::WatchLeasesRequest request) {
  const Instant arrived = env_.now();
  Instant answer_at = arrived + kWatchTime;
  net::WatchLeasesResponse response{.client = request.client};
  ClientPtr client = find(request.client, caller);
  if (!client) {
    if (stopping_) co_return Error(Code::closed, "the node is stopping");
    CO_ASSIGN_OR_RETURN(response.client, add(caller));
    client = clients_.at(response.client);
    answer_at = arrived;
  } else {
    confirm(*client, request.confirmed);
  }
  client->heard = arrived;
  const std::uint64_t number = ++client->watches;
  client->changed.notify_all();
  while (client->recalls.empty() && client->watches == number && !stopping_ && env_.now() < answer_at) {
    const bool woken = co_await wait(client, answer_at);
    if (!woken) co_return Code::cancelled;
  }
  if (client->watches != number) co_return Error(Code::superseded, "the client has sent another request");
  if (stopping_ && client->recalls.empty()) co_return Error(Code::closed, "the node is stopping");
  // A client that ignores recalls gets no more time.
  if (!stopping_ && client->confirmed >= client->told) extend(*client);
  response.last = client->told = client->last;
  for (const Recall& recall : client->recalls) response.recalled.push_back(recall.directory);
  response.valid_ms = static_cast<std::uint32_t>(to_ms(std::max(client->relies_until - arrived, Duration(0))));
  co_return response;
}

Task<Result<net::CacheDirectoryResponse>> ClientLeases::keep(Caller caller, net::CacheDirectoryRequest request,
                                                             Duration timeout) {
  net::CacheDirectoryResponse response;
  ClientPtr client = find(request.client, caller);
  if (!client) co_return response;
  Namespace& names = files_.names();
  CO_ASSIGN_OR_RETURN(const Id directory, co_await names.file_id(caller, request.path, Permission::read, timeout));
  if (!client->directories.contains(directory) && !has_space(*client)) co_return response;
  // The handle that came with a write lease names it.
  CO_ASSIGN_OR_RETURN(const Resolved at,
                      co_await names.resolve(caller, request.path, Permission::read, FollowSymlinks::no, timeout));
  caller.lease = at.caller.lease;
  auto is_held = [this](const Id& key) { return leases_.held(key) != 0; };
  if (!std::ranges::all_of(keys_of(directory), is_held)) {
    CO_ASSIGN_OR_RETURN(const bool quiet, co_await prepare_lease(names.tree(), directory, caller.lease, timeout));
    if (!quiet) co_return response;
    Status acquired = co_await leases_.acquire(keys_of(directory), std::min(timeout, kAcquireTimeout));
    if (acquired.is(Code::cancelled)) co_return Code::cancelled;
    if (!acquired.ok()) co_return response;
  }
  std::map<Id, std::uint64_t> held;
  for (const Id& key : keys_of(directory)) held[key] = leases_.held(key);
  net::CacheDirectoryResponse found;
  if (request.after.empty()) {
    CO_ASSIGN_OR_RETURN(Namespace::Found own,
                        co_await names.look_up(caller, request.path, FollowSymlinks::no, timeout));
    found.directory = without_content(std::move(own.inode));
    found.handle = std::move(own.handle);
  }
  DetailedListing listing;
  if (!request.after.empty() || found.directory.type == FileType::directory) {
    CO_ASSIGN_OR_RETURN(listing, co_await names.list_details(std::move(caller), std::move(request.path),
                                                             std::move(request.after), kEntriesAtOnce, timeout, false));
  }
  if (found.directory.lease) co_return response;
  // Listing it may have shown that it has other parts.
  for (const Id& key : keys_of(directory))
    if (!may_cache(*client, key, Cached{directory, held[key], env_.now() + kDirectoryCacheTtl * 3 / 2}))
      co_return response;
  found.granted = true;
  for (ListedInode& listed : listing.entries) listed.inode = without_content(std::move(listed.inode));
  fit_to_response(listing);
  found.page = std::move(listing);
  co_return found;
}

bool ClientLeases::has_space(const Client& client) const {
  auto delays = delays_.find(client.key);
  if (delays != delays_.end() && env_.now() < delays->second.refused_until) return false;
  if (client.directories.size() >= kDirectoriesMax || client.recalls.size() >= kDirectoriesMax) return false;
  std::size_t all = 0, of_key = 0;
  for (const auto& [number, other] : clients_) {
    all += other->directories.size();
    if (other->key == client.key) of_key += other->directories.size();
  }
  return fits(kAllDirectoriesMax, all, of_key);
}

std::vector<Id> ClientLeases::keys_of(const Id& directory) {
  std::vector<Id> keys(1, directory);
  for (const PartState& part : files_.names().tree().parts().cached(directory))
    if (part.partition_key != directory) keys.push_back(part.partition_key);
  return keys;
}

bool ClientLeases::may_cache(Client& client, const Id& part, Cached cached) {
  if (stopping_) return false;
  auto known = client.directories.find(part);
  if (known != client.directories.end() && known->second.lease != cached.lease) {
    // The client may have entries from before the lease was interrupted.
    recall(client, part);
    return false;
  }
  // What the client was told about its other directories applies to this one, too.
  const bool held = cached.lease != 0 && leases_.held(part) == cached.lease;
  if (!held || leases_.held_until(part) < client.relies_until) return false;
  // A directory that the client has read again stays.
  if (known == client.directories.end() && !has_space(client)) return false;
  client.directories[part] = cached;
  return true;
}

Task<Status> ClientLeases::recall(std::vector<Id> parts) {
  struct Waiting {
    ClientPtr client;
    std::uint64_t number = 0;
    Instant until;
  };
  const Instant began = env_.now();
  std::ranges::sort(parts);
  std::vector<Waiting> all;
  for (const auto& [name, client] : clients_) {
    for (const Id& part : parts)
      if (client->directories.contains(part)) recall(*client, part);
    // Include the leases that were recalled before, and may still be in use.
    for (Recall& recalled : client->recalls) {
      if (!std::ranges::binary_search(parts, recalled.part)) continue;
      if (!recalled.awaited) recalled.awaited = began;
      all.push_back({.client = client, .number = recalled.number, .until = recalled.relied_until});
    }
  }
  for (const Waiting& one : all) {
    while (one.client->confirmed < one.number && env_.now() < one.until) {
      const bool woken = co_await wait(one.client, one.until);
      if (!woken) co_return Code::cancelled;
    }
    if (one.client->confirmed < one.number && one.until > began) note_delay(one.client->key);
  }
  co_return Status();
}

}  // namespace vnetfs::node
