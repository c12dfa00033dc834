// A group under construction, in a buffer that is aligned for direct I/O.
#pragma once

#include "wal/format.h"
#include "wal/options.h"

namespace vnetfs::wal {

class Group {
 public:
  explicit Group(std::size_t capacity, const Cipher* cipher = nullptr)
      : memory_(Buffer::allocate(capacity)), cipher_(cipher) {}

  // Clears the group and sets its position.
  void start(std::uint64_t log_id, Lsn position, bool opens_segment);
  bool empty() const { return records_ == 0; }
  Lsn position() const { return position_; }
  bool opens_segment() const { return opens_segment_; }
  std::size_t used() const { return used_; }
  std::size_t capacity() const { return memory_.size(); }
  Lsn next_lsn() const { return Lsn(position_.segment(), position_.offset() + used_); }

  // Appends a record. The caller has checked that it fits. `header` needs neither length nor checksums.
  Lsn add(RecordHeader header, ByteView prefix, ByteView payload);
  void add_owner_table(const std::vector<OwnerState>& owners);

  // Completes the header; the caller has set sequence, previous, synced and oldest. Returns the bytes to write, padded
  // to whole blocks and valid until start().
  ByteView finish(GroupHeader& header);

 private:
  void finish_record(RecordHeader header, std::size_t payload_bytes);

  Buffer memory_;
  const Cipher* cipher_;
  std::uint64_t log_id_ = 0;
  Lsn position_;
  bool opens_segment_ = false;
  std::size_t used_ = kGroupHeaderBytes;
  std::uint32_t records_ = 0;
  std::uint64_t digest_ = 0;
};

}  // namespace vnetfs::wal
