// A file on a simulated drive in the role of a raw device.
#pragma once

#include "wal/device/binding.h"

namespace vnetfs::sim {

// Creates and formats the device, unless it exists. `name` is in the top directory.
inline Task<Status> provide_device(Env& env, std::string name, std::uint64_t bytes) {
  OpenOptions options;
  auto found = co_await env.disk().open(name, options);
  if (!found.ok()) {
    if (!found.is(Code::not_found)) co_return std::move(found).error();
    options.create = true;
    const std::string fresh = name + ".new";
    CO_ASSIGN_OR_RETURN(auto file, co_await env.disk().open(fresh, options));
    CO_RETURN_IF_ERROR(co_await file->truncate(bytes));
    Id id;
    env.random().fill(id.bytes);
    auto layout = co_await wal::device::format_device(*file, id);
    if (!layout.ok()) co_return std::move(layout).error();
    CO_RETURN_IF_ERROR(co_await env.disk().rename(fresh, name));
  }
  co_return co_await env.disk().sync_directory(".");
}

}  // namespace vnetfs::sim
