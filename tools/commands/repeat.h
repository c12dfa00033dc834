// Waits for the cluster to finish something, and shows what is left.
#pragma once

#include <functional>

#include "tools/remote/remote.h"

namespace vnetfs {

using RepeatedStep = std::function<Task<Status>()>;

// Repeats the step while its error means "not yet", and shows that error on a terminal. Gives up when it has not
// changed for the time that --timeout says, and after `last`.
Task<Status> repeat_until_done(remote::Remote& at, RepeatedStep step, const cli::Output& out,
                               Instant last = Instant::max());

}  // namespace vnetfs
