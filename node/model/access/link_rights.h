// A symbolic link never gives an access key what the key lacks: it leads only where the keys that put it in its place
// have access themselves. See "Symbolic links" in node/README.md.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/model/access/rights.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

// On a link, this attribute has the rights that all keys which created or moved it have in common; on a directory,
// those of the keys which moved it. Rules as in "rw:/photos", each followed by a NUL. Without the attribute, nothing is
// restricted. Rules that begin with "-" are for the buckets whose policies deny such a key anything.
inline constexpr std::string_view kLinkRightsAttribute = "system.vortex.link-rights";

// Removes from the attribute what `rights` does not permit.
void narrow_link_rights(std::vector<Xattr>& xattrs, const Rights& rights);
Rights decode_link_rights(ByteView value);

// The restrictions that one resolution of a path has met.
class LinkRights {
 public:
  // Must be called for each link that is followed. Fails with `invalid_path` for those that no key may follow.
  Status follow(const Path& link, const Attributes& attributes, const LinkTarget& target);
  // Must be called for each directory that a link leaves: where it leads then depends on the place of this directory.
  void leave(const Path& directory, const Attributes& attributes);

  // Whether a name on the way may be looked up. The result would tell whether it exists.
  bool may_enter(const Path& path) const;
  // Whether the place to which the links have led may be used in this way.
  bool permit(Permission permission, const Path& target) const;
  // The error otherwise, for the path that was requested. It does not depend on what exists at the target.
  static Error denied(const Path& requested);

 private:
  struct Restriction {
    std::string path;  // of the link or directory
    Rights rights;
    Rights denied;  // by bucket policies, somewhere in these buckets
  };
  void add(const Path& path, const Attributes& attributes);

  std::vector<Restriction> restrictions_;
};

}  // namespace vnetfs::node
