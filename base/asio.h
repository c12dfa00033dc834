// Asio for headers: coroutines, the run queue and cancellation, which compile quickly. Sockets are used in base/real/
// only.
#pragma once

#include <asio/awaitable.hpp>
#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/co_spawn.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/this_coro.hpp>
#include <asio/use_awaitable.hpp>

#include "base/frame_pool.h"

template <>
inline void* asio::detail::awaitable_frame_base<asio::any_io_executor>::operator new(std::size_t size) {
  return vnetfs::allocate_frame(size);
}

template <>
inline void asio::detail::awaitable_frame_base<asio::any_io_executor>::operator delete(void* pointer,
                                                                                       std::size_t size) {
  vnetfs::free_frame(pointer, size);
}
