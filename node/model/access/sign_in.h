// What the cluster records when people sign in to the console, and out of it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "base/time.h"

namespace vnetfs::node {

// The sessions of an access key that were ended before they expired. Open sessions are not stored.
struct SignOuts {
  static constexpr std::size_t kKept = 64;
  std::uint64_t count = 0;
  std::vector<std::uint64_t> latest;  // ids of sessions

  void add(std::uint64_t session) {
    ++count;
    if (latest.size() >= kKept) latest.erase(latest.begin());
    latest.push_back(session);
  }
  // `count_before`: when the session was opened. One whose sign-out could have been forgotten has ended.
  bool has_ended(std::uint64_t session, std::uint64_t count_before) const {
    return count_before + latest.size() < count || std::count(latest.begin(), latest.end(), session) > 0;
  }
  VORTEX_FIELDS(count, latest)
};

// A person whom an identity provider has authenticated.
struct ProviderUser {
  Id subject;                       // a hash of the provider's name and of its id for the person
  std::string name;                 // for a new account, without a tenant
  std::vector<std::string> groups;  // those that do not exist are ignored
  std::int64_t begun_ns = 0;        // wall time at which this sign-in began
  Duration key_life{};
  std::string homes;  // the directory for a new home, within the tree of the user's tenant; empty: no home
};

// Ties a user to a person at an identity provider.
struct ProviderLink {
  Id subject;
  std::string key;            // the id of the access key of the user's sessions
  std::int64_t begun_ns = 0;  // of the latest sign-in; the next one must be later, so none can be replayed
  VORTEX_FIELDS(subject, key, begun_ns, kExtensions)
};

}  // namespace vnetfs::node
