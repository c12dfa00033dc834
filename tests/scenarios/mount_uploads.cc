// Two mounts write large files, whose chunks they send before the batch is complete, and copy trees of files that are
// buffered with their entries as one chunk each. Nodes suffer all faults, mounts are suspended and cut off, and the
// policy changes. In the end all nodes lose power. Each file that was synced must have its content.
#include "tests/scenarios/access_keys.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/silent_client.h"
#include "tests/scenarios/simulated_mount.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kUploadingMounts = 2, kUploadedChunk = node::kCodedBytesMin, kUploadedPiece = 100'000;
constexpr Duration kUploadsTimeout = seconds(60);

// Lives outside the world.
struct MountUploads {
  std::map<std::string, Id> synced;  // the hashes of the contents, by path
  std::uint64_t names = 0, large = 0, buffered = 0;
  std::set<std::string> ended;
  bool stopping = false;
};

class UploadingProgram {
 public:
  UploadingProgram(Env& env, SimulatedMount& mount, MountUploads& uploads)
      : env_(env), mount_(mount), names_(mount.names()), uploads_(uploads) {}

  // Mostly appends. Some writes change what may have been sent already.
  Task<Status> write_large() {
    const std::string name = std::to_string(++uploads_.names);
    CO_ASSIGN_OR_RETURN(const auto file, co_await names_.create(names_.root(), name, node::NewInode()));
    ByteVector content;
    for (std::uint64_t left = 3 + env_.random().below(15); left > 0; --left) {
      const ByteVector piece = random_piece(kUploadedPiece);
      node::OpenFiles::WritePosition place;
      place.offset = env_.random().chance(0.1) ? env_.random().below(content.size() + 1) : content.size();
      content.resize(std::max<std::size_t>(content.size(), place.offset + piece.size()));
      std::ranges::copy(piece, content.begin() + static_cast<std::ptrdiff_t>(place.offset));
      CO_RETURN_IF_ERROR(co_await mount_.write(*file.descriptor, place, piece));
      if (env_.random().chance(0.5)) CO_RETURN_IF_ERROR(co_await sleep_up_to(env_, 100));
    }
    CO_RETURN_IF_ERROR(co_await mount_.files().sync(*file.descriptor));
    uploads_.synced["/work/" + name] = sha256(content);
    ++uploads_.large;
    co_return Status();
  }

  // Some files have the same content as the one before, which may be in another directory.
  Task<Status> copy_directory() {
    const std::string name = std::to_string(++uploads_.names);
    node::NewInode made;
    made.type = node::FileType::directory;
    CO_ASSIGN_OR_RETURN(const node::Mount::Entry directory, co_await names_.make(names_.root(), name, made));
    std::map<std::string, Id> closed;
    for (std::uint64_t left = 1 + env_.random().below(8); left > 0; --left) {
      if (last_.empty() || env_.random().chance(0.7))
        last_ = random_piece(env_.random().chance(0.3) ? kUploadedChunk : 1 + env_.random().below(kUploadedPiece));
      CO_ASSIGN_OR_RETURN(const auto file,
                          co_await names_.create(*directory.inode, std::to_string(left), node::NewInode()));
      const node::OpenFiles::WritePosition front;
      CO_RETURN_IF_ERROR(co_await mount_.write(*file.descriptor, front, last_));
      CO_RETURN_IF_ERROR(co_await mount_.files().flush(*file.descriptor));
      uploads_.buffered += file.entry.inode->buffered && last_.size() > kInlineMax;
      closed["/work/" + name + "/" + std::to_string(left)] = sha256(last_);
      if (env_.random().chance(0.3)) CO_RETURN_IF_ERROR(co_await sleep_up_to(env_, 20));
    }
    CO_RETURN_IF_ERROR(co_await names_.sync(*directory.inode));
    uploads_.synced.merge(closed);
    co_return Status();
  }

 private:
  ByteVector random_piece(std::size_t size) {
    ByteVector bytes(size);
    env_.random().fill(bytes);
    return bytes;
  }

  Env& env_;
  SimulatedMount& mount_;
  node::Mount& names_;
  MountUploads& uploads_;
  ByteVector last_;
};

Task<void> run_uploading_mount(Env& env, ClusterPlan plan, node::AccessKeyText key, MountUploads* uploads,
                               std::string name) {
  node::MountOptions options;
  options.path = "/work";
  options.timeout = seconds(5);
  options.entries.lease_after = 1;
  options.files.upload_step = kUploadedChunk;
  options.files.store_from = 2 * kUploadedChunk;
  SimulatedMount mount(env, plan, key, options);
  UploadingProgram program(env, mount, *uploads);
  Status started = Code::unreachable, alive;
  while (alive.ok() && !uploads->stopping) {
    if (!started.ok()) started = co_await mount.start();
    if (started.ok()) (void)(co_await program.write_large()).ok();
    if (started.ok()) (void)(co_await program.copy_directory()).ok();
    alive = co_await sleep_up_to(env, 3000);
  }
  co_await mount.stop();
  if (uploads->stopping) uploads->ended.insert(name);
}

// Returns a key for the directory.
Task<Result<node::AccessKeyText>> set_upload_policy(Env& env, ClusterPlan plan, node::AccessKeyText key, bool coded) {
  FullClient client(env, plan, key);
  node::AttributeChange change;
  change.policy.emplace().chunks.cut = chunker::CutPolicy::fixed(kUploadedChunk);
  if (coded) change.policy->chunks.code = chunker::CodePolicy{2, 1};
  const node::Attributes usual;
  Status set = co_await client.session.connect(kUploadsTimeout);
  if (set.ok())
    set = co_await node::without_response(client.names.make_directory("/work", true, usual, kUploadsTimeout));
  if (set.ok()) set = co_await node::without_response(client.names.set("/", true, change, kUploadsTimeout));
  Result<node::AccessKeyText> limited = Code::internal;
  if (set.ok()) limited = co_await make_key(client, "rw:/work");
  co_await client.session.stop();
  CO_RETURN_IF_ERROR(set);
  co_return limited;
}

Task<Status> read_uploads(Env& env, ClusterPlan plan, node::AccessKeyText key, MountUploads* uploads) {
  FullClient client(env, plan, key);
  Status read = co_await client.session.connect(kUploadsTimeout);
  for (auto file = uploads->synced.begin(); read.ok() && file != uploads->synced.end(); ++file) {
    node::MemorySink sink;
    const node::FetchOptions options;
    const auto fetched = co_await client.fetcher.fetch(file->first, sink, options);
    if (!fetched.ok()) read = Error(fetched.error().code(), file->first + ": " + fetched.error().to_string());
    if (read.ok() && sha256(sink.take()) != file->second) read = Error(Code::damaged, file->first + " is wrong");
  }
  co_await client.session.stop();
  co_return read;
}

void mount_uploads(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  World& world = run.make_world(options);
  MountUploads uploads;
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.partitions = 4;
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  const bool coded = world.dice("mount-uploads").one_in(2);
  Machine& administrator = world.add_machine("administrator");
  const auto limited = world.run(administrator, set_upload_policy, plan, key, coded);
  if (!run.expect(limited.ok(), FailureKind::liveness, "the policy cannot be set")) return;
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  for (std::size_t number = 1; number <= kUploadingMounts; ++number) {
    const std::string name = faults.machines.emplace_back("mount" + std::to_string(number));
    world.add_machine(name).start(program(run_uploading_mount, plan, number == 1 ? key : *limited, &uploads, name));
  }
  world.run_for(seconds(6));
  run.expect(uploads.large > 0, FailureKind::liveness, "no file is stored although nothing has failed");
  (void)world.run(administrator, set_upload_policy, plan, key, !coded).ok();
  faults.clock_rate = 1;
  faults.pause_max = seconds(5);
  faults.lasts_max = seconds(6);
  run.inject_faults(faults);
  world.run_for(seconds(30));
  run.stop_faults();
  uploads.stopping = true;
  world.run_until([&uploads] { return uploads.ended.size() == kUploadingMounts; }, seconds(300));
  if (!run.expect(uploads.ended.size() == kUploadingMounts, FailureKind::liveness, "a mount does not end")) return;
  run.measure("large files synced", uploads.large);
  run.measure("files buffered as a chunk", uploads.buffered);

  cut_power_and_restart(world, plan);
  const Status read = world.run(administrator, read_uploads, plan, key, &uploads);
  if (!run.expect(read.ok(), FailureKind::safety, read.ok() ? "" : read.error().to_string())) return;
  // The partitions are read one after the other, while nothing must be released.
  world.run_for(seconds(60));
  auto report = world.run(administrator, deep_check, plan, key);
  if (!run.expect(report.ok(), FailureKind::liveness, report.ok() ? "" : report.error().to_string())) return;
  run.expect(report->sound(), FailureKind::safety, report->findings.empty() ? "" : report->findings.front());
}

const Registration mount_uploads_registration("mount-uploads", "the chunks that mounts send early or together arrive",
                                              mount_uploads);

}  // namespace

}  // namespace vnetfs::sim
