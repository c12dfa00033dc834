// Conversions between the types of the public API and internal types.
#pragma once

#include "base/result.h"
#include "node/api/vortex/vortex.h"
#include "node/client/remote/client_parts.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/storer.h"

namespace vortex {

using namespace vnetfs;  // the names of the public API take precedence

Error to_public(const vnetfs::Error& error);
Version version_of(const node::Inode& inode);
FileInfo info_of(const node::Inode& inode);

// The attributes of a file that is created now.
node::Attributes new_attributes(Env& env, std::uint32_t mode, std::uint32_t uid = 0, std::uint32_t gid = 0);
node::StoreOptions store_options(node::ClientParts& parts, const StoreOptions& options);
node::FetchOptions fetch_options(node::ClientParts& parts, const FetchOptions& range);
node::AttributeChange change_of(AttributeChange change);

inline Time time_of(node::FileTime time) { return Time(std::chrono::nanoseconds(time)); }
inline ByteView view_of(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()};
}

// `convert` maps the internal value to the public one. A Status drops the value.
template <class T, class U, class Convert = std::identity>
Result<T> public_result(vnetfs::Result<U> result, [[maybe_unused]] Convert convert = Convert()) {
  if (!result.ok()) return to_public(result.error());
  if constexpr (std::is_void_v<T>) {
    return Status();
  } else {
    return convert(std::move(*result));
  }
}

}  // namespace vortex
