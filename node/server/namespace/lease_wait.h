// How long a request waits for another client's write lease on a directory.
#pragma once

namespace vnetfs::node {

enum class LeaseWait {
  none,    // it fails with `busy`, and recalls nothing
  silent,  // until the lease ends, or its holder is silent; then what is stored will do
  end,
};

}  // namespace vnetfs::node
