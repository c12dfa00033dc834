// Shows on a terminal what a command waits for, in a line that is updated in place.
#pragma once

#include <unistd.h>

#include <iostream>

#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs {

class StatusLine {
 public:
  StatusLine(remote::Remote& at, bool wanted)
      : clock_(at.env.clock()), shown_(wanted && ::isatty(STDERR_FILENO) != 0) {}
  ~StatusLine() {
    if (drawn_) std::cerr << "\r\x1b[K" << std::flush;
  }
  StatusLine(const StatusLine&) = delete;
  StatusLine& operator=(const StatusLine&) = delete;

  // Notes what is left to do, without values that change all the time.
  void note(const std::string& left) {
    if (left != left_) changed_ = clock_.now();
    left_ = left;
  }
  // The time since this last changed.
  Duration unchanged() const { return clock_.now() - changed_; }
  bool shown() const { return shown_; }
  void show(const std::string& text) {
    drawn_ = true;
    std::cerr << "\r\x1b[K" << remote::printable(text) << std::flush;
  }

 private:
  Clock& clock_;
  const bool shown_;
  bool drawn_ = false;
  std::string left_;
  Instant changed_ = clock_.now();
};

}  // namespace vnetfs
