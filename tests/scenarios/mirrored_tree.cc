#include "tests/scenarios/mirrored_tree.h"

#include "base/hash.h"
#include "node/client/mirror/mirrored_attributes.h"
#include "node/client/transfer/fetcher.h"

namespace vnetfs::sim {

// A change that fails may set the time of its directory, which no feed reports.
Task<Status> describe_tree(node::ClientParts& at, std::string top, std::string path, MirroredTree& tree,
                           std::map<Id, std::string>& first_names) {
  CO_ASSIGN_OR_RETURN(const auto listing, co_await at.names.list(top + path + "/", std::string(), 1000, at.timeout));
  for (const node::ListedInode& listed : listing.entries) {
    const node::Inode& inode = listed.inode;
    const std::string below = path + "/" + listed.name;
    // Shows a lock of the source in the form that it has at the target.
    const node::Attributes attributes = node::mirrored_attributes(inode, !inode.lock && !inode.locking);
    std::string& text = tree[below];
    text = first_names.emplace(inode.id, below).first->second + " mode " + std::to_string(inode.attributes.mode) + " " +
           to_hex(encode(attributes.xattrs)) + to_hex(encode(attributes.object)) + to_hex(encode(attributes.label)) +
           " " + inode.target;
    if (inode.type == node::FileType::directory)
      CO_RETURN_IF_ERROR(co_await describe_tree(at, top, below, tree, first_names));
    if (inode.type != node::FileType::regular) continue;
    node::Fetcher fetcher(at.env, at.files, at.holders);
    node::MemorySink content;
    const node::FetchOptions whole;
    CO_RETURN_IF_ERROR(co_await fetcher.fetch(top + below, content, whole));
    text += std::to_string(inode.attributes.modified) + " " + sha256(content.take()).short_hex();
  }
  co_return Status();
}

Task<Status> compare_trees(node::ClientParts& source, std::string from, node::ClientParts& target, std::string to) {
  MirroredTree original, copy;
  std::map<Id, std::string> first_names;
  CO_RETURN_IF_ERROR(co_await describe_tree(source, from, "", original, first_names));
  CO_RETURN_IF_ERROR(co_await describe_tree(target, to, "", copy, first_names));
  for (const auto& each : copy) original.try_emplace(each.first);
  for (const auto& [path, text] : original)
    if (copy[path] != text)
      co_return Error(Code::damaged, path + " is [" + text + "], and its copy [" + copy[path] + "]");
  co_return Status();
}

}  // namespace vnetfs::sim
