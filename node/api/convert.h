// Conversions between the types of the public API and internal types.
#pragma once

#include "base/result.h"
#include "node/api/operations.h"
#include "node/api/vortex.h"
#include "node/client/remote/remote_namespace.h"

namespace vortex {

using namespace vnetfs;  // the names of the public API take precedence

Error to_public(const vnetfs::Error& error);
Version version_of(const node::Inode& inode);
FileInfo info_of(const node::Inode& inode);
node::FileTime file_time(Time time);
node::StoreSettings settings_of(const StoreOptions& options);
node::AttributeChange change_of(AttributeChange change);

inline ByteView view_of(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()};
}

// Wraps a callback of the public API; `convert` maps the internal result to the public one.
template <class T, class U, class Convert>
std::function<void(vnetfs::Result<U>)> answer_to(Done<T> done, Convert convert) {
  return [done = std::move(done), convert](vnetfs::Result<U> result) {
    if (!result.ok()) return done(to_public(result.error()));
    done(convert(std::move(*result)));
  };
}

}  // namespace vortex
