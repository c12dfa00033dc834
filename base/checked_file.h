// Small files with a magic number, a format number and a checksum; and files of two blocks that are overwritten in
// place.
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/disk.h"
#include "base/result.h"

namespace vnetfs {

class Cipher;

struct FileFrame {
  enum class Layout : std::uint8_t {
    sized,   // magic (4), format (2), length of the body (4), body, checksum (8), padding
    to_end,  // magic (4), format (2), body, padding, checksum (8)
  };
  const char* name;  // for error messages
  std::uint32_t magic;
  std::uint16_t format;  // the latest one
  Layout layout;
  std::size_t size;  // the result is padded with zeros to this size, which must suffice; 0: no padding
};

// The checksum is the XXH3-64 of everything before it. With a cipher, the body is encrypted, the layout is `sized`,
// and the magic begins with a lowercase letter.
ByteVector add_frame(const FileFrame& frame, ByteView body, const Cipher* cipher = nullptr);
// Returns the body; with the layout `to_end`, its padding follows. `damaged`, `unsupported_version`.
Result<ByteView> remove_frame(const FileFrame& frame, ByteView file);
// The same for a file that may be encrypted. `bad_config` if it is intact, but `cipher` is not the one that wrote it.
Result<ByteVector> open_frame(const FileFrame& frame, ByteView file, const Cipher* cipher);

// Reads a file with several copies of its content. A sector that cannot be read is returned as zeros, which no checksum
// accepts. `io_error` only if no sector can be read.
Task<Result<ByteVector>> read_copies(Disk& disk, std::string path, std::size_t bytes_max);

enum class BlockChoice : std::uint8_t { first, second, both };
// Writes one or both blocks of a file that consists of two blocks of this size. They are overwritten in place, one
// after the other: this needs no free space, and a power failure damages at most one of them. A missing file is
// created, with zeros in place of the other block. Durable on return.
Task<Status> overwrite_blocks(Disk& disk, std::string path, ByteVector block, BlockChoice which);

}  // namespace vnetfs
