// Limits the memory for responses while they are prepared. A connection counts a response only when it is queued, and
// a client can ask for thousands of large ones with a few bytes each.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/limits.h"
#include "base/semaphore.h"

namespace vnetfs::node {

class ResponseMemory {
 public:
  static constexpr std::size_t kBytesMax = 512 * kMiB, kKeyBytesMax = 128 * kMiB;

  // Released on destruction. It may outlive the ResponseMemory.
  struct Reservation {
    std::shared_ptr<Semaphore> all, of_key;
    Permit from_all, from_key;
  };

  explicit ResponseMemory(Loop& loop)
      : loop_(loop),
        all_(std::make_shared<Semaphore>(loop, kBytesMax)),
        reserve_(std::make_shared<Semaphore>(loop, 2 * kKeyBytesMax)) {}

  // Waits until the bytes are free, behind the earlier requests with the same share. Administrators have memory beyond
  // kBytesMax. `client`: a Caller or a PeerInfo. Fails only with `cancelled`.
  Task<Result<std::unique_ptr<Reservation>>> reserve(const auto& client, std::size_t bytes) {
    return reserve_in(client.rights && client.rights->administrator() ? reserve_ : all_, client.share(), bytes);
  }
  // Like reserve(), for a page of a directory with at most so many entries.
  Task<Result<std::unique_ptr<Reservation>>> reserve_listing(const auto& client, std::size_t entries) {
    return reserve(client, listing_bytes(entries));
  }

 private:
  static std::size_t listing_bytes(std::size_t entries);
  Task<Result<std::unique_ptr<Reservation>>> reserve_in(std::shared_ptr<Semaphore> pool, std::string share,
                                                        std::size_t bytes);

  Loop& loop_;
  const std::shared_ptr<Semaphore> all_, reserve_;
  std::map<std::string, std::weak_ptr<Semaphore>> by_key_;
};

}  // namespace vnetfs::node
