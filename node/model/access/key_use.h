// What a client uses its access key for, as far as bucket policies depend on it. It appends that to the id of the key
// when it connects, and proves the key's own secret.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace vnetfs::node {

enum class KeyUse : std::uint8_t {
  ordinary,
  without_tls,  // a gateway relays requests that it has received without TLS
  backup,       // also a restore or a mirror: no policy limits an administrator of the cluster
};

constexpr std::string_view suffix_of(KeyUse use) {
  return use == KeyUse::without_tls ? ":without-tls" : use == KeyUse::backup ? ":backup" : "";
}

inline std::string credential_for(std::string key, KeyUse use) { return key.append(suffix_of(use)); }

inline KeyUse use_of(std::string_view credential) {
  for (const KeyUse use : {KeyUse::without_tls, KeyUse::backup})
    if (credential.ends_with(suffix_of(use))) return use;
  return KeyUse::ordinary;
}

inline std::string without_use(std::string_view credential) {
  credential.remove_suffix(suffix_of(use_of(credential)).size());
  return std::string(credential);
}

}  // namespace vnetfs::node
