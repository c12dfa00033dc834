// Three mounts on different machines append lines to the same files, and count in another one under a lock, while nodes
// are killed, disconnected and lose power. Every line whose file was closed successfully is there exactly once,
// complete, and no line is there twice. No two mounts succeed in writing the same number.
#include <charconv>

#include "node/client/mount/mount.h"
#include "node/model/protocol/session_messages.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kMounts = 3, kLogs = 4, kLine = 12;

// Lives outside the world.
struct MountedLogs {
  std::map<std::string, std::set<std::string>> kept;  // by file: lines that must be there
  std::set<std::uint64_t> counted;                    // acknowledged numbers
  bool counted_twice = false;
  std::uint64_t failed = 0;
  std::size_t ended = 0;
  bool stopping = false;
  std::optional<Status> checked;
};

struct NoKernel final : node::KernelCache {
  Task<void> drop_pages(node::MountedInode&) override { co_return; }
  Task<void> drop_attributes(node::MountedInode&) override { co_return; }
  Task<void> expire(std::vector<node::MountedInode*>) override { co_return; }
};

struct MountingClient {
  MountingClient(Env& env, const ClusterPlan& plan, const node::AccessKeyText& key)
      : client(env, plan, key),
        session(env, client.session, client.files, node::ClientDescription()),
        mount(env, client.files, client.names, session, client.holders, kernel, node::MountOptions()) {}
  Task<void> stop() {
    (void)(co_await mount.stop()).ok();
    co_await session.stop();
    co_await client.session.stop();
  }
  FullClient client;
  NoKernel kernel;
  node::ClientSession session;
  node::Mount mount;
};

std::string log_name(std::size_t number) { return "log" + std::to_string(number); }

std::string line_of(std::size_t mount, std::size_t number) {
  std::string line = std::to_string(mount) + ":" + std::to_string(number);
  line.resize(kLine - 1, ' ');
  return line + "\n";
}

Task<Result<node::OpenFiles::Descriptor>> open_or_create(node::Mount& mount, std::string name) {
  auto created = co_await mount.create(mount.root(), name, node::NewInode());
  if (created.ok()) co_return std::move(created->descriptor);
  if (!created.is(Code::exists)) co_return created.error();
  CO_ASSIGN_OR_RETURN(node::Mount::Entry entry, co_await mount.look_up(mount.root(), std::move(name)));
  CO_ASSIGN_OR_RETURN(node::OpenFiles::Opened opened, co_await mount.files().open(*entry.inode, false));
  co_return std::move(opened.descriptor);
}

Task<Status> write(node::Mount& mount, node::OpenFiles::Use& file, node::OpenFiles::WritePosition place,
                   std::string text) {
  if (mount.files().try_write(file, place, as_bytes(text))) co_return Status();
  co_return co_await mount.files().write(file, place, to_vector(as_bytes(text)));
}

// Opens or creates the file, appends the line, and closes it.
Task<Status> append_line(node::Mount& mount, std::string name, std::string line) {
  CO_ASSIGN_OR_RETURN(node::OpenFiles::Descriptor file, co_await open_or_create(mount, std::move(name)));
  node::OpenFiles::WritePosition place;
  place.append = true;
  CO_RETURN_IF_ERROR(co_await write(mount, *file, place, std::move(line)));
  co_return co_await mount.files().sync(*file);
}

// Increments the number in a file under a lock.
Task<Status> count_up(node::Mount& mount, MountedLogs* logs) {
  CO_ASSIGN_OR_RETURN(node::OpenFiles::Descriptor file, co_await open_or_create(mount, "counter"));
  node::AdvisoryLock lock;
  lock.exclusive = true;
  const node::ClientSession::Ticket ticket = mount.files().session().new_ticket();
  CO_ASSIGN_OR_RETURN(net::LockOutcome outcome, co_await mount.files().locks().lock(*file, lock, ticket));
  if (outcome != net::LockOutcome::granted) co_return Code::busy;
  std::uint64_t number = 0;
  auto parts = co_await mount.files().read(*file, 0, kLine);
  Status counted = parts.ok() ? Status() : Status(parts.error());
  if (counted.ok()) {
    std::string text;
    for (const Buffer& part : *parts) text += as_text(part.view());
    std::from_chars(text.data(), text.data() + text.size(), number);
    std::string next = std::to_string(++number);
    next.resize(kLine, ' ');
    const node::OpenFiles::WritePosition begin;
    counted = co_await write(mount, *file, begin, std::move(next));
  }
  // This stores the number.
  Status unlocked = co_await mount.files().locks().unlock(*file, lock);
  CO_RETURN_IF_ERROR(std::move(counted));
  CO_RETURN_IF_ERROR(std::move(unlocked));
  CO_RETURN_IF_ERROR(co_await mount.files().sync(*file));
  if (!logs->counted.insert(number).second) logs->counted_twice = true;
  co_return Status();
}

Task<void> append_lines(Env& env, ClusterPlan plan, node::AccessKeyText key, MountedLogs* logs, std::size_t number) {
  MountingClient end(env, plan, key);
  Status usable = co_await end.client.session.connect(seconds(60));
  if (usable.ok()) usable = co_await end.mount.start();
  for (std::size_t i = 0; usable.ok() && !logs->stopping; ++i) {
    const std::string name = log_name(env.random().below(kLogs)), line = line_of(number, i);
    Status appended = co_await append_line(end.mount, name, line);
    if (appended.ok()) logs->kept[name].insert(line);
    if (!appended.ok()) ++logs->failed;
    if (i % 4 == 0) (void)(co_await count_up(end.mount, logs)).ok();
    usable = co_await sleep_for(env, milliseconds(20));
  }
  co_await end.stop();
  ++logs->ended;
}

Task<Status> check_log(node::Mount& mount, std::string name, std::set<std::string> kept) {
  CO_ASSIGN_OR_RETURN(node::Mount::Entry entry, co_await mount.look_up(mount.root(), name));
  CO_ASSIGN_OR_RETURN(node::OpenFiles::Opened opened, co_await mount.files().open(*entry.inode, false));
  CO_ASSIGN_OR_RETURN(std::vector<Buffer> parts, co_await mount.files().read(*opened.descriptor, 0, entry.status.size));
  std::string text;
  for (const Buffer& part : parts) text += as_text(part.view());
  std::set<std::string> found;
  for (std::size_t at = 0; at < text.size(); at += kLine) {
    const std::string line = text.substr(at, kLine);
    if (line.size() != kLine || line.back() != '\n') co_return Error(Code::damaged, name + " has a partial line");
    if (!found.insert(line).second) co_return Error(Code::damaged, name + " has a line twice: " + line);
  }
  for (const std::string& line : kept)
    if (!found.contains(line)) co_return Error(Code::damaged, name + " lacks an acknowledged line: " + line);
  co_return Status();
}

Task<void> check_logs(Env& env, ClusterPlan plan, node::AccessKeyText key, MountedLogs* logs) {
  MountingClient end(env, plan, key);
  Status correct = co_await end.client.session.connect(seconds(60));
  if (correct.ok()) correct = co_await end.mount.start();
  for (const auto& [name, kept] : logs->kept)
    if (correct.ok()) correct = co_await check_log(end.mount, name, kept);
  co_await end.stop();
  logs->checked = correct;
}

void mounts(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  World& world = run.make_world(options);
  MountedLogs logs;
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.encrypted = encrypts_nodes(world);
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  for (std::size_t number = 1; number <= kMounts; ++number)
    world.add_machine("mount" + std::to_string(number)).start(program(append_lines, plan, key, &logs, number));
  world.run_for(seconds(3));
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  run.inject_faults(faults);
  world.run_for(seconds(30));
  run.stop_faults();
  world.run_for(seconds(10));
  logs.stopping = true;
  world.run_until([&logs] { return logs.ended == kMounts; }, seconds(300));
  if (!run.expect(logs.ended == kMounts, FailureKind::liveness, "a mount does not end")) return;
  std::uint64_t lines = 0;
  for (const auto& [name, kept] : logs.kept) lines += kept.size();
  run.measure("lines appended", lines);
  run.measure("appends failed", logs.failed);
  run.measure("numbers counted", logs.counted.size());
  run.expect(!logs.counted_twice, FailureKind::safety, "two mounts wrote the same number under a lock");
  run.expect(lines >= 50, FailureKind::liveness, "too few lines could be appended");
  world.add_machine("reader").start(program(check_logs, plan, key, &logs));
  world.run_until([&logs] { return logs.checked.has_value(); }, seconds(300));
  run.expect(logs.checked.has_value(), FailureKind::liveness, "the files could not be read");
  if (logs.checked)
    run.expect(logs.checked->ok(), FailureKind::safety, logs.checked->ok() ? "" : logs.checked->error().to_string());
}

const Registration mounts_registration("mounts", "lines that several mounts append are all there, once", mounts);

}  // namespace

}  // namespace vnetfs::sim
