// Keeps the target of a mirror up to date, from one claim of it until the first failure (docs/design/mirror.md).
#pragma once

#include "node/client/mirror/policy_copy.h"
#include "node/client/mirror/round_plan.h"
#include "node/client/mirror/tree_sync.h"
#include "node/client/remote/change_feed.h"

namespace vnetfs::node {

struct MirrorRunOptions {
  Id mirror;
  std::string source;
  Duration point_every{0};  // 0: no consistent points
  std::size_t points_kept = 1;
};

class MirrorRun {
 public:
  // The link must outlive it.
  MirrorRun(MirrorLink& link, MirrorRunOptions options)
      : env_(link.env), link_(link), options_(std::move(options)), feed_(env_, link.from.files, link.from.timeout) {}

  // Never succeeds.
  Task<Status> run();
  net::MirrorState state() const { return state_; }
  // The error of a file, the policies or a consistent point, despite which the run continues; may be empty.
  const std::string& failure() const;

 private:
  Task<Status> follow();
  Task<void> advance_while_copying();
  // Copies the next changes of the source, or of its snapshot. Returns whether nothing is left but failures.
  Task<Result<bool>> round(std::string source);
  // Returns the last page, without its changes.
  Task<Result<FeedPage>> read_changes(std::string source, RoundPlan& plan);
  Task<Status> save();
  bool is_point_due() const;
  Task<Status> make_point();
  Task<Status> make_point_from(std::string snapshot);
  Task<Status> snapshot_target(FileTime at);
  Task<Status> delete_point(std::string name);
  Status note_point_failure(const Status& made);
  FileTime wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }

  Env& env_;
  MirrorLink& link_;
  const MirrorRunOptions options_;
  ChangeFeed feed_;
  PolicyCopy policies_{link_, options_.source};
  net::MirrorState state_ = net::MirrorState::starting;
  std::optional<RoundPlan> previous_;  // if it has read the feed to its end
  SyncResult left_;
  Instant saved_at_{}, retry_at_{}, point_retry_at_{};
  bool copying_ = false;  // a round is changing the target
  bool changed_since_point_ = true;
  std::string point_failure_;
};

// The name of the snapshot that a promotion takes before it goes back to the latest point.
inline std::string snapshot_after(const MirrorProgress& progress) { return "after-" + progress.points.back(); }

// Makes a target writable, with the object locks of its source. `to_point`: first takes it back to its latest
// consistent point. Can be repeated after an interruption. Returns how far the mirror had come. `prepare`, if set,
// runs last before the target becomes writable, and gets the token for its changes.
Task<Result<MirrorProgress>> promote_target(ClientParts& client, std::string path, bool to_point,
                                            std::function<Task<Status>(std::uint64_t token)> prepare);

}  // namespace vnetfs::node
