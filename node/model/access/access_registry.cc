#include "node/model/access/access_registry.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/hash.h"

namespace vnetfs::node {

namespace {

constexpr std::uint8_t kRecordFormat = 1;
// Each round of concurrent redemptions lets one of them succeed, so few rounds are needed.
constexpr int kRedeemTries = 100;
// Another round is needed only if a key was revoked in the meantime.
constexpr int kRevokeTries = 100;

struct KeyRecord {
  std::uint8_t format = kRecordFormat;
  net::Secret secret;
  std::string label;
  std::vector<AccessRule> rules;
  std::int64_t created_ns = 0;
  Id handle_secret;
  net::Login login;
  std::optional<NodeId> holder;  // of a machine's key
  VORTEX_FIELDS(format, secret, label, rules, created_ns, handle_secret, kExtensions, login, holder)
};

struct TokenRecord {
  std::uint8_t format = kRecordFormat;
  net::Secret secret;
  std::int64_t created_ns = 0, expires_ns = 0;
  std::uint32_t uses_left = 0;
  std::vector<NodeId> redeemed_by;
  std::optional<NodeId> maker;  // of a machine's token
  bool is_spare() const { return maker && expires_ns == INT64_MAX; }
  VORTEX_FIELDS(format, secret, created_ns, expires_ns, uses_left, redeemed_by, maker)
};

dht::Key key_named(std::string_view partition_key, const std::string& id) {
  return {sha256(as_bytes(partition_key)), to_vector(as_bytes(id))};
}
dht::Key access_key_key(const std::string& id) { return key_named("vortex access keys", id); }
// The value of such a record is the id of a key. It outlives the key, so that a name is never used for another one.
constexpr const char* kLoginPrefix = "login:";
dht::Key login_key(const std::string& name) { return access_key_key(kLoginPrefix + name); }
dht::Key join_token_key(const std::string& id) { return key_named("vortex join tokens", id); }

constexpr std::size_t kCredentialIdSize = 32;
// As AccessKeyText::id_of() and JoinToken::id_of() make them.
bool is_credential_id(std::string_view name) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  return name.size() == kCredentialIdSize && name.find_first_not_of(kDigits) == std::string_view::npos;
}

template <class T>
Result<T> read_value(ByteView bytes) {
  T value{};
  Decoder decoder(bytes);
  decoder.get(value);
  if (!decoder.finish_extensible().ok() || value.format != kRecordFormat)
    return Error(Code::damaged, "the record of an access key or join token is damaged");
  return value;
}

net::AccessKey key_in(KeyRecord record) {
  return net::AccessKey{
      .secret = record.secret,
      .rights = std::make_shared<const Rights>(std::move(record.rules), std::move(record.label), record.handle_secret),
      .login = std::move(record.login)};
}

std::vector<dht::Write> writes_of_key(const KeyRecord& record) {
  const std::string id = AccessKeyText::id_of(record.secret);
  std::vector<dht::Write> writes;
  writes.push_back({access_key_key(id), encode(record)});
  if (!record.login.name.empty()) writes.push_back({login_key(record.login.name), to_vector(as_bytes(id))});
  return writes;
}

JoinTokenInfo info_of(const std::string& id, const TokenRecord& record) {
  return {id, record.created_ns, record.expires_ns, record.uses_left, record.redeemed_by, record.maker};
}

bool administers(const AccessKeyInfo& key) { return Rights(key.rules).administer(); }

dht::Condition must_exist(dht::Key key) { return {std::move(key), dht::Must::exist}; }

dht::Batch removal_of(const dht::Key& key) { return {.conditions = {must_exist(key)}, .writes = {{.key = key}}}; }

// Version 0: the record must not exist.
dht::Batch replacement_of(const dht::Key& key, dht::Version version, ByteVector value) {
  return {.conditions = {{.key = key, .version = version}}, .writes = {{key, std::move(value)}}};
}

Status check_rules(const std::vector<AccessRule>& rules, const std::string& label) {
  if (rules.empty()) return Error(Code::invalid_argument, "an access key needs at least one rule");
  if (rules.size() > kAccessRulesMax)
    return Error(Code::invalid_argument,
                 "an access key can have at most " + std::to_string(kAccessRulesMax) + " rules");
  if (label.size() > kLabelMax)
    return Error(Code::invalid_argument, "a label can have at most " + std::to_string(kLabelMax) + " bytes");
  return Status();
}

Status check_limits(const dht::TokenLimits& limits) {
  if (limits.uses < 1 || limits.uses > kTokenUsesMax)
    return Error(Code::invalid_argument, "the number of uses must be from 1 to " + std::to_string(kTokenUsesMax));
  if (limits.lifetime <= Duration(0) || limits.lifetime > kTokenLifeMax)
    return Error(Code::invalid_argument, "the lifetime of a token must be positive and at most one year");
  return Status();
}

}  // namespace

bool AccessRegistry::keeps(const Id& partition_key) {
  return partition_key == access_key_key("").partition_key || partition_key == join_token_key("").partition_key;
}

std::int64_t AccessRegistry::wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }

Task<Result<std::vector<dht::Record>>> AccessRegistry::all(Id partition_key, Duration timeout, std::size_t max) {
  std::vector<dht::Record> records;
  ByteVector from;
  Instant deadline = env_.now() + timeout;
  do {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(partition_key, from, ByteVector(), dht::ScanLimits(),
                                                               deadline - env_.now()));
    // The partition key is also a valid chunk id, with records of other kinds.
    auto named = [](const dht::Record& record) { return is_credential_id(as_text(record.key.name)); };
    std::ranges::copy_if(std::make_move_iterator(page.records.begin()), std::make_move_iterator(page.records.end()),
                         std::back_inserter(records), named);
    from = std::move(page.next);
  } while (!from.empty() && records.size() < max);
  co_return records;
}

Task<Status> AccessRegistry::add(dht::Key key, ByteVector value, Duration timeout) {
  dht::Batch batch = replacement_of(key, 0, std::move(value));
  CO_ASSIGN_OR_RETURN(dht::Commit commit, co_await records_.commit(std::move(batch), timeout));
  if (!commit.done) co_return Code::exists;
  co_return Status();
}

Task<Result<net::Secret>> AccessRegistry::create_key(std::vector<AccessRule> rules, std::string label,
                                                     Duration timeout) {
  CO_RETURN_IF_ERROR(check_rules(rules, label));
  const KeyRecord record{.secret = net::Secret::random(env_.random()),
                         .label = std::move(label),
                         .rules = std::move(rules),
                         .created_ns = wall_now(),
                         .handle_secret = env_.random().id()};
  CO_RETURN_IF_ERROR(co_await add(access_key_key(AccessKeyText::id_of(record.secret)), encode(record), timeout));
  co_return record.secret;
}

Task<Result<net::Secret>> AccessRegistry::create_machine_key(NodeId holder, std::string label, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(const std::vector<AccessKeyInfo> existing, co_await keys(timeout));
  const KeyRecord record{.secret = net::Secret::random(env_.random()),
                         .label = std::move(label),
                         .rules = Rights::everything().rules(),
                         .created_ns = wall_now(),
                         .handle_secret = env_.random().id(),
                         .holder = holder};
  dht::Batch batch{.writes = writes_of_key(record)};
  for (const AccessKeyInfo& key : existing)
    if (key.holder == holder) batch.writes.push_back({.key = access_key_key(key.id)});
  CO_RETURN_IF_ERROR(co_await records_.commit(std::move(batch), deadline - env_.now()));
  co_return record.secret;
}

Task<Status> AccessRegistry::add_root_key(net::Secret secret, net::Login login, Duration timeout) {
  const KeyRecord record{kRecordFormat,      secret,          "root", Rights::everything().rules(), wall_now(),
                         env_.random().id(), std::move(login)};
  dht::Batch batch{.writes = writes_of_key(record)};
  batch.conditions.push_back({.key = batch.writes.front().key, .version = 0});
  CO_RETURN_IF_ERROR(co_await records_.commit(std::move(batch), timeout));
  co_return Status();
}

Task<Result<std::string>> AccessRegistry::id_for(std::string name, Duration timeout) {
  if (!check_login_name(name).ok()) co_return name;
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(login_key(name), timeout));
  if (found) name = as_text(found->value);
  co_return name;
}

Task<Result<std::vector<AccessKeyInfo>>> AccessRegistry::keys(Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<dht::Record> records, co_await all(access_key_key("").partition_key, timeout));
  std::vector<AccessKeyInfo> keys;
  for (const dht::Record& each : records) {
    CO_ASSIGN_OR_RETURN(KeyRecord record, read_value<KeyRecord>(each.value));
    keys.push_back({std::string(as_text(each.key.name)), std::move(record.label), std::move(record.rules),
                    record.created_ns, record.holder});
  }
  co_return keys;
}

Task<Status> AccessRegistry::revoke_key(std::string id, Duration timeout) {
  Instant deadline = env_.now() + timeout;
  for (int i = 0; i < kRevokeTries && env_.now() < deadline; ++i) {
    CO_ASSIGN_OR_RETURN(std::vector<AccessKeyInfo> existing, co_await keys(deadline - env_.now()));
    auto revoked = std::ranges::find(existing, id, &AccessKeyInfo::id);
    if (revoked == existing.end()) co_return Code::not_found;
    dht::Batch batch = removal_of(access_key_key(id));
    if (administers(*revoked)) {
      auto remains = [&id](const AccessKeyInfo& key) { return key.id != id && administers(key); };
      auto other = std::ranges::find_if(existing, remains);
      if (other == existing.end())
        co_return Error(Code::precondition_failed,
                        "no other key can administer the cluster; create one first: vortex key create rwa:/");
      // The other key may be revoked at the same time.
      batch.conditions.push_back(must_exist(access_key_key(other->id)));
    }
    CO_ASSIGN_OR_RETURN(dht::Commit commit, co_await records_.commit(std::move(batch), deadline - env_.now()));
    if (commit.done) co_return Status();
  }
  co_return Error(Code::busy, "too many access keys are being revoked at the same time; try again");
}

Task<Result<net::AccessKey>> AccessRegistry::find_key(std::string id, Duration timeout) {
  if (id.starts_with(kLoginPrefix)) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(access_key_key(id), timeout));
  if (!found) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(KeyRecord record, read_value<KeyRecord>(found->value));
  co_return key_in(std::move(record));
}

Task<Result<std::map<std::string, net::AccessKey>>> AccessRegistry::all_keys(std::size_t max, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<dht::Record> records, co_await all(access_key_key("").partition_key, timeout, max));
  std::map<std::string, net::AccessKey> keys;
  for (const dht::Record& each : records) {
    auto record = read_value<KeyRecord>(each.value);
    if (record.ok() && keys.size() < max) keys[std::string(as_text(each.key.name))] = key_in(std::move(*record));
  }
  co_return keys;
}

Task<Result<net::AccessKey>> AccessRegistry::find_key_locally(std::string id, const ReadLocally& read) {
  CO_ASSIGN_OR_RETURN(std::optional<ByteVector> value, co_await read(access_key_key(id)));
  if (!value) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(KeyRecord record, read_value<KeyRecord>(*value));
  net::AccessKey key = key_in(std::move(record));
  key.unconfirmed = true;
  co_return key;
}

std::vector<dht::Write> AccessRegistry::restoring(const net::AccessKey& key) const {
  const auto& rights = dynamic_cast<const Rights&>(*key.rights);
  return writes_of_key(
      {kRecordFormat, key.secret, rights.label(), rights.rules(), wall_now(), rights.handle_secret(), key.login});
}

Id AccessRegistry::keys_partition_key() { return access_key_key("").partition_key; }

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
  CO_ASSIGN_OR_RETURN(std::vector<dht::Record> records, co_await all(join_token_key("").partition_key, timeout));
  TokenRecord record{
      .secret = net::Secret::random(env_.random()), .created_ns = wall_now(), .uses_left = 1, .maker = maker};
  record.expires_ns = lifetime ? record.created_ns + lifetime->count() : INT64_MAX;
  dht::Batch batch = replacement_of(join_token_key(net::JoinToken::id_of(record.secret)), 0, encode(record));
  for (const dht::Record& each : records) {
    const auto old = read_value<TokenRecord>(each.value);
    if (old.ok() && old->maker && wall_now() >= old->expires_ns && batch.writes.size() <= kRemovalsMax)
      batch.writes.push_back({.key = each.key});
  }
  CO_ASSIGN_OR_RETURN(dht::Commit commit, co_await records_.commit(std::move(batch), deadline - env_.now()));
  if (!commit.done) co_return Code::exists;
  co_return record.secret;
}

Task<Result<bool>> AccessRegistry::is_unused_spare(std::string id, NodeId maker, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(join_token_key(id), timeout));
  if (!found) co_return false;
  CO_ASSIGN_OR_RETURN(TokenRecord record, read_value<TokenRecord>(found->value));
  co_return record.is_spare() && record.maker == maker&& record.uses_left > 0;
}

Task<Result<std::vector<JoinTokenInfo>>> AccessRegistry::tokens(Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<dht::Record> records, co_await all(join_token_key("").partition_key, timeout));
  std::vector<JoinTokenInfo> tokens;
  for (const dht::Record& each : records) {
    CO_ASSIGN_OR_RETURN(TokenRecord record, read_value<TokenRecord>(each.value));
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
  CO_ASSIGN_OR_RETURN(TokenRecord record, read_value<TokenRecord>(found->value));
  co_return record.secret;
}

Task<Status> AccessRegistry::redeem(std::string id, NodeId joiner, Duration timeout) {
  Instant deadline = env_.now() + timeout;
  dht::Key key = join_token_key(id);
  for (int i = 0; i < kRedeemTries && env_.now() < deadline; ++i) {
    CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records_.get(key, deadline - env_.now()));
    if (!found) co_return Code::expired;
    CO_ASSIGN_OR_RETURN(TokenRecord record, read_value<TokenRecord>(found->value));
    // The joining node may repeat the request because it has not received our answer, even after the token expired.
    if (std::ranges::find(record.redeemed_by, joiner) != record.redeemed_by.end()) co_return Status();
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
    auto commit = co_await records_.commit(std::move(batch), deadline - env_.now());
    // An unknown outcome is resolved by reading the record again.
    if (commit.ok() && commit->done) co_return Status();
    if (!commit.ok() && !commit.is(Code::outcome_unknown)) co_return std::move(commit).error();
  }
  co_return Error(Code::busy, "too many nodes use this join token at the same time; try again");
}

}  // namespace vnetfs::node
