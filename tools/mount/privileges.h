// The mount removes set-user-ID and set-group-ID bits itself (FUSE_HANDLE_KILLPRIV_V2), and checks owners again. For a
// call with a descriptor, the kernel knows only the owner and the mode that it saw last, and another machine may have
// changed them since.
#pragma once

#include <sys/types.h>

#include "node/client/mount/mount.h"

namespace vnetfs::mount {

// The mode without the bits that a change of the content or the owner removes. Nothing if it has none.
std::optional<std::uint32_t> without_set_id(std::uint32_t mode);

// A thread that changes the content of a file.
struct Writer {
  uid_t user = 0;
  int thread = 0;  // 0 if it is unknown

  // Whether it has CAP_FSETID.
  bool keeps_set_id() const;
};

// What its change takes away: set-user-ID and set-group-ID bits, and capabilities. Nothing if there are none.
std::optional<node::AttributeChange> without_privileges(const node::OpenFile& file, Writer writer);

// Whether the thread may change the attributes of other users' files.
bool overrides_owner(int thread);

// Whether the change is one that the kernel makes for any user who may write.
bool only_drops_privileges(const node::AttributeChange& change, std::uint32_t mode);

}  // namespace vnetfs::mount
