// What the readers of one client or member remember of coded chunks. All of it may be out of date, which costs time.
#pragma once

#include <optional>

#include "base/lru_cache.h"
#include "base/time.h"
#include "node/model/schema/chunk_record.h"

namespace vnetfs::node {

class StripeCache {
 public:
  // Null if it is not known. Valid until the cache is changed.
  const Stripe* find(const ChunkId& chunk, Instant now) const {
    const Known* known = stripes_.find(chunk);
    return known && now < known->expires ? &known->stripe : nullptr;
  }
  void put(const ChunkId& chunk, const Stripe& stripe, Instant now) {
    stripes_.put(chunk, Known{stripe, now + kLifetime}, stripe.shards.size() + 1);
  }
  void remove(const ChunkId& chunk) { stripes_.erase(chunk); }

  // Readers use parity instead of the shards of a slow node.
  void avoid(const NodeId& node, Instant until) { avoided_.put(node, until); }
  bool avoided(const NodeId& node, Instant now) const {
    const Instant* until = avoided_.find(node);
    return until && now < *until;
  }

  // The last large chunk was coded or had a storage class, so the next one probably needs its record, too.
  bool expects_shards = false;

 private:
  // After this time, readers learn of shards that replace those of a dead node.
  static constexpr Duration kLifetime = seconds(60);
  static constexpr std::size_t kShardsCachedMax = 16 * 1024;  // less than 2 MiB of memory
  static constexpr std::size_t kAvoidedMax = 64;

  struct Known {
    Stripe stripe;
    Instant expires;
  };
  LruCache<ChunkId, Known> stripes_{kShardsCachedMax};
  LruCache<NodeId, Instant> avoided_{kAvoidedMax};
};

}  // namespace vnetfs::node
