// Decides whether the mount polls for the kernel's next request instead of sleeping. A program that handles many small
// files waits for a dozen requests for each, and waking an idle processor takes longer than answering one.
#pragma once

#include "base/time.h"

namespace vnetfs::mount {

// It polls only briefly, while requests follow each other closely and a processor would be idle otherwise.
class RequestPolling {
 public:
  // After requests were received.
  void note_requests(Instant now);
  // False at least every few milliseconds.
  bool polls(Instant now);

 private:
  Instant last_{}, until_{};  // the last request, and the end of polling for the next one
  Instant checked_{};
  bool idle_processor_ = false;  // at that time
};

}  // namespace vnetfs::mount
