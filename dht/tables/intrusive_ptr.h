// An intrusive reference-counting pointer, for use on one thread.
#pragma once

#include <cstdint>
#include <utility>

namespace vnetfs::dht {

// T needs a member `references`, initially 0, and a static function destroy(T*).
template <class T>
class IntrusivePtr {
 public:
  IntrusivePtr() = default;
  explicit IntrusivePtr(T* object) : object_(object) { take(); }
  IntrusivePtr(const IntrusivePtr& other) : object_(other.object_) { take(); }
  IntrusivePtr(IntrusivePtr&& other) noexcept : object_(std::exchange(other.object_, nullptr)) {}
  IntrusivePtr& operator=(IntrusivePtr other) noexcept {
    std::swap(object_, other.object_);
    return *this;
  }
  ~IntrusivePtr() {
    if (object_ && --object_->references == 0) T::destroy(object_);
  }

  T* get() const { return object_; }
  T& operator*() const { return *object_; }
  T* operator->() const { return object_; }
  explicit operator bool() const { return object_ != nullptr; }
  bool shared() const { return object_->references > 1; }

 private:
  void take() {
    if (object_) ++object_->references;
  }
  T* object_ = nullptr;
};

}  // namespace vnetfs::dht
