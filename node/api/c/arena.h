// The memory behind an object that the C API hands to its caller.
#pragma once

#include <memory>
#include <new>
#include <vector>

namespace vortex::c {

class Arena {
 public:
  // `parent` is null, or an object from hand_over(), whose arena then outlives this one.
  explicit Arena(const void* parent = nullptr) : parent_(parent == nullptr ? nullptr : *header_of(parent)) {}

  template <class T>
  T* keep(T value) {
    return static_cast<T*>(kept_.emplace_back(std::make_shared<T>(std::move(value))).get());
  }

  // Returns a copy of `value` that owns the arena, until it is passed to release().
  template <class T>
  T* hand_over(const T& value) && {
    static_assert(std::is_trivially_destructible_v<T> && alignof(T) <= alignof(Header));
    Header arena = std::make_shared<Arena>(std::move(*this));
    Header* header = new (::operator new(sizeof(Header) + sizeof(T))) Header(std::move(arena));
    return new (header + 1) T(value);
  }

  static void release(void* object) {
    Header* header = header_of(object);
    std::destroy_at(header);
    ::operator delete(header);
  }

 private:
  // Precedes the object in its allocation.
  using Header = std::shared_ptr<Arena>;
  static Header* header_of(const void* object) { return static_cast<Header*>(const_cast<void*>(object)) - 1; }

  Header parent_;
  std::vector<std::shared_ptr<void>> kept_;
};

}  // namespace vortex::c
