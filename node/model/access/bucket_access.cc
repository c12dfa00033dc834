#include "node/model/access/bucket_access.h"

#include <algorithm>
#include <set>

#include "node/model/access/access_key.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/access/policy_cost.h"
#include "node/model/access/policy_document.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

namespace {

static_assert(BucketRecord::kFormat == kAccessRecordFormat);

constexpr std::uint8_t bit_of(Permission permission) { return static_cast<std::uint8_t>(permission); }

constexpr ActionSet actions_that_need(char right) {
  return actions_where([right](const S3Action& action) { return action.needs.contains(right); });
}
constexpr std::pair<Permission, ActionSet> kActionsByRight[] = {{Permission::read, actions_that_need('r')},
                                                                {Permission::write, actions_that_need('w')},
                                                                {Permission::manage, actions_that_need('m')},
                                                                {Permission::admin, actions_that_need('a')}};

std::string_view name_of_bucket(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool is_normal_path(const std::string& text) {
  const auto path = Path::parse(text);
  return path.ok() && path->to_string() == text;
}

PolicyStatement for_everyone(ActionSet actions) {
  return {.principals = {"*"}, .actions = actions, .resources = {"*"}};
}

// The lists of objects count only as far as that of the bucket goes, since setting them takes no right to manage.
std::vector<PolicyStatement> statements_of_acl(const std::string& acl) {
  if (acl.empty()) return {};
  const PolicyCondition signed_in{.key = "aws:principaltype", .values = {"User"}};
  PolicyStatement bucket = for_everyone(action_named("ListBucket") | action_named("GetBucketLocation"));
  if (acl == "public-read-write")
    bucket.actions |= action_named("ListBucketMultipartUploads") | action_named("PutObject") |
                      action_named("DeleteObject") | action_named("AbortMultipartUpload");
  PolicyStatement open = for_everyone(action_named("GetObject")), for_keys = open;
  open.conditions = {{.key = std::string(kObjectAclKey), .values = {"public-read", "public-read-write"}}};
  for_keys.conditions = {{.key = std::string(kObjectAclKey), .values = {"authenticated-read"}}, signed_in};
  if (acl == "authenticated-read")
    for (PolicyStatement* each : {&bucket, &open}) each->conditions.push_back(signed_in);
  return {bucket, open, for_keys};
}

// None for an invalid policy, which another version may have stored.
std::vector<PolicyStatement> statements_of_policy(const std::string& text, const std::string& bucket) {
  if (text.empty()) return {};
  auto statements = parse_bucket_policy(text, bucket);
  return statements.ok() ? std::move(*statements) : std::vector<PolicyStatement>();
}

// The gateway reads for every request, so an author who may not read grants nothing.
ActionSet grantable_with(const Rights& rights, const std::string& bucket) {
  if (!rights.allow(Permission::manage, bucket) || !rights.allow(Permission::read, bucket)) return 0;
  return ~actions_that_need('a') & ~(rights.allow(Permission::write, bucket) ? 0 : actions_that_need('w'));
}

// Without the rules that say nothing about the bucket as a whole.
AccountRecord account_in_bucket(const AccountRecord& account, const std::string& bucket) {
  std::map<std::string, std::uint8_t> above;
  for (const AccessRule& rule : account.rules)
    if (is_at_or_below(bucket, rule.prefix)) above[rule.prefix] |= rule.permissions;
  AccountRecord part{.groups = account.groups, .home = account.home};
  for (const auto& [prefix, permissions] : above) part.rules.push_back({prefix, permissions});
  return part;
}

// Runs for each bucket after each change, and an author can have a thousand long rules.
ActionSet grantable_by(const AccessRecords& records, const AuthoredText& text, const std::string& bucket,
                       std::int64_t now_ns) {
  if (text.user.empty() && text.key.empty()) return grantable_with(Rights::everything(), bucket);
  KeyRecord key{.rules = text.rules, .user = text.user};
  if (const auto found = records.keys.find(text.key); found != records.keys.end()) key = found->second;
  if (!records.is_in_force(key, now_ns)) return 0;
  AccessRecords part;
  if (const std::string tenant(key.owning_tenant()); !tenant.empty()) part.tenants.try_emplace(tenant);
  if (!key.user.empty()) {
    const AccountRecord& user = part.users[key.user] = account_in_bucket(records.users.at(key.user), bucket);
    for (const std::string& group : user.groups)
      if (records.groups.contains(group)) part.groups[group] = account_in_bucket(records.groups.at(group), bucket);
  }
  return grantable_with(static_cast<const Rights&>(*part.resolve(key, now_ns).rights), bucket);
}

struct BucketBasis {
  BucketRecord record;
  ActionSet of_policy = 0, of_acl = 0;
  AccountRecord tenant;
  std::optional<KeyRecord> public_key;
  VORTEX_FIELDS(record, of_policy, of_acl, tenant, public_key)
};

ByteVector basis_of(const AccessRecords& records, const std::string& bucket, std::int64_t now_ns) {
  const BucketRecord& record = records.buckets.at(bucket);
  BucketBasis basis{record, grantable_by(records, record.policy, bucket, now_ns),
                    grantable_by(records, record.acl, bucket, now_ns)};
  basis.record.policy.text.clear();
  const auto tenant = records.tenants.find(std::string(tenant_of_path(bucket)));
  if (tenant != records.tenants.end()) basis.tenant = tenant->second;
  basis.tenant.id = 0;  // each new user changes it
  const auto key = records.keys.find(record.public_key);
  if (key != records.keys.end() && records.is_in_force(key->second, now_ns)) basis.public_key = key->second;
  return encode(basis);
}

bool exceeds(const PolicyStatement& statement, ActionSet grantable) {
  return !statement.denies && (statement.actions & ~actions_that_need('a') & ~grantable) != 0;
}

net::Problem lost_author(const std::string& what, const AuthoredText& text) {
  const std::string author = text.user.empty() ? "key " + text.key : "user " + text.user;
  return {what + " grants less than it says: its author, the " + author + ", has lost rights for the bucket",
          "set it again, or remove it, with a key that has the rights rwm for the bucket"};
}

// The rules of a user's key limit all that the user may do.
std::vector<AccessRule> within_key(const KeyIdentity* who, std::vector<AccessRule> rules) {
  return who && !who->user.empty() && !who->rules.empty() ? common_rules(who->rules, rules) : rules;
}

Result<AuthoredText> authored(const Rights& caller, const std::string& bucket, const std::string& text,
                              const std::vector<PolicyStatement>& statements, bool blocks_public) {
  for (const PolicyStatement& each : statements) {
    if (blocks_public && each.is_public())
      return Error(Code::permission_denied, "the public access block of the bucket forbids to make it public");
    if (exceeds(each, grantable_with(caller.own(), bucket)))
      return Error(Code::permission_denied,
                   "granting access requires the right r for the bucket, and w to permit changes");
  }
  const KeyIdentity& author = caller.identity();
  if (caller.administer()) return AuthoredText{.text = text};
  if (author.user.empty()) return AuthoredText{.text = text, .key = author.key};
  return AuthoredText{.text = text, .user = author.user, .rules = author.rules};
}

Status change_bucket_record(const Rights& caller, const net::ChangeBucketAccessRequest& request, BucketRecord& record) {
  if (request.block || request.removes_block) record.block = request.block;
  const net::PublicAccessBlock block = record.block.value_or(net::PublicAccessBlock());
  const std::string& bucket = request.bucket;
  if (const auto& text = request.policy) {
    std::vector<PolicyStatement> statements;
    if (!text->empty()) {
      ASSIGN_OR_RETURN(statements, parse_bucket_policy(*text, bucket));
    }
    ASSIGN_OR_RETURN(record.policy, authored(caller, bucket, *text, statements, block.block_policy));
    record.policy_cost = policy_cost(statements, bucket);
  }
  if (const auto& acl = request.acl) {
    if (!acl->empty() && !is_public_acl(*acl))
      return Error(Code::invalid_argument, "there is no such access control list");
    ASSIGN_OR_RETURN(record.acl, authored(caller, bucket, *acl, statements_of_acl(*acl), block.block_acls));
  }
  return Status();
}

Status check_bucket_records(const AccessRecords& records, std::string_view tenant) {
  std::size_t count = 0, bytes = 0;
  std::uint64_t cost = 0;
  for (const auto& [path, record] : records.buckets) {
    if (tenant_of_path(path) != tenant) continue;
    ++count;
    bytes += encode(record).size();
    cost += record.policy_cost;
  }
  if (cost > kTenantPoliciesCostMax)
    return Error(Code::invalid_argument, "evaluating the policies of all buckets would take up to " +
                                             std::to_string(cost) + " steps, and the limit is " +
                                             std::to_string(kTenantPoliciesCostMax) + "; shorten or remove some");
  if (count <= kBucketRecordsMax && bytes <= kBucketRecordsBytesMax) return Status();
  return Error(Code::invalid_argument,
               "at most " + std::to_string(kBucketRecordsMax) + " buckets can have policies, with 2 MiB together");
}

}  // namespace

std::uint8_t permissions_for(ActionSet actions) {
  std::uint8_t permissions = 0;
  for (const auto& [right, needing] : kActionsByRight)
    if ((actions & needing) != 0) permissions |= bit_of(right);
  return permissions;
}

bool allow_each(const Rights& rights, std::uint8_t permissions, std::string_view path) {
  return std::ranges::all_of(kActionsByRight, [&](const auto& each) {
    return (permissions & bit_of(each.first)) == 0 || rights.allow(each.first, path);
  });
}

BucketAccess::BucketAccess(const AccessRecords& records, const std::string& bucket, std::int64_t now_ns,
                           const BucketAccess* previous)
    : path(bucket), record(records.buckets.at(bucket)), basis(basis_of(records, bucket, now_ns)) {
  parsed = previous && previous->record.policy.text == record.policy.text
               ? previous->parsed
               : std::make_shared<const std::vector<PolicyStatement>>(statements_of_policy(record.policy.text, path));
  const auto tenant = records.tenants.find(std::string(tenant_of_path(path)));
  const bool disabled = tenant != records.tenants.end() && tenant->second.disabled;
  auto add = [&](const char* what, std::vector<PolicyStatement> all, const AuthoredText& source, bool without_public) {
    const ActionSet grantable = grantable_by(records, source, path, now_ns);
    for (PolicyStatement& each : all) {
      if (!disabled && exceeds(each, grantable)) problem = lost_author(what + path, source);
      if (!each.denies) each.actions &= grantable;
      if (each.actions != 0 && !(without_public && each.is_public())) statements.push_back(std::move(each));
    }
  };
  const net::PublicAccessBlock block = record.block.value_or(net::PublicAccessBlock());
  const auto key = records.keys.find(record.public_key);
  if (key != records.keys.end()) public_key = records.resolve(key->second, now_ns);
  if (public_key && public_key->expired) public_key.reset();
  add("the policy of ", *parsed, record.policy, block.restrict_buckets || !public_key);
  if (parsed->empty() && !record.policy.text.empty()) {
    statements.push_back(for_everyone(~ActionSet(0)));
    statements.back().denies = true;
    problem = {"the policy of " + path + " is not valid in this version, so it denies everything",
               "set it again to see what is wrong with it, or remove it"};
  }
  add("the access control list of ", statements_of_acl(record.acl.text), record.acl, block.ignore_acls || !public_key);
}

bool BucketAccess::is_current(const AccessRecords& records, std::int64_t now_ns) const {
  return records.buckets.at(path).policy.text == record.policy.text && basis == basis_of(records, path, now_ns);
}

Applies BucketAccess::denies(PolicyQuestion question) const {
  question.bucket = name_of_bucket(path);
  Applies result = Applies::no;
  for (const PolicyStatement& each : statements)
    if (each.denies) result = std::max(result, each.applies(question));
  return result;
}

Applies BucketAccess::grants(PolicyQuestion question, PublicGrants everyone) const {
  question.bucket = name_of_bucket(path);
  Applies result = Applies::no;
  for (const PolicyStatement& each : statements)
    if (!each.denies && (everyone == PublicGrants::yes || !each.allows_everyone()))
      result = std::max(result, each.applies(question));
  return result;
}

bool BucketAccess::is_public() const { return std::ranges::any_of(statements, &PolicyStatement::is_public); }

bool BucketAccess::concerns(const KeyIdentity& who) const {
  auto names = [&who](const PolicyStatement& each) { return each.names(&who) && !each.allows_everyone(); };
  return who.tenant == tenant_of_path(path) && std::ranges::any_of(statements, names);
}

// policy_cost() must remain an upper bound for this work.
std::vector<AccessRule> BucketAccess::granted_rules(const KeyIdentity* who, PublicGrants everyone) const {
  std::set<std::string> prefixes;
  std::vector<const PolicyStatement*> granting;
  for (const PolicyStatement& each : statements) {
    if (each.denies || !each.names(who)) continue;
    if (everyone == PublicGrants::yes || !each.allows_everyone()) granting.push_back(&each);
    for (const std::string& resource : each.resources)
      if (prefixes.size() < kAccessRulesMax)
        prefixes.emplace(directory_in_resource(with_variables(resource, who).value_or(std::string())));
  }
  std::vector<AccessRule> rules;
  for (const std::string& prefix : prefixes) {
    auto granted = [&](std::string_view action) {
      const PolicyQuestion question{who, action_named(action), name_of_bucket(path), prefix, true};
      return std::ranges::any_of(granting, [&](const auto* each) { return each->applies(question) == Applies::yes; });
    };
    AccessRule rule{.prefix = path + "/" + prefix};
    rule.prefix.pop_back();
    // The gateway, which alone serves everyone, checks listings itself.
    if (granted("GetObject") && (everyone == PublicGrants::yes || granted("ListBucket")))
      rule.permissions |= bit_of(Permission::read);
    if (granted("PutObject"))
      rule.permissions |= bit_of(granted("DeleteObject") ? Permission::write : Permission::create);
    if (rule.permissions != 0 && is_normal_path(rule.prefix)) rules.push_back(std::move(rule));
  }
  return within_key(who, std::move(rules));
}

std::vector<AccessRule> BucketAccess::gateway_rules(const KeyIdentity* who, std::uint8_t permissions) const {
  ActionSet actions = 0;
  for (const PolicyStatement& each : statements)
    if (!each.denies && each.names(who)) actions |= each.actions | action_named("GetObject");
  permissions &= permissions_for(actions);
  if (permissions == 0) return {};
  return within_key(who, {AccessRule{path, permissions}});
}

Status check_manages_bucket(const Rights& caller, const std::string& bucket) {
  if (!is_normal_path(bucket) || !is_bucket_path(bucket)) return Error(Code::invalid_path, "not the path of a bucket");
  if (caller.own().allow(Permission::manage, bucket)) return Status();
  return Error(Code::permission_denied, "changing the access to a bucket requires the right m (manage) for it");
}

Status change_bucket_access(AccessRecords& records, const Rights& caller, const net::ChangeBucketAccessRequest& request,
                            Random& random, std::int64_t now_ns) {
  const std::string& bucket = request.bucket;
  RETURN_IF_ERROR(check_manages_bucket(caller, bucket));
  BucketRecord& record = records.buckets[bucket];
  // Another directory at this path is not public, but a Deny stays in force for it.
  if (std::exchange(record.directory, request.directory) != request.directory) {
    records.keys.erase(std::exchange(record.public_key, std::string()));
    record.acl = {};
    if (request.directory.is_zero()) record = BucketRecord();
  }
  RETURN_IF_ERROR(change_bucket_record(caller, request, record));
  const bool open = !record.acl.text.empty() || std::ranges::any_of(statements_of_policy(record.policy.text, bucket),
                                                                    &PolicyStatement::allows_everyone);
  const bool publishes = !request.policy.value_or("").empty() || !request.acl.value_or("").empty();
  if (!open) records.keys.erase(std::exchange(record.public_key, std::string()));
  if (open && publishes && !records.keys.contains(record.public_key)) {
    KeyRecord key{.secret = net::Secret::random(random),
                  .label = "public bucket " + bucket,
                  .created_ns = now_ns,
                  .handle_secret = random.id()};
    key.tenant = tenant_of_path(bucket);
    record.public_key = AccessKeyText::id_of(key.secret);
    records.keys[record.public_key] = std::move(key);
  }
  if (record.policy.text.empty() && record.acl.text.empty() && !record.block) records.buckets.erase(bucket);
  return check_bucket_records(records, tenant_of_path(bucket));
}

}  // namespace vnetfs::node
