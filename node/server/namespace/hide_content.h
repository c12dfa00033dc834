// Write permission does not imply read permission: the response to a change must not tell what the file contains.
#pragma once

#include "node/model/schema/content_attributes.h"
#include "node/server/namespace/caller.h"

namespace vnetfs::node {

// Removes what would identify the content, unless the caller may read the path to which a request has led.
inline void hide_content(const Caller& caller, const Path& path, Inode& inode) {
  if (caller.may(Permission::read, path)) return;
  inode.manifest.reset();
  inode.etag = chunker::Etag();
  inode.uploads.clear();
  std::erase_if(inode.attributes.xattrs, describes_content);
}

}  // namespace vnetfs::node
