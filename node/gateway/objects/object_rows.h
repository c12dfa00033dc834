// The keys of a listing, as far as the leaders of their directories can list them by themselves.
#pragma once

#include <string>
#include <vector>

#include "node/client/remote/client_parts.h"
#include "node/model/protocol/object_row.h"

namespace vnetfs::gateway {

class ObjectRows {
 public:
  // As for KeyWalk, which finds the same keys.
  struct Query {
    std::string prefix, after;
    bool group = false;
    std::uint32_t max = 0;
  };
  // `bucket`: its path.
  static Task<Result<ObjectRows>> read(node::ClientParts& client, std::string bucket, Query query);

  ObjectRows() = default;
  ObjectRows(ObjectRows&&) = default;
  ObjectRows& operator=(ObjectRows&&) = default;
  std::string key_of(const node::ObjectRow& row) const { return std::string(base).append(row.key); }

  std::string base;  // precedes the keys of the rows
  std::vector<node::ObjectRow> rows;
  bool complete = false;  // no further key exists

 private:
  std::vector<ByteVector> pages_;  // of the rows
};

}  // namespace vnetfs::gateway
