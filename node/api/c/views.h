// The structs of the C API for the values of the C++ API. They point into the value, and into the arena.
#pragma once

#include "node/api/c/arena.h"
#include "node/api/vortex/vortex.h"
#include "node/api/vortex/vortex_c.h"

struct vortex_client {
  vortex::Client& self;
};
struct vortex_reader {
  vortex::Reader& self;
};
struct vortex_writer {
  vortex::Writer& self;
};
struct vortex_session {
  vortex::Session& self;
};
struct vortex_file {
  vortex::File& self;
};

namespace vortex::c {

inline vortex_client view(Client& client, Arena&) { return {client}; }
inline vortex_reader view(Reader& reader, Arena&) { return {reader}; }
inline vortex_writer view(Writer& writer, Arena&) { return {writer}; }
inline vortex_session view(Session& session, Arena&) { return {session}; }
inline vortex_file view(File& file, Arena&) { return {file}; }

using Xattr = decltype(FileInfo::xattrs)::value_type;
vortex_error view(const Error& error, Arena& arena);
vortex_xattr view(const Xattr& xattr, Arena& arena);
vortex_info view(const FileInfo& info, Arena& arena);
vortex_entry view(const DirectoryEntry& entry, Arena& arena);
vortex_listing view(const Listing& listing, Arena& arena);
vortex_change view(const ChangeEvent& change, Arena& arena);
vortex_changes view(const ChangePage& page, Arena& arena);
vortex_snapshot view(const Snapshot& snapshot, Arena& arena);
vortex_snapshots view(const std::vector<Snapshot>& all, Arena& arena);
vortex_trash_item view(const TrashItem& item, Arena& arena);
vortex_trash view(const std::vector<TrashItem>& all, Arena& arena);
vortex_restored view(const Restored& tree, Arena& arena);
vortex_quota view(const Quota& quota, Arena& arena);
vortex_quotas view(const std::vector<Quota>& all, Arena& arena);
vortex_space view(const Space& space, Arena& arena);
vortex_node view(const NodeInfo& node, Arena& arena);
vortex_status view(const ClusterStatus& status, Arena& arena);
vortex_token view(const std::string& token, Arena& arena);
vortex_new_key view(const NewKey& made, Arena& arena);
vortex_key view(const KeyInfo& key, Arena& arena);
vortex_keys view(const std::vector<KeyInfo>& all, Arena& arena);

}  // namespace vortex::c
