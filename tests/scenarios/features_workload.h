// The workload of `all-features`: one random step after another, each by a random actor. Meanwhile files stay open,
// mounts store what they have buffered, and the cluster does its own work.
#pragma once

#include <list>

#include "tests/scenarios/event_receiver.h"
#include "tests/scenarios/features_feed.h"
#include "tests/scenarios/features_http.h"
#include "tests/scenarios/features_open_file.h"
#include "tests/scenarios/features_tenants.h"
#include "tests/scenarios/features_vault.h"

namespace vnetfs::sim::features {

class Workload {
 public:
  Workload(Env& env, Run& run, const ClusterPlan& plan, const KeyTexts& keys, const KeyRecords& records);
  // Connects the actors, and creates the directories with their settings. `host`: the name of this machine.
  Task<Status> start(std::string host);
  Task<void> stop();
  Checker& checker() { return checker_; }

  // These fail only with violation() or `cancelled`.
  Task<Status> step();
  Task<Status> close_files();
  // Reads all files, snapshots and versions.
  Task<Status> read_everything();

 private:
  Task<Status> create_tree();
  // A new feature adds a step here and to the table in step(), and its effect to the model.
  Task<Status> read();
  Task<Status> store();
  Task<Status> copy();
  Task<Status> make_symlink();
  Task<Status> link();
  Task<Status> rename();
  Task<Status> rename_directory();
  Task<Status> remove();
  Task<Status> restore();
  Task<Status> read_version();
  Task<Status> take_snapshot();
  Task<Status> use_open_file();
  Task<Status> use_vault() { return vault_.step(); }
  Task<Status> use_tenants() { return tenants_.step(); }
  Task<Status> audit() { return checker_.audit(); }

  // Performs the change, and reads the path with another actor.
  Task<Status> change(std::string what, Expected expected, Task<Status> request, std::string path);
  Task<Status> write_content(Actor& actor, std::string what, Expected expected, Task<Status> request, std::string path);
  // Most often one whose key may write these paths, or read them if the operation is `read`.
  Actor& pick_actor(Operation operation, const std::string& path, const std::string& other);
  enum class Want { any, existing, free };
  // Most often such a path; the names of open files are preferred.
  std::string pick_path(Want want);
  // Also in snapshots.
  std::string pick_source();
  std::string new_content();
  // True while a mount may store writes to the file at this path.
  bool is_buffered(const std::string& path);
  Model& model() { return checker_.model(); }

  Env& env_;
  Run& run_;
  const KeyTexts keys_;
  Dice dice_;
  // Not in every run, because the usage of the quota is not known exactly afterwards.
  const bool directories_change_buckets_ = dice_.one_in(2);
  // Not in every run, because large contents slow the model down.
  const bool coded_ = run_.seed() % 5 < 2;
  LibraryActor admin_;
  std::list<LibraryActor> limited_;
  std::list<MountActor> mounts_;
  SimulatedGateway gateway_;
  EventReceiver events_{env_};
  std::list<S3Actor> s3_;  // the first one has the administrator's key
  std::list<MultipartActor> multipart_;
  std::list<WebDavActor> webdav_;
  std::list<WebHdfsActor> webhdfs_;
  std::optional<PublicActor> public_;
  std::vector<Actor*> actors_;
  Checker checker_;
  Vault vault_{env_, run_, admin_, actors_};
  Tenants tenants_;
  FeedCheck feed_{run_, admin_};
  std::vector<FileProgram> programs_;
  std::vector<std::pair<std::string, std::string>> snapshots_;  // directory and name, the oldest first
  std::uint64_t next_number_ = 0;
};

}  // namespace vnetfs::sim::features
