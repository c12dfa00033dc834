// A holder's signed statement about its copy or shard of a chunk. Clients pass receipts on and cannot forge or change
// them.
#pragma once

#include <array>
#include <functional>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "node/model/schema/value_form.h"
#include "wal/value_store/copy_number.h"

namespace vnetfs::node {

using wal::values::CopyNumber;

struct Receipt {
  NodeId node;
  ChunkId chunk;
  CopyNumber copy;
  std::uint32_t length = 0;  // of the value
  ValueForm form = 0;
  std::optional<chunker::StripeLayout> layout;  // of a shard, from the header of the stored value
  // The holder has verified the bytes against the chunk id. Otherwise the sender of the bytes vouches for them.
  bool checked = false;
  bool durable = false;  // otherwise staged: the receipt can be used to have the holder sync the copy
  std::array<std::uint8_t, 16> seal{};

  // Only members make shards, from bytes that they have verified.
  bool verified() const { return checked || is_shard(form); }
  VORTEX_FIELDS(node, chunk, copy, length, form, layout, checked, durable, seal)
};

// Signs receipts, and verifies them, with keys that only members know.
class ReceiptSealer {
 public:
  // The current keys, newest first: the first signs, all of them verify. None while the node belongs to no cluster.
  using Keys = std::function<std::vector<Id>()>;
  explicit ReceiptSealer(Keys keys) : keys_(std::move(keys)) {}
  // Uses a single key that never changes.
  explicit ReceiptSealer(ByteView secret);
  // Derives a key from the cluster secret.
  static Id key_of(ByteView secret);

  void seal(Receipt& receipt) const;
  bool sealed(const Receipt& receipt) const;

 private:
  static std::array<std::uint8_t, 16> seal_of(const Receipt& receipt, const Id& key);
  Keys keys_;
};

}  // namespace vnetfs::node
