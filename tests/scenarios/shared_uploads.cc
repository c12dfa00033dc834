// The parts of a multipart upload borrow the references of one upload record. A part or an object that was acknowledged
// must stay readable, and in the end no other chunks may remain. Parts are replaced, interrupted and left out; clients
// pause until the garbage collector ends the upload, and go on while it does; nodes are killed; and the parts outlive
// their object.
#include "base/bounded_tasks.h"
#include "node/gateway/objects/object_writer.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/protocol/kill_points.h"
#include "tests/scenarios/damage_steps.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/kill_point_env.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

class SharedUploads {
 public:
  explicit SharedUploads(Run& run) : run_(run), world_(run.make_world(WorldOptions())), dice_(world_.dice("shared")) {}
  void run();

 private:
  static constexpr Duration kTimeout = seconds(10), kPatience = std::chrono::minutes(30);
  // An upload ends after two minutes, and its chunks are erased within two more.
  static constexpr Duration kGarbageGone = seconds(330);
  static constexpr std::size_t kChunk = 128 * kKiB, kParts = 4, kDifferentChunks = 12;
  static constexpr const char* kObject = "/bucket/object";
  // Each number stands for the bytes of one chunk, so that parts have some in common.
  using Content = std::vector<std::uint8_t>;

  std::string part_path(std::size_t number) const { return directory_ + "/part-" + std::to_string(number); }
  Content draw_content();
  static ByteVector bytes_of(const Content& content);

  Task<Status> begin_upload(node::ClientParts& client);
  Task<Status> store_part(node::ClientParts& client, std::size_t number, Duration timeout);
  Task<Status> store_any_part(node::ClientParts& client) { return store_part(client, dice_.below(kParts), kTimeout); }
  Task<Status> store_all_parts(node::ClientParts& client);
  Task<Status> move_part_out(node::ClientParts& client);
  Task<Status> complete(node::ClientParts& client);
  Task<Status> remove_object(node::ClientParts& client);
  Task<Status> remove_parts(node::ClientParts& client);
  Task<Status> abort_while_storing(node::ClientParts& client, std::string directory);
  Task<Status> overlap_uploads(node::ClientParts& client);
  Task<Status> check_files(node::ClientParts& client);
  Task<Status> check_space(node::ClientParts& client);
  Task<void> store_patiently(Env& env, std::shared_ptr<ArmedPoint> point);

  bool step(ClientSteps<SharedUploads>::Step what, const std::string& name) {
    return client_.eventually(what, FailureKind::liveness, name);
  }
  void kill_node_soon();
  bool commit_while_upload_ends();
  bool disturb_upload();
  bool end_upload();
  bool expect_files(const std::string& after);

  Run& run_;
  World& world_;
  Dice dice_;
  ClusterPlan plan_{.partitions = 4, .reclaim_grace = seconds(20)};
  ClientSteps<SharedUploads> client_{run_, world_, *this, plan_, kTimeout};
  std::map<const Env*, std::shared_ptr<ArmedPoint>> points_;  // of the nodes
  const std::string directory_ = "/bucket/.vortex-uploads/" + std::string(node::kUploadIdDigits, 'a');
  std::map<std::string, std::set<Content>> possible_;   // of the files that exist for certain
  std::map<std::string, std::set<Content>> attempted_;  // without an acknowledgement
  bool patient_client_ended_ = false;
  bool completing_ = false;  // from then on, parts may be removed
};

SharedUploads::Content SharedUploads::draw_content() {
  Content content(dice_.between(2, 3));
  for (std::uint8_t& chunk : content) chunk = static_cast<std::uint8_t>(1 + dice_.below(kDifferentChunks));
  return content;
}

ByteVector SharedUploads::bytes_of(const Content& content) {
  ByteVector bytes;
  for (const std::uint8_t chunk : content) bytes.insert(bytes.end(), kChunk, chunk);
  return bytes;
}

// These two are the requests of a gateway.
Task<Status> make_upload_directory(node::ClientParts& client, std::string directory, Duration timeout) {
  node::Change change = client.names.change(timeout);
  change.interface = node::Interface::objects;
  node::FileOperation operation = node::op::MakeDirectory();
  const Status made = co_await client.files.apply_for_status(directory, std::move(operation), std::move(change));
  co_return made.is(Code::exists) ? Status() : made;
}

Task<Status> remove_upload_directory(node::ClientParts& client, std::string directory, Duration timeout) {
  const auto removed = co_await client.names.remove_tree(directory, timeout, node::Interface::objects);
  co_return removed.ok() || removed.is(Code::not_found) ? Status() : removed.error();
}

Task<Status> SharedUploads::begin_upload(node::ClientParts& client) {
  const node::Attributes usual;
  node::AttributeChange change;
  change.policy.emplace().chunks.cut = chunker::CutPolicy::fixed(kChunk);
  CO_RETURN_IF_ERROR(co_await client.names.make_directory("/bucket", true, usual, kTimeout));
  CO_RETURN_IF_ERROR(co_await make_upload_directory(client, directory_, kTimeout));
  co_return co_await node::without_response(client.names.set("/bucket", false, change, kTimeout));
}

Task<Status> SharedUploads::store_part(node::ClientParts& client, std::size_t number, Duration timeout) {
  const std::string path = part_path(number);
  const Content content = draw_content();
  const ByteVector bytes = bytes_of(content);
  attempted_[path].insert(content);
  if (possible_.contains(path)) possible_[path].insert(content);
  gateway::SharedLimit memory(client.env.loop());
  gateway::ObjectWriter writer(client, memory, [] { return gateway::ContentLabels(); });
  writer.share_upload(directory_);
  node::MemorySource source(bytes);
  node::StoreOptions options = gateway::object_options(client, bytes.size());
  options.change.timeout = timeout;
  CO_ASSIGN_OR_RETURN(const node::Inode part, co_await writer.store(path, source, options));
  run_.measure("borrowing parts", part.borrowed ? 1 : 0);
  // An earlier attempt may still take effect.
  attempted_[path].erase(content);
  possible_[path] = attempted_[path];
  possible_[path].insert(content);
  co_return Status();
}

Task<Status> SharedUploads::store_all_parts(node::ClientParts& client) {
  for (std::size_t number = 0; number < kParts; ++number)
    if (!possible_.contains(part_path(number))) CO_RETURN_IF_ERROR(co_await store_part(client, number, kTimeout));
  co_return Status();
}

// That is possible only for a part with references of its own.
Task<Status> SharedUploads::move_part_out(node::ClientParts& client) {
  const std::string part = part_path(dice_.below(kParts)), moved = "/bucket/moved";
  const auto linked = co_await client.names.link(part, moved, kTimeout);
  if (!linked.ok()) co_return linked.is(Code::in_use) || linked.is(Code::exists) ? Status() : linked.error();
  possible_[moved] = possible_[part];
  possible_.erase(part);
  co_return co_await client.names.remove(part, node::RemoveWhat::file, kTimeout);
}

Task<Status> SharedUploads::complete(node::ClientParts& client) {
  std::vector<node::SourceRange> ranges;
  Content content;
  for (std::size_t number = 0; number < kParts; number += dice_.between(1, 2)) {
    node::Fetcher fetcher(client.env, client.files, client.holders);
    node::MemorySink sink;
    CO_ASSIGN_OR_RETURN(const node::OpenedFile part, co_await client.files.open(part_path(number), kTimeout));
    CO_RETURN_IF_ERROR(co_await fetcher.fetch(part, sink, node::FetchOptions()));
    const ByteVector bytes = sink.take();
    for (std::size_t at = 0; at < bytes.size(); at += kChunk) content.push_back(bytes[at]);
    ranges.push_back({.path = part_path(number), .version = part.inode.version, .length = part.inode.size});
  }
  attempted_[kObject].insert(content);
  completing_ = true;
  gateway::SharedLimit memory(client.env.loop());
  gateway::ObjectWriter writer(client, memory, [] { return gateway::ContentLabels(); });
  writer.share_upload(directory_);
  CO_RETURN_IF_ERROR(co_await writer.join(kObject, ranges, gateway::object_options(client, std::nullopt)));
  possible_[kObject] = attempted_[kObject];
  co_return Status();
}

Task<Status> SharedUploads::remove_object(node::ClientParts& client) {
  possible_.erase(kObject);
  const Status removed = co_await client.names.remove(kObject, node::RemoveWhat::file, kTimeout);
  co_return removed.is(Code::not_found) ? Status() : removed;
}

Task<Status> SharedUploads::remove_parts(node::ClientParts& client) {
  std::erase_if(possible_, [this](const auto& file) { return file.first.starts_with(directory_); });
  return remove_upload_directory(client, directory_, kTimeout);
}

// A part that arrives during the removal must not outlive its directory.
Task<Status> SharedUploads::abort_while_storing(node::ClientParts& client, std::string directory) {
  CO_RETURN_IF_ERROR(co_await make_upload_directory(client, directory, kTimeout));
  const node::Attributes usual;
  BoundedTasks removal(client.env.loop(), 1);
  const std::uint64_t parts_before = dice_.one_in(8) ? 70 : dice_.below(4);
  for (std::uint64_t number = 0; number < parts_before + 3; ++number) {
    if (number == parts_before) co_await removal.start(remove_upload_directory(client, directory, kTimeout));
    const std::string part = directory + "/part-" + std::to_string(number);
    const auto stored = co_await client.files.store_small(part, ByteVector(1), usual, client.names.change(kTimeout));
    if (!stored.ok()) break;
  }
  co_return co_await removal.join();
}

// They create and remove the directory of all uploads at the same time.
Task<Status> SharedUploads::overlap_uploads(node::ClientParts& client) {
  const std::string uploads = "/bucket/.vortex-uploads";
  BoundedTasks tasks(client.env.loop(), 4);
  for (char digit = '0'; digit <= '7'; ++digit)
    co_await tasks.start(abort_while_storing(client, uploads + "/" + std::string(node::kUploadIdDigits, digit)));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  const auto left = co_await client.names.stat(uploads, false, kTimeout);
  if (left.ok()) co_return Error(Code::failed, "the directory of the uploads has outlived the last one");
  co_return left.is(Code::not_found) ? Status() : left.error();
}

Task<Status> SharedUploads::check_files(node::ClientParts& client) {
  for (const auto& file : possible_) {
    node::Fetcher fetcher(client.env, client.files, client.holders);
    node::MemorySink sink;
    const auto fetched = co_await fetcher.fetch(file.first, sink, node::FetchOptions());
    if (completing_ && file.first.starts_with(directory_)) {
      const auto part = co_await client.names.stat(file.first, false, kTimeout);
      if (part.is(Code::not_found)) continue;
    }
    if (!fetched.ok()) co_return Error(fetched.error()).with_context(file.first);
    const ByteVector bytes = sink.take();
    if (std::ranges::none_of(file.second, [&bytes](const Content& each) { return bytes_of(each) == bytes; }))
      co_return Error(Code::failed, file.first + " has a wrong content");
  }
  CO_ASSIGN_OR_RETURN(const node::ConsistencyReport report, co_await deep_check(client.env, plan_, client_.key));
  co_return report.sound() ? Status() : Error(Code::failed, report.findings.front());
}

Task<Status> SharedUploads::check_space(node::ClientParts& client) {
  std::set<ChunkId> needed;
  for (const auto& file : possible_) {
    CO_ASSIGN_OR_RETURN(const node::OpenedFile opened, co_await client.files.open(file.first, kTimeout));
    for (const chunker::Record& record : opened.inode.manifest->records)
      needed.insert(chunker::decode_extent(record)->chunk);
  }
  CO_ASSIGN_OR_RETURN(const auto summary, co_await node::read_cluster_summary(client.session, kTimeout));
  for (const auto& each : summary.nodes)
    if (each.chunks > needed.size())
      co_return Error(Code::failed, std::to_string(each.chunks - needed.size()) + " chunks are left on a node");
  co_return Status();
}

Task<void> SharedUploads::store_patiently(Env& env, std::shared_ptr<ArmedPoint> point) {
  KillPointEnv watched(env, std::move(point));
  const auto client = std::make_unique<node::ClientParts>(watched, session_options(plan_, client_.key), kTimeout);
  const Status connected = co_await client->session.connect(kPatience);
  Status stored = connected;
  if (connected.ok()) stored = co_await store_part(*client, 0, kPatience);
  run_.measure("late parts", stored.ok() ? 1 : 0);
  co_await client->session.stop();
  patient_client_ended_ = true;
}

void SharedUploads::kill_node_soon() {
  Machine& machine = world_.machine(dice_.between(1, plan_.nodes));
  world_.after(dice_.between(Duration(0), milliseconds(300)), [&machine] { machine.power_cut(); });
  world_.after(seconds(5), [&machine] {
    if (!machine.running()) machine.start();
  });
}

// A client is cut off before it commits a part. It returns when the first of the others has got its own references.
bool SharedUploads::commit_while_upload_ends() {
  const auto point = std::make_shared<ArmedPoint>(std::string(node::kill_points::kClientUploaded));
  patient_client_ended_ = false;
  Machine& client = world_.add_machine();
  point->instead = [&client] {
    client.faults().link_down = true;
    client.pause();
  };
  client.start(program([this, point](Env& env) { return store_patiently(env, point); }));
  world_.run_until([&] { return point->reached || patient_client_ended_; }, seconds(100));
  Machine* collector = nullptr;
  for (std::size_t number = 1; number <= plan_.nodes; ++number) {
    ArmedPoint& confirming = *points_.at(&world_.machine(number).env());
    confirming.armed = node::kill_points::kConfirming;
    confirming.instead = [this, number, &collector] { collector = &world_.machine(number); };
  }
  world_.run_until([&collector] { return collector != nullptr; }, kGarbageGone);
  for (const auto& each : points_) *each.second = ArmedPoint();
  if (collector) collector->pause();
  client.faults().link_down = false;
  if (point->reached) client.resume();
  // After a long pause, another node has ended the upload.
  const Duration pause = dice_.one_in(4) ? seconds(15) : dice_.between(milliseconds(50), milliseconds(800));
  world_.run_until([this] { return patient_client_ended_; }, pause);
  if (collector) collector->resume();
  const bool ended = world_.run_until([this] { return patient_client_ended_; }, seconds(100));
  return run_.expect(ended, FailureKind::liveness, "the client hangs after its pause");
}

bool SharedUploads::disturb_upload() {
  switch (dice_.below(5)) {
    case 0:
      world_.run_for(dice_.between(seconds(100), seconds(160)));
      return true;
    case 1:
      return commit_while_upload_ends() && expect_files("a part came while the upload ended");
    case 2:
      return step(&SharedUploads::move_part_out, "moving a part") &&
             step(&SharedUploads::store_all_parts, "storing it again");
    default:
      if (dice_.one_in(2)) kill_node_soon();
      (void)client_.attempt(&SharedUploads::store_any_part).ok();
      world_.run_for(seconds(6));
      return true;
  }
}

bool SharedUploads::expect_files(const std::string& after) {
  world_.run_for(kGarbageGone);
  return client_.eventually(&SharedUploads::check_files, FailureKind::safety, "a file is lost after " + after);
}

// A gateway may fail before it has removed the parts, and a client may abort its upload.
bool SharedUploads::end_upload() {
  if (dice_.one_in(2)) kill_node_soon();
  if (!dice_.one_in(5) && !step(&SharedUploads::complete, "completing")) return false;
  if (dice_.one_in(3) && !step(&SharedUploads::remove_object, "removing the object")) return false;
  if (dice_.one_in(2) && !expect_files("the parts have stayed")) return false;
  return step(&SharedUploads::remove_parts, "removing the parts") && expect_files("the parts were removed");
}

void SharedUploads::run() {
  plan_.encrypted = encrypts_nodes(world_);
  plan_.wrap = [this](Env& env) {
    return std::make_unique<KillPointEnv>(env, points_[&env] = std::make_shared<ArmedPoint>());
  };
  const KilledAtEnd killed(world_);
  client_.key = start_cluster(world_, plan_);
  if (world_.failure() != FailureKind::none) return;
  world_.run_for(seconds(15));
  if (!step(&SharedUploads::begin_upload, "beginning") || !step(&SharedUploads::store_all_parts, "storing parts"))
    return;
  for (std::uint64_t left = dice_.below(4); left > 0; --left)
    if (!disturb_upload()) return;
  if (!end_upload() || !step(&SharedUploads::check_space, "space does not return")) return;
  if (step(&SharedUploads::overlap_uploads, "aborting uploads")) expect_files("uploads were aborted");
}

void shared_uploads(Run& run) { SharedUploads(run).run(); }

const Registration shared_uploads_registration("shared-uploads", "parts keep their chunks, and leave none behind",
                                               shared_uploads);

}  // namespace

}  // namespace vnetfs::sim
