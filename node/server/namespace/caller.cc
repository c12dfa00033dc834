#include "node/server/namespace/caller.h"

#include <algorithm>

#include "base/hash.h"
#include "node/model/access/tenant_names.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::node {

Caller Caller::root() { return {.name = "a member", .rights = std::make_shared<const Rights>(Rights::everything())}; }

bool Caller::may(Permission permission, const Path& path) const {
  return rights && rights->allow(permission, path.to_string());
}

bool Caller::may_all(Permission permission, const Path& path) const {
  return rights && rights->allow_all(permission, path.to_string());
}

Status Caller::check_listing(const Path& directory) const {
  return rights->allow_listing(directory.to_string()) ? Status() : denied("list", directory);
}

bool Caller::has_same_rights_everywhere() const {
  if (rights && rights->policy_limits()) return false;
  auto at_root = [](const AccessRule& rule) { return rule.prefix == "/"; };
  // A key that may only write can read unfinished uploads.
  return !rights || (std::ranges::all_of(rights->rules(), at_root) && rights->allow(Permission::read, "/"));
}

Status Caller::check_exposure(const Path& from, const Path& to) const {
  // Through its name in the upload, the key could read what others store under the new name.
  const std::string source = from.to_string();
  const std::string_view uploads = uploads_directory_above(source);
  if (rights && !uploads.empty() && !rights->allow(Permission::read, uploads)) return denied("move or link", from);
  if (rights && !rights->reveal(from.to_string(), to.to_string())) return Status();
  return Error(Code::permission_denied, Reason::missing_right,
               "permission denied: key \"" + name + "\" cannot read " + from.to_string() +
                   ", and would be able to read it as " + to.to_string());
}

Status Caller::check_replicas(std::uint32_t replicas) const {
  // One failed disk would then destroy files that are locked, or kept by a snapshot.
  if (belongs_to_tenant() && replicas < std::min(replicas_max, 2u))
    return Error(Code::permission_denied, "permission denied: a single copy requires a key of the cluster");
  if (replicas <= replicas_max) return Status();
  return Error(Code::permission_denied, "permission denied: more than " + std::to_string(replicas_max) +
                                            " copies require an administration key");
}

Error Caller::denied(std::string_view action, const Path& path) const {
  std::string text = "permission denied: key \"" + name + "\" cannot " + std::string(action) + " " + path.to_string();
  if (belongs_to_tenant() && tenant_of_path(path.to_string()).empty())
    text += "; the files of its tenant are in " + tenant_root(rights->identity().tenant);
  auto withdrawn = [&](Permission right) { return rights->own().allow(right, path.to_string()) && !may(right, path); };
  if (rights && (withdrawn(Permission::read) || withdrawn(Permission::write)))
    text += "; a bucket policy limits its rights there";
  return Error(Code::permission_denied, Reason::missing_right, text);
}

Error Caller::cannot_manage(std::string_view action, const Path& path) const {
  return Error(Code::permission_denied, Reason::missing_right,
               "permission denied: key \"" + name + "\" cannot " + std::string(action) +
                   "; that requires the right m (manage) for " + path.to_string());
}

void Caller::own(Attributes& attributes) const {
  const bool by_user = uid != 0 && attributes.born == 0;
  if (by_user || attributes.uid == 0) attributes.uid = uid;
  if (by_user || attributes.gid == 0) attributes.gid = gid;
}

void Caller::hide_content(const Path& path, Inode& inode) const {
  if (may(Permission::read, path)) return;
  inode.manifest.reset();
  inode.etag = chunker::Etag();
  inode.uploads.clear();
  inode.edits.reset();
  inode.attributes.object.reset();
  std::erase_if(inode.attributes.xattrs, describes_content);
}

Id Caller::key_hash() const { return key.empty() ? Id() : sha256(as_bytes(key)); }

Id Caller::handle_key() const {
  const Id secret = rights ? rights->handle_secret() : Id();
  return hmac_sha256(secret.bytes, as_bytes(key));
}

}  // namespace vnetfs::node
