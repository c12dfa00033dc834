// Ordered maps in temporary files, for everything that grows with the number of files.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/cipher.h"
#include "base/codec.h"

namespace vnetfs::salvage {

// What all maps share. Their files have no names, and so disappear with the process.
struct ScratchSpace {
  std::string directory;
  const Cipher* cipher = nullptr;      // keeps the metadata of encrypted disks secret
  std::size_t cache_bytes = 2 * kMiB;  // of each map
  // The first failure to write or read a file. From then on, all maps are empty: check it before relying on a result.
  Status status;
};

// A B+ tree without removal. All calls block, and belong to one thread. The file is created when it is first needed.
class ScratchMap {
 public:
  static constexpr std::size_t kKeyMax = 1200;
  struct Item {
    ByteVector key, value;
  };

  // `space` must outlive it.
  explicit ScratchMap(ScratchSpace& space);
  ScratchMap(ScratchMap&&) noexcept;
  ScratchMap& operator=(ScratchMap&&) noexcept;
  ~ScratchMap();

  // Adds or replaces an item.
  void put(ByteView key, ByteView value = ByteView());
  std::optional<ByteVector> find(ByteView key) const;
  // Finds and decodes a value that encode() has made.
  template <class T>
  std::optional<T> find_as(ByteView key) const {
    const std::optional<ByteVector> value = find(key);
    return value ? std::optional<T>(decode<T>(*value).value()) : std::nullopt;
  }
  // The first item whose key is not below this one, and the first one above it. The map may change between calls.
  std::optional<Item> first(ByteView key = ByteView()) const;
  std::optional<Item> after(ByteView key) const;

 private:
  class Tree;
  std::unique_ptr<Tree> tree_;
};

// Joins two fields of a key.
ByteVector concatenated(ByteView first, ByteView second);
// Sorts like the number.
ByteVector ordered_key(std::uint64_t number);
// The id with which a key begins.
Id leading_id(ByteView key);

}  // namespace vnetfs::salvage
