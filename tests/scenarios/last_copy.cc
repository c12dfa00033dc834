// Read errors and wrong bytes come and go on all disks at once, so they hit every copy of a chunk. Meanwhile files are
// read, stored and removed, disks are scrubbed, and nodes restart. Then all copies or shards of a chunk are damaged for
// good, at different places. What is intact on some disk must be readable in the end, without a command. Damage to a
// last copy must cost only its file, and the space of everything must return when the files are removed.
#include "base/endian.h"
#include "net/messages/repair.h"
#include "tests/scenarios/damage_steps.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"
#include "wal/value_store/format.h"

namespace vnetfs::sim {

namespace {

class LastCopy {
 public:
  explicit LastCopy(Run& run) : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("last-copy")) {}
  void run();

 private:
  static constexpr Duration kTimeout = seconds(5);
  // Even the shards of the large file are longer than any other value, and have this many blocks.
  static constexpr std::size_t kLargeBlocks = 7, kSectorBytes = 4 * kKiB;
  using Work = ClientSteps<LastCopy>::Step;
  struct Flip {
    std::size_t machine = 0;
    std::string path;
    std::uint64_t offset = 0;
  };

  Task<Status> set_policy(node::ClientParts& client);
  Task<Status> store(node::ClientParts& client, ByteVector content);
  Task<Status> store_large(node::ClientParts& client);
  Task<Status> remove_unreadable(node::ClientParts& client);
  Task<Status> store_some(node::ClientParts& client);
  Task<Status> remove_some(node::ClientParts& client);
  Task<Status> read_all(node::ClientParts& client);
  Task<Status> scrub(node::ClientParts& client);
  Task<Status> check_healthy(node::ClientParts& client) { return require_health(client); }
  Task<Status> remove_all(node::ClientParts& client) { return remove_all_chunks(client, "/files", kTimeout); }

  // Those of the chunk store whose names begin like this, and that are not empty. The names are paths.
  std::vector<DirectoryEntry> files_of(std::size_t machine, std::string_view prefix);
  std::vector<Flip> choose_flips();
  void toggle(const std::vector<Flip>& flips);
  void disturb();
  void restart(std::size_t machine);
  std::size_t damage_large_values(std::size_t machine, std::size_t block, bool keeps_header);
  bool damage_all_copies();
  bool damage_any_file();
  void expect_empty_disks();

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_{.partitions = 4, .reclaim_grace = seconds(20), .capacity = 256 * kMiB};
  ClientSteps<LastCopy> client_{run_, world_, *this, plan_, kTimeout};
  std::map<std::string, Id> files_;   // the hashes of those that must exist
  std::set<std::string> unreadable_;  // at the last attempt
  std::uint64_t names_ = 0, failed_reads_ = 0;
  std::size_t replicas_min_ = 1;
  bool same_block_ = false;  // all copies are damaged in one block, but in different sectors
};

Task<Status> LastCopy::set_policy(node::ClientParts& client) {
  node::AttributeChange change;
  const auto replicas = static_cast<std::uint8_t>(dice_.between(replicas_min_, std::min<std::size_t>(plan_.nodes, 3)));
  change.policy = node::FilePolicy{.replicas = replicas, .replicas_min = 1};
  if (plan_.nodes >= 3 && dice_.one_in(2)) change.policy->chunks.code = {2, 1};
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory("/files", true, usual, kTimeout));
  co_return co_await node::without_response(client.names.set("/files", false, change, kTimeout));
}

Task<Status> LastCopy::store(node::ClientParts& client, ByteVector content) {
  node::Storer storer(client.env, client.files, client.holders);
  node::MemorySource source(content);
  node::StoreOptions options;
  options.record_timeout = kTimeout;
  const std::string path = "/files/" + std::to_string(++names_);
  CO_RETURN_IF_ERROR(co_await storer.store(path, source, options));
  files_[path] = sha256(content);
  co_return Status();
}

Task<Status> LastCopy::store_some(node::ClientParts& client) {
  for (int i = 0; i < 5; ++i) {
    ByteVector content(dice_.between(70'000, 400'000));
    dice_.fill(content);
    CO_RETURN_IF_ERROR(co_await store(client, std::move(content)));
  }
  co_return Status();
}

Task<Status> LastCopy::store_large(node::ClientParts& client) {
  ByteVector content(2 * kLargeBlocks * kChunkCheckBlock + dice_.below(kChunkCheckBlock));
  dice_.fill(content);
  // With zeros, it is compressed.
  if (dice_.one_in(2)) content.resize(2 * content.size());
  return store(client, std::move(content));
}

Task<Status> LastCopy::remove_unreadable(node::ClientParts& client) {
  for (const std::string& path : unreadable_)
    if (files_.erase(path) > 0) CO_RETURN_IF_ERROR(co_await client.names.remove_tree(path, kTimeout));
  co_return Status();
}

Task<Status> LastCopy::remove_some(node::ClientParts& client) {
  for (std::size_t left = files_.size() / 2; left > 0; --left) {
    const auto file = files_.extract(std::next(files_.begin(), static_cast<long>(dice_.below(files_.size()))));
    CO_RETURN_IF_ERROR(co_await client.names.remove_tree(file.key(), kTimeout));
  }
  co_return Status();
}

Task<Status> LastCopy::read_all(node::ClientParts& client) {
  node::Fetcher fetcher(client.env, client.files, client.holders);
  Status last;
  unreadable_.clear();
  for (const auto& [path, hash] : files_) {
    node::MemorySink sink;
    node::FetchOptions options;
    options.record_timeout = kTimeout;
    auto fetched = co_await fetcher.fetch(path, sink, options);
    run_.expect(!fetched.ok() || sha256(sink.take()) == hash, FailureKind::safety, path + " has wrong bytes");
    failed_reads_ += !fetched.ok();
    if (!fetched.ok()) unreadable_.insert(path);
    if (!fetched.ok()) last = std::move(fetched).error().with_context(path);
  }
  co_return last;
}

Task<Status> LastCopy::scrub(node::ClientParts& client) {
  net::ControlManagersRequest request;
  request.what = net::ManagerCommand::start_scrub;
  request.everywhere = true;
  co_return co_await node::without_response(client.session.ask<net::ControlManagers>(request, kTimeout));
}

std::vector<DirectoryEntry> LastCopy::files_of(std::size_t machine, std::string_view prefix) {
  std::vector<DirectoryEntry> files = *world_.machine(machine).drive().files().list("data/chunks");
  std::erase_if(files, [=](auto& file) { return file.directory || file.size == 0 || !file.name.starts_with(prefix); });
  for (DirectoryEntry& file : files) file.name.insert(0, "data/chunks/");
  return files;
}

std::vector<LastCopy::Flip> LastCopy::choose_flips() {
  std::vector<Flip> flips;
  for (std::size_t number = 1; number <= plan_.nodes; ++number) {
    for (const DirectoryEntry& file : files_of(number, "segment-")) {
      if (file.size < kKiB) continue;
      for (std::uint64_t at = 0; at < file.size; at += 200'000)
        flips.push_back({number, file.name, dice_.below(file.size)});
      // The first header is beyond repair. A start cannot tell it from a torn write.
      flips.insert(flips.end(), {{number, file.name, 90}, {number, file.name, 91}});
    }
  }
  return flips;
}

void LastCopy::restart(std::size_t machine) {
  dice_.one_in(2) ? world_.machine(machine).kill() : world_.machine(machine).power_cut();
  world_.machine(machine).start();
}

void LastCopy::toggle(const std::vector<Flip>& flips) {
  // The segment may have been reclaimed since.
  for (const Flip& flip : flips) (void)world_.machine(flip.machine).drive().flip_bit(flip.path, flip.offset, 0).ok();
}

void LastCopy::disturb() {
  const bool restarts = !dice_.one_in(3);
  const std::vector<Flip> flips = dice_.one_in(3) ? choose_flips() : std::vector<Flip>();
  toggle(flips);
  for (std::size_t number = 1; number <= plan_.nodes && flips.empty(); ++number) {
    const std::uint64_t count = dice_.one_in(4) ? dice_.between(1, 300) : UINT64_MAX;
    world_.machine(number).drive().fail({.op = DiskOp::read, .path = "chunks/segment-", .count = count});
  }
  const Work works[] = {&LastCopy::read_all, &LastCopy::scrub, &LastCopy::remove_some, &LastCopy::store_some};
  for (std::uint64_t steps = dice_.between(2, 5); steps > 0; --steps) {
    if (restarts && dice_.one_in(3)) {
      restart(dice_.between(1, plan_.nodes));
    } else {
      (void)client_.attempt(works[dice_.below(std::size(works))]).ok();
    }
    world_.run_for(dice_.between(Duration(0), dice_.one_in(4) ? seconds(50) : seconds(2)));
  }
  toggle(flips);
  for (std::size_t number = 1; number <= plan_.nodes; ++number) world_.machine(number).drive().clear_faults();
}

// Returns their number. The only copy is damaged in its header alone.
std::size_t LastCopy::damage_large_values(std::size_t machine, std::size_t block, bool keeps_header) {
  constexpr std::size_t kIdAt = 24, kLengthAt = 56;
  Drive& drive = world_.machine(machine).drive();
  std::size_t damaged = 0;
  for (const DirectoryEntry& file : files_of(machine, "segment-")) {
    const ByteVector bytes = *drive.peek(file.name);
    for (std::size_t at = 0; at < bytes.size(); at += wal::values::kRecordAlignment) {
      const auto prefix = wal::values::record_prefix_bytes(ByteView(bytes).subspan(at));
      if (!prefix || load_le<std::uint32_t>(&bytes[at + kLengthAt]) < kLargeBlocks * kChunkCheckBlock) continue;
      ++damaged;
      // One wrong bit can be corrected. With two, the checksums of all blocks are lost.
      if (block == 0) toggle({{machine, file.name, at + kIdAt}});
      if (block == 0 && !keeps_header) toggle({{machine, file.name, at + kIdAt + 1}});
      if (plan_.nodes == 1) continue;
      const std::size_t within =
          same_block_ ? (3 * machine - 2) * kSectorBytes : dice_.between(kSectorBytes, kChunkCheckBlock - kSectorBytes);
      const std::size_t offset = at + *prefix + block * kChunkCheckBlock + within;
      CHECK((dice_.one_in(2) ? drive.flip_bit(file.name, offset, 0) : drive.lose_block(file.name, offset)).ok());
    }
  }
  return damaged;
}

bool LastCopy::damage_all_copies() {
  replicas_min_ = std::min<std::size_t>(plan_.nodes, 2);
  for (const Work work : {&LastCopy::set_policy, &LastCopy::store_large})
    if (!client_.eventually(work, FailureKind::liveness, "storing the large file")) return false;
  world_.run_for(seconds(30));
  if (!client_.eventually(&LastCopy::check_healthy, FailureKind::liveness, "the large file lacks copies")) return false;
  const bool restarts = dice_.one_in(2);
  // Nothing can be decrypted of a damaged block.
  same_block_ = !plan_.encrypted && dice_.one_in(3);
  const std::size_t shift = dice_.below(plan_.nodes), stride = dice_.between(1, kLargeBlocks - 1);
  std::size_t damaged = 0;
  for (std::size_t number = 1; number <= plan_.nodes; ++number) {
    const std::size_t block = same_block_ ? stride : (number + shift) % plan_.nodes * stride % kLargeBlocks;
    damaged += damage_large_values(number, block, restarts || plan_.encrypted);
    if (restarts && dice_.one_in(2)) restart(number);
  }
  run_.measure("damaged for good", damaged);
  return run_.expect(damaged >= replicas_min_, FailureKind::safety, "the large file was not found") &&
         client_.eventually(&LastCopy::read_all, FailureKind::safety, "intact blocks are not combined") &&
         client_.eventually(&LastCopy::check_healthy, FailureKind::liveness,
                            "the cluster does not heal after combining");
}

// On a single server.
bool LastCopy::damage_any_file() {
  if (!client_.eventually(&LastCopy::store_some, FailureKind::liveness, "storing")) return false;
  const std::vector<DirectoryEntry> files = files_of(1, "");
  const DirectoryEntry& file = files[dice_.below(files.size())];
  const std::uint64_t offset = dice_.below(dice_.one_in(2) ? file.size : std::min<std::uint64_t>(file.size, 256));
  Drive& drive = world_.machine(1).drive();
  CHECK((dice_.one_in(2) ? drive.flip_bit(file.name, offset, 0) : drive.lose_block(file.name, offset)).ok());
  restart(1);
  if (!client_.eventually(&LastCopy::scrub, FailureKind::liveness, "starting with damage in " + file.name))
    return false;
  world_.run_for(seconds(30));
  (void)client_.attempt(&LastCopy::read_all).ok();
  run_.measure("lost files", unreadable_.size());
  // A sector can hold the end of one value and the beginning of the next.
  const std::size_t lost_max = !file.name.contains("segment-") ? 0 : offset < kSectorBytes ? 1 : 2;
  return run_.expect(unreadable_.size() <= lost_max, FailureKind::safety, "too much is lost with " + file.name) &&
         client_.eventually(&LastCopy::remove_unreadable, FailureKind::liveness, "removing lost files") &&
         client_.eventually(&LastCopy::check_healthy, FailureKind::liveness,
                            "the server does not heal without the lost files");
}

void LastCopy::expect_empty_disks() {
  // Segments that are being written are not reclaimed.
  for (std::size_t number = 1; number <= plan_.nodes; ++number) restart(number);
  auto holds_data = [](const DirectoryEntry& file) { return file.size > kChunkCheckBlock; };
  const Duration end = world_.now() + seconds(400);
  for (std::size_t number = 1; number <= plan_.nodes; ++number)
    while (std::ranges::any_of(files_of(number, "segment-"), holds_data) && world_.failure() == FailureKind::none) {
      run_.expect(world_.now() < end, FailureKind::liveness, "a damaged segment is not reclaimed");
      world_.run_for(seconds(5));
    }
}

void LastCopy::run() {
  plan_.nodes = std::array<std::size_t, 4>{5, 1, 2, 3}[run_.seed() % 4];
  plan_.encrypted = encrypts_nodes(world_);
  const KilledAtEnd killed(world_);
  client_.key = start_cluster(world_, plan_);
  if (world_.failure() != FailureKind::none) return;
  for (std::size_t number = 1; number <= plan_.nodes; ++number) world_.machine(number).drive().options().cached = 0;
  if (!client_.eventually(&LastCopy::set_policy, FailureKind::liveness, "setting the policy")) return;
  for (int round = 0; round < 3; ++round) {
    if (!client_.eventually(&LastCopy::store_some, FailureKind::liveness, "storing")) return;
    disturb();
  }
  run_.measure("failed reads", failed_reads_);
  if (!client_.eventually(&LastCopy::read_all, FailureKind::safety, "an intact file is not readable")) return;
  if (!client_.eventually(&LastCopy::check_healthy, FailureKind::liveness, "the cluster does not heal")) return;
  if (!damage_all_copies()) return;
  for (int round = 0; round < 4 && plan_.nodes == 1; ++round)
    if (!damage_any_file()) return;
  // Damage that stays must not keep the space of deleted files.
  toggle(choose_flips());
  (void)client_.attempt(&LastCopy::read_all).ok();
  if (client_.eventually(&LastCopy::remove_all, FailureKind::liveness, "space does not return")) expect_empty_disks();
}

void last_copy(Run& run) { LastCopy(run).run(); }

const Registration last_copy_registration("last-copy", "what is intact on some disk is readable in the end", last_copy);

}  // namespace

}  // namespace vnetfs::sim
