#include "dht/groups/instances.h"

#include <charconv>
#include <optional>
#include <utility>

#include "base/log.h"
#include "wal/checkpoint.h"
#include "wal/files.h"

namespace vnetfs::dht::groups {

namespace {

constexpr const char* kKeepMark = "keep";
// In the directory with the number 0, which no instance has.
constexpr const char* kSavedLog = "log";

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

std::optional<std::uint64_t> parse_checkpoint(std::string_view name) {
  std::uint64_t number = 0;
  std::from_chars(name.data() + (name.find('-') + 1), name.data() + name.size(), number);
  return name == checkpoint_name(number) ? std::optional(number) : std::nullopt;
}

}  // namespace

bool is_damage(const Error& error) {
  return error.is(Code::damaged) || error.is(Code::not_found) || error.is(Code::bad_message) ||
         error.is(Code::unsupported_version);
}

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
  if (std::ranges::count(*files, kKeepMark, &DirectoryEntry::name) > 0) {
    const Status moved = co_await move_aside(directory, *files);
    if (!moved.ok()) co_return;
    std::erase_if(*files, [](const DirectoryEntry& file) { return file.name != kKeepMark; });
  }
  for (const DirectoryEntry& file : *files) {
    Status removed = co_await env_.disk().remove(directory + "/" + file.name);
    if (!removed.ok()) co_return;
  }
  (void)(co_await env_.disk().remove(directory)).ok();
}

Task<Status> Instances::remove_all_of(GroupId id, std::optional<std::uint64_t> except) {
  CO_ASSIGN_OR_RETURN(std::vector<Found> found, co_await list());
  for (const Found& one : found)
    if (one.group == id && one.number != except) co_await remove(one.directory);
  co_return Status();
}

Task<Status> Instances::keep_all_of(GroupId id, std::optional<std::uint64_t> except) {
  CO_ASSIGN_OR_RETURN(std::vector<Found> found, co_await list());
  for (const Found& one : found)
    if (one.group == id && one.number != except)
      CO_RETURN_IF_ERROR(co_await replace_file(env_.disk(), one.directory + "/" + kKeepMark, ByteVector()));
  co_return Status();
}

Task<Status> Instances::move_aside(std::string directory, std::vector<DirectoryEntry> files) {
  if (files.size() == 1) co_return Status();
  const auto now_ms = to_ms(env_.clock().wall_now().time_since_epoch());
  const std::string aside = parent_ + "/damaged" + directory.substr(root_.size()) + "-" + std::to_string(now_ms);
  CO_RETURN_IF_ERROR(co_await env_.disk().make_directories(aside));
  CO_RETURN_IF_ERROR(co_await wal::sync_parents(env_.disk(), aside));
  for (const DirectoryEntry& file : files)
    if (file.name != kKeepMark)
      CO_RETURN_IF_ERROR(co_await env_.disk().rename(directory + "/" + file.name, aside + "/" + file.name));
  env_.log().warn("raft", "kept the files of a damaged replica", Field("directory", aside));
  CO_RETURN_IF_ERROR(co_await env_.disk().sync_directory(aside));
  co_return co_await env_.disk().sync_directory(directory);
}

Task<Status> Instances::find_state(GroupId id, std::optional<Base> base, ReplicaRemains& remains) {
  std::pair<std::uint64_t, std::uint64_t> latest;  // instance and checkpoint
  if (base) latest = {base->instance, base->checkpoint};
  if (base) remains.index = base->index;
  CO_ASSIGN_OR_RETURN(const std::vector<Found> found, co_await list());
  for (const Found& one : found) {
    if (one.group != id || (base && base->instance != one.number)) continue;
    CO_ASSIGN_OR_RETURN(const auto files, co_await env_.disk().list(one.directory));
    for (const DirectoryEntry& file : files)
      if (const auto number = parse_checkpoint(file.name)) latest = std::max(latest, std::pair(one.number, *number));
  }
  if (latest.second == 0) co_return Status();
  remains.directory = directory_of(id, latest.first);
  CO_RETURN_IF_ERROR(co_await env_.disk().make_directories(remains.directory));
  const std::string path = remains.directory + "/" + checkpoint_name(latest.second);
  auto reader = co_await wal::CheckpointReader::open(env_, path, cipher_);
  if (reader.ok()) remains.checkpoint = std::move(*reader);
  if (!reader.ok() && !is_damage(reader.error())) co_return reader.error();
  co_return Status();
}

Task<Status> Instances::save_log(GroupId id, ByteVector content) {
  const std::string directory = directory_of(id, 0);
  CO_RETURN_IF_ERROR(co_await env_.disk().make_directories(directory));
  CO_RETURN_IF_ERROR(co_await env_.disk().sync_directory(root_));
  CO_ASSIGN_OR_RETURN(auto writer, co_await wal::CheckpointWriter::create(env_, directory, kSavedLog, 0, cipher_));
  Status saved = co_await writer->write(content);
  if (saved.ok()) saved = co_await writer->finish();
  if (!saved.ok() && !saved.is(Code::cancelled)) co_await writer->abandon();
  co_return saved;
}

Task<Result<ByteVector>> Instances::read_log(GroupId id) {
  const std::string path = directory_of(id, 0) + "/" + kSavedLog;
  CO_ASSIGN_OR_RETURN(auto reader, co_await wal::CheckpointReader::open(env_, path, cipher_));
  co_return co_await reader->read_rest();
}

}  // namespace vnetfs::dht::groups
