#include "node/api/c/call.h"

namespace vortex::c {
namespace {

// A larger `struct_size` was not initialized.
constexpr size_t kOptionsBytesMax = 4096;

// Needs no allocation, and is never freed.
constexpr vortex_error kOutOfMemory{.code = VORTEX_INTERNAL, .name = "internal", .message = "out of memory"};

}  // namespace

Error invalid_argument(std::string message) { return {Code::invalid_argument, "invalid_argument", std::move(message)}; }

vortex_error* error_for(const std::exception& exception) noexcept {
  try {
    return hand_over(Error{Code::internal, "internal", exception.what()});
  } catch (const std::bad_alloc&) {
    return const_cast<vortex_error*>(&kOutOfMemory);
  }
}

Status copy_options(const void* given, std::span<std::byte> known) {
  if (given == nullptr) return Status();
  const size_t size = *static_cast<const size_t*>(given);
  // The size of a pointer is a common mistake, and would drop all conditions.
  if (size <= sizeof size || size % sizeof size != 0 || size > kOptionsBytesMax)
    return invalid_argument("`struct_size` must be the sizeof of the options");
  const auto bytes = bytes_at(given, size), common = bytes.first(std::min(size, known.size()));
  std::copy(common.begin(), common.end(), known.begin());
  if (as_text(bytes).find_first_not_of('\0', common.size()) == std::string_view::npos) return Status();
  return Error{Code::unsupported, "unsupported", "one of the options needs a newer version of libvortex"};
}

Result<StoreOptions> read_store_options(const vortex_store_options* given) {
  const auto read = read_options(given);
  if (!read) return read.error();
  StoreOptions options{.if_absent = read->if_absent != 0,
                       .if_version = unless_zero(read->if_version),
                       .uid = read->uid,
                       .gid = read->gid};
  if (read->mode != 0) options.mode = read->mode;
  if (read->modified != 0) options.modified = Time(std::chrono::nanoseconds(read->modified));
  return options;
}

}  // namespace vortex::c

void vortex_free(void* object) {
  if (object != nullptr && object != &vortex::c::kOutOfMemory) vortex::c::Arena::release(object);
}
