// The files and directories that programs have open, by the numbers with which the kernel names them in its requests.
// These are no addresses, so they would mean the same to another process that had the table.
#pragma once

#include <cstdint>
#include <memory>
#include <unordered_map>
#include <variant>
#include <vector>

#include "node/client/mount/file_use.h"
#include "tools/mount/listings.h"
#include "tools/mount/trash_view.h"

namespace vnetfs::mount {

// An open directory of the trash.
using TrashItems = std::vector<TrashView::Item>;

class DescriptorTable {
 public:
  // Returns a number that is not 0, and is never used again.
  template <class T>
  std::uint64_t add(std::unique_ptr<T> opened) {
    open_.emplace(++last_, std::move(opened));
    return last_;
  }

  // Null if the number names something else.
  template <class T>
  T* find(std::uint64_t number) const {
    const auto found = open_.find(number);
    const auto* opened = found == open_.end() ? nullptr : std::get_if<std::unique_ptr<T>>(&found->second);
    return opened == nullptr ? nullptr : opened->get();
  }

  // For these two, the number must name a T.
  template <class T>
  T& at(std::uint64_t number) const {
    T* opened = find<T>(number);
    CHECK(opened != nullptr);
    return *opened;
  }
  template <class T>
  std::unique_ptr<T> take(std::uint64_t number) {
    CHECK(find<T>(number) != nullptr);
    return std::get<std::unique_ptr<T>>(std::move(open_.extract(number).mapped()));
  }

  void erase(std::uint64_t number) { open_.erase(number); }
  void clear() { open_.clear(); }

 private:
  using Opened = std::variant<std::unique_ptr<node::FileUse>, std::unique_ptr<Listing>, std::unique_ptr<TrashItems>>;
  std::unordered_map<std::uint64_t, Opened> open_;
  std::uint64_t last_ = 0;
};

}  // namespace vnetfs::mount
