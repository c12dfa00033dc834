// Where the blocks of an object are that is encrypted with its client's key. docs/formats/sse-c.md specifies it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/aead.h"
#include "base/limits.h"

namespace vnetfs::gateway {

struct EncryptedBlock {
  static constexpr std::size_t kSizeMax = 64 * kKiB, kSaltSize = 16, kOverhead = kSaltSize + kTagSize;

  std::uint64_t part = 0;   // its number; 0 for an object in one piece
  std::uint64_t index = 0;  // in the part
  bool last = false;        // of the part
  std::size_t size = 0;     // of the plaintext
  std::uint64_t offset = 0, stored_offset = 0;
};

class EncryptedLayout {
 public:
  // With more, the text would leave no room for the other attributes.
  static constexpr std::size_t kRunsMax = 2000;

  explicit EncryptedLayout(std::string key_check) : key_check_(std::move(key_check)) {}
  // Nothing if the text is malformed, or describes a file of another size.
  static std::optional<EncryptedLayout> parse(std::string_view text, std::uint64_t stored_size);
  std::string text() const;

  // Appends parts with consecutive numbers. False if the numbers do not ascend, or a limit is exceeded.
  bool add(std::uint64_t first, std::uint64_t size, std::uint64_t count = 1);
  // Tells the right key from a wrong one.
  const std::string& key_check() const { return key_check_; }
  // The size of the plaintext.
  std::uint64_t size() const { return size_; }
  // `offset` must be less than size().
  EncryptedBlock block_at(std::uint64_t offset) const;

 private:
  // Parts with consecutive numbers and the same size.
  struct Run {
    std::uint64_t first, size, count;
    std::uint64_t offset, stored_offset;
  };

  std::string key_check_;
  std::vector<Run> runs_;
  std::uint64_t size_ = 0, stored_size_ = 0;
};

}  // namespace vnetfs::gateway
