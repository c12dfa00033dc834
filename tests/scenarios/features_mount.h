// The actor that uses a mount. Like the kernel, it looks up each name before it uses it.
#pragma once

#include "tests/scenarios/features_actor.h"
#include "tests/scenarios/simulated_mount.h"

namespace vnetfs::sim::features {

class MountActor final : public Actor {
 public:
  // `root`: the directory that is mounted.
  MountActor(Env& env, const ClusterPlan& plan, Key key, const node::AccessKeyText& text, std::string root);
  SimulatedMount& mount() { return mount_; }

  bool reaches(const std::string& path) const override { return is_below(path, root_); }
  Task<Result<Found>> read(std::string path) override;
  Task<Status> make_symlink(std::string target, std::string path) override;
  Task<Status> link(std::string from, std::string to) override;
  Task<Status> rename(std::string from, std::string to) override;
  Task<Status> remove(std::string path) override;
  // Set `opened` if they succeed. create() fails if the name exists.
  Task<Status> open(std::string path, SimulatedMount::Descriptor& opened);
  Task<Status> create(std::string path, SimulatedMount::Descriptor& opened);

 private:
  struct Name {
    node::MountedInode* directory = nullptr;
    std::string name;
    node::MountedInode* inode = nullptr;  // null if the name does not exist
    node::FileType type = node::FileType::regular;
  };
  Task<Result<Name>> look_up(std::string path);
  Task<Result<Name>> look_up_existing(std::string path);
  Task<Status> sync(node::MountedInode& directory);

  const std::string root_;
  SimulatedMount mount_;
};

}  // namespace vnetfs::sim::features
