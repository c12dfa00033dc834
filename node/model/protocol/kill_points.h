// Named steps of store and fetch at which tests kill a process, to check that it leaves nothing inconsistent. The code
// only writes each step to the log (area "kill-point", level debug); a test kills the process that logs the chosen
// step.
#pragma once

#include <array>
#include <string_view>

#include "base/env.h"
#include "base/log.h"

namespace vnetfs::node {

// Each name says what has just happened, or what is about to happen.
namespace kill_points {
// On members.
inline constexpr std::string_view kSmallStored = "member: small file stored";
inline constexpr std::string_view kUploadOpened = "member: upload opened";
inline constexpr std::string_view kChunkTouched = "member: chunk found";
inline constexpr std::string_view kChunkStaged = "member: chunk staged";
inline constexpr std::string_view kSyncing = "member: about to sync";
inline constexpr std::string_view kSynced = "member: chunks synced";
inline constexpr std::string_view kAddingCopies = "member: about to record copies";
inline constexpr std::string_view kCopiesAdded = "member: copies recorded";
inline constexpr std::string_view kCommitting = "member: about to commit";
inline constexpr std::string_view kCommitted = "member: committed";
inline constexpr std::string_view kConfirming = "member: about to confirm references";
inline constexpr std::string_view kFileOpened = "member: file opened";
inline constexpr std::string_view kChunkRead = "member: chunk read";
// On members, for coded chunks.
inline constexpr std::string_view kEncoding = "member: about to make shards";
inline constexpr std::string_view kDistributing = "member: about to stage shards";
inline constexpr std::string_view kShardStaged = "member: shard staged";
inline constexpr std::string_view kDistributed = "member: all shards staged";
inline constexpr std::array kOfEncoder = {kEncoding, kDistributing, kShardStaged, kDistributed};
// These points are in clients.
inline constexpr std::string_view kClientBegins = "client: upload opened";
inline constexpr std::string_view kClientStaged = "client: chunk staged";
inline constexpr std::string_view kClientSynced = "client: chunks durable";
inline constexpr std::string_view kClientRecorded = "client: copies recorded";
inline constexpr std::string_view kClientUploaded = "client: about to commit";
inline constexpr std::string_view kClientCommitted = "client: committed";
inline constexpr std::string_view kClientOpened = "client: file opened";
inline constexpr std::string_view kClientRead = "client: chunk read";

inline constexpr std::array kAll = {
    kSmallStored,  kUploadOpened, kChunkTouched,   kChunkStaged,    kSyncing,         kSynced,       kAddingCopies,
    kCopiesAdded,  kCommitting,   kCommitted,      kConfirming,     kFileOpened,      kChunkRead,    kClientBegins,
    kClientStaged, kClientSynced, kClientRecorded, kClientUploaded, kClientCommitted, kClientOpened, kClientRead};

// In gateways, before the response.
inline constexpr std::string_view kGatewayRenamed = "gateway: renamed";
inline constexpr std::string_view kGatewayDeleted = "gateway: deleted";
inline constexpr std::string_view kGatewayJoined = "gateway: files joined";
inline constexpr std::string_view kGatewayEntryMoved = "gateway: one entry moved";

// On the leader that converts a chunk, or repairs its shards.
inline constexpr std::string_view kConversionBegins = "conversion: about to encode";
inline constexpr std::string_view kConversionStaged = "conversion: shards staged";
inline constexpr std::string_view kConversionSynced = "conversion: shard synced";
inline constexpr std::string_view kConversionVerified = "conversion: shards verified";
inline constexpr std::string_view kConversionRecorded = "conversion: shards recorded";
inline constexpr std::string_view kRebuilt = "conversion: copy or shard made";
inline constexpr std::string_view kConversionDropping = "conversion: about to drop";
inline constexpr std::string_view kConversionDropped = "conversion: drops recorded";

inline constexpr std::array kConversion = {kConversionBegins,   kConversionStaged,   kConversionSynced,
                                           kConversionVerified, kConversionRecorded, kRebuilt,
                                           kConversionDropping, kConversionDropped};

// On the leader that moves a chunk to a tier, or back.
inline constexpr std::string_view kObjectNamed = "tier: object named";
inline constexpr std::string_view kObjectUploaded = "tier: object uploaded";
inline constexpr std::string_view kObjectVerified = "tier: object verified";
inline constexpr std::string_view kObjectRecorded = "tier: object recorded";
inline constexpr std::string_view kCopiesReplaced = "tier: copies dropped";
inline constexpr std::string_view kObjectRecalled = "tier: copy made";
inline constexpr std::string_view kObjectDropped = "tier: object dropped";
inline constexpr std::string_view kObjectErased = "tier: object erased";

inline constexpr std::array kTiering = {kObjectNamed,    kObjectUploaded, kObjectVerified, kObjectRecorded,
                                        kCopiesReplaced, kObjectRecalled, kObjectDropped,  kObjectErased};
}  // namespace kill_points

inline void kill_point(Env& env, std::string_view name) {
  if (env.log().enabled(LogLevel::debug)) env.log().debug("kill-point", name);
}

}  // namespace vnetfs::node
