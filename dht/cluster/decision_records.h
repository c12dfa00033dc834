// The records of the cluster's decisions, as docs/formats/cluster-decisions.md describes them.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "dht/cluster/decision_store.h"

namespace vnetfs::dht::decision_records {

inline constexpr std::uint8_t kDecisionFormat = 1;

// Record names: one letter, for members followed by the id.
inline ByteVector latest_name() { return ByteVector{'l'}; }
inline ByteVector settings_name() { return ByteVector{'s'}; }
inline ByteVector keys_name() { return ByteVector{'k'}; }
inline ByteVector member_name(const NodeId& id) {
  ByteVector name(1 + id.bytes.size(), 'm');
  std::copy(id.bytes.begin(), id.bytes.end(), name.begin() + 1);
  return name;
}

inline Key key_of(ByteVector name) {
  Key key;
  key.partition_key = DecisionStore::partition_key();
  key.name = std::move(name);
  return key;
}

// Every value begins with its format version.
template <class T>
ByteVector sealed(const T& value) {
  ByteVector bytes;
  Encoder encoder(bytes);
  encoder(kDecisionFormat, value);
  return bytes;
}

template <class T>
Result<T> unsealed(ByteView bytes) {
  Decoder decoder(bytes);
  std::uint8_t format = 0;
  T value{};
  decoder(format);
  if (format != kDecisionFormat)
    return Error(Code::unsupported_version, "membership decision with unknown format " + std::to_string(format));
  decoder.get(value);
  if (!decoder.finished()) return Error(Code::damaged, "damaged membership decision");
  return value;
}

inline void expect_version(Batch& batch, ByteVector name, Version version) {
  Condition& unchanged = batch.conditions.emplace_back();
  unchanged.key = key_of(std::move(name));
  unchanged.version = version;
}

template <class T>
void put(Batch& batch, ByteVector name, const T& value) {
  Write& write = batch.writes.emplace_back();
  write.key = key_of(std::move(name));
  write.value = sealed(value);
}

// Every decision changes this record, so that a single read detects new decisions.
inline void note_change(Batch& batch) {
  Write& write = batch.writes.emplace_back();
  write.key = key_of(latest_name());
  write.value = ByteVector{kDecisionFormat};
}

struct Secrets {
  std::vector<net::ClusterKeyCopy> keys;  // newest first
  std::uint32_t wanted = 0;               // epoch that the newest key should have

  bool due() const { return !keys.empty() && wanted > keys.front().epoch; }
  VORTEX_FIELDS(keys, wanted)
};

inline Secrets secrets_of(const std::vector<net::ClusterKey>& keys) {
  Secrets secrets;
  for (const net::ClusterKey& key : keys) {
    net::ClusterKeyCopy& copy = secrets.keys.emplace_back();
    copy.epoch = key.epoch;
    copy.secret = key.secret;
  }
  return secrets;
}

}  // namespace vnetfs::dht::decision_records
