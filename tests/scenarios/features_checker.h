// Compares the answers that the actors of `all-features` get with the model, and keeps the model current. Its functions
// fail only with violation() or `cancelled`.
#pragma once

#include <functional>

#include "node/model/protocol/trash_messages.h"
#include "tests/scenarios/features_library.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim::features {

class Checker {
 public:
  // The arguments must outlive it.
  Checker(Env& env, Run& run, LibraryActor& admin) : env_(env), run_(run), admin_(admin) {}
  Model& model() { return model_; }
  // While this is set, the cluster is expected to answer every request.
  void require_answers(bool required) { answers_required_ = required; }

  // Performs the request. Returns whether it was acknowledged. If its outcome is unknown, finds out from the tree.
  Task<Result<bool>> change(std::string what, Expected expected, Task<Status> request);
  Task<Status> read(Actor& actor, std::string path);
  // Notes the version id that the file at this path has, if any. It must have one if it was `stored_whole`.
  Task<Status> learn_version(std::string path, bool stored_whole);
  Task<Status> read_version(Actor& s3, KnownVersion version);
  // After an attempt to remove the name: it must be in the trash if it was removed.
  Task<Status> find_in_trash(std::string path);
  const node::TrashKey& trash_key(const TrashedName& name) const { return trash_keys_.at(*name.id); }
  // Compares the whole tree.
  Task<Status> audit();

  // Adds the result of a request to the trace and the measures. Returns false if its outcome is unknown.
  Result<bool> note(const std::string& what, const Status& result);
  // The number of requests so far.
  std::size_t requests() const { return usage_at_.size(); }
  // Fails unless the quota can have lacked room for these bytes at some time, from this request on.
  Status check_quota_refusal(const std::string& what, std::uint64_t needed, std::size_t since);
  // Returns when no earlier request can take effect any more.
  Task<Status> wait_for_late_effects() { return sleep_for(env_, kActorTimeout + seconds(15)); }

 private:
  // Continues with the first of these states that the tree has.
  Task<Status> choose(std::string what, std::vector<Model> possible);
  Task<Result<FoundTree>> read_tree();
  template <class T>
  Task<Result<T>> repeat_until_answered(std::function<Task<Result<T>>()> request);

  Env& env_;
  Run& run_;
  LibraryActor& admin_;
  Model model_;
  std::map<std::uint64_t, node::TrashKey> trash_keys_;  // of all items that were ever listed, by id
  std::vector<std::uint64_t> usage_at_;                 // the largest possible usage of the quota before each request
  bool answers_required_ = false;
  bool has_leftovers_ = false;  // an interrupted request has left a temporary file, or an upload
};

}  // namespace vnetfs::sim::features
