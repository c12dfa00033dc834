// A bucket with a default retention in compliance mode. Actors add files to it, and attack those that are there in all
// ways that their interface offers. Each acknowledged file must stay readable: under its name, or as a version.
#pragma once

#include "tests/scenarios/features_http.h"
#include "tests/scenarios/features_library.h"
#include "tests/scenarios/features_mount.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::features {

class Vault {
 public:
  // The arguments must outlive it. `actors` may grow until create() is called.
  Vault(Env& env, Run& run, LibraryActor& admin, const std::vector<Actor*>& actors)
      : env_(env), run_(run), dice_(run.world().dice("vault")), admin_(admin), actors_(actors) {}
  Task<Status> create(S3Actor& s3);

  // These fail only with violation() or `cancelled`.
  Task<Status> step();
  // Requires that the cluster answers.
  Task<Status> verify_all();
  // Call it when no file has been written for longer than the time of drafts.
  void end_drafts();

 private:
  struct Record {
    std::string path, content;
    std::string place;          // where it was seen last
    std::optional<Key> writer;  // of a draft
  };
  Actor* pick_actor(const Record* victim);
  Task<Status> add(Actor& actor);
  Task<Status> write(Actor& actor, std::string path, std::string content);
  Task<Status> attack(Actor& actor, Record victim);
  Task<Status> delete_version(Actor& actor, Record victim);
  Task<Status> shorten(std::string path);
  Task<Status> forge_version(Record victim, std::string draft);
  // `not_found` if it is nowhere.
  Task<Status> locate(Record& record);
  Task<Status> verify(Record& record, bool must_answer);
  Status note(const std::string& what, const Status& result);

  Env& env_;
  Run& run_;
  Dice dice_;
  LibraryActor& admin_;
  const std::vector<Actor*>& actors_;
  std::vector<Record> records_;
  std::uint64_t next_number_ = 0;
};

}  // namespace vnetfs::sim::features
