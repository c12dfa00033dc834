// Which tenant a chunk counts for.
#pragma once

#include "node/model/schema/chunk_record.h"

namespace vnetfs::node {

// The tenant in the chunk's record pays as long as it refers to the chunk, and then the tenant of another file, if that
// has one. So a copy that an administrator has made elsewhere takes no space from the tenant.
class ChunkPayer {
 public:
  explicit ChunkPayer(TenantTag recorded = std::nullopt) : payer_(recorded), recorded_(recorded) {}

  void add(const Reference& reference) {
    stays_ = stays_ || reference.tenant == recorded_;
    if (reference.confirmed) payer_ = reference.tenant;
  }
  // Then further references cannot change the result.
  bool stays() const { return stays_; }
  TenantTag tenant() const { return stays_ ? recorded_ : payer_; }

 private:
  TenantTag payer_, recorded_;
  bool stays_ = false;
};

}  // namespace vnetfs::node
