// A single server with files, hard links, a snapshot and a ledger loses one sector or bit, in any of its files. It
// starts. After a recovery each file is intact or was named, the metadata is consistent, and all space can return.
#include "net/messages/recovery.h"
#include "node/client/remote/directory_cursor.h"
#include "node/client/remote/remote_ledger.h"
#include "tests/scenarios/damage_steps.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"

namespace vnetfs::sim {

namespace {

class LostSector {
 public:
  explicit LostSector(Run& run)
      : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("lost-sector")) {}
  void run();

 private:
  static constexpr Duration kTimeout = seconds(10);
  static constexpr int kDirectories = 4, kFiles = 24;
  using Self = LostSector;

  static std::string directory(int number) { return "/d" + std::to_string(number % kDirectories); }
  Task<Status> fill(node::ClientParts& client);
  Task<Status> scrub(node::ClientParts& client) { return scrub_everywhere(client); }
  Task<Status> check_healthy(node::ClientParts& client) { return require_health(client); }
  Task<Status> recover(node::ClientParts& client) { return recover_all(client, run_, named_); }
  Task<Status> accept(node::ClientParts& client) { return accept_lost_data(client, named_); }
  Task<Status> read_files(node::ClientParts& client, std::string prefix);
  Task<Status> read_all(node::ClientParts& client);
  Task<Status> remove_all(node::ClientParts& client);

  bool succeeds(ClientSteps<Self>::Step step, const std::string& what) {
    return client_.eventually(step, FailureKind::liveness, damage_ + what);
  }
  void damage();
  bool start();
  void use_key(const char* file);

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_{.nodes = 1, .partitions = 4, .reclaim_grace = seconds(20)};
  ClientSteps<Self> client_{run_, world_, *this, plan_, kTimeout};
  std::map<std::string, Id> files_;  // with their hashes
  std::set<std::string> named_;
  std::string damage_;  // for messages
};

Task<Status> LostSector::fill(node::ClientParts& client) {
  const node::Attributes usual;
  for (int number = 0; number < kDirectories; ++number)
    CO_RETURN_IF_ERROR(co_await client.names.make_directory(directory(number), true, usual, kTimeout));
  node::Storer storer(client.env, client.files, client.holders);
  for (int number = 0; number < kFiles; ++number) {
    ByteVector content(dice_.one_in(2) ? 70'000 : 500);
    dice_.fill(content);
    node::MemorySource source(content);
    const std::string path = directory(number) + "/f" + std::to_string(number);
    const std::string link = directory(number + 1) + "/link" + std::to_string(number);
    CO_RETURN_IF_ERROR(co_await storer.store(path, source, node::StoreOptions()));
    files_[path] = sha256(content);
    if (!dice_.one_in(3)) continue;
    CO_RETURN_IF_ERROR(co_await client.names.link(path, link, kTimeout));
    files_[link] = files_[path];
  }
  co_return co_await node::without_response(client.names.create_snapshot("/", "all", kTimeout));
}

Task<Status> LostSector::read_files(node::ClientParts& client, std::string prefix) {
  node::Fetcher fetcher(client.env, client.files, client.holders);
  for (const auto& [path, hash] : files_) {
    node::MemorySink sink;
    auto fetched = co_await fetcher.fetch(prefix + path, sink, node::FetchOptions());
    run_.expect(!fetched.ok() || sha256(sink.take()) == hash, FailureKind::safety, damage_ + path + " has wrong bytes");
    if (fetched.ok()) continue;
    if (!fetched.is(Code::not_found) && !fetched.is(Code::damaged) && !fetched.is(Code::expired))
      co_return std::move(fetched).error().with_context(prefix + path);
    // Only one name of a file is reported. For snapshots, so is only the partition.
    auto is_named = [&](const auto& other) { return other.second == hash && named_.contains(other.first); };
    const bool named = std::ranges::any_of(files_, is_named) || named_.contains(path.substr(0, 3)) ||
                       named_.contains("/") || (!prefix.empty() && named_.contains(""));
    run_.expect(named, FailureKind::safety, damage_ + prefix + path + " is lost, and was not named");
  }
  co_return Status();
}

Task<Status> LostSector::read_all(node::ClientParts& client) {
  CO_RETURN_IF_ERROR(co_await read_files(client, ""));
  CO_RETURN_IF_ERROR(co_await read_files(client, "/.snapshots/all"));
  node::RemoteLedger ledger(client.session, kTimeout);
  if (named_.contains("")) ledger.visit_gap = [](const node::LedgerGap&) { return Status(); };
  const node::VisitEntry ignore = [](const std::string&, const node::MerkleTree&) { return Status(); };
  CO_ASSIGN_OR_RETURN(const node::SignedCheckpoint checkpoint, co_await ledger.checkpoint());
  CO_ASSIGN_OR_RETURN(const node::MerkleTree tree, co_await ledger.read(0, checkpoint.size, ignore));
  co_return tree.root() == checkpoint.root ? Status() : Error(Code::failed, "the ledger differs from its checkpoint");
}

Task<Status> LostSector::remove_all(node::ClientParts& client) {
  const Status deleted = co_await client.names.delete_snapshot("/", "all", kTimeout);
  if (!deleted.is(Code::not_found)) CO_RETURN_IF_ERROR(deleted);
  node::DirectoryCursor root(client.names, "/", kTimeout);
  CO_ASSIGN_OR_RETURN(const auto entries, co_await root.next());
  for (const auto& entry : entries) CO_RETURN_IF_ERROR(co_await client.names.remove_tree("/" + entry.name, kTimeout));
  CO_ASSIGN_OR_RETURN(const auto summary, co_await node::read_cluster_summary(client.session, kTimeout));
  co_return summary.nodes.at(0).chunks == 0 ? Status() : Error(Code::failed, "chunks are left");
}

void LostSector::damage() {
  Drive& drive = world_.machine(1).drive();
  // Most files are of little interest.
  const char* below =
      std::array{"data", "data/chunks", "data/meta/wal", "data/meta/ck", "data/meta/ck"}[dice_.below(5)];
  for (;; below = "data") {
    const std::vector<std::string> files = files_below(drive, below);
    if (files.empty()) continue;
    const std::string& path = files[dice_.below(files.size())];
    const std::size_t used = as_text(drive.peek(path).value()).find_last_not_of('\0') + 1;
    if (used == 0) continue;
    const std::size_t offset = dice_.one_in(8) ? used - 1 : dice_.below(used);
    CHECK((dice_.one_in(2) ? drive.flip_bit(path, offset, 0) : drive.lose_block(path, offset)).ok());
    damage_ = "with damage in " + path + " at " + std::to_string(offset) + ": ";
    return;
  }
}

bool LostSector::start() {
  restart_node(world_, plan_, 1);
  return world_.run_until([this] { return is_ready(world_, 1); }, seconds(30));
}

void LostSector::use_key(const char* file) {
  client_.key = node::AccessKeyText::parse(as_text(world_.machine(1).drive().peek(file).value())).value();
}

void LostSector::run() {
  if (dice_.one_in(2)) plan_.metadata_memory = 48 * kKiB;
  const KilledAtEnd killed(world_);
  client_.key = start_cluster(world_, plan_);
  if (world_.failure() != FailureKind::none || !succeeds(&Self::fill, "storing")) return;
  world_.run_for(seconds(40));
  world_.machine(1).drive().options().cached = 0;
  world_.machine(1).power_cut();
  damage();
  plan_.accept_old_data = !start();
  if (plan_.accept_old_data && !run_.expect(start(), FailureKind::liveness, damage_ + "the node does not start"))
    return;
  // The first key may be what is lost. Damaged tables with keys must be known, or no new one can be added.
  (void)client_.attempt(&Self::scrub).ok();
  use_key("data/recovery.key");
  if (!succeeds(&Self::recover, "recovering")) return;
  plan_.accept_old_data = false;
  plan_.new_root_key = true;
  if (!run_.expect(start(), FailureKind::liveness, damage_ + "the node does not start again")) return;
  use_key("data/root.key");
  if (!succeeds(&Self::scrub, "scrubbing")) return;
  world_.run_for(seconds(30));
  if (!succeeds(&Self::recover, "recovering after the scrub") || !succeeds(&Self::accept, "accepting lost chunks") ||
      !succeeds(&Self::check_healthy, "not healthy") || !succeeds(&Self::read_all, "reading") ||
      !succeeds(&Self::remove_all, "space does not return"))
    return;
  run_.measure("paths named", named_.size());
  const auto report = world_.run(world_.add_machine(), deep_check, plan_, client_.key);
  if (run_.expect(report.ok(), FailureKind::liveness, damage_ + "the deep check fails") && !report->sound())
    run_.expect(false, FailureKind::safety, damage_ + report->findings.front());
}

void lost_sector(Run& run) { LostSector(run).run(); }

const Registration lost_sector_registration("lost-sector", "a single server loses only what one sector has held",
                                            lost_sector);

}  // namespace

}  // namespace vnetfs::sim
