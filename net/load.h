// What the callers of a node use at the moment, and how they share its limits.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "base/check.h"
#include "net/limits.h"

namespace vnetfs::net {

// Guests, which are clients and joiners, have limits of their own, so that they cannot keep members from being served.
// Within these an access key may use as much as it leaves to the others: a single key gets half, and there is always
// room for another one. Administrators are limited by what is left only, and have a reserve.
class Load {
 public:
  struct Usage {
    std::size_t connections = 0;   // accepted ones
    std::size_t requests = 0;      // in progress
    std::size_t bytes = 0;         // received for these requests
    std::size_t answer_bytes = 0;  // queued, not yet written
  };
  // All connections with the same tenant, access key or join token, or those of all members.
  struct Party {
    bool guest = false;
    bool administrator = false;
    std::size_t channels = 0;
    Usage used;
  };

  // Multiplies the limits for requests and bytes.
  void set_scale(std::size_t scale) { scale_ = scale; }
  std::size_t guest_bytes_max() const { return scale_ * kGuestBytesMax; }

  // For each connection, before and after its use. `key`: see share_of().
  Party& enter(bool guest, const std::string& key, bool administrator);
  void leave(Party& party);

  bool connection_fits(const Party& party, std::size_t guests_max) const {
    return !party.guest || free_space(party, guests_max, &Usage::connections) > 0;
  }
  // Whether another request may begin.
  bool request_fits(const Party& party) const {
    if (all_.requests >= scale_ * kNodeRequestsMax || all_.bytes >= scale_ * kNodeBytesMax ||
        all_.answer_bytes > scale_ * kNodeBytesMax)
      return false;
    return !party.guest || (free_space(party, scale_ * kGuestRequestsMax, &Usage::requests) > 0 &&
                            free_space(party, scale_ * kGuestBytesMax, &Usage::bytes) > 0 && !stalled(party));
  }
  bool bytes_fit(const Party& party, std::size_t bytes) const {
    if (bytes > left(scale_ * kNodeBytesMax, all_.bytes)) return false;
    return !party.guest || bytes <= free_space(party, scale_ * kGuestBytesMax, &Usage::bytes);
  }
  // The maximum size of a response.
  std::size_t answer_space(const Party& party) const {
    std::size_t free = left(scale_ * kNodeBytesMax + kPayloadMax, all_.answer_bytes);
    if (!party.guest) return free;
    return std::min(free, free_space(party, scale_ * kGuestBytesMax + 2 * kPayloadMax, &Usage::answer_bytes));
  }
  // These guests do not read their responses.
  bool stalled(const Party& party) const {
    return party.guest && free_space(party, scale_ * kGuestBytesMax, &Usage::answer_bytes) == 0;
  }

  void add(Party& party, std::size_t Usage::* what, std::size_t count) {
    all_.*what += count;
    party.used.*what += count;
    if (party.guest) guests_.*what += count;
  }
  void remove(Party& party, std::size_t Usage::* what, std::size_t count) {
    CHECK(party.used.*what >= count);
    all_.*what -= count;
    party.used.*what -= count;
    if (party.guest) guests_.*what -= count;
  }
  const Usage& all() const { return all_; }

 private:
  static std::size_t left(std::size_t limit, std::size_t used) { return limit - std::min(limit, used); }
  // How much more the party may use of what all guests together may use up to `max`.
  std::size_t free_space(const Party& party, std::size_t max, std::size_t Usage::* what) const {
    if (party.administrator) return left(max, guests_.*what);
    return left(left(max - max / kAdministratorsShare, guests_.*what), party.used.*what);
  }

  std::size_t scale_ = 1;
  Usage all_, guests_;
  Party members_;
  std::map<std::string, Party> keys_;
};

inline Load::Party& Load::enter(bool guest, const std::string& key, bool administrator) {
  Party& party = guest ? keys_[key] : members_;
  party.guest = guest;
  party.administrator = administrator;
  ++party.channels;
  return party;
}

inline void Load::leave(Party& party) {
  CHECK(party.channels > 0);
  if (--party.channels > 0 || !party.guest) return;
  std::erase_if(keys_, [&party](const auto& entry) { return &entry.second == &party; });
}

}  // namespace vnetfs::net
