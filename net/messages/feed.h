// The rows of the change feed and of mirrors. Their requests and responses are in node/model/protocol/.
#pragma once

#include "net/messages/message_row.h"

// clang-format off
#define VORTEX_FEED_MESSAGES(X) \
  X(350, ReadChanges, ReadChangesRequest, node::FeedPage, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(351, FindNames, FindNamesRequest, FindNamesResponse, kFrameBodyMax, 0, 0, frame, true, admin, normal) \
  X(352, GetJournalEnds, GetJournalEndsRequest, GetJournalEndsResponse, kFrameBodyMax, 0, 0, frame, true, member, normal)

#define VORTEX_MIRROR_MESSAGES(X) \
  X(353, ControlMirror, ControlMirrorRequest, ControlMirrorResponse, kFrameBodyMax, 0, 0, frame, false, admin, normal) \
  X(354, ControlTarget, ControlTargetRequest, ControlTargetResponse, kFrameBodyMax, 0, 0, frame, false, admin, normal)
// clang-format on
