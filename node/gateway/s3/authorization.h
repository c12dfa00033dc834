// Evaluates bucket policies for one request, and chooses the credential with which the nodes are asked. They check the
// key's own rules, except for the rights that this adds. See docs/design/bucket-policies.md.
#pragma once

#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/key_clients.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/s3/bucket_cache.h"

namespace vnetfs::gateway {

// One thing that a request does.
struct Act {
  node::ActionSet action = 0;    // none for what is not implemented
  node::ActionSet included = 0;  // they need no grant of their own, but can be denied
  std::string bucket, key;
  std::optional<std::string> version;
  bool any_key = false;           // the keys are in the body: the operation calls permits() for each
  bool finds_object = false;      // the operation calls check_object()
  bool continues_upload = false;  // conditions on its headers were checked when it began
};

enum class Verdict { as_key, as_anonymous, not_granted, denied };

inline const node::Rights& rights_of(const net::AccessKey& key) {
  return dynamic_cast<const node::Rights&>(*key.rights);
}
// `evaluated`: the nodes are not to apply policies, but to add the permissions `granted`.
Task<Result<std::shared_ptr<KeyClient>>> client_for(KeyClients& keys, std::string id, const net::AccessKey& key,
                                                    bool evaluated, std::uint8_t granted);

class Authorization {
 public:
  // The arguments must outlive it. `headers`: of the request, or what a form has in their place.
  Authorization(const HttpConnection& http, const HttpRequest& headers, std::int64_t now_s)
      : http_(http), headers_(headers), now_s_(now_s) {}
  void add(Act act, BucketCache::Settings settings);
  // `key`: the one that signed the request, if any.
  Verdict decide(const std::optional<net::AccessKey>& key);

  // The rest is for a request that may run.
  bool anonymous() const { return anonymous_; }
  const BucketCache::Settings& settings() const { return buckets_.at(acts_.front().bucket); }
  // The access key with the rights that the nodes give to the client in the request's bucket.
  net::AccessKey key() const;
  Task<Result<std::shared_ptr<KeyClient>>> client(KeyClients& keys, std::string signer) const;
  // `object`: the one that the act has found.
  bool permits(const Act& act, const node::Inode* object = nullptr) const;
  // Decides what depends on the tags or the access control list of an object.
  Reply check_object(const std::string& bucket, const std::string& key, const node::Inode& object) const;
  // Like check_object(), but also considers the tags in the body of a request that sets them.
  Reply check_tags(HttpFields tags, const node::Inode& object) const;

 private:
  // Returns whether rules and grants together cover all acts.
  bool act_as(const net::AccessKey& key, bool anonymous);
  const node::Rights& own() const { return rights_of(key_).own(); }
  // Null if the policy of the bucket cannot name the caller.
  const node::KeyIdentity* principal_in(const std::string& bucket) const;
  node::PolicyQuestion question(const Act& act, const node::Inode* object) const;
  node::ConditionValues values_of(const std::string& name, const Act& act, const node::Inode* object) const;
  // Whether the key is of a tenant, and the bucket is outside of its tree.
  bool is_foreign(const Act& act) const;
  bool denied(const Act& act, const node::Inode* object) const;
  bool granted(const Act& act, const node::Inode* object) const;

  const HttpConnection& http_;
  const HttpRequest& headers_;
  const std::int64_t now_s_;
  std::vector<Act> acts_;
  std::map<std::string, BucketCache::Settings> buckets_;
  std::optional<HttpFields> tags_;
  net::AccessKey key_;
  bool anonymous_ = false;
  std::uint8_t added_ = 0;  // permissions beyond the key's own rules
};

}  // namespace vnetfs::gateway
