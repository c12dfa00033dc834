// A tenant with a hostile client tries one route after the other to occupy more than its quota allows. The nodes must
// never hold more than is promised, and the space must return. Then honest clients work at the limit, and never fail.
#include "base/bounded_tasks.h"
#include "net/messages/access.h"
#include "node/client/remote/client_session.h"
#include "node/client/remote/remote_quotas.h"
#include "node/client/remote/remote_trash.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

class SpaceAttacks {
 public:
  static constexpr std::uint64_t kQuota = 1 * kMiB, kPiece = 256 * kKiB, kCopies = 3;
  // As in docs/design/tenants.md.
  static constexpr std::uint64_t kLimit = 2 * kQuota + 16 * kMiB, kPromised = kLimit + kLimit / 10 + kPiece;
  // Most of the allowance is taken at the start, so that each route reaches the limit soon.
  static constexpr std::uint64_t kBallast = 15 * kMiB, kAttempted = 8 * kMiB;
  static constexpr Duration kTimeout = seconds(90);
  static constexpr char kRoot[] = "/tenants/acme";

  SpaceAttacks(Env& env, Run& run, const ClusterPlan& plan, const node::AccessKeyText& key)
      : run_(run),
        plan_(plan),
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
    std::uint64_t bytes;  // that a step occupies at least
  };
  static const Route kRoutes[13];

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
  Task<Status> store(std::string path, std::size_t size) {
    const ByteVector content = noise(size);
    node::MemorySource source(content);
    node::Storer storer(client_.env, client_.files, client_.holders);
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
      if (put.ok()) co_return Status();
      if (!put.is(Code::busy)) co_return put.error();
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(5)));
    }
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
  Task<Status> trashed_inline(std::string path) {
    CO_RETURN_IF_ERROR(co_await store(path, 60 * kKiB));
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
    for (int i = 0; route.bytes < 4 * kKiB && i < 50; ++i)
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
    if (most > kPromised) co_return Error(Code::failed, "they occupy " + std::to_string(most) + " bytes");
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
    for (; !open_files_.empty(); open_files_.pop_back())
      CO_RETURN_IF_ERROR(co_await session_.release_open(open_files_.back(), kTimeout));
    CO_RETURN_IF_ERROR(co_await client_.names.remove_tree(directory(), kTimeout));
    CO_RETURN_IF_ERROR(co_await trash_.empty(kRoot));
    in_records_ = 0;
    co_return co_await sleep_for(client_.env, seconds(60));
  }

  Task<Status> work_honestly() {
    constexpr std::size_t kAtOnce = 100;
    for (int round = 0; round < 6; ++round) CO_RETURN_IF_ERROR(co_await store(directory() + "/same", kQuota - kKiB));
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
    // Any seven consecutive seeds take all routes.
    for (std::size_t i = 0; i < 2; ++i) {
      const Route route = kRoutes[(run_.seed() + 1 + 6 * i) % std::size(kRoutes)];
      CO_RETURN_IF_ERROR(co_await client_.names.make_directory(directory(), false, usual, kTimeout));
      Status done = co_await attack(route);
      if (done.ok()) done = co_await clean_up();
      if (!done.ok()) co_return std::move(done).error().with_context(route.name);
    }
    CO_RETURN_IF_ERROR(co_await client_.names.make_directory(directory(), false, usual, kTimeout));
    co_return co_await work_honestly();
  }

  Run& run_;
  const ClusterPlan& plan_;
  FullClient client_;
  node::ClientSession session_;
  node::RemoteTrash trash_;
  std::vector<node::UploadKey> uploads_;
  std::vector<Id> open_files_;
  std::uint64_t steps_ = 0;
  std::uint64_t in_records_ = 0;  // what the nodes have acknowledged, and must still have
};

const SpaceAttacks::Route SpaceAttacks::kRoutes[] = {
    {"unfinished stores", &SpaceAttacks::unfinished, kPiece},
    {"concurrent stores", &SpaceAttacks::many_at_once, kAttempted},
    {"aborted stores", &SpaceAttacks::aborted, kPiece},
    {"unrecorded chunks", &SpaceAttacks::unrecorded, kPiece / kCopies},
    {"slivers of chunks", &SpaceAttacks::sliver, kPiece},
    {"overwritten files", &SpaceAttacks::overwritten, kPiece},
    {"patches", &SpaceAttacks::patched, 48 * kKiB},
    {"removed files", &SpaceAttacks::trashed, kPiece},
    {"removed small files", &SpaceAttacks::trashed_inline, 60 * kKiB},
    {"removed open files", &SpaceAttacks::kept_open, 60 * kKiB},
    {"removed symbolic links", &SpaceAttacks::trashed_symlinks, 4000},
    {"large attributes", &SpaceAttacks::large_attributes, 60 * kKiB},
    {"empty files", &SpaceAttacks::empty_names, 650},
};

Task<Result<node::AccessKeyText>> create_limited_tenant(FullClient& admin) {
  constexpr Duration timeout = SpaceAttacks::kTimeout;
  CO_RETURN_IF_ERROR(co_await admin.session.connect(timeout));
  const net::ChangeAccountRequest tenant{net::AccountKind::tenant, net::AccountAction::create, "acme"};
  CO_RETURN_IF_ERROR(co_await admin.session.ask<net::ChangeAccount>(tenant, timeout));
  net::ChangeAccountRequest user{net::AccountKind::user, net::AccountAction::create, "acme/boss"};
  user.change.groups.emplace(1, "acme/admins");
  CO_RETURN_IF_ERROR(co_await admin.session.ask<net::ChangeAccount>(user, timeout));
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await admin.names.make_directory(SpaceAttacks::kRoot, true, usual, timeout));
  CO_RETURN_IF_ERROR(
      co_await node::set_quota(admin.names, SpaceAttacks::kRoot, SpaceAttacks::kQuota, std::nullopt, timeout));
  const net::CreateKeyRequest request{.user = user.name};
  CO_ASSIGN_OR_RETURN(const auto key, co_await admin.session.ask<net::CreateKey>(request, timeout));
  co_return node::AccessKeyText::parse(key.key);
}

Task<Status> attack_space(Env& env, Run* run, ClusterPlan plan, node::AccessKeyText root_key) {
  FullClient admin(env, plan, root_key);
  const auto key = co_await create_limited_tenant(admin);
  co_await admin.session.stop();
  if (!key.ok()) co_return key.error();
  SpaceAttacks attacks(env, *run, plan, *key);
  co_return co_await attacks.run();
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
  KilledAtEnd killed(world);
  const Status done = world.run(world.add_machine("tenant"), attack_space, &run, plan, key);
  const FailureKind kind = done.is(Code::failed) ? FailureKind::safety : FailureKind::liveness;
  run.expect(done.ok(), kind, done.ok() ? "" : done.error().to_string());
}

const Registration tenant_space_registration("tenant-space",
                                             "by no route does a tenant occupy more than its quota allows",
                                             tenant_space_scenario);

}  // namespace

}  // namespace vnetfs::sim
