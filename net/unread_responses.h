// Responses and control frames that a peer has not read yet.
#pragma once

#include <algorithm>

#include "net/load.h"

namespace vnetfs::net {

// Counts their bytes for the connection and for the node. A peer that does not read its responses is answered `busy`
// first, and then nothing more is read from it.
class UnreadResponses {
 public:
  UnreadResponses(Load& load, Load::Party& party) : load_(load), party_(party) {}
  ~UnreadResponses() { CHECK(bytes_ == 0); }
  UnreadResponses(const UnreadResponses&) = delete;
  UnreadResponses& operator=(const UnreadResponses&) = delete;

  void add(std::size_t bytes) {
    bytes_ += bytes;
    load_.add(party_, &Load::Usage::answer_bytes, bytes);
  }
  void remove(std::size_t bytes) {
    CHECK(bytes_ >= bytes);
    bytes_ -= bytes;
    load_.remove(party_, &Load::Usage::answer_bytes, bytes);
  }
  void clear() { remove(bytes_); }

  // No further request is accepted.
  bool busy() const { return bytes_ > kUnreadResponsesBusy; }
  // Nothing more is read from the peer. Members respect their windows, so the node's limit concerns guests only, of
  // which there may be many.
  bool must_stop_reading() const {
    if (bytes_ > kUnreadResponsesStop) return true;
    return bytes_ > kGuestUnreadResponses && load_.stalled(party_);
  }
  // The maximum size of a response at the moment. Small ones are always accepted.
  std::size_t free_space() const {
    std::size_t own = bytes_ < kUnreadResponsesMax ? kUnreadResponsesMax - bytes_ : 0;
    return std::max(kSmallResponse, std::min(own, load_.answer_space(party_)));
  }

 private:
  Load& load_;
  Load::Party& party_;
  std::size_t bytes_ = 0;
};

}  // namespace vnetfs::net
