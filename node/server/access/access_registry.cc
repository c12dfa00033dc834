#include "node/server/access/access_registry.h"

#include <algorithm>
#include <set>

#include "base/deadline.h"
#include "base/hash.h"
#include "base/loop_scheduler.h"
#include "dht/partition/limits.h"
#include "node/model/access/access_events.h"
#include "node/model/access/bucket_policies.h"
#include "node/model/ledger/outbox.h"

namespace vnetfs::node {

namespace {

// Each round of concurrent redemptions lets one of them succeed, so few rounds are needed.
constexpr int kRedeemTries = 100;
// Another round is needed only if another change was committed in the meantime.
constexpr int kChangeTries = 100;
constexpr Duration kPoliciesCheckTimeout = seconds(1);

struct TokenRecord {
  std::uint8_t format = kAccessRecordFormat;
  net::Secret secret;
  std::int64_t created_ns = 0, expires_ns = 0;
  std::uint32_t uses_left = 0;
  std::vector<NodeId> redeemed_by;
  std::optional<NodeId> maker;  // of a machine's token
  bool is_spare() const { return maker && expires_ns == INT64_MAX; }
  VORTEX_FIELDS(format, secret, created_ns, expires_ns, uses_left, redeemed_by, maker)
};

dht::Key join_token_key(const std::string& id) {
  return {sha256(as_bytes(std::string_view("vortex join tokens"))), to_vector(as_bytes(id))};
}

JoinTokenInfo info_of(const std::string& id, const TokenRecord& record) {
  return {id, record.created_ns, record.expires_ns, record.uses_left, record.redeemed_by, record.maker};
}

// Saves resolving the keys of ordinary users.
bool names_administration(const AccessRecords& records, const KeyRecord& key) {
  auto names = [](const std::vector<AccessRule>& rules) {
    return std::ranges::any_of(rules, [](const AccessRule& rule) { return rule.grants(Permission::admin); });
  };
  const auto user = records.users.find(key.user);
  if (user == records.users.end()) return names(key.rules);
  return names(user->second.rules) || std::ranges::any_of(user->second.groups, [&](const std::string& group) {
           return records.groups.contains(group) && names(records.groups.at(group).rules);
         });
}

// The ids of the keys that can administer the cluster. `lasting`: only those that do not expire, and that are of use
// without a console.
std::set<std::string> administrators(const AccessRecords& records, std::int64_t now_ns, bool lasting) {
  std::set<std::string> ids;
  for (const auto& [id, key] : records.keys) {
    if (!tenant_of_account(key.user).empty()) continue;
    if (lasting && (key.expires_ns != 0 || key.password)) continue;
    if (names_administration(records, key) && records.resolve(key, now_ns).rights->administrator()) ids.insert(id);
  }
  return ids;
}

Error too_many_access_changes() {
  return Error(Code::busy, "too many access keys are being changed at the same time; try again");
}

dht::Condition must_exist(dht::Key key) { return {std::move(key), dht::Must::exist}; }

dht::Batch removal_of(const dht::Key& key) { return {.conditions = {must_exist(key)}, .writes = {{.key = key}}}; }

// Version 0: the record must not exist.
dht::Batch replacement_of(const dht::Key& key, dht::Version version, ByteVector value) {
  return {.conditions = {{.key = key, .version = version}}, .writes = {{key, std::move(value)}}};
}

void add_token_event(Env& env, dht::Batch& batch, const char* action, const NodeId& node) {
  const dht::Key token = batch.writes.front().key;
  LedgerEvent event{.action = action};
  add_events(env, batch, outbox_beside(token.partition_key),
             {event.with("id", as_text(token.name)).with("node", node.hex())});
}

Task<Status> read_into(AccessRecords& records, dht::Key key, const AccessRegistry::ReadLocally& read) {
  CO_ASSIGN_OR_RETURN(std::optional<ByteVector> value, co_await read(key));
  if (!value) co_return Status();
  dht::Record record;
  record.key = std::move(key);
  record.value = std::move(*value);
  co_return records.add(record);
}

Status check_limits(const dht::TokenLimits& limits) {
  if (limits.uses < 1 || limits.uses > kTokenUsesMax)
    return Error(Code::invalid_argument, "the number of uses must be from 1 to " + std::to_string(kTokenUsesMax));
  if (limits.lifetime <= Duration(0) || limits.lifetime > kTokenLifeMax)
    return Error(Code::invalid_argument, "the lifetime of a token must be positive and at most one year");
  return Status();
}

template <class Record>
bool has_larger_record(const std::map<std::string, Record>& before, const std::map<std::string, Record>& after) {
  return std::ranges::any_of(after, [&before](const auto& each) {
    const auto old = before.find(each.first);
    return old == before.end() || encode(each.second).size() > encode(old->second).size();
  });
}

// Such a change needs no space. It cannot be repeated without one that does, and the size of the records limits its
// events.
bool withdraws_access(const AccessRecords& before, const AccessRecords& after) {
  auto count = [](const AccessRecords& all) {
    const auto enabled = std::ranges::count_if(all.users, [](const auto& user) { return !user.second.disabled; });
    return all.keys.size() + all.users.size() + all.groups.size() + all.buckets.size() + std::size_t(enabled);
  };
  return count(after) < count(before) && !has_larger_record(before.keys, after.keys) &&
         !has_larger_record(before.users, after.users);
}

}  // namespace

AccessRegistry::AccessRegistry(Env& env, dht::Records& records)
    : env_(env), records_(records), cache_(env, records), grants_(std::make_unique<GrantCache>()) {}

AccessRegistry::~AccessRegistry() = default;

bool AccessRegistry::keeps(const Id& partition_key) {
  return partition_key == keys_partition_key() || partition_key == traffic_partition_key() ||
         partition_key == join_token_key("").partition_key;
}

std::int64_t AccessRegistry::wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }

Task<Result<std::vector<dht::Record>>> AccessRegistry::token_records(Duration timeout) {
  return read_access_range(env_, records_, {.from = join_token_key("")}, env_.now() + timeout);
}

Task<Status> AccessRegistry::add(dht::Key key, ByteVector value, Duration timeout) {
  dht::Batch batch = replacement_of(key, 0, std::move(value));
  CO_ASSIGN_OR_RETURN(dht::Commit commit, co_await records_.commit(std::move(batch), timeout));
  if (!commit.done) co_return Code::exists;
  co_return Status();
}

Task<Result<net::Secret>> AccessRegistry::create_key(std::vector<AccessRule> rules, std::string label,
                                                     Duration timeout) {
  const net::CreateKeyRequest request{.rules = to_strings(rules), .label = std::move(label)};
  const net::Secret secret = net::Secret::random(env_.random());
  Change create = [&](AccessChanges& changes) { return changes.create_key(request, secret); };
  CO_RETURN_IF_ERROR(co_await change(Rights::everything(), std::move(create), timeout));
  co_return secret;
}

Task<Result<net::Secret>> AccessRegistry::create_machine_key(NodeId holder, std::string label, Duration timeout) {
  const Rights author = Rights::everything();
  const KeyRecord record{.secret = net::Secret::random(env_.random()),
                         .label = std::move(label),
                         .rules = Rights::everything().rules(),
                         .created_ns = wall_now(),
                         .handle_secret = env_.random().id(),
                         .holder = holder};
  Edit replace = [&](AccessRecords& records, std::int64_t) {
    std::erase_if(records.keys, [&holder](const auto& key) {
      return key.second.holder == holder && key.second.label != kRootKeyLabel;
    });
    records.keys[AccessKeyText::id_of(record.secret)] = record;
    return Status();
  };
  CO_RETURN_IF_ERROR(co_await commit_edit(&author, std::move(replace), timeout));
  co_return record.secret;
}

Task<Status> AccessRegistry::add_root_key(net::Secret secret, net::Login login, std::optional<NodeId> holder,
                                          Duration timeout) {
  const KeyRecord record{kAccessRecordFormat, secret,           kRootKeyLabel, Rights::everything().rules(), wall_now(),
                         env_.random().id(),  std::move(login), holder};
  Edit add_once = [&record](AccessRecords& records, std::int64_t) {
    records.keys.emplace(AccessKeyText::id_of(record.secret), record);
    return Status();
  };
  CO_RETURN_IF_ERROR(co_await commit_edit(nullptr, std::move(add_once), timeout));
  co_return Status();
}

Task<Result<std::string>> AccessRegistry::id_for(std::string name, Duration timeout) {
  if (name.size() > kLoginNameMax || is_credential_id(name)) co_return name;
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found,
                      co_await records_.get(AccessRecords::key_of_login(name), timeout));
  if (found) name = as_text(found->value);
  co_return name;
}

Task<Result<SharedAccess>> AccessRegistry::read_shared(Duration timeout) {
  CO_RETURN_IF_ERROR(co_await cache_.read(env_.now() + timeout));
  // The cache charges no client, so all calls that have waited for it would continue at once.
  CO_RETURN_IF_ERROR(co_await next_turn(env_.loop()));
  co_return cache_.latest();
}

Task<Result<AccessRecords>> AccessRegistry::read_all(Duration timeout) {
  CO_ASSIGN_OR_RETURN(const SharedAccess current, co_await read_shared(timeout));
  co_return current->records;
}

Task<Result<std::vector<AccessKeyInfo>>> AccessRegistry::keys(Duration timeout) {
  CO_ASSIGN_OR_RETURN(const AccessRecords records, co_await read_all(timeout));
  std::vector<AccessKeyInfo> keys;
  for (const auto& [id, key] : records.keys) keys.push_back({id, key.label, key.rules, key.created_ns, key.holder});
  co_return keys;
}

Task<Result<bool>> AccessRegistry::change(Rights caller, Change apply, Duration timeout) {
  Edit edit = [&](AccessRecords& records, std::int64_t now_ns) -> Status {
    // Its connections are closed only after the revocation was committed.
    if (const std::string& key = caller.identity().key; !key.empty() && !records.keys.contains(key))
      return Error(Code::permission_denied, "permission denied: the access key was revoked");
    AccessChanges changes(records, caller, env_.random(), now_ns);
    return apply(changes);
  };
  const Instant deadline = env_.now() + timeout;
  const std::string share = net::share_of(&caller, caller.identity().key);
  const auto turn = co_await with_deadline(env_, deadline, changing_.acquire(share));
  if (!turn.ok()) co_return turn.is(Code::cancelled) ? turn.error() : too_many_access_changes();
  co_return co_await commit_edit(&caller, std::move(edit), deadline - env_.now());
}

Task<Result<bool>> AccessRegistry::commit_edit(const Rights* author, Edit edit, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  std::optional<std::shared_ptr<const void>> space;  // for all tries, since reserving also spends a budget
  for (int i = 0; i < kChangeTries && env_.now() < deadline; ++i) {
    CO_ASSIGN_OR_RETURN(const SharedAccess current, co_await read_shared(deadline - env_.now()));
    const AccessRecords& before = current->records;
    const std::int64_t now = wall_now();
    AccessRecords after = before;
    CO_RETURN_IF_ERROR(edit(after, now));
    if (administrators(after, now, true).empty() && !administrators(before, now, true).empty())
      co_return Error(Code::precondition_failed,
                      "no other key can administer the cluster; create one first: vortex key create rwa:/");
    dht::Batch batch = after.changes_since(before);
    std::vector<LedgerEvent> events;
    if (author) events = access_events(*author, before, after);
    if (!space && author && !author->tenant().empty() && reserve_space && !withdraws_access(before, after)) {
      std::uint64_t bytes = 0;
      for (const LedgerEvent& event : events) bytes += ledger_footprint(event);
      // An administrator acts for the whole tenant, and so has no budget as a user.
      KeyIdentity payer = author->identity();
      if (author->administer(payer.tenant)) payer.user.clear();
      CO_ASSIGN_OR_RETURN(space, co_await reserve_space(payer, bytes));
    }
    if (author) add_events(env_, batch, outbox_beside(keys_partition_key()), std::move(events));
    if (batch.writes.size() >= dht::kBatchItemsMax)
      co_return Error(Code::too_large, "it has too many users; remove some of them first");
    CO_ASSIGN_OR_RETURN(dht::Commit commit, co_await records_.commit(std::move(batch), deadline - env_.now()));
    if (commit.done)
      co_return !std::ranges::includes(administrators(after, now, false), administrators(before, now, false));
  }
  co_return too_many_access_changes();
}

Task<Status> AccessRegistry::revoke_key(std::string id, Duration timeout) {
  Change revoke = [&id](AccessChanges& changes) { return changes.revoke_key(id); };
  CO_RETURN_IF_ERROR(co_await change(Rights::everything(), std::move(revoke), timeout));
  co_return Status();
}

Task<Status> AccessRegistry::sign_out(std::string key, std::uint64_t session, Duration timeout) {
  Change end = [&](AccessChanges& changes) {
    changes.sign_out(key, session);
    return Status();
  };
  CO_RETURN_IF_ERROR(co_await change(Rights::everything(), std::move(end), timeout));
  co_return Status();
}

Task<Result<std::optional<ByteVector>>> AccessRegistry::value_of(Instant deadline, dht::Key key) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(std::move(key), deadline - env_.now()));
  if (!found) co_return std::nullopt;
  co_return std::move(found->value);
}

Task<Result<net::AccessKey>> AccessRegistry::find_key(std::string id, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  const std::uint64_t earlier = cache_.updates_begun();
  const ReadLocally read = std::bind_front(&AccessRegistry::value_of, this, deadline);
  CO_ASSIGN_OR_RETURN(net::AccessKey key, co_await read_key(GatewayCredential::key_of(id), read));
  const auto current = co_await policies(deadline - env_.now());
  // Administrators must be able to connect in order to repair the records.
  if (!current.ok() && !current.is(Code::cancelled) && key.rights->administrator())
    co_return BucketPolicies().apply(std::move(key), id);
  CO_RETURN_IF_ERROR(current);
  const LoopCharge charge(env_.loop(), net::loop_client_of(key.rights.get(), id));
  CO_RETURN_IF_ERROR(co_await next_turn(env_.loop()));
  // The key may have been revoked during a long wait.
  if (policies_from_->number > earlier) co_return cached_key(id);
  co_return policies_->apply(std::move(key), id, grants_.get());
}

Result<net::AccessKey> AccessRegistry::cached_key(const std::string& id) {
  const AccessRecords& records = policies_from_->records;
  const auto found = records.keys.find(GatewayCredential::key_of(id));
  if (found == records.keys.end()) return Code::not_found;
  return policies_->apply(records.resolve(found->second, wall_now()), id, grants_.get());
}

SharedPolicies AccessRegistry::renew_policies() {
  const LoopCharge shared(env_.loop());
  policies_from_ = cache_.latest();
  return policies_ =
             std::make_shared<const BucketPolicies>(policies_from_->records, wall_now(), policies_.get(), uses_tls_);
}

SharedPolicies AccessRegistry::policies_at(dht::Version version) const {
  return policies_ && policies_->version() == version ? policies_ : nullptr;
}

Task<Result<SharedPolicies>> AccessRegistry::policies(Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  if (policies_) {
    const auto counter =
        co_await records_.get(AccessRecords::key_of_counter(), std::min(timeout, kPoliciesCheckTimeout));
    if (counter.is(Code::cancelled)) co_return Code::cancelled;
    if (!counter.ok() || policies_->version() == (*counter ? (*counter)->version : 0)) co_return policies_;
  }
  CO_RETURN_IF_ERROR(co_await read_shared(deadline - env_.now()));
  co_return policies_from_ == cache_.latest() ? policies_ : renew_policies();
}

Task<Result<net::AccessKey>> AccessRegistry::read_key(std::string id, const ReadLocally& read) const {
  if (!is_credential_id(id)) co_return Code::not_found;
  const dht::Key index = AccessRecords::key_of_id(id);
  CO_ASSIGN_OR_RETURN(const std::optional<ByteVector> owner, co_await read(index));
  if (!owner) co_return Code::not_found;
  const std::string tenant(as_text(*owner));
  AccessRecords found;
  CO_RETURN_IF_ERROR(co_await read_into(found, AccessRecords::key_of_key(tenant, id), read));
  if (found.keys.empty()) co_return Code::not_found;
  const KeyRecord& key = found.keys.begin()->second;
  if (!key.user.empty())
    CO_RETURN_IF_ERROR(
        co_await read_into(found, AccessRecords::key_of_account(net::AccountKind::user, key.user), read));
  if (!tenant.empty())
    CO_RETURN_IF_ERROR(
        co_await read_into(found, AccessRecords::key_of_account(net::AccountKind::tenant, tenant), read));
  for (const auto& user : found.users)
    for (const std::string& group : user.second.groups)
      CO_RETURN_IF_ERROR(
          co_await read_into(found, AccessRecords::key_of_account(net::AccountKind::group, group), read));
  co_return found.resolve(key, wall_now());
}

std::vector<dht::Write> AccessRegistry::restoring(const net::AccessKey& key) const {
  const auto& rights = dynamic_cast<const Rights&>(*key.rights);
  const KeyIdentity& identity = rights.identity();
  return writes_of_key({kAccessRecordFormat, key.secret, rights.label(), identity.rules, wall_now(),
                        rights.handle_secret(), key.login, std::nullopt, identity.user, identity.expires_ns,
                        key.password, identity.user.empty() ? identity.tenant : std::string(), identity.sign_outs,
                        identity.parent});
}

Id AccessRegistry::traffic_partition_key() {
  static const Id kPartitionKey = sha256(as_bytes(std::string_view("vortex tenant traffic")));
  return kPartitionKey;
}

Id AccessRegistry::keys_partition_key() { return AccessRecords::key_of_counter().partition_key; }

Task<Result<JoinTokenInfo>> AccessRegistry::add_token(net::Secret secret, dht::TokenLimits limits, Duration timeout) {
  CO_RETURN_IF_ERROR(check_limits(limits));
  TokenRecord record{.secret = secret, .created_ns = wall_now(), .uses_left = limits.uses};
  record.expires_ns = record.created_ns + limits.lifetime.count();

  std::string id = net::JoinToken::id_of(secret);
  CO_RETURN_IF_ERROR(co_await add(join_token_key(id), encode(record), timeout));
  co_return info_of(id, record);
}

Task<Result<net::Secret>> AccessRegistry::add_machine_token(NodeId maker, std::optional<Duration> lifetime,
                                                            Duration timeout) {
  constexpr std::size_t kRemovalsMax = 16;
  const Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(std::vector<dht::Record> records, co_await token_records(timeout));
  TokenRecord record{
      .secret = net::Secret::random(env_.random()), .created_ns = wall_now(), .uses_left = 1, .maker = maker};
  record.expires_ns = lifetime ? record.created_ns + lifetime->count() : INT64_MAX;
  dht::Batch batch = replacement_of(join_token_key(net::JoinToken::id_of(record.secret)), 0, encode(record));
  for (const dht::Record& each : records) {
    if (!is_credential_id(as_text(each.key.name))) continue;
    const auto old = decode_access_record<TokenRecord>(each.value);
    if (old.ok() && old->maker && wall_now() >= old->expires_ns && batch.writes.size() <= kRemovalsMax)
      batch.writes.push_back({.key = each.key});
  }
  add_token_event(env_, batch, "token create", maker);
  CO_ASSIGN_OR_RETURN(dht::Commit commit, co_await records_.commit(std::move(batch), deadline - env_.now()));
  if (!commit.done) co_return Code::exists;
  co_return record.secret;
}

Task<Result<bool>> AccessRegistry::is_unused_spare(std::string id, NodeId maker, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(join_token_key(id), timeout));
  if (!found) co_return false;
  CO_ASSIGN_OR_RETURN(TokenRecord record, decode_access_record<TokenRecord>(found->value));
  co_return record.is_spare() && record.maker == maker&& record.uses_left > 0;
}

Task<Result<std::vector<JoinTokenInfo>>> AccessRegistry::tokens(Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<dht::Record> records, co_await token_records(timeout));
  std::vector<JoinTokenInfo> tokens;
  for (const dht::Record& each : records) {
    // The partition key is also a valid chunk id, with records of other kinds.
    if (!is_credential_id(as_text(each.key.name))) continue;
    CO_ASSIGN_OR_RETURN(TokenRecord record, decode_access_record<TokenRecord>(each.value));
    if (record.maker && (record.uses_left == 0 || wall_now() >= record.expires_ns)) continue;
    if (record.is_spare() && !is_member_(*record.maker)) continue;
    tokens.push_back(info_of(std::string(as_text(each.key.name)), record));
  }
  co_return tokens;
}

Task<Status> AccessRegistry::revoke_token(std::string id, Duration timeout) {
  dht::Batch batch = removal_of(join_token_key(id));
  CO_ASSIGN_OR_RETURN(dht::Commit commit, co_await records_.commit(std::move(batch), timeout));
  if (!commit.done) co_return Code::not_found;
  co_return Status();
}

Task<Result<net::Secret>> AccessRegistry::find_token(std::string id, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(join_token_key(id), timeout));
  if (!found) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(TokenRecord record, decode_access_record<TokenRecord>(found->value));
  co_return record.secret;
}

Task<Status> AccessRegistry::redeem(std::string id, NodeId joiner, Duration timeout) {
  Instant deadline = env_.now() + timeout;
  dht::Key key = join_token_key(id);
  for (int i = 0; i < kRedeemTries && env_.now() < deadline; ++i) {
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(key, deadline - env_.now()));
    if (!found) co_return Code::expired;
    CO_ASSIGN_OR_RETURN(TokenRecord record, decode_access_record<TokenRecord>(found->value));
    // The joining node may repeat the request because it has not received our answer, even after the token expired.
    if (std::ranges::contains(record.redeemed_by, joiner)) co_return Status();
    if (record.uses_left == 0)
      co_return Error(Code::expired, "the join token has been used; 'vortex token create' creates another one");
    if (wall_now() >= record.expires_ns)
      co_return Error(Code::expired, "the join token has expired; 'vortex token create' creates another one");
    if (record.is_spare() && !is_member_(*record.maker))
      co_return Error(
          Code::expired,
          "the spare join token is void, because its node was removed; 'vortex token create' creates another one");
    --record.uses_left;
    record.redeemed_by.push_back(joiner);
    dht::Batch batch = replacement_of(key, found->version, encode(record));
    add_token_event(env_, batch, "token use", joiner);
    auto commit = co_await records_.commit(std::move(batch), deadline - env_.now());
    // An unknown outcome is resolved by reading the record again.
    if (commit.ok() && commit->done) co_return Status();
    if (!commit.ok() && !commit.is(Code::outcome_unknown)) co_return std::move(commit).error();
  }
  co_return Error(Code::busy, "too many nodes use this join token at the same time; try again");
}

}  // namespace vnetfs::node
