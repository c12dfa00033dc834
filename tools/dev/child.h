// Processes that outlive the program that started them, and are found again by process id and start time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"

namespace vnetfs::dev {

// Identifies a process. Process ids are reused, so the start time belongs to the identity.
struct Child {
  int pid = 0;
  std::uint64_t started = 0;  // in ticks since the machine booted; 0: none

  bool alive() const;
};

// Starts a program in its own session, appends its stderr to `log`, and waits for its first line on stdout. If it exits
// first or prints nothing in time, it is killed, and the error contains the last line of the log.
struct Started {
  Child child;
  std::string first_line;
};
Result<Started> start_child(const std::vector<std::string>& command, const std::string& log, Duration timeout);

// Sends the signal and waits until the process and its children have exited. Succeeds if it was not running.
Status end_child(const Child& child, int signal, Duration timeout);

// The child of `parent` that has the file open; one that is not alive if there is none.
Child child_with_file(const Child& parent, const std::string& file);

// The directory of the running program.
std::string program_directory();

}  // namespace vnetfs::dev
