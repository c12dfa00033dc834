// Decides at the start of a node whether it is encrypted, and creates, verifies or rewraps its data key.
#pragma once

#include <memory>
#include <string>

#include "base/data_key.h"
#include "base/env.h"

namespace vnetfs::node {

struct EncryptionOptions {
  UserKeys keys;
  bool allow_unencrypted = false;  // a node that was created without a key runs as it is, instead of being refused
};

// Must precede all other writes to the two directories; the caller has locked `data`. Returns null for a node that is
// not encrypted. Otherwise both durably have the data key, wrapped with the first of the keys. If the keys or the
// directories do not fit, it fails with `bad_config` and writes nothing.
Task<Result<std::unique_ptr<Cipher>>> open_node_cipher(Env& env, std::string data, std::string metadata,
                                                       EncryptionOptions options);

}  // namespace vnetfs::node
