#include "node/gateway/s3/publication.h"

#include "net/messages/access.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway {

namespace {

std::string publication_name(Publication kind) {
  if (kind == Publication::acl) return "acl";
  return kind == Publication::policy ? "policy" : "listing";
}

std::string publication_attribute(Publication kind) { return "user.s3.public-" + publication_name(kind); }

// With the id, so that a new bucket with the same name is private.
std::string publication_label(const std::string& bucket, const node::Inode& directory, Publication kind) {
  return "public bucket " + bucket + " (" + publication_name(kind) + ", " + directory.id.hex().substr(0, 16) + ")";
}

Task<Result<std::vector<std::string>>> keys_labelled(node::ClientParts& client, std::string label) {
  const net::ListKeysRequest request;
  auto all = co_await client.session.ask<net::ListKeys>(request, client.timeout);
  // A user would see only the user's own keys.
  if (all.is(Code::permission_denied) || (all.ok() && !client.administrator))
    co_return Error(Code::permission_denied, "only an administrator can make a bucket public, or private again");
  if (!all.ok()) co_return all.error();
  std::vector<std::string> ids;
  for (const net::KeyReport& key : all->keys)
    if (key.label == label) ids.push_back(key.id);
  co_return ids;
}

}  // namespace

std::string published_key(const node::Inode& directory, Publication kind) {
  return std::string(text_in(directory.attributes.xattrs, publication_attribute(kind)));
}

bool is_key_of_publication(const net::AccessKey& key, const std::string& bucket, const node::Inode& directory,
                           Publication kind) {
  const auto* rights = dynamic_cast<const node::Rights*>(key.rights.get());
  // Users choose the labels of their keys.
  return rights && rights->identity().user.empty() && rights->label() == publication_label(bucket, directory, kind) &&
         rights->rules().size() == 1 && node::to_string(rights->rules().front()) == "r:/" + bucket;
}

Task<Status> publish(node::ClientParts& client, std::string bucket, node::Inode directory, Publication kind) {
  net::CreateKeyRequest request{.label = publication_label(bucket, directory, kind)};
  request.rules.push_back("r:/" + bucket);
  CO_ASSIGN_OR_RETURN(std::vector<std::string> ids, co_await keys_labelled(client, request.label));
  if (ids.empty()) {
    CO_ASSIGN_OR_RETURN(const auto made, co_await client.session.ask<net::CreateKey>(request, client.timeout));
    ids.push_back(made.id);
  }
  node::AttributeChange change;
  change.xattrs.push_back(text_attribute(publication_attribute(kind), ids.front()));
  CO_RETURN_IF_ERROR(co_await client.names.set("/" + bucket, true, std::move(change), client.timeout));
  co_return Status();
}

Task<Status> withdraw(node::ClientParts& client, std::string bucket, node::Inode directory, Publication kind) {
  const bool named = !published_key(directory, kind).empty();
  auto ids = co_await keys_labelled(client, publication_label(bucket, directory, kind));
  if (ids.is(Code::permission_denied) && !named) co_return Status();
  if (!ids.ok()) co_return ids.error();
  for (const std::string& id : *ids) {
    net::RevokeKeyRequest request{.id = id};
    auto revoked = co_await client.session.ask<net::RevokeKey>(request, client.timeout);
    if (!revoked.ok() && !revoked.is(Code::not_found)) co_return revoked.error();
  }
  if (!named) co_return Status();
  node::AttributeChange change;
  change.xattrs_gone.push_back(publication_attribute(kind));
  auto set = co_await client.names.set("/" + bucket, true, std::move(change), client.timeout);
  if (!set.ok() && !set.is(Code::not_found)) co_return set.error();
  co_return Status();
}

}  // namespace vnetfs::gateway
