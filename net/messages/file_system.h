// The rows of the file system's messages. Their requests and responses stand beside the types that they carry, in
// node/model/protocol/NAME_messages.h; frames are checked against these limits without them.
#pragma once

#include "net/messages/message_row.h"

// clang-format off
#define VORTEX_CHANGE_MESSAGES(X) \
  X(130, ChangeFiles, ChangeFilesRequest, ChangeFilesResponse, kFrameBodyMax, 0, 0, frame, false, client, normal)

#define VORTEX_LOOKUP_MESSAGES(X) \
  X(129, ListFiles, ListFilesRequest, node::DetailedListing, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(146, LocateFile, LocateFileRequest, LocateFileResponse, 256 * kKiB, 0, 0, frame, true, client, normal) \
  X(163, LookUpFile, LookUpFileRequest, LookUpFileResponse, 256 * kKiB, 0, kPayloadMax, frame, true, client, normal) \
  X(169, ReadPath, ReadPathRequest, ReadPathResponse, 512 * kKiB, 0, 0, frame, true, member, normal) \
  X(250, ListTree, ListTreeRequest, node::TreePage, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(376, ListObjects, ListObjectsRequest, node::ObjectPage, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(377, WalkObjects, WalkObjectsRequest, WalkObjectsResponse, kFrameBodyMax, 0, 0, frame, true, member, normal) \
  X(283, ReadSmallFiles, ReadSmallFilesRequest, ReadSmallFilesResponse, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(285, FindObject, FindObjectRequest, FindObjectResponse, 256 * kKiB, 0, kPayloadMax, frame, true, client, normal) \
  X(284, IdentifyFile, IdentifyFileRequest, IdentifyFileResponse, 64 * kKiB, 0, 0, frame, true, client, normal)

#define VORTEX_CHUNK_MESSAGES(X) \
  X(32, PutChunk,   PutChunkRequest,   PutChunkResponse,   4 * kKiB,  kPayloadMax, 0,           frame, true, client, bulk) \
  X(33, TouchChunk, TouchChunkRequest, TouchChunkResponse, 1 * kKiB,  0,           0,           frame, true, client, normal) \
  X(34, SyncChunks, SyncChunksRequest, SyncChunksResponse, 64 * kKiB, 0,           0,           frame, true, client, normal) \
  X(35, EncodeChunk, EncodeChunkRequest, EncodedChunk, 8 * kKiB, kPayloadMax, 0, frame, true, client, bulk) \
  X(36, EraseChunk, EraseChunkRequest, Empty, 1 * kKiB,  0,           0,           frame, true, member, normal) \
  X(37, FindShards, FindShardsRequest, FoundShards, 64 * kKiB, 0, 0, frame, true, member, normal) \
  X(38, PutRelayedChunk, PutChunkRequest, PutChunkResponse, 1 * kKiB, kPayloadMax, 0, frame, true, member, bulk) \
  X(192, CopyChunk,     CopyChunkRequest,     CopyResult,     8 * kKiB,      0, 0, frame, true, member, normal) \
  X(193, VerifyChunk,   VerifyChunkRequest,   VerifyChunkResponse,   64 * kKiB,     0, 0, frame, true, member, normal)

#define VORTEX_CHUNK_READ_MESSAGES(X) \
  X(161, ReadChunk, ReadChunkRequest, ReadChunkResponse, 8 * kKiB, 0, kPayloadMax, frame, true, client, bulk) \
  X(162, FindChunks, FindChunksRequest, FindChunksResponse, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(378, RenewReadHold, RenewReadHoldRequest, Empty, 1 * kKiB, 0, 0, frame, true, client, normal) \
  X(235, ReadFilePart, ReadFilePartRequest, Empty, kFrameBodyMax, 0, kPayloadMax, frame, true, client, bulk)

#define VORTEX_UPLOAD_MESSAGES(X) \
  X(138, OpenUpload, OpenUploadRequest, node::OpenedUpload, 64 * kKiB, 0, 0, frame, false, client, normal) \
  X(139, RenewUpload, UploadRequest, Empty, 1 * kKiB, 0, 0, frame, true, client, normal) \
  X(140, AddCopies, AddCopiesRequest, Empty, 256 * kKiB, 0, 0, frame, true, client, normal) \
  X(143, AbortUpload, UploadRequest, Empty, 1 * kKiB, 0, 0, frame, true, client, normal) \
  X(164, ReferToChunks, ReferToChunksRequest, Empty, 64 * kKiB, 0, 0, frame, true, client, normal)

#define VORTEX_SESSION_MESSAGES(X) \
  X(149, RenewSession, RenewSessionRequest, Empty, 8 * kKiB, 0, 0, frame, true, client, normal) \
  X(150, EndSession, EndSessionRequest, Empty, 1 * kKiB, 0, 0, frame, true, client, normal) \
  X(151, ListSessions, ListSessionsRequest, ListSessionsResponse, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(171, PinOpenFile, PinOpenFileRequest, PinOpenFileResponse, 16 * kKiB, 0, 0, frame, false, client, normal) \
  X(172, LockFile, LockFileRequest, LockFileResponse, 16 * kKiB, 0, 0, frame, false, client, normal) \
  X(173, UnlockFile, UnlockFileRequest, Empty, 1 * kKiB, 0, 0, frame, false, client, normal) \
  X(174, CancelAttempt, CancelAttemptRequest, Empty, 1 * kKiB, 0, 0, frame, true, client, normal) \
  X(175, LeaseLocks, LeaseLocksRequest, LockFileResponse, 64 * kKiB, 0, 0, frame, false, client, normal)

#define VORTEX_TRASH_MESSAGES(X) \
  X(223, ListTrash, ListTrashRequest, ListTrashResponse, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(225, EmptyTrash, EmptyTrashRequest, EmptyTrashResponse, 64 * kKiB, 0, 0, frame, false, client, normal) \
  X(227, GetSettings, GetSettingsRequest, GetSettingsResponse, 64 * kKiB, 0, 0, frame, true, client, normal) \
  X(256, ListPolicies, ListPoliciesRequest, ListPoliciesResponse, kFrameBodyMax, 0, 0, frame, true, client, normal)

#define VORTEX_CLIENT_LEASE_MESSAGES(X) \
  X(158, WatchLeases, WatchLeasesRequest, WatchLeasesResponse, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(159, CacheDirectory, CacheDirectoryRequest, CacheDirectoryResponse, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(241, ReturnWriteLease, ReturnWriteLeaseRequest, Empty, 2 * kKiB, 0, 0, frame, true, client, normal) \
  X(242, WatchWriteLeases, WatchWriteLeasesRequest, WatchWriteLeasesResponse, 128 * kKiB, 0, 0, frame, true, client, normal) \
  X(243, RecallWriteLease, RecallWriteLeaseRequest, Empty, 2 * kKiB, 0, 0, frame, true, member, normal) \
  X(290, LeaseDirectory, LeaseDirectoryRequest, LeaseDirectoryResponse, kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(292, RecallDirectories, RecallDirectoriesRequest, RecallDirectoriesResponse, 1 * kKiB, 0, 0, frame, true, member, normal)
// clang-format on
