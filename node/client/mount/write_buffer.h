// Changes of a file's content that are not stored yet: written bytes, holes and a new size.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"

namespace vnetfs::node {

class WriteBuffer {
 public:
  struct Piece {
    ByteVector bytes;
    std::uint64_t hole = 0;  // length of a hole; it has no bytes
    std::uint64_t length() const { return hole + bytes.size(); }
  };
  using Pieces = std::map<std::uint64_t, Piece>;  // by offset; they do not overlap

  void write(std::uint64_t offset, ByteView bytes);
  // The range reads as zeros. Does not change the size of the file.
  void punch(std::uint64_t offset, std::uint64_t length);
  // Truncates the file, or extends it with zeros.
  void resize(std::uint64_t size);
  // Makes the file at least this large.
  void extend(std::uint64_t size);
  // Makes the later changes here, too. Of their pieces, it takes only what is in this range.
  void add(const WriteBuffer& later, std::uint64_t offset, std::uint64_t length);

  bool empty() const { return pieces_.empty() && !cut_ && end_ == 0; }
  std::size_t bytes() const { return bytes_; }
  // The size of a file that had `size` bytes before the changes.
  std::uint64_t size_after(std::uint64_t size) const;
  // True if the changes concern some of these bytes.
  bool touches(std::uint64_t offset, std::uint64_t length) const;
  // Applies the changes to the bytes from `offset` on. Bytes behind the end of the file must be zero.
  void apply(std::uint64_t offset, MutableBytes range) const;

  // Content from here on was cut off before the pieces were written.
  const std::optional<std::uint64_t>& cut() const { return cut_; }
  // The file ends here or later.
  std::uint64_t end() const { return end_; }
  const Pieces& pieces() const { return pieces_; }

 private:
  Pieces::iterator split(Pieces::iterator piece, std::uint64_t at);
  void clear(std::uint64_t offset, std::uint64_t length);

  Pieces pieces_;
  std::optional<std::uint64_t> cut_;
  std::uint64_t end_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace vnetfs::node
