// Limits of this module. Those that other modules depend on are in base/limits.h.
#pragma once

#include "base/limits.h"
#include "net/messages/method.h"

namespace vnetfs::net {

// The initial receive buffer of a connection.
inline constexpr std::size_t kReceiveBufferMin = 1 * kKiB;
static_assert(kReceiveBufferMin < kReceiveBuffer);
// After a large payload another one is likely: read little in front of it, so that less must be copied.
inline constexpr std::size_t kReadBeforePayload = 4 * kKiB;
inline constexpr std::size_t kLargePayload = 64 * kKiB;

// A connection that uses more buffer memory than this releases what it does not need after this time.
inline constexpr std::size_t kIdleBufferBytes = 4 * kKiB;
inline constexpr Duration kBufferIdleTime = seconds(1);
static_assert(kReceiveBufferMin < kIdleBufferBytes);

// Small frames are collected in segments of this size. One write sends about kWriteBatch.
inline constexpr std::size_t kSegmentSize = 64 * kKiB;
inline constexpr std::size_t kWriteBatch = 1 * kMiB;
inline constexpr std::size_t kWritePiecesMax = 256;
static_assert(kSegmentSize <= kWriteBatch);

// Responses that a peer has not read yet. Above the first limit its requests are answered with `busy`, above the second
// its responses are replaced with `busy`, above the third nothing more is read from it. A peer that respects its window
// never reaches the third limit, so two correct peers cannot block each other.
inline constexpr std::size_t kUnreadResponsesBusy = kConnectionBytesMax;
inline constexpr std::size_t kUnreadResponsesMax = kUnreadResponsesBusy + kPayloadMax + kFrameBodyMax;
inline constexpr std::size_t kUnreadResponsesStop = kUnreadResponsesMax + 4 * kMiB;
// Responses up to this size (and pongs) are always queued. They are limited by not reading from the peer.
inline constexpr std::size_t kSmallResponse = 1 * kKiB;
static_assert(kUnreadResponsesStop - kUnreadResponsesMax > kConnectionRequestsMax * kSmallResponse,
              "a window of small responses fits");
// The limits for all clients and joiners of a node together. The rest is reserved for members.
inline constexpr std::size_t kGuestRequestsMax = kNodeRequestsMax / 4 * 3;
inline constexpr std::size_t kGuestBytesMax = kNodeBytesMax / 4 * 3;
// The part of the guests' limits that is reserved for administrators: one in this many. The keys of other guests share
// the rest, of which a single key gets half.
inline constexpr std::size_t kAdministratorsShare = 8;
static_assert((kGuestRequestsMax - kGuestRequestsMax / kAdministratorsShare) / 2 >= kConnectionRequestsMax);
static_assert((kGuestBytesMax - kGuestBytesMax / kAdministratorsShare) / 2 >= kConnectionBytesMax);
// When the unread responses to clients and joiners exceed their limit, nothing more is read from those that have more
// than this unread.
inline constexpr std::size_t kGuestUnreadResponses = 64 * kKiB;
// Calls that wait for a connection or for space in its window.
inline constexpr std::size_t kWaitingCallsMax = 16 * 1024;

// Calls and bytes beyond the window of a connection that only calls with control priority may use, so that many other
// calls do not delay heartbeats and elections.
inline constexpr std::size_t kControlCallsReserved = 64;
inline constexpr std::size_t kControlBytesReserved = 4 * kMiB;
// Whether a request of `size` bytes fits a window that holds `count` requests with `bytes`. Both ends use this rule.
constexpr bool fits_window(std::size_t count, std::size_t bytes, std::size_t size, Priority priority) {
  const bool control = priority == Priority::control;
  const std::size_t count_max = kConnectionRequestsMax + (control ? kControlCallsReserved : 0);
  const std::size_t bytes_max = kConnectionBytesMax + (control ? kControlBytesReserved : 0);
  // Headers and bodies can exceed the limit slightly.
  return count < count_max && bytes < bytes_max && size <= bytes_max - bytes;
}

inline constexpr std::uint32_t kBusyRetryMs = 50;
// For clients whose access key could not be looked up yet.
inline constexpr std::uint32_t kUnconfirmedRetryMs = 200;
// The longest retry delay that is accepted from a peer.
inline constexpr std::uint32_t kRetryAfterMaxMs = 60'000;

inline constexpr Duration kCallTimeout = seconds(10);
inline constexpr Duration kCallTimeoutMax = std::chrono::hours(1);

// A ping is sent after this time without received data. If nothing arrives within the timeout, the connection is
// closed.
inline constexpr Duration kPingAfter = seconds(15);
inline constexpr Duration kPingTimeout = seconds(10);
// The ping timeout for a peer that other members report as dead.
inline constexpr Duration kSuspectPingTimeout = seconds(2);
// An expired deadline is checked again after this delay: if this process was suspended, received data is read first.
inline constexpr Duration kDeadlineRecheck = milliseconds(200);
static_assert(kDeadlineRecheck < kSuspectPingTimeout && kSuspectPingTimeout < kPingTimeout);
// A write fails after this time without progress.
inline constexpr Duration kWriteTimeout = seconds(30);
// Below this rate, a connection only occupies memory. It lets 100 connections share 1 Mbit/s.
inline constexpr std::size_t kSlowestBytesPerSecond = 1 * kKiB;
// The minimum for guests while they use most of their memory.
inline constexpr std::size_t kCrowdedBytesPerSecond = 64 * kKiB;
// An incomplete frame must reach the lower rate within each such period.
inline constexpr Duration kReadTimeout = kWriteTimeout;
// How long a closing connection may take to send what is queued.
inline constexpr Duration kLinger = milliseconds(500);

// At the accepting side. It leaves time for a client that is overloaded or loses packets.
inline constexpr Duration kHandshakeTimeout = seconds(30);
// Connections that are not authenticated yet. Above this limit the oldest ones are closed.
inline constexpr std::size_t kHandshakesMax = 512;
inline constexpr Duration kAcceptRetry = milliseconds(100);
// A handshake costs a fraction of a millisecond of CPU time before anything is proven. The limits per second: for one
// host, and for all hosts together from which no member has connected.
inline constexpr double kHostHandshakesPerSecond = 500;
inline constexpr double kHostHandshakesAtOnce = 1000;
inline constexpr double kUnknownHostHandshakesPerSecond = 1000;
inline constexpr double kUnknownHostHandshakesAtOnce = 2000;
static_assert(kHostHandshakesPerSecond <= kUnknownHostHandshakesPerSecond);
inline constexpr std::size_t kHostsMax = 4096;
static_assert(kHostsMax > kHandshakesMax, "hosts with a handshake in progress are never removed");
inline constexpr std::size_t kMemberHostsMax = 64 * 1024;
// Revocations that are remembered for handshakes in progress.
inline constexpr std::size_t kRevocationsMax = 1024;

// Connecting and handshake together; but see NetworkContext::extends_handshakes.
inline constexpr Duration kConnectTimeout = seconds(5);
inline constexpr Duration kBackoffMin = milliseconds(100);
inline constexpr Duration kBackoffMax = seconds(10);
// A connection that ended sooner counts as a failed attempt.
inline constexpr Duration kStableConnectionAge = seconds(1);
inline constexpr Duration kIdleTimeout = seconds(90);
inline constexpr Duration kCleanupPeriod = seconds(10);
inline constexpr std::size_t kPeersMax = 64 * 1024;
// Clients and joiners together, so that they cannot keep members out.
inline constexpr std::size_t kGuestConnectionsMax = kNodeConnectionsMax / 2;
inline constexpr std::size_t kLinksMax = kNodeConnectionsMax / 2;
// Additional connections that are being closed.
inline constexpr std::size_t kLinksClosingMax = 64;
static_assert(kIdleTimeout > kPingAfter);

}  // namespace vnetfs::net
