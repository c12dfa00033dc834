// Writes and reads chunks in the store of one tier, and knows whether that works.
#pragma once

#include "base/limits.h"
#include "base/semaphore.h"
#include "node/server/tiers/backend.h"
#include "node/server/tiers/object_format.h"
#include "node/server/tiers/tier_list.h"

namespace vnetfs::node {

// All calls fail with `damaged` if the store has lost or changed the object, and with `io_error` if that is unknown.
class TierStore {
 public:
  // If the backend cannot be opened, all calls tell why.
  TierStore(Env& env, Tier tier, const BackendPlugins& plugins);
  const Tier& tier() const { return tier_; }

  std::string marker() const { return format_.marker(); }
  Task<Status> put_marker();
  Task<Status> erase_marker() { return erase_name(format_.marker()); }
  // Reads the marker, which an empty mount point or another bucket does not have.
  Task<Status> probe();
  // The result of the last probe, or else the error of a recent put or erase.
  Status health() const;
  bool responds() const { return probed_.ok(); }
  Instant last_progress() const { return backend_.ok() ? (*backend_)->last_progress() : Instant(); }
  bool needs_probe(Duration period) const {
    return probes_ == 0 && (!confirmed_at_ || env_.now() >= *confirmed_at_ + period);
  }
  // The store does not take changes, or does not keep them.
  void note_refusal(Error error) {
    refusal_ = std::move(error);
    refused_at_ = env_.now();
  }

  Task<Status> put(ChunkId chunk, TierObject object, Buffer stored);
  // Reads a range of the object with one request. The range must exist and not be empty.
  Task<Result<Buffer>> read(ChunkId chunk, TierObject object, std::size_t offset, std::size_t length);
  // Reads the whole object, and compares the chunk with its id.
  Task<Result<Buffer>> read_all(ChunkId chunk, TierObject object);
  Task<Status> erase(const ChunkId& chunk, const TierObject& object) { return erase_name(format_.name(chunk, object)); }

  struct Page {
    std::vector<std::pair<ChunkId, TierObject>> objects;
    std::string next;
  };
  // Lists the objects of one chunk, or of all. What others have put into the store is left out.
  Task<Result<Page>> list(std::optional<ChunkId> chunk, std::string token);

 private:
  static constexpr Duration kRequestTimeout = std::chrono::minutes(5), kProbeTimeout = seconds(15);
  static constexpr Duration kRefusalKept = seconds(30);
  static constexpr std::size_t kBytesInFlight = 64 * kMiB, kRequestsInFlight = 64;

  Task<Result<Permit>> enter(const char* operation, std::size_t bytes);
  Error failed(const Error& error, Code code = Code::io_error);
  Task<Status> put_name(std::string name, Buffer bytes);
  Task<Status> erase_name(std::string name);
  Task<Status> change(Task<Status> request);

  Env& env_;
  const Tier tier_;
  const ObjectFormat format_;
  const Result<std::unique_ptr<Backend>> backend_;
  Semaphore in_flight_;
  Status probed_, refusal_;
  Instant refused_at_{};
  std::optional<Instant> confirmed_at_;  // by a probe, unless a request has failed since
  std::size_t probes_ = 0;               // in progress
  bool hangs_ = false;                   // the last probe has timed out, so calls fail at once
};

}  // namespace vnetfs::node
