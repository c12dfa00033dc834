// Finding members that run, but do not complete work as their peers do. See docs/design/impaired-nodes.md.
#pragma once

#include <array>
#include <optional>
#include <string_view>
#include <vector>

#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Why a member is impaired.
enum class Impairment : std::uint8_t { unreachable, network, processor, descriptors, slow_disk, disk_errors };
constexpr Impairment max_enum_value(Impairment) { return Impairment::disk_errors; }

struct ImpairmentText {
  std::string_view cause, fix;
};
inline ImpairmentText describe(Impairment impairment) {
  constexpr std::array<ImpairmentText, 6> kTexts = {{
      {"it sends, but accepts no connections", "check the firewall and the setting --advertise"},
      {"its network loses or delays packets", "check the cable, the switch port and the MTU"},
      {"its process is paused or gets too little processor time", "check the load, swapping and limits of the service"},
      {"it has no file descriptors or memory left", "raise the limits of the service"},
      {"its disk hangs or is very slow", "check the disk, the kernel log, and whether the file system is frozen"},
      {"its disk returns errors", "check the disk, the kernel log, and whether the file system is read-only"},
  }};
  return kTexts.at(static_cast<std::size_t>(impairment));
}

struct ImpairedMember {
  NodeId id;
  Impairment cause = Impairment::network;
  VORTEX_FIELDS(id, cause, kExtensions)
};

// Ends after its time unless it is renewed, and when the member restarts.
struct ImpairmentVerdict {
  ImpairedMember member;
  std::uint64_t boot_epoch = 0;
  std::uint32_t valid_ms = 0;
  VORTEX_FIELDS(member, boot_epoch, valid_ms, kExtensions)
};

// In one second.
struct ResourceUse {
  std::uint64_t running_ns = 0, waiting_ns = 0;      // of the node's event loop; it waits for a processor
  std::uint64_t bytes_received = 0, bytes_sent = 0;  // by its machine
  VORTEX_FIELDS(running_ns, waiting_ns, bytes_received, bytes_sent, kExtensions)
};

// The response returns the payload of the request.
struct CheckPeerRequest {
  bool working = false;  // the caller has work or a doubt of its own, so the receiver must not rest
  VORTEX_FIELDS(working)
};
struct CheckPeerResponse {
  std::uint64_t disk_us = 0;                 // what a call to its slowest disk takes now; 0: not known yet
  std::optional<Impairment> fault;           // why it cannot use a disk
  bool delayed = false;                      // its timers have recently been late
  std::vector<NodeId> failing;               // the members that fail its own checks
  std::optional<ImpairmentVerdict> verdict;  // on the caller
  ResourceUse use;
  VORTEX_FIELDS(disk_us, fault, delayed, failing, verdict, use)
};

// Verdicts do not use the connection of the checks, which may be stuck.
// clang-format off
#define VORTEX_PEER_CHECKS_MESSAGES(X) \
  X(76, CheckPeer,       CheckPeerRequest,  CheckPeerResponse, 32 * kKiB, 16 * kKiB, 16 * kKiB, frame, true, member, control) \
  X(77, DeclareImpaired, ImpairmentVerdict, Empty,             1 * kKiB,  0,         0,         frame, true, member, bulk)
// clang-format on
VORTEX_PEER_CHECKS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
