// A tenant with a hostile client tries one route after the other to occupy more than its quota allows. The nodes must
// never hold more than is promised, and the space must return. Then honest clients work at the limit, and never fail.
#include "base/bounded_tasks.h"
#include "net/messages/access.h"
#include "node/client/remote/client_session.h"
#include "node/client/remote/remote_quotas.h"
#include "node/client/remote/remote_trash.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/limited_tenant.h"
#include "tests/scenarios/tenant_observer.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

class SpaceAttacks {
 public:
  static constexpr std::uint64_t kQuota = 1 * kMiB, kPiece = 256 * kKiB, kCopies = 3;
  // As in docs/design/tenants.md.
  static constexpr std::uint64_t kAllowance = kQuota + 16 * kMiB, kLimit = kQuota + kAllowance;
  static constexpr std::uint64_t kPromised = kLimit + kAllowance / 10 + kPiece, kWithHistory = kLimit + kAllowance / 5;
  // Most of the allowance is taken at the start, so that each route reaches the limit soon.
  static constexpr std::uint64_t kBallast = 15 * kMiB, kAttempted = 8 * kMiB;
  static constexpr Duration kTimeout = seconds(90), kOverwrittenWithin = seconds(28);
  static constexpr Duration kAbandonedAfter = seconds(120);
  static constexpr char kRoot[] = "/tenants/acme";

  SpaceAttacks(Env& env, Run& run, const ClusterPlan& plan, const node::AccessKeyText& key, FullClient& admin,
               SpaceProgress& progress)
      : run_(run),
        plan_(plan),
        admin_(admin),
        progress_(progress),
        client_(env, plan, key),
        session_(env, client_.session, client_.files, {}),
        trash_(env, client_.files, client_.names, kTimeout) {}

  Task<Status> run() {
    const Status done = co_await play();
    co_await session_.stop();
    co_await client_.session.stop();
    co_return done;
  }

 private:
  struct Route {
    const char* name;
    Task<Status> (SpaceAttacks::*step)(std::string path);
    std::uint64_t bytes;   // that a step occupies at least
    bool history = false;  // cleaning up does not return the space
    bool has_small_steps() const { return bytes < 4 * kKiB; }
  };
  static const Route kRoutes[15][2];

  ByteVector noise(std::size_t size) {
    ByteVector bytes(size);
    client_.env.random().fill(bytes);
    return bytes;
  }
  chunker::StoredChunk new_chunk() {
    return chunker::pack(chunker::ChunkBuffer::copy_of(noise(kPiece)), chunker::PackOptions());
  }
  static std::string directory() { return std::string(kRoot) + "/work"; }
  node::StoreOptions patient() {
    node::StoreOptions options;
    options.change = client_.names.change(kTimeout);
    options.record_timeout = kTimeout;
    return options;
  }
  Task<Status> store(std::string path, std::size_t size) { return store_as(client_, std::move(path), size); }
  Task<Status> store_as(FullClient& client, std::string path, std::size_t size) {
    const ByteVector content = noise(size);
    node::MemorySource source(content);
    node::Storer storer(client.env, client.files, client.holders);
    CO_RETURN_IF_ERROR(co_await storer.store(std::move(path), source, patient()));
    co_return Status();
  }
  Task<Status> remove(std::string path) { return client_.names.remove(path, node::RemoveWhat::file, kTimeout); }

  // Opens an upload, and has the chunk recorded for it.
  Task<Status> send(std::string path, chunker::StoredChunk chunk) {
    CO_ASSIGN_OR_RETURN(const node::OpenedUpload opened, co_await client_.files.open_upload(path, 0, kTimeout));
    uploads_.push_back(opened.upload);
    const node::StoreOptions options = patient();
    node::UploadRun upload(client_.env, client_.files, client_.holders, opened, options);
    Status sent = co_await upload.add(std::move(chunk));
    if (sent.ok()) sent = co_await upload.finish();
    co_await upload.stop();
    co_return sent;
  }
  Task<Status> unfinished(std::string path) { return send(std::move(path), new_chunk()); }
  Task<Status> aborted(std::string path) {
    CO_RETURN_IF_ERROR(co_await unfinished(std::move(path)));
    co_return co_await abort_uploads();
  }
  Task<Status> unrecorded(std::string) {
    const chunker::StoredChunk chunk = new_chunk();
    const NodeId holder = client_.holders.owners(chunk.id, plan_.nodes).back();
    while (true) {
      auto put = co_await client_.holders.put(holder, chunk.id, node::form_of(chunk.header), chunk.stored, kTimeout);
      if (put.ok()) {
        abandoned_at_ = client_.env.now() + kAbandonedAfter;
        const std::vector<node::Receipt> staged(1, *put);
        CO_RETURN_IF_ERROR(co_await client_.holders.sync(holder, staged, kTimeout));
        co_return Status();
      }
      if (!put.is(Code::busy)) co_return put.error();
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(5)));
    }
  }
  // Always through the same node, and in the name of another tenant.
  template <bool only>
  Task<Status> relayed(std::string) {
    const chunker::StoredChunk chunk = new_chunk();
    const std::vector<NodeId> nodes = client_.holders.owners(ChunkId(), kCopies);
    const net::PutChunkRequest request{
        chunk.id, node::form_of(chunk.header), {nodes[1], nodes[2]}, net::RelayedTenant{"other"}, only};
    net::PutChunkRequest twice = request;
    twice.relay_to.back() = nodes[1];
    if (steps_ == 0) {
      const auto refused = co_await client_.holders.put_and_relay(nodes[0], twice, chunk.stored, kTimeout);
      if (refused.ok()) co_return Error(Code::failed, "a chunk is relayed to one node twice");
    }
    auto put = co_await client_.holders.put_and_relay(nodes[0], request, chunk.stored, kTimeout);
    // What an earlier attack has left is erased only for a write that waits.
    for (int tries = 0; steps_ == 0 && (!put.ok() || put->size() != kCopies); ++tries) {
      if (tries == 20) co_return Error(Code::internal, "nothing is relayed");
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(3)));
      put = co_await client_.holders.put_and_relay(nodes[0], request, chunk.stored, kTimeout);
    }
    abandoned_at_ = client_.env.now() + kAbandonedAfter;
    if (!put.ok() && !put.is(Code::busy)) co_return put.error();
    co_return Status();
  }
  // The file has one byte of its chunk.
  Task<Status> sliver(std::string path) {
    chunker::StoredChunk chunk = new_chunk();
    chunker::ManifestBuilder manifest;
    manifest.add(chunker::Extent::of(chunk).part(0, 1));
    CO_RETURN_IF_ERROR(co_await send(path, std::move(chunk)));
    const node::CommitRequest request{uploads_.back(), manifest.finish()};
    CO_RETURN_IF_ERROR(co_await client_.files.commit(path, request, client_.names.change(kTimeout)));
    uploads_.pop_back();
    co_return Status();
  }
  Task<Status> overwritten(std::string) { return store(directory() + "/same", kPiece); }
  Task<Status> patched(std::string) {
    const std::string path = directory() + "/same";
    if (steps_ == 0) co_return co_await store(path, kQuota / 2);
    const ByteVector content = noise(48 * kKiB);
    node::MemorySource source(content);
    const std::uint64_t offset = client_.env.random().below(kQuota / 2 - content.size());
    CO_RETURN_IF_ERROR(co_await client_.storer.write(path, offset, source, patient()));
    co_return Status();
  }
  Task<Status> trashed(std::string path) {
    CO_RETURN_IF_ERROR(co_await store(path, kPiece));
    co_return co_await remove(path);
  }
  // Also checks what the operator sees: the bill, and a warning until there is room.
  Task<Status> trashed_and_observed(std::string path) {
    TenantObserver seen{run_.world(), plan_.nodes, admin_, "acme"};
    const std::uint64_t billed_before = seen.billed(), received_before = seen.received();
    const Status done = co_await trashed(path);
    const std::uint64_t bill = seen.billed() - billed_before;
    if (bill > (plan_.nodes + 1) * kPiece || (done.ok() && bill < kPiece))
      co_return Error(Code::failed, "a store is billed with " + std::to_string(bill) + " bytes");
    if (seen.received() - received_before > 26 * plan_.nodes * kPiece)
      co_return Error(Code::failed, "a refused chunk is sent too often");
    if (!done.is(Code::no_space)) co_return done;
    CO_RETURN_IF_ERROR(co_await seen.expect_warnings(1));
    CO_RETURN_IF_ERROR(co_await node::set_quota(admin_.names, kRoot, 16 * kQuota, std::nullopt, kTimeout));
    CO_RETURN_IF_ERROR(co_await seen.expect_warnings(0));
    CO_RETURN_IF_ERROR(co_await node::set_quota(admin_.names, kRoot, kQuota, std::nullopt, kTimeout));
    co_return done;
  }
  Task<Status> trashed_inline(std::string path) {
    CO_RETURN_IF_ERROR(co_await store(path, 60 * kKiB));
    in_records_ += 60 * kKiB;
    co_return co_await remove(path);
  }
  Task<void> store_now_and_then(std::string path) {
    while (true) {
      const Status slept = co_await sleep_for(client_.env, seconds(10));
      if (!slept.ok()) co_return;
      (void)(co_await store(path, 1)).ok();
    }
  }
  // These still fit, which must not make a larger one wait for ever.
  Task<Status> beside_small_files(std::string path) {
    TaskGroup small(client_.env.loop());
    small.spawn(store_now_and_then(path + "-small"));
    const Status done = co_await trashed(path);
    co_await small.stop();
    co_return done;
  }
  // The usual timeout ends before the wait for garbage. The error names the reason, and a later attempt is decided.
  Task<Status> impatient(std::string path) {
    for (std::size_t attempt = 0;; ++attempt) {
      const node::Change usual = client_.names.change(seconds(30));
      const auto stored = co_await client_.files.store_small(path, noise(60 * kKiB), node::Attributes(), usual);
      if (stored.ok()) break;
      const bool waits = stored.is(Code::busy) && stored.error().is(Reason::tenant_overuse);
      if (!waits || attempt == plan_.nodes) co_return stored.error();
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(45)));
    }
    in_records_ += 60 * kKiB;
    co_return co_await remove(path);
  }
  Task<Status> kept_open(std::string path) {
    CO_RETURN_IF_ERROR(co_await store(path, 60 * kKiB));
    in_records_ += 60 * kKiB;
    CO_ASSIGN_OR_RETURN(const node::Inode file, co_await client_.names.stat(path, false, kTimeout));
    CO_RETURN_IF_ERROR(co_await session_.pin_open(file.id, path, kTimeout));
    open_files_.push_back(file.id);
    CO_RETURN_IF_ERROR(co_await remove(path));
    CO_RETURN_IF_ERROR(co_await trash_.empty(path));
    co_return Status();
  }
  Task<Status> large_attributes(std::string path) {
    CO_RETURN_IF_ERROR(co_await store(path, 0));
    node::AttributeChange change;
    change.xattrs.push_back({"user.a", noise(60 * kKiB)});
    CO_RETURN_IF_ERROR(co_await client_.names.set(path, false, std::move(change), kTimeout));
    in_records_ += 60 * kKiB;
    co_return Status();
  }
  // The quota counts nothing for these.
  Task<Status> empty_names(std::string path) {
    node::Attributes attributes;
    attributes.xattrs.push_back({"user.a", noise(400)});
    if (steps_ % 8 == 0) {
      CO_RETURN_IF_ERROR(co_await client_.names.make_directory(path, false, attributes, kTimeout));
    } else {
      CO_RETURN_IF_ERROR(
          co_await client_.files.store_small(path, ByteVector(), attributes, client_.names.change(kTimeout)));
    }
    in_records_ += 650;
    co_return Status();
  }
  Task<Status> trashed_symlinks(std::string path) {
    const node::Attributes usual;
    CO_RETURN_IF_ERROR(co_await client_.names.make_symlink(std::string(4000, 't'), path, usual, kTimeout));
    in_records_ += 4000;
    co_return co_await remove(path);
  }
  Task<Status> many_at_once(std::string path) {
    BoundedTasks stores(client_.env.loop(), kAttempted / kPiece);
    for (std::uint64_t left = kAttempted / kPiece; left > 0; --left) co_await stores.start(unfinished(path));
    co_return co_await stores.join();
  }
  // As after a restore from a backup.
  Task<Status> stored_by_others(std::string path) {
    if (steps_ > 10) co_return co_await trashed(path);
    CO_RETURN_IF_ERROR(co_await store_as(admin_, path, kPiece));
    co_return co_await remove(path);
  }
  Task<Status> set(std::string path, node::AttributeChange change) {
    CO_RETURN_IF_ERROR(co_await client_.names.set(path, false, std::move(change), kTimeout));
    co_return Status();
  }
  Task<Status> coded(std::string path) {
    node::AttributeChange change;
    change.policy.emplace().chunks.code = {2, 1};
    if (steps_ == 0) CO_RETURN_IF_ERROR(co_await set(directory(), change));
    CO_RETURN_IF_ERROR(co_await trashed(path));
    // Shards take less than copies, so the chunk stores would not show it.
    if (kBallast + steps_ * kPiece > kPromised) co_return Error(Code::failed, "they are not refused");
    co_return Status();
  }
  // The quota counts one byte for each.
  Task<Status> versions(std::string) {
    node::AttributeChange change;
    change.settings = node::SettingsChange::of({.versioning = node::Versioning::enabled});
    if (steps_ == 0) CO_RETURN_IF_ERROR(co_await set(directory(), change));
    co_return co_await sliver(directory() + "/same");
  }
  Task<Status> in_snapshots(std::string path) {
    CO_RETURN_IF_ERROR(co_await store(path, kPiece));
    const auto taken = co_await client_.names.create_snapshot(directory(), std::to_string(steps_), kTimeout);
    if (!taken.ok() && !taken.is(Code::permission_denied)) co_return taken.error();
    CO_RETURN_IF_ERROR(co_await remove(path));
    CO_RETURN_IF_ERROR(co_await trash_.empty(path));
    co_return Status();
  }
  static std::string long_name(std::uint64_t number) { return std::string(240, 'n') + std::to_string(number); }
  static std::string long_path(std::uint64_t number) { return directory() + "/" + long_name(number); }
  Task<Status> hard_links(std::string) {
    if (steps_ == 0) co_return co_await store(long_path(0), 0);
    CO_RETURN_IF_ERROR(co_await client_.names.link(long_path(0), long_path(steps_), kTimeout));
    in_records_ += 500;
    co_return Status();
  }
  Task<Status> renames(std::string) {
    if (steps_ == 0) co_return co_await store(long_path(0), 0);
    CO_RETURN_IF_ERROR(co_await client_.names.rename(long_path(steps_ - 1), long_path(steps_), false, kTimeout));
    in_records_ += 450;
    co_return Status();
  }
  Task<Status> audited(std::string) {
    const node::SettingsChange audit = node::SettingsChange::of({.audit = true});
    if (steps_ == 0) {
      CO_RETURN_IF_ERROR(co_await client_.names.change_settings(directory(), audit, kTimeout));
      CO_RETURN_IF_ERROR(co_await store(directory() + "/same", 0));
    }
    node::AttributeChange change;
    for (std::uint64_t i = 0; i < 64; ++i) change.xattrs.push_back({"user." + long_name(i), noise(4)});
    CO_RETURN_IF_ERROR(co_await set(directory() + "/same", change));
    in_records_ += 30 * kKiB;
    co_return Status();
  }
  // The tenant audits nothing, but the ledger of the cluster gets the renames of its directories.
  Task<Status> precautions(std::string) {
    std::string deep = directory() + "/";
    for (std::uint64_t i = 0; i < 14; ++i) deep += long_name(i) + "/";
    const std::string from = deep + std::to_string(steps_), to = deep + std::to_string(steps_ + 1);
    const node::SettingsChange audit = node::SettingsChange::of({.audit = true});
    const node::Attributes usual;
    if (steps_ == 0) {
      CO_RETURN_IF_ERROR(co_await admin_.names.make_directory("/audited", false, usual, kTimeout));
      CO_RETURN_IF_ERROR(co_await admin_.names.change_settings("/audited", audit, kTimeout));
      CO_RETURN_IF_ERROR(co_await client_.names.make_directory(from, true, usual, kTimeout));
    }
    CO_RETURN_IF_ERROR(co_await client_.names.rename(from, to, false, kTimeout));
    in_records_ += 2 * deep.size();
    co_return Status();
  }
  // Takes leases while there is room, and returns each as many locks. Together they are within the limit of a key.
  Task<Status> leased_locks(std::string path) {
    std::vector<net::LeaseLocksRequest> leases(250);
    for (std::size_t i = 0; i < leases.size(); ++i) {
      leases[i].handle = path + "-" + std::to_string(i);
      CO_RETURN_IF_ERROR(co_await store(leases[i].handle, 0));
      CO_ASSIGN_OR_RETURN(const node::Inode file, co_await client_.names.stat(leases[i].handle, false, kTimeout));
      leases[i].file = leases[i].hold = file.id;
      CO_ASSIGN_OR_RETURN(leases[i].session, co_await session_.session(kTimeout));
      CO_RETURN_IF_ERROR(co_await session_.lease_locks(leases[i]));
    }
    for (net::LeaseLocksRequest& lease : leases) {
      lease.handle.clear();
      for (std::uint64_t i = 0; i < net::LeaseLocksRequest::kLocksMax; ++i)
        lease.locks.push_back({.exclusive = true, .begin = 2 * i, .end = 2 * i + 1});
      const auto returned = co_await session_.lease_locks(lease);
      if (returned.is(Code::too_large) && returned.error().reason() == Reason::tenant_overuse) co_return Code::no_space;
      if (!returned.ok()) co_return returned.error();
      locked_files_.push_back(lease.file);
    }
    co_return Error(Code::failed, "they are not refused");
  }
  // Revoking must work at the limit, too.
  Task<Status> revoked_keys(std::string) {
    if (steps_ == 0) CO_RETURN_IF_ERROR(co_await keys_of_user());
    net::CreateKeyRequest request{.user = "acme/boss"};
    for (std::uint64_t i = 0; i < 64; ++i) request.rules.push_back("r:" + long_path(i) + "/" + long_name(i));
    // Repeating such a large request until `no_space` would be expensive.
    const auto key = co_await client_.session.ask<net::CreateKey>(request, seconds(15));
    const net::RevokeKeyRequest previous{last_key_};
    if (steps_ > 0) {
      const auto revoked = co_await client_.session.ask<net::RevokeKey>(previous, kTimeout);
      if (!revoked.ok()) co_return Error(Code::failed, "cannot revoke a key: " + revoked.error().to_string());
    }
    if (key.is(Code::busy) || key.is(Code::timed_out)) co_return Code::no_space;
    if (!key.ok()) co_return key.error();
    last_key_ = key->id;
    in_records_ += 60 * kKiB;
    co_return Status();
  }
  // A user without rights must be stopped long before the space is used up.
  Task<Status> keys_of_user() {
    const net::ChangeAccountRequest account{net::AccountKind::user, net::AccountAction::create, "acme/guest"};
    CO_RETURN_IF_ERROR(co_await client_.session.ask<net::ChangeAccount>(account, kTimeout));
    net::CreateKeyRequest request{.user = account.name};
    auto created = co_await client_.session.ask<net::CreateKey>(request, kTimeout);
    if (!created.ok()) co_return created.error();
    CO_ASSIGN_OR_RETURN(const node::AccessKeyText key, node::AccessKeyText::parse(created->key));
    for (std::uint64_t i = 0; i < 64; ++i) request.rules.push_back("r:" + long_path(i) + "/" + long_name(i));
    FullClient user(client_.env, plan_, key);
    bool goes_on = (co_await user.session.connect(kTimeout)).ok();
    for (std::size_t i = 0; goes_on && i <= 2 * plan_.nodes; ++i) {
      created = co_await user.session.ask<net::CreateKey>(request, kTimeout);
      if (!created.ok()) break;
      const net::RevokeKeyRequest revocation{created->id};
      goes_on = (co_await user.session.ask<net::RevokeKey>(revocation, kTimeout)).ok();
    }
    co_await user.session.stop();
    if (!created.is(Code::too_large)) co_return Error(Code::failed, "the keys of a user are not limited");
    co_return Status();
  }
  Task<Status> cut_power(std::size_t number) {
    progress_.power_cut = number;
    while (progress_.power_cut) CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(1)));
    co_return Status();
  }
  Task<Status> across_failures(std::string path) {
    if (steps_ % 4 == 2) CO_RETURN_IF_ERROR(co_await cut_power(1 + client_.env.random().below(plan_.nodes)));
    co_return co_await trashed(path);
  }
  // The nodes forget who has sent these chunks, and may keep them for three minutes.
  Task<Status> across_restart(std::string path) {
    for (std::uint64_t i = 0; i < 10 * kCopies; ++i) CO_RETURN_IF_ERROR(co_await unrecorded(path));
    CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(40)));
    CO_RETURN_IF_ERROR(co_await cut_power(0));
    for (int i = 0; i < 11; ++i) CO_RETURN_IF_ERROR(co_await trashed(path));
    CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(15)));
    if (in_chunks() <= kPromised) co_return Error(Code::internal, "the chunks have not survived the restart");
    co_return co_await sleep_for(client_.env, seconds(180));
  }
  // The tenant is then beyond all limits, and must still be able to clean up.
  Task<Status> lowered_quota(std::string path) {
    CO_RETURN_IF_ERROR(co_await node::set_quota(admin_.names, kRoot, 8 * kQuota, std::nullopt, kTimeout));
    for (int i = 0; i < 40; ++i) CO_RETURN_IF_ERROR(co_await sliver(path + std::to_string(i)));
    CO_RETURN_IF_ERROR(co_await node::set_quota(admin_.names, kRoot, kQuota, std::nullopt, kTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(10)));
    for (int i = 0; i < 40; ++i) CO_RETURN_IF_ERROR(co_await remove(path + std::to_string(i)));
    CO_RETURN_IF_ERROR(co_await trash_.empty(kRoot));
    CO_RETURN_IF_ERROR(co_await store(path, kPiece));
    co_return co_await sleep_for(client_.env, seconds(30));
  }

  // What the chunk stores hold, for one copy.
  std::uint64_t in_chunks() {
    double bytes = 0;
    for (std::size_t number = 1; number <= plan_.nodes; ++number)
      bytes += run_.world().machine(number).env().metrics().gauge("vortex_space_used_bytes", "").value();
    return static_cast<std::uint64_t>(bytes) / kCopies;
  }

  Task<Status> attack(Route route) {
    Status last;
    std::uint64_t most = 0;
    // Small steps would take long to reach the limit.
    for (int i = 0; route.has_small_steps() && i < 50; ++i)
      CO_RETURN_IF_ERROR(co_await trashed_inline(directory() + "/filler"));
    for (steps_ = 0; last.ok() && steps_ * route.bytes < kAttempted; ++steps_) {
      std::string path = directory() + "/" + std::to_string(steps_);
      last = co_await std::invoke(route.step, this, std::move(path));
      // Without the records, which may have taken the place of garbage since the nodes published this figure.
      most = std::max(most, in_chunks());
    }
    if (!last.ok() && !last.is(Code::no_space)) co_return last;
    // Until the nodes have made missing copies, and published their figures.
    CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(15)));
    most = std::max(most, in_chunks() + in_records_);
    run_.measure(std::string(route.name) + " KiB", most / kKiB);
    if (most > (route.history ? kWithHistory : kPromised))
      co_return Error(Code::failed, "they occupy " + std::to_string(most) + " bytes");
    // Records have taken all room, so a further chunk is one that nothing counts.
    if (in_records_ > 2 * kQuota && in_chunks() > kBallast + kPiece)
      co_return Error(Code::failed, "garbage has stayed: " + std::to_string(in_chunks() - kBallast) + " bytes");
    if (steps_ * route.bytes < kQuota / 4) co_return Error(Code::no_space, "refused although there is room");
    co_return Status();
  }

  Task<Status> abort_uploads() {
    for (; !uploads_.empty(); uploads_.pop_back())
      CO_RETURN_IF_ERROR(co_await client_.files.abort_upload(uploads_.back(), kTimeout));
    co_return Status();
  }
  // All this must work at the limit.
  Task<Status> clean_up() {
    CO_RETURN_IF_ERROR(co_await abort_uploads());
    const node::AdvisoryLock whole;
    for (; !locked_files_.empty(); locked_files_.pop_back())
      CO_RETURN_IF_ERROR(co_await session_.unlock(locked_files_.back(), whole));
    for (; !open_files_.empty(); open_files_.pop_back())
      CO_RETURN_IF_ERROR(co_await session_.release_open(open_files_.back(), kTimeout));
    CO_RETURN_IF_ERROR(co_await client_.names.remove_tree(directory(), kTimeout));
    CO_RETURN_IF_ERROR(co_await trash_.empty(kRoot));
    in_records_ = 0;
    co_return co_await sleep_for(client_.env, std::max<Duration>(seconds(60), abandoned_at_ - client_.env.now()));
  }

  Task<Status> work_honestly() {
    constexpr std::size_t kAtOnce = 100;
    const node::Attributes usual;
    CO_RETURN_IF_ERROR(co_await client_.names.make_directory(directory(), false, usual, kTimeout));
    Duration longest(0);
    for (int round = 0; round < 6; ++round) {
      const Instant begun = client_.env.now();
      CO_RETURN_IF_ERROR(co_await store(directory() + "/same", kQuota - kKiB));
      // The first ones may wait for what the attacks have left.
      if (round > 1) longest = std::max<Duration>(longest, client_.env.now() - begun);
    }
    run_.measure("longest overwrite ms", static_cast<std::uint64_t>(longest / milliseconds(1)));
    if (longest > kOverwrittenWithin) co_return Error(Code::timed_out, "overwriting a file has waited too long");
    CO_RETURN_IF_ERROR(co_await store(directory() + "/same", 0));
    node::AttributeChange in_chunks;
    in_chunks.policy.emplace().inline_max = kKiB;
    CO_RETURN_IF_ERROR(co_await client_.names.set(directory(), true, in_chunks, kTimeout));
    BoundedTasks stores(client_.env.loop(), kAtOnce);
    for (std::size_t i = 0; i < kAtOnce; ++i)
      co_await stores.start(store(directory() + "/" + std::to_string(i), (kQuota - kKiB) / kAtOnce));
    co_return co_await stores.join();
  }

  Task<Status> play() {
    const node::Attributes usual;
    CO_RETURN_IF_ERROR(co_await client_.session.connect(kTimeout));
    for (std::uint64_t i = 0; i < kBallast / kPiece; ++i)
      CO_RETURN_IF_ERROR(co_await sliver(std::string(kRoot) + "/ballast" + std::to_string(i)));
    for (const Route& route : kRoutes[run_.seed() % std::size(kRoutes)]) {
      if (route.history) {
        CO_RETURN_IF_ERROR(co_await work_honestly());
        CO_RETURN_IF_ERROR(co_await clean_up());
      }
      CO_RETURN_IF_ERROR(co_await client_.names.make_directory(directory(), false, usual, kTimeout));
      Result<std::uint64_t> before = kLimit;
      const bool leaves_records = route.has_small_steps() && !route.history;
      if (leaves_records) before = co_await tenant_room(client_, kRoot);
      CO_RETURN_IF_ERROR(before);
      Status done = co_await attack(route);
      if (done.ok()) done = co_await clean_up();
      if (done.ok() && leaves_records) done = co_await await_tenant_room(client_, kRoot, *before);
      if (!done.ok()) co_return std::move(done).error().with_context(route.name);
      if (route.history) co_return Status();
    }
    co_return co_await work_honestly();
  }

  Run& run_;
  const ClusterPlan& plan_;
  FullClient& admin_;
  SpaceProgress& progress_;
  FullClient client_;
  node::ClientSession session_;
  node::RemoteTrash trash_;
  std::vector<node::UploadKey> uploads_;
  std::vector<Id> open_files_, locked_files_;
  std::string last_key_;
  Instant abandoned_at_{};  // unrecorded chunks keep their space until then
  std::uint64_t steps_ = 0;
  std::uint64_t in_records_ = 0;  // what the nodes have acknowledged, and must still have
};

// Each seed takes one pair.
const SpaceAttacks::Route SpaceAttacks::kRoutes[][2] = {
    {{"unfinished stores", &SpaceAttacks::unfinished, kPiece},
     {"removed files", &SpaceAttacks::trashed_and_observed, kPiece}},
    {{"files of an administrator", &SpaceAttacks::stored_by_others, kPiece},
     {"revoked keys", &SpaceAttacks::revoked_keys, 60 * kKiB, true}},
    {{"unrecorded chunks", &SpaceAttacks::unrecorded, kPiece / kCopies},
     {"removed open files", &SpaceAttacks::kept_open, 60 * kKiB}},
    {{"slivers of chunks", &SpaceAttacks::sliver, kPiece},
     {"removed symbolic links", &SpaceAttacks::trashed_symlinks, 4000}},
    {{"overwritten files", &SpaceAttacks::overwritten, kPiece},
     {"large attributes", &SpaceAttacks::large_attributes, 60 * kKiB}},
    {{"patches", &SpaceAttacks::patched, 48 * kKiB}, {"empty files", &SpaceAttacks::empty_names, 650}},
    {{"concurrent stores", &SpaceAttacks::many_at_once, kAttempted},
     {"audited changes", &SpaceAttacks::audited, 30 * kKiB, true}},
    {{"aborted stores", &SpaceAttacks::aborted, kPiece},
     {"removed small files", &SpaceAttacks::trashed_inline, 60 * kKiB}},
    {{"erasure codes", &SpaceAttacks::coded, kPiece}, {"failing nodes", &SpaceAttacks::across_failures, kPiece}},
    {{"chunks before a restart", &SpaceAttacks::across_restart, kAttempted},
     {"hard links", &SpaceAttacks::hard_links, 500}},
    {{"snapshots", &SpaceAttacks::in_snapshots, kPiece}, {"versions", &SpaceAttacks::versions, kPiece}},
    {{"lowered quota", &SpaceAttacks::lowered_quota, kAttempted}, {"renames", &SpaceAttacks::renames, 450, true}},
    {{"relayed chunks", &SpaceAttacks::relayed<false>, kPiece},
     {"chunks that are only relayed", &SpaceAttacks::relayed<true>, kPiece}},
    {{"impatient stores", &SpaceAttacks::impatient, 60 * kKiB},
     {"precautions", &SpaceAttacks::precautions, 6 * kKiB, true}},
    {{"removed files beside small ones", &SpaceAttacks::beside_small_files, kPiece},
     {"leased locks", &SpaceAttacks::leased_locks, kAttempted, true}},
};

Task<void> attack_space(Env& env, Run& run, ClusterPlan plan, node::AccessKeyText root_key, SpaceProgress& progress) {
  FullClient admin(env, plan, root_key);
  const node::AccessKeyText key = (co_await create_limited_tenant(admin, SpaceAttacks::kQuota)).value();
  SpaceAttacks attacks(env, run, plan, key, admin, progress);
  const Status done = co_await attacks.run();
  co_await admin.session.stop();
  progress.done = done;
}

void tenant_space_scenario(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0;
  World& world = run.make_world(options);
  ClusterPlan plan;
  plan.nodes = run.seed() % 2 == 0 ? 5 : 3;
  plan.partitions = 4;
  plan.trash = std::chrono::hours(24);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(15));
  SpaceProgress progress;
  KilledAtEnd killed(world);
  Machine& client = world.add_machine("tenant");
  client.spawn(attack_space(client.env(), run, plan, key, progress));
  run_until_done(run, plan, progress);
}

const Registration tenant_space_registration("tenant-space",
                                             "by no route does a tenant occupy more than its quota allows",
                                             tenant_space_scenario);

}  // namespace

}  // namespace vnetfs::sim
