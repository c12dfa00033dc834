#include "dht/groups/instances.h"

#include <charconv>
#include <optional>
#include <utility>

#include "wal/checkpoint.h"

namespace vnetfs::dht::groups {

namespace {

// "12-7": group 12, instance 7.
std::optional<std::pair<GroupId, std::uint64_t>> parse_instance(std::string_view name) {
  std::pair<GroupId, std::uint64_t> found;
  const char* end = name.data() + name.size();
  auto group = std::from_chars(name.data(), end, found.first);
  if (group.ec != std::errc() || group.ptr == end || *group.ptr != '-') return std::nullopt;
  auto instance = std::from_chars(group.ptr + 1, end, found.second);
  if (instance.ec != std::errc() || instance.ptr != end) return std::nullopt;
  return found;
}

std::string checkpoint_name(std::uint64_t checkpoint) { return "state-" + std::to_string(checkpoint); }

}  // namespace

std::string Instance::checkpoint_path(std::uint64_t checkpoint) const {
  return directory + "/" + checkpoint_name(checkpoint);
}

Task<Result<std::uint64_t>> Instance::save(Env& env, std::uint64_t checkpoint, const Cipher* cipher) const {
  const std::unique_ptr<FrozenState> frozen = machine->freeze();
  CO_ASSIGN_OR_RETURN(auto writer, co_await wal::CheckpointWriter::create(env, directory, checkpoint_name(checkpoint),
                                                                          machine->format(), cipher));
  Status saved = co_await frozen->save(*writer);
  if (saved.ok()) saved = co_await writer->finish();
  if (saved.ok()) co_return writer->bytes();
  // On a full disk, everything else needs the space.
  if (!saved.is(Code::cancelled)) co_await writer->abandon();
  co_return saved.error();
}

Task<void> Instance::remove_checkpoint(Env& env, std::uint64_t checkpoint) const {
  (void)(co_await env.disk().remove(checkpoint_path(checkpoint))).ok();
}

Task<Status> Instances::open() {
  CO_RETURN_IF_ERROR(co_await env_.disk().make_directories(root_));
  CO_RETURN_IF_ERROR(co_await env_.disk().sync_directory(parent_));
  auto found = co_await list();
  co_return found.ok() ? Status() : Status(found.error());
}

std::string Instances::directory_of(GroupId id, std::uint64_t number) const {
  return root_ + "/" + std::to_string(id) + "-" + std::to_string(number);
}

Task<Result<std::shared_ptr<Instance>>> Instances::load(GroupId id, const Base& base) {
  auto instance = std::make_shared<Instance>();
  instance->number = base.instance;
  instance->directory = directory_of(id, base.instance);
  CO_RETURN_IF_ERROR(co_await env_.disk().make_directories(instance->directory));
  instance->machine = machines_.make(id, instance->directory);
  if (base.checkpoint == 0) {
    if (base.index != 0) co_return Error(Code::damaged, "the checkpoint of a replica is missing");
    co_return instance;
  }
  auto reader = co_await wal::CheckpointReader::open(env_, instance->checkpoint_path(base.checkpoint), cipher_);
  Status loaded = reader.ok() ? Status() : Status(reader.error());
  if (loaded.ok()) loaded = co_await instance->machine->load(**reader);
  if (loaded.ok()) co_return instance;
  co_await instance->machine->stop();
  co_return std::move(loaded).error();
}

Task<Result<std::shared_ptr<Instance>>> Instances::create(GroupId id) {
  const std::span<const GroupId> one(&id, 1);
  CO_ASSIGN_OR_RETURN(auto created, co_await create_all(one));
  co_return std::move(created.front());
}

Task<Result<std::vector<std::shared_ptr<Instance>>>> Instances::create_all(std::span<const GroupId> ids) {
  std::vector<std::shared_ptr<Instance>> created;
  for (GroupId id : ids) {
    Instance& instance = *created.emplace_back(std::make_shared<Instance>());
    instance.number = next_++;
    instance.directory = directory_of(id, instance.number);
    CO_RETURN_IF_ERROR(co_await env_.disk().make_directories(instance.directory));
  }
  CO_RETURN_IF_ERROR(co_await env_.disk().sync_directory(root_));
  for (std::size_t i = 0; i < ids.size(); ++i) created[i]->machine = machines_.make(ids[i], created[i]->directory);
  co_return created;
}

std::shared_ptr<Instance> Instances::successor_of(GroupId id, const Instance& instance) {
  std::unique_ptr<StateMachine> machine = instance.machine->successor();
  if (!machine) machine = machines_.make(id, instance.directory);
  return std::make_shared<Instance>(Instance{instance.number, instance.directory, std::move(machine)});
}

Task<void> Instances::retire(std::shared_ptr<Instance> instance) {
  retiring_.push_back(instance);
  // Checkpoints and outgoing snapshots may still use it. Two references belong to this function.
  while (instance.use_count() > 2) {
    Status slept = co_await sleep_for(env_, kStatePollPeriod);
    if (!slept.ok()) co_return;  // stop() stops the state machine
  }
  co_await instance->machine->stop();
  std::erase(retiring_, instance);
}

Task<void> Instances::stop() {
  for (const auto& instance : retiring_) co_await instance->machine->stop();
  retiring_.clear();
}

Task<Result<std::vector<Instances::Found>>> Instances::list() {
  CO_ASSIGN_OR_RETURN(auto entries, co_await env_.disk().list(root_));
  std::vector<Found> found;
  for (const DirectoryEntry& entry : entries) {
    auto name = parse_instance(entry.name);
    if (!name) continue;
    used(name->second);
    found.push_back({.group = name->first, .number = name->second, .directory = root_ + "/" + entry.name});
  }
  co_return found;
}

Task<void> Instances::remove(std::string directory) {
  auto files = co_await env_.disk().list(directory);
  if (!files.ok()) co_return;
  for (const DirectoryEntry& file : *files) {
    Status removed = co_await env_.disk().remove(directory + "/" + file.name);
    if (!removed.ok()) co_return;
  }
  (void)(co_await env_.disk().remove(directory)).ok();
}

Task<Status> Instances::remove_all_of(GroupId id) {
  CO_ASSIGN_OR_RETURN(std::vector<Found> found, co_await list());
  for (const Found& one : found)
    if (one.group == id) co_await remove(one.directory);
  co_return Status();
}

}  // namespace vnetfs::dht::groups
