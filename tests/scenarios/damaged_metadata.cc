// The metadata of all nodes is damaged at once. Errors that pass, and damage at different places, cost nothing and need
// no command. Damage in the last replica costs what it touched: after a recovery, each file is intact or was named.
#include "tests/scenarios/damage_steps.h"
#include "tests/scenarios/killed_at_end.h"

namespace vnetfs::sim {

namespace {

class DamagedMetadata {
 public:
  explicit DamagedMetadata(Run& run)
      : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("damaged-metadata")) {}
  void run();

 private:
  static constexpr Duration kTimeout = seconds(10);
  using Self = DamagedMetadata;

  Task<Status> change_some(node::ClientParts& client);
  Task<Status> read_all(node::ClientParts& client);
  Task<Status> scrub(node::ClientParts& client) { return scrub_everywhere(client); }
  Task<Status> check_intact(node::ClientParts& client);
  Task<Status> recover(node::ClientParts& client) { return recover_all(client, run_, named_); }
  Task<Status> search_losses(node::ClientParts& client) { return accept_lost_data(client, named_); }

  std::vector<std::string> files_of(std::size_t machine, std::string_view pattern);
  bool heals();
  bool passing_errors();
  bool damage_everywhere();
  bool damage_running_logs();
  bool restore_old_images();
  bool damage_last_replica();
  void damage_content(const std::string& path);

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_{.partitions = 2, .metadata_memory = 48 * kKiB};
  ClientSteps<Self> client_{run_, world_, *this, plan_, kTimeout};
  std::map<std::string, std::vector<ByteVector>> versions_;  // of each file; an empty one: it did not exist
  std::optional<std::string> unfinished_;                    // its last version may not be stored yet
  std::set<std::string> named_, lost_;
};

Task<Status> DamagedMetadata::change_some(node::ClientParts& client) {
  node::Storer storer(client.env, client.files, client.holders);
  for (int i = 0; i < 30; ++i, unfinished_.reset()) {
    if (!unfinished_) {
      unfinished_ = "/d" + std::to_string(dice_.below(3)) + "/f" + std::to_string(dice_.below(15));
      std::vector<ByteVector>& versions = versions_.try_emplace(*unfinished_, 1).first->second;
      dice_.fill(versions.emplace_back(dice_.one_in(6) ? 0 : dice_.between(100, 2000)));
    }
    const std::string path = *unfinished_;
    const node::Attributes usual;
    CO_RETURN_IF_ERROR(co_await client.names.make_directory(path.substr(0, 3), true, usual, kTimeout));
    if (versions_[path].back().empty()) {
      const auto removed = co_await client.names.remove_tree(path, kTimeout);
      if (!removed.is(Code::not_found)) CO_RETURN_IF_ERROR(removed);
      continue;
    }
    node::MemorySource source(versions_[path].back());
    node::StoreOptions options;
    options.record_timeout = kTimeout;
    CO_RETURN_IF_ERROR(co_await storer.store(path, source, options));
  }
  co_return Status();
}

Task<Status> DamagedMetadata::read_all(node::ClientParts& client) {
  node::Fetcher fetcher(client.env, client.files, client.holders);
  for (const auto& [path, versions] : versions_) {
    node::MemorySink sink;
    node::FetchOptions options;
    options.record_timeout = kTimeout;
    auto fetched = co_await fetcher.fetch(path, sink, options);
    if (!fetched.ok() && !fetched.is(Code::not_found)) co_return std::move(fetched).error().with_context(path);
    const ByteVector content = to_vector(sink.take());
    if (content == versions.back()) continue;
    lost_.insert(path);
    run_.expect(std::ranges::count(versions, content) > 0, FailureKind::safety, path + " has wrong bytes");
    run_.expect(named_.contains(path) || named_.contains(path.substr(0, 3)), FailureKind::safety,
                path + " is lost or outdated, and was not named");
  }
  co_return Status();
}

Task<Status> DamagedMetadata::check_intact(node::ClientParts& client) {
  CO_RETURN_IF_ERROR(co_await scrub(client));
  for (const std::size_t number : plan_.contacts)
    if (world_.machine(number).env().metrics().gauge("vortex_raft_groups_damaged", "").value() > 0)
      co_return Error(Code::failed, "machine " + std::to_string(number) + " has a damaged replica");
  if (plan_.contacts.size() < plan_.nodes) co_return Status();
  co_return co_await require_health(client);
}

std::vector<std::string> DamagedMetadata::files_of(std::size_t machine, std::string_view pattern) {
  Drive& drive = world_.machine(machine).drive();
  std::vector<std::string> files = files_below(drive, "data/meta/ck");
  std::ranges::move(files_below(drive, "data/meta/wal"), std::back_inserter(files));
  std::erase_if(files, [pattern](const std::string& path) { return !path.contains(pattern); });
  return files;
}

bool DamagedMetadata::heals() {
  return client_.eventually(&Self::check_intact, FailureKind::liveness, "the damage stays") &&
         client_.eventually(&Self::read_all, FailureKind::safety, "an intact file is not readable") &&
         client_.eventually(&Self::change_some, FailureKind::liveness, "changing files");
}

bool DamagedMetadata::passing_errors() {
  for (const std::size_t number : plan_.contacts)
    world_.machine(number).drive().fail({.op = DiskOp::read, .path = "meta/ck/", .count = UINT64_MAX});
  (void)client_.attempt(&Self::scrub).ok();
  (void)client_.attempt(&Self::read_all).ok();
  for (const std::size_t number : plan_.contacts) world_.machine(number).drive().clear_faults();
  return heals();
}

// One machine loses any blocks and values, if it has peers. The others lose the top blocks, without which they can read
// none of their tables.
bool DamagedMetadata::damage_everywhere() {
  const std::size_t worst = plan_.nodes == 1 ? 0 : dice_.between(1, plan_.nodes);
  world_.run_for(seconds(2));
  for (const std::size_t number : plan_.contacts) {
    Drive& drive = world_.machine(number).drive();
    for (const std::string& path : files_of(number, number == worst ? "/ck/" : "/table-")) {
      const std::size_t size = drive.peek(path)->size();
      CHECK(drive.flip_bit(path, number == worst ? dice_.below(size) : size - 1, 0).ok());
    }
  }
  if (dice_.one_in(2)) cut_power_and_restart(world_, plan_);
  const bool gave_up = plan_.nodes > 1 && dice_.one_in(2) && client_.attempt(&Self::search_losses).is(Code::damaged);
  if (!run_.expect(!gave_up, FailureKind::liveness, "reading all records ends at damage that only the leader has"))
    return false;
  return client_.eventually(&Self::change_some, FailureKind::liveness, "changing files beside damage") && heals();
}

// A scrub finds it while the records are still in memory.
bool DamagedMetadata::damage_running_logs() {
  world_.run_for(seconds(2));
  for (const std::size_t number : plan_.contacts) {
    Drive& drive = world_.machine(number).drive();
    for (const std::string& path : files_of(number, ".wal")) {
      const std::size_t used = as_text(drive.peek(path).value()).find_last_not_of('\0') + 1;
      for (int flip = 0; flip < 100 && used > 0; ++flip) CHECK(drive.flip_bit(path, dice_.below(used), 0).ok());
    }
  }
  if (!client_.eventually(&Self::scrub, FailureKind::liveness, "scrubbing the logs")) return false;
  cut_power_and_restart(world_, plan_);
  return heals();
}

// The whole cluster goes back to one moment, and has exactly the files of that moment.
bool DamagedMetadata::restore_old_images() {
  std::map<std::size_t, Backup> images;
  for (const std::size_t number : plan_.contacts) images[number] = world_.machine(number).drive().back_up();
  const auto versions = versions_;
  if (!heals()) return false;
  for (const std::size_t number : plan_.contacts) world_.machine(number).power_cut();
  for (const auto& [number, image] : images) world_.machine(number).drive().restore(image);
  for (auto& [path, later] : versions_)
    later = versions.contains(path) ? versions.at(path) : std::vector<ByteVector>(1);
  cut_power_and_restart(world_, plan_);
  return heals();
}

// Wherever the last content of this file is: in the log, a table or a value file.
void DamagedMetadata::damage_content(const std::string& path) {
  Drive& drive = world_.machine(1).drive();
  const std::string_view middle = as_text(versions_[path].back()).substr(40, 16);
  for (const std::string& file : files_of(1, "")) {
    const std::size_t at = as_text(drive.peek(file).value()).find(middle);
    if (at != std::string_view::npos) CHECK(drive.flip_bit(file, at, 0).ok());
  }
}

bool DamagedMetadata::damage_last_replica() {
  world_.run_for(seconds(2));
  for (const std::size_t number : std::exchange(plan_.contacts, {1})) world_.machine(number).power_cut();
  std::size_t victims = 0;
  for (const auto& [path, versions] : versions_) {
    if (versions.back().empty() || !dice_.one_in(8)) continue;
    damage_content(path);
    ++victims;
  }
  restart_node(world_, plan_, 1);
  const ByteVector own = world_.machine(1).drive().peek("data/recovery.key").value();
  const node::AccessKeyText root = std::exchange(client_.key, node::AccessKeyText::parse(as_text(own)).value());
  if (!client_.eventually(&Self::recover, FailureKind::liveness, "recovering")) return false;
  client_.key = root;
  if (!client_.eventually(&Self::scrub, FailureKind::liveness, "scrubbing") ||
      !client_.eventually(&Self::recover, FailureKind::liveness, "recovering after the scrub") ||
      !client_.eventually(&Self::read_all, FailureKind::safety, "a file is not readable after the recovery"))
    return false;
  run_.measure("files lost", lost_.size());
  // These tiny blocks have at most the location of another content beside the damaged one.
  return run_.expect(lost_.size() <= 2 * victims, FailureKind::safety, "more is lost than was damaged");
}

void DamagedMetadata::run() {
  plan_.nodes = std::array<std::size_t, 4>{5, 1, 2, 3}[run_.seed() % 4];
  plan_.encrypted = encrypts_nodes(world_) && plan_.nodes > 1;
  const KilledAtEnd killed(world_);
  client_.key = start_cluster(world_, plan_);
  if (world_.failure() != FailureKind::none) return;
  for (std::size_t number = 1; number <= plan_.nodes; ++number) {
    world_.machine(number).drive().options().cached = 0;
    plan_.contacts.insert(number);
  }
  if (!heals() || !passing_errors() || !damage_everywhere()) return;
  if (dice_.one_in(2) ? !damage_running_logs() : !restore_old_images()) return;
  // One of five machines lacks partitions, and encrypted contents cannot be found.
  if (plan_.nodes == 5 || plan_.encrypted || !damage_last_replica()) return;
  if (plan_.nodes == 1) heals();
}

void damaged_metadata(Run& run) { DamagedMetadata(run).run(); }

const Registration damaged_metadata_registration("damaged-metadata",
                                                 "damage in all replicas costs only what no disk has",
                                                 damaged_metadata);

}  // namespace

}  // namespace vnetfs::sim
