// Limits for what all HTTP clients together make the gateway hold in memory, and how access keys share them.
#pragma once

#include <list>
#include <map>
#include <string>
#include <utility>

#include "base/env.h"
#include "base/event.h"
#include "base/semaphore.h"

namespace vnetfs::node {
struct ClientParts;
}

namespace vnetfs::gateway {

// As in net/load.h, an access key may use as much of a limit as it leaves to the others: a single one gets half.
// Administrators may use what is left, and an eighth more.
constexpr bool fits_share(std::size_t limit, std::size_t all, std::size_t of_key, std::size_t more,
                          bool administrator) {
  return administrator ? all + more <= limit + limit / 8 : all + of_key + more <= limit;
}

class SharedLimit;
// A tenant, or the client of a key without one.
using ShareHolder = std::pair<std::string, const node::ClientParts*>;

// Units of a SharedLimit. Released on destruction.
class KeyPermit {
 public:
  KeyPermit() = default;
  KeyPermit(KeyPermit&& other) noexcept { *this = std::move(other); }
  KeyPermit& operator=(KeyPermit&& other) noexcept;
  ~KeyPermit() { release(); }

  void release();
  explicit operator bool() const { return limit_ != nullptr; }

 private:
  friend class SharedLimit;
  KeyPermit(SharedLimit& limit, const node::ClientParts& client, std::size_t units);

  SharedLimit* limit_ = nullptr;
  ShareHolder client_;
  std::size_t units_ = 0;
};

// A limit that access keys share by fits_share(). Each key has one client. It must outlive its permits.
class SharedLimit {
 public:
  SharedLimit(Loop& loop, std::size_t limit) : limit_(limit), changed_(loop) {}
  ~SharedLimit() { CHECK(used_ == 0); }
  void set_limit(std::size_t limit) { limit_ = limit; }

  // Waits a moment, behind earlier requests of the key. `busy` if the units are not free: a client does better to
  // repeat its request than to wait behind transfers that may take hours.
  Task<Result<KeyPermit>> acquire(node::ClientParts& client, std::size_t units);

 private:
  friend class KeyPermit;
  struct OfKey {
    std::size_t used = 0;
    std::list<std::size_t> waiting;  // units, in order of arrival
  };
  Task<Result<KeyPermit>> wait_for_units(node::ClientParts& client, std::size_t units);
  // After a key has released units, or has stopped waiting.
  void note_change(const ShareHolder& client);

  std::size_t limit_, used_ = 0;
  std::map<ShareHolder, OfKey> keys_;  // those that use or wait for units
  Event changed_;
};

struct TransferLimits {
  explicit TransferLimits(Loop& loop);
  SharedLimit uploads;     // bytes, for large objects, which are stored in chunks
  SharedLimit downloads;   // large objects
  Semaphore compressions;  // responses; others are sent as they are
  SharedLimit texts;       // bytes, for bodies that are read as a whole
  SharedLimit watchers;    // requests that wait for events
};

}  // namespace vnetfs::gateway
