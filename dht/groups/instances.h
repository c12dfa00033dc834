// The state machines of the replicas on this node, and their directories.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/env.h"
#include "dht/groups/group_context.h"
#include "dht/groups/records.h"

namespace vnetfs::dht::groups {

// Whether an error of loading a checkpoint concerns its content, and will not pass.
bool is_damage(const Error& error);

// The directory of an instance is ck/GROUP-NUMBER; it holds its checkpoints. Numbers are never used twice.
class Instances {
 public:
  // `directory`: that of the host.
  Instances(Env& env, StateMachineFactory& machines, const std::string& directory, const Cipher* cipher = nullptr)
      : env_(env), cipher_(cipher), machines_(machines), parent_(directory), root_(directory + "/ck") {}

  // Creates the parent directory, or finds the numbers that are in use.
  Task<Status> open();
  std::string directory_of(GroupId id, std::uint64_t number) const;

  // A base record refers to an instance with this number.
  void used(std::uint64_t number) { next_ = std::max(next_, number + 1); }
  // With the state of the checkpoint that a base record names.
  Task<Result<std::shared_ptr<Instance>>> load(GroupId id, const Base& base);
  // Empty.
  Task<Result<std::shared_ptr<Instance>>> create(GroupId id);
  // With one sync for all of them.
  Task<Result<std::vector<std::shared_ptr<Instance>>>> create_all(std::span<const GroupId> ids);

  // In the same directory, for a snapshot.
  std::shared_ptr<Instance> successor_of(GroupId id, const Instance& instance);
  // Stops the state machine when nothing else refers to the instance.
  Task<void> retire(std::shared_ptr<Instance> instance);
  // Stops those that were still in use.
  Task<void> stop();

  struct Found {
    GroupId group = 0;
    std::uint64_t number = 0;
    std::string directory;
  };
  Task<Result<std::vector<Found>>> list();
  // Removes a directory and its files, as far as possible. Those that are to be kept move to damaged/ instead.
  Task<void> remove(std::string directory);
  // Except for the instance with this number.
  Task<Status> remove_all_of(GroupId id, std::optional<std::uint64_t> except);
  // Marks the group's present directories, so that their files are never deleted.
  Task<Status> keep_all_of(GroupId id, std::optional<std::uint64_t> except);

  // The latest checkpoint of a replica, also if the base record that names it is lost.
  Task<Status> find_state(GroupId id, std::optional<Base> base, ReplicaRemains& remains);
  // A copy of the log records of a damaged replica. Reading returns `not_found` if there is none.
  Task<Status> save_log(GroupId id, ByteVector content);
  Task<Result<ByteVector>> read_log(GroupId id);

 private:
  Task<Status> move_aside(std::string directory, std::vector<DirectoryEntry> files);

  Env& env_;
  const Cipher* const cipher_;
  StateMachineFactory& machines_;
  const std::string parent_, root_;
  std::uint64_t next_ = 1;
  std::vector<std::shared_ptr<Instance>> retiring_;
};

}  // namespace vnetfs::dht::groups
