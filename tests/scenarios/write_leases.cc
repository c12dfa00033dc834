// Two mounts keep files open and write numbers into them without storing them. Another client reads and replaces the
// files. Nodes fail, clocks run at different rates, and the mounts are killed, suspended or cut off until their leases
// are revoked. No read misses a write that had returned, unless its lease was lost; and no write of a lost lease ever
// replaces a later one.
#include <array>
#include <charconv>

#include "base/join_or_cancel.h"
#include "node/client/mount/mount.h"
#include "node/model/schema/keys.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/silent_client.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

// Each mount has a file of its own; both write the last one.
constexpr std::size_t kLeaseWriters = 2, kLeasedFiles = kLeaseWriters + 1, kNumberBytes = 12;
constexpr std::uint64_t kNotReturned = UINT64_MAX;

// Lives outside the world. Its times count events.
struct LeaseHistory {
  struct Write {
    std::size_t file = 0;
    std::uint64_t begun = 0, returned = kNotReturned;
    bool lost = false;  // with its lease
  };
  struct Read {
    std::uint64_t begun = 0;
    std::size_t seen = 0;  // the number of a write
  };
  // Returns its number, which is what it writes.
  std::size_t begin_write(std::size_t file) {
    Write& write = writes.emplace_back();
    write.file = file;
    write.begun = ++now;
    return writes.size() - 1;
  }
  std::string violation() const {
    for (const Read& read : reads) {
      const Write& seen = writes.at(read.seen);
      for (std::size_t number = read.seen + 1; number < writes.size(); ++number) {
        const Write& later = writes[number];
        if (later.file != seen.file || later.lost || later.begun < seen.returned || later.returned > read.begun)
          continue;
        return std::string(seen.lost ? "late flush" : "stale read") + ": saw write " + std::to_string(read.seen) +
               " after write " + std::to_string(number) + " had returned";
      }
    }
    return "";
  }

  std::uint64_t now = 0;
  std::vector<Write> writes;
  std::vector<Read> reads;
  std::uint64_t buffered = 0, leases_lost = 0, given_up = 0;
  std::size_t ended = 0;
  bool disturbing = false, stopping = false;
};

std::string leased_name(std::size_t file) { return "leased" + std::to_string(file); }

ByteVector number_bytes(std::size_t number) {
  std::string text = std::to_string(number);
  text.resize(kNumberBytes, ' ');
  return to_vector(as_bytes(text));
}

struct LeasingClient final : node::KernelCache {
  LeasingClient(Env& env, const ClusterPlan& plan, const node::AccessKeyText& key)
      : client(env, plan, key),
        session(env, client.session, client.files, node::ClientDescription()),
        mount(env, client.files, client.names, session, client.holders, *this, options()) {}
  static node::MountOptions options() {
    node::MountOptions options;
    return options;
  }
  Task<void> drop_pages(node::MountedInode&) override { co_return; }
  Task<void> drop_attributes(node::MountedInode&) override { co_return; }
  Task<void> expire(std::vector<node::MountedInode*>) override { co_return; }

  Task<Status> start() {
    if (!connected) CO_RETURN_IF_ERROR(co_await client.session.connect(seconds(60)));
    connected = true;
    co_return co_await mount.start();
  }
  Task<void> stop() {
    (void)(co_await mount.stop()).ok();
    co_await session.stop();
    co_await client.session.stop();
  }
  Task<Result<node::OpenFiles::Descriptor>> open(std::size_t file) {
    CO_ASSIGN_OR_RETURN(node::Mount::Entry entry, co_await mount.look_up(mount.root(), leased_name(file)));
    CO_ASSIGN_OR_RETURN(node::OpenFiles::Opened opened, co_await mount.files().open(*entry.inode, false));
    co_return std::move(opened.descriptor);
  }

  FullClient client;
  node::ClientSession session;
  node::Mount mount;
  bool connected = false;
};

// A program that has a file open, and finds out which of its writes were lost.
class NumberWriter {
 public:
  NumberWriter(LeaseHistory& history, node::OpenFiles& files, node::OpenFiles::Use& use, std::size_t file)
      : history_(history), files_(files), use_(use), file_(file) {}

  // True if the number is only in the buffer.
  Task<bool> write() {
    note_losses();
    const std::size_t number = history_.begin_write(file_);
    ByteVector bytes = number_bytes(number);
    const node::OpenFiles::WritePosition front;
    Status written;
    if (!files_.try_write(use_, front, bytes)) written = co_await files_.write(use_, front, std::move(bytes));
    if (written.ok()) history_.writes[number].returned = ++history_.now;
    const bool buffered = written.ok() && use_->unsaved();
    if (buffered) unsaved_.push_back(number);
    history_.buffered += buffered;
    co_return buffered;
  }
  void note_losses() {
    const std::uint64_t lost = use_->lease.losses - std::exchange(leases_lost_, use_->lease.losses);
    history_.leases_lost += lost;
    history_.given_up += use_->losses - std::exchange(given_up_, use_->losses);
    if (lost > 0) lose_unsaved();
    if (!use_->unsaved()) unsaved_.clear();
  }
  void lose_unsaved() {
    for (const std::size_t number : unsaved_) history_.writes[number].lost = true;
  }

 private:
  LeaseHistory& history_;
  node::OpenFiles& files_;
  node::OpenFiles::Use& use_;
  const std::size_t file_;
  std::vector<std::size_t> unsaved_;
  std::uint64_t leases_lost_ = 0, given_up_ = 0;
};

Task<void> write_numbers(Env& env, World& world, LeasingClient& end, LeaseHistory& history, std::size_t writer,
                         std::size_t file) {
  auto opened = co_await end.open(file);
  while (!opened.ok() && !history.stopping) {
    const Status alive = co_await sleep_up_to(env, 400);
    if (!alive.ok()) co_return;
    opened = co_await end.open(file);
  }
  if (!opened.ok()) co_return;
  Machine& machine = *world.find_machine("writer" + std::to_string(writer));
  NumberWriter program(history, end.mount.files(), **opened, file);
  while (!history.stopping) {
    const bool buffered = co_await program.write();
    // Afterwards the others have time to see what becomes of the number.
    const bool silent = buffered && file == writer && history.disturbing && env.random().chance(0.1);
    if (silent) (void)(co_await sleep_for(env, silence(env, world, machine) * 5 / 4 + seconds(3))).ok();
    const Status alive = co_await sleep_up_to(env, 400);
    if (!alive.ok()) co_return program.lose_unsaved();
  }
  (void)(co_await end.mount.files().sync(**opened)).ok();
  program.note_losses();
  if (file != writer) co_return;
  // In the end it disappears with a lease that no client recalls.
  (void)(co_await sleep_for(env, seconds(5))).ok();
  (void)co_await program.write();
  world.after(Duration(0), [&world, &machine] { cut_off(world, machine, std::nullopt); });
  (void)(co_await sleep_for(env, seconds(1))).ok();
}

Task<void> run_lease_writer(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, LeaseHistory* history,
                            std::size_t writer) {
  LeasingClient end(env, plan, key);
  Status started = co_await end.start();
  // It may have been restarted while the cluster is unavailable.
  while (!started.ok() && !history->stopping) {
    const Status alive = co_await sleep_up_to(env, 400);
    if (!alive.ok()) break;
    started = co_await end.start();
  }
  if (started.ok()) {
    TaskGroup programs(env.loop());
    programs.spawn(write_numbers(env, *world, end, *history, writer, writer));
    programs.spawn(write_numbers(env, *world, end, *history, writer, kLeasedFiles - 1));
    co_await join_or_cancel(programs);
  }
  co_await end.stop();
  history->ended += history->stopping;
}

Task<Status> replace_number(FullClient& client, LeaseHistory& history, std::size_t file) {
  const std::size_t number = history.begin_write(file);
  const node::Attributes attributes;
  std::string path = "/" + leased_name(file);
  // The programs that have the file open would not see a new one.
  node::Change change = client.names.change(seconds(30));
  change.in_place = true;
  CO_RETURN_IF_ERROR(co_await client.files.store_small(std::move(path), number_bytes(number), attributes, change));
  history.writes[number].returned = ++history.now;
  co_return Status();
}

// Directly, from a copy, or through a mount.
Task<Result<ByteVector>> read_leased(Env& env, LeasingClient& end, std::size_t file) {
  const std::uint64_t how = env.random().below(4);
  if (how == 0) {
    CO_ASSIGN_OR_RETURN(node::OpenFiles::Descriptor opened, co_await end.open(file));
    CO_ASSIGN_OR_RETURN(std::vector<Buffer> parts, co_await end.mount.files().read(*opened, 0, kNumberBytes));
    if (parts.size() != 1) co_return Code::stale;
    co_return to_vector(parts.front().view());
  }
  std::string path = "/" + leased_name(file);
  if (how == 1) {
    // A copy whose outcome is unknown must not replace a later one.
    std::string copy = "/copy" + std::to_string(env.random().next());
    CO_RETURN_IF_ERROR(co_await end.client.names.copy(path, copy, seconds(30)));
    path = std::move(copy);
  }
  CO_ASSIGN_OR_RETURN(node::OpenedFile opened, co_await end.client.files.open(std::move(path), seconds(30)));
  if (!opened.content || opened.inode.manifest) co_return Code::stale;
  co_return std::move(*opened.content);
}

Task<void> use_leased(Env& env, LeasingClient& end, LeaseHistory& history, std::size_t file) {
  while (!history.stopping) {
    if (env.random().chance(0.2)) (void)(co_await replace_number(end.client, history, file)).ok();
    LeaseHistory::Read read;
    read.begun = ++history.now;
    auto bytes = co_await read_leased(env, end, file);
    if (bytes.ok()) {
      const std::string_view text = as_text(*bytes);
      std::from_chars(text.data(), text.data() + text.size(), read.seen);
      history.reads.push_back(read);
    }
    const Status alive = co_await sleep_up_to(env, 2000);
    if (!alive.ok()) co_return;
  }
}

Task<void> run_lease_reader(Env& env, ClusterPlan plan, node::AccessKeyText key, LeaseHistory* history) {
  LeasingClient end(env, plan, key);
  const Status started = co_await end.start();
  TaskGroup programs(env.loop());
  for (std::size_t file = 0; started.ok() && file < kLeasedFiles; ++file)
    programs.spawn(use_leased(env, end, *history, file));
  co_await join_or_cancel(programs);
  co_await end.stop();
  ++history->ended;
}

Task<Status> create_leased(Env& env, ClusterPlan plan, node::AccessKeyText key, LeaseHistory* history) {
  FullClient client(env, plan, key);
  Status made = co_await client.session.connect(seconds(60));
  for (std::size_t file = 0; made.ok() && file < kLeasedFiles; ++file)
    made = co_await replace_number(client, *history, file);
  co_await client.session.stop();
  co_return made;
}

Task<Result<bool>> has_leases_or_open_files(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  Result<std::vector<dht::Record>> records = Code::unreachable;
  const Status connected = co_await client.session.connect(seconds(30));
  if (connected.ok()) records = co_await read_all_records(client, plan.partitions);
  co_await client.session.stop();
  if (!records.ok()) co_return records.error();
  co_return std::ranges::any_of(*records, [](const dht::Record& record) {
    return node::name_in(record.key, node::RecordKind::write_lease) ||
           node::name_in(record.key, node::RecordKind::open_file);
  });
}

void write_leases(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  World& world = run.make_world(options);
  LeaseHistory history;
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.partitions = 4;
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  const Status made = world.run(world.add_machine("creator"), create_leased, plan, key, &history);
  if (!run.expect(made.ok(), FailureKind::liveness, made.ok() ? "" : made.error().to_string())) return;
  for (std::size_t writer = 0; writer < kLeaseWriters; ++writer)
    world.add_machine("writer" + std::to_string(writer))
        .start(program(run_lease_writer, &world, plan, key, &history, writer));
  world.add_machine("reader").start(program(run_lease_reader, plan, key, &history));
  world.run_for(seconds(10));
  const std::uint64_t lost_without_faults = history.leases_lost;
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  faults.pause_max = seconds(8);
  faults.disk_full = 0;
  run.inject_faults(faults);
  history.disturbing = true;
  world.run_for(seconds(60));
  history.disturbing = false;
  run.stop_faults();
  world.run_for(seconds(35));
  history.stopping = true;
  world.run_until([&history] { return history.ended == kLeaseWriters + 1; }, seconds(300));
  if (!run.expect(history.ended == kLeaseWriters + 1, FailureKind::liveness, "a client does not end")) return;
  run.measure("reads", history.reads.size());
  run.measure("writes", history.writes.size());
  run.measure("writes buffered", history.buffered);
  run.measure("leases lost", history.leases_lost);
  run.measure("changes given up", history.given_up);
  const std::string violation = history.violation();
  if (!run.expect(violation.empty(), FailureKind::safety, violation)) return;
  run.expect(lost_without_faults == 0, FailureKind::safety, "a lease was lost although nothing had failed");
  run.expect(history.buffered >= 20 && history.reads.size() >= 20, FailureKind::liveness, "too few leases were used");
  world.run_for(seconds(30));
  const auto left = world.run(world.add_machine("lease auditor"), has_leases_or_open_files, plan, key);
  if (!run.expect(left.ok(), FailureKind::liveness, left.ok() ? "" : left.error().to_string())) return;
  if (!run.expect(!*left, FailureKind::liveness, "leases or open files of clients that are gone are left")) return;
  auto report = world.run(world.add_machine("auditor"), deep_check, plan, key);
  // A file may have moved into chunks. Then a client can also leave an upload, which expires after ten minutes.
  if (report.ok() && report->sound() && report->pending_cleanups > 0 && report->chunks > 0) {
    world.run_for(std::chrono::minutes(12));
    report = world.run(world.add_machine("later auditor"), deep_check, plan, key);
  }
  if (!run.expect(report.ok(), FailureKind::liveness, report.ok() ? "" : report.error().to_string())) return;
  run.expect(report->sound(), FailureKind::safety, report->findings.empty() ? "" : report->findings.front());
  run.expect(report->pending_cleanups == 0, FailureKind::liveness, "records are left that should have been cleaned up");
}

const Registration write_leases_registration("write-leases", "others see what mounts have buffered; late flushes fail",
                                             write_leases);

}  // namespace

}  // namespace vnetfs::sim
