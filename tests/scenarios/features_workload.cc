#include "tests/scenarios/features_workload.h"

#include <filesystem>

#include "net/messages/tiers.h"
#include "node/client/remote/remote_quotas.h"
#include "tests/scenarios/features_cluster.h"
#include "tests/scenarios/features_ledger.h"

namespace vnetfs::sim::features {

namespace {

constexpr std::size_t kSnapshotsKept = 2, kProgramsInMount = 2;
// Larger files are stored in chunks.
constexpr std::uint32_t kInlineContentMax = 1000;

template <class T>
T& pick_from(Dice& dice, std::vector<T>& all) {
  return all[dice.below(all.size())];
}

}  // namespace

Workload::Workload(Env& env, Run& run, const ClusterPlan& plan, const KeyTexts& keys, const KeyRecords& records)
    : env_(env),
      run_(run),
      keys_(keys),
      dice_(run.world().dice("steps")),
      admin_(env, plan, Key::admin, keys.at(Key::admin)),
      gateway_(env, session_options(plan, keys.at(Key::admin)), records, admin_.client()),
      checker_(env, run, admin_),
      tenants_(run, plan, admin_) {
  actors_.push_back(&admin_);
  for (Key key : {Key::tenant, Key::payroll}) actors_.push_back(&limited_.emplace_back(env, plan, key, keys.at(key)));
  mounts_.emplace_back(env, plan, Key::admin, keys.at(Key::admin), "/");
  mounts_.emplace_back(env, plan, Key::tenant, keys.at(Key::tenant), kQuotaBucket);
  for (MountActor& mount : mounts_) {
    actors_.push_back(&mount);
    for (std::size_t i = 0; i < kProgramsInMount; ++i) programs_.emplace_back(env, checker_, mount);
  }
}

Task<Status> Workload::start(std::string host) {
  CO_RETURN_IF_ERROR(co_await admin_.client().session.connect(kActorTimeout));
  for (LibraryActor& actor : limited_) CO_RETURN_IF_ERROR(co_await actor.client().session.connect(kActorTimeout));
  CO_ASSIGN_OR_RETURN(const Address address, gateway_.listen(host));
  for (const auto& [key, text] : keys_) {
    actors_.push_back(&s3_.emplace_back(env_, address, key, text));
    actors_.push_back(&webdav_.emplace_back(env_, address, key, text));
    actors_.push_back(&webhdfs_.emplace_back(env_, address, key, text));
    actors_.push_back(&multipart_.emplace_back(env_, address, key, text));
  }
  actors_.push_back(&public_.emplace(env_, address));
  CO_RETURN_IF_ERROR(co_await start_auditing(run_, admin_));
  CO_RETURN_IF_ERROR(co_await feed_.start());
  CO_RETURN_IF_ERROR(co_await create_tree());
  CO_RETURN_IF_ERROR(co_await events_.subscribe(admin_.client().session, host, kVersionedBucket));
  for (MountActor& actor : mounts_) CO_RETURN_IF_ERROR(co_await actor.mount().start());
  co_return Status();
}

Task<Status> Workload::create_tree() {
  FullClient& client = admin_.client();
  node::AttributeChange change;
  change.policy.emplace().inline_max = kInlineContentMax;
  change.policy->chunks.cut = chunker::CutPolicy::fixed(64 * kKiB);
  if (coded_)
    change.policy->chunks = {.cut = chunker::CutPolicy::fixed(node::kCodedBytesMin),
                             .compression = chunker::Compression::none};
  const net::AddTierRequest tier{"cold", "simulated://"};
  if (has_tier(run_)) CO_RETURN_IF_ERROR(co_await client.session.ask<net::AddTier>(tier, kActorTimeout));
  std::vector<std::string> directories(kBuckets.begin(), kBuckets.end());
  directories.insert(directories.end(), model().subdirectories.begin(), model().subdirectories.end());
  for (const std::string& directory : directories) {
    CO_RETURN_IF_ERROR(co_await client.names.make_directory(directory, false, node::Attributes(), kActorTimeout));
    // Copies and renames between buckets make chunks change their form.
    if (coded_)
      change.policy->chunks.code = directory == kPrivateBucket ? chunker::CodePolicy() : chunker::CodePolicy{2, 1};
    if (has_tier(run_)) change.policy->classes = node::ClassPolicy::always(directory == kQuotaBucket ? "ssd" : "cold");
    CO_RETURN_IF_ERROR(co_await client.names.set(directory, false, change, kActorTimeout));
  }
  CO_RETURN_IF_ERROR(co_await node::set_quota(client.names, kQuotaBucket, kQuotaBytes, std::nullopt, kActorTimeout));
  CO_RETURN_IF_ERROR(co_await s3_.front().enable_versions(kVersionedBucket));
  CO_RETURN_IF_ERROR(co_await tenants_.create());
  CO_RETURN_IF_ERROR(co_await vault_.create(s3_.front()));
  co_return co_await s3_.front().publish(kVersionedBucket);
}

Task<void> Workload::stop() {
  programs_.clear();
  for (MountActor& actor : mounts_) co_await actor.mount().stop();
  co_await events_.stop();
  co_await gateway_.stop();
  co_await tenants_.stop();
  for (LibraryActor& actor : limited_) co_await actor.client().session.stop();
  co_await admin_.client().session.stop();
}

Task<Status> Workload::step() {
  using Step = Task<Status> (Workload::*)();
  static const std::vector<std::pair<Step, std::uint64_t>> weights = {
      {&Workload::read, 24},          {&Workload::store, 24},
      {&Workload::copy, 10},          {&Workload::make_symlink, 6},
      {&Workload::link, 6},           {&Workload::rename, 10},
      {&Workload::remove, 20},        {&Workload::restore, 16},
      {&Workload::read_version, 8},   {&Workload::take_snapshot, 1},
      {&Workload::use_open_file, 60}, {&Workload::audit, 3},
      {&Workload::use_tenants, 10},   {&Workload::rename_directory, 4},
      {&Workload::use_vault, 14}};
  std::vector<Step> steps;
  for (const auto& [each, weight] : weights) steps.insert(steps.end(), weight, each);
  return (this->*pick_from(dice_, steps))();
}

Actor& Workload::pick_actor(Operation operation, const std::string& path, const std::string& other) {
  const Right right = operation == Operation::read ? Right::read : Right::write;
  const bool any_key = dice_.one_in(5);
  std::vector<Actor*> able;
  for (Actor* actor : actors_) {
    const Key key = actor->caller().key;
    const bool permitted = may(key, right, path) && (operation == Operation::copy || may(key, right, other));
    if (actor->offers(operation) && actor->reaches(path) && actor->reaches(other) && (permitted || any_key))
      able.push_back(actor);
  }
  return *pick_from(dice_, able);
}

std::string Workload::pick_path(Want want) {
  const bool any = want == Want::any || dice_.one_in(8);
  std::vector<std::string> paths;
  for (const std::string& path : all_paths()) {
    const File* file = model().file_at(path);
    if (model().has_parent(path) && (any || (file != nullptr) == (want == Want::existing)))
      paths.insert(paths.end(), file && file->open ? 2 : 1, path);
  }
  return paths.empty() ? pick_path(Want::any) : pick_from(dice_, paths);
}

std::string Workload::pick_source() {
  std::string path = pick_path(Want::existing);
  if (snapshots_.empty() || !dice_.one_in(4)) return path;
  const auto& [directory, name] = pick_from(dice_, snapshots_);
  while (!is_below(path, directory)) path = pick_path(Want::any);
  return directory + "/.snapshots/" + name + path.substr(directory.size());
}

std::string Workload::new_content() {
  const std::string word = "content-" + std::to_string(next_number_++) + " ";
  std::size_t size = dice_.between(20, dice_.one_in(2) ? kInlineContentMax / 2 : 3 * kInlineContentMax);
  if (coded_ && dice_.one_in(8)) size += node::kCodedBytesMin;
  std::string content;
  while (content.size() < size) content += word;
  return content;
}

bool Workload::is_buffered(const std::string& path) {
  const std::optional<FileNumber> file = model().resolve(Key::admin, Right::write, path).file;
  return file && model().files[*file].buffered;
}

Task<Status> Workload::change(std::string what, Expected expected, Task<Status> request, std::string path) {
  CO_RETURN_IF_ERROR(co_await checker_.change(std::move(what), std::move(expected), std::move(request)));
  CO_RETURN_IF_ERROR(co_await checker_.learn_version(path, false));
  if (dice_.one_in(2)) co_return Status();
  co_return co_await checker_.read(pick_actor(Operation::read, path, path), path);
}

// The order of a mount's buffered writes and another client's store is not defined, so there is none meanwhile.
Task<Status> Workload::write_content(Actor& actor, std::string what, Expected expected, Task<Status> request,
                                     std::string path) {
  if (is_buffered(path)) co_return Status();
  CO_ASSIGN_OR_RETURN(const bool done, co_await checker_.change(what, std::move(expected), std::move(request)));
  CO_RETURN_IF_ERROR(co_await checker_.learn_version(path, done && !actor.caller().writes_in_place));
  co_return co_await checker_.read(pick_actor(Operation::read, path, path), path);
}

Task<Status> Workload::read() {
  const std::string path = pick_source();
  return checker_.read(pick_actor(Operation::read, path, path), path);
}

Task<Status> Workload::store() {
  const std::string path = pick_path(Want::any), content = new_content();
  Actor& actor = pick_actor(Operation::store, path, path);
  return write_content(actor, actor.name() + " stores " + content.substr(0, content.find(' ')) + " at " + path,
                       model().store(actor.caller(), path, {content}), actor.store(path, content), path);
}

Task<Status> Workload::copy() {
  const std::string from = pick_source(), to = pick_path(Want::any);
  const Resolution source = model().resolve(Key::admin, Right::read, from);
  const Resolution target = model().resolve(Key::admin, Right::read, to);
  // The tree would not show whether such a copy was made.
  const bool same =
      source.file && target.file && model().files[*source.file].contents == model().files[*target.file].contents;
  if (same || source.path == target.path) return read();
  Actor& actor = pick_actor(Operation::copy, to, from);
  return write_content(actor, actor.name() + " copies " + from + " to " + to, model().copy(actor.caller(), from, to),
                       actor.copy(from, to), to);
}

Task<Status> Workload::make_symlink() {
  const std::filesystem::path path = pick_path(Want::free), to = pick_path(Want::existing);
  const std::string target = dice_.one_in(2) ? to : to.lexically_relative(path.parent_path());
  Actor& actor = pick_actor(Operation::make_symlink, path, path);
  return change(actor.name() + " makes the symbolic link " + path.string() + " to " + target,
                model().make_symlink(actor.caller(), target, path), actor.make_symlink(target, path), path);
}

Task<Status> Workload::link() {
  const std::string from = pick_path(Want::existing), to = pick_path(Want::free);
  Actor& actor = pick_actor(Operation::link, from, to);
  return change(actor.name() + " links " + from + " to " + to, model().link(actor.caller(), from, to),
                actor.link(from, to), to);
}

Task<Status> Workload::rename() {
  const std::string from = pick_path(Want::existing), to = pick_path(Want::any);
  Actor& actor = pick_actor(Operation::rename, from, to);
  return change(actor.name() + " renames " + from + " to " + to, model().rename(actor.caller(), from, to),
                actor.rename(from, to), to);
}

Task<Status> Workload::rename_directory() {
  std::vector<std::pair<std::string, std::string>> possible;
  for (const std::string& from : model().subdirectories)
    for (const std::string& to : all_subdirectories())
      if (!model().subdirectories.contains(to) && (directories_change_buckets_ || parent_of(from) == parent_of(to)))
        possible.emplace_back(from, to);
  const auto [from, to] = pick_from(dice_, possible);
  Actor& actor = pick_actor(Operation::rename, from + "/", to + "/");
  return change(actor.name() + " renames the directory " + from + " to " + to,
                model().rename_directory(actor.caller(), from, to), actor.rename(from, to),
                (dice_.one_in(2) ? from : to) + "/c");
}

Task<Status> Workload::remove() {
  const std::string path = pick_path(Want::existing);
  Actor& actor = pick_actor(Operation::remove, path, path);
  CO_RETURN_IF_ERROR(co_await change(actor.name() + " removes " + path, model().remove(actor.caller(), path),
                                     actor.remove(path), path));
  co_return co_await checker_.find_in_trash(path);
}

Task<Status> Workload::restore() {
  const std::vector<TrashedName>& trash = model().trash;
  if (trash.empty()) return read();
  // Most often one of the latest, whose file may still be open.
  const std::size_t among = dice_.one_in(4) ? trash.size() : std::min<std::size_t>(trash.size(), 2);
  const std::size_t item = trash.size() - 1 - dice_.below(among);
  LibraryActor& actor = dice_.one_in(3) ? (dice_.one_in(2) ? limited_.front() : limited_.back()) : admin_;
  const std::string& path = trash[item].path;
  return change(actor.name() + " restores " + path, model().restore(actor.caller(), item),
                actor.restore(checker_.trash_key(trash[item]), path), path);
}

Task<Status> Workload::read_version() {
  if (model().versions.empty()) return read();
  return checker_.read_version(s3_.front(), pick_from(dice_, model().versions));
}

Task<Status> Workload::take_snapshot() {
  node::RemoteNamespace& names = admin_.client().names;
  const std::string directory = kBuckets[dice_.below(kBuckets.size())], name = "s" + std::to_string(next_number_++);
  const auto taken = co_await names.create_snapshot(directory, name, kActorTimeout);
  CO_RETURN_IF_ERROR(checker_.note("snapshot " + name + " of " + directory, taken.ok() ? Status() : taken.error()));
  if (!taken.ok()) co_return Status();
  run_.measure("snapshots", 1);
  model().add_snapshot(directory, name);
  snapshots_.emplace_back(directory, name);
  if (snapshots_.size() <= kSnapshotsKept) co_return Status();
  const auto oldest = snapshots_.front();
  snapshots_.erase(snapshots_.begin());
  model().remove_snapshot(oldest.first, oldest.second);
  const Status deleted = co_await names.delete_snapshot(oldest.first, oldest.second, kActorTimeout);
  CO_RETURN_IF_ERROR(checker_.note("deleting the snapshot " + oldest.second, deleted));
  co_return Status();
}

Task<Status> Workload::use_open_file() {
  FileProgram& program = pick_from(dice_, programs_);
  if (!program.is_open()) {
    std::string path = pick_path(Want::any);
    while (!program.actor().reaches(path)) path = pick_path(Want::any);
    return program.open(path, !dice_.one_in(3));
  }
  const std::uint64_t choice = dice_.below(10);
  if (choice < 4) return program.write(dice_, new_content());
  if (choice < 7) return program.sync();
  return choice < 8 ? program.read() : program.close();
}

Task<Status> Workload::close_files() {
  for (FileProgram& program : programs_) CO_RETURN_IF_ERROR(co_await program.close());
  co_return Status();
}

Task<Status> Workload::read_everything() {
  CO_RETURN_IF_ERROR(co_await checker_.audit());
  const std::map<std::string, FileNumber> names = model().names;
  // A file in the root is no object.
  for (const auto& name : names)
    if (parent_of(name.first) != "/") CO_RETURN_IF_ERROR(co_await checker_.read(s3_.front(), name.first));
  for (const KnownVersion& version : model().versions)
    CO_RETURN_IF_ERROR(co_await checker_.read_version(s3_.front(), version));
  for (const auto& name : names) {
    if (!is_below(name.first, kVersionedBucket) || is_in_snapshot(name.first)) continue;
    CO_ASSIGN_OR_RETURN(const node::Inode file, co_await admin_.client().names.stat(name.first, false, kActorTimeout));
    if (file.type == node::FileType::regular)
      CO_RETURN_IF_ERROR(co_await events_.expect_stored(name.first, std::to_string(file.size)));
  }
  CO_RETURN_IF_ERROR(co_await tenants_.verify_all());
  CO_RETURN_IF_ERROR(co_await check_ledger(run_, admin_, model()));
  CO_RETURN_IF_ERROR(co_await feed_.verify(model()));
  co_return co_await vault_.verify_all();
}

}  // namespace vnetfs::sim::features
