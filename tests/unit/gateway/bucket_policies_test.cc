#include "node/model/access/bucket_policies.h"

#include "node/gateway/objects/object_path.h"
#include "node/model/access/access_key.h"
#include "node/model/access/policy_cost.h"
#include "node/model/access/policy_document.h"
#include "tests/sim/dice.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

namespace {

// With single quotes, and @ for the ARN of the bucket.
std::string policy_with(const std::string& statements) {
  std::string text;
  for (const char c : "{'Statement':[" + statements + "]}")
    text += c == '@' ? "arn:aws:s3:::b" : std::string(1, c == '\'' ? '"' : c);
  return text;
}

std::string for_ada(const std::string& effect, const std::string& rest) {
  return "{'Effect':'" + effect + "','Principal':{'AWS':'arn:aws:iam:::user/ada'}," + rest + "}";
}

struct PolicyFixture {
  sim::Dice dice{1};
  AccessRecords records;

  explicit PolicyFixture(const std::vector<std::string>& rules_of_ada) {
    records.users["ada"].rules = *parse_access_rules(rules_of_ada);
    records.users["boss"].rules = *parse_access_rules({"rwm:/b"});
  }
  Rights rights(const std::string& user, const std::string& credential_ending = "") const {
    const KeyRecord key{.user = user};
    const std::string credential = AccessKeyText::id_of(key.secret) + credential_ending;
    return static_cast<const Rights&>(*BucketPolicies(records, 0).apply(records.resolve(key, 0), credential).rights);
  }
  Status set(const std::string& statements, const std::string& author = "boss") {
    return change_bucket_access(records, rights(author), {.bucket = "/b", .policy = policy_with(statements)}, dice, 0);
  }
};

// The text `count` times, with its number in place of each #.
std::string numbered_copies(const std::string& text, int count, const std::string& separator = ",") {
  std::string all;
  for (int i = 0; i < count; ++i) {
    if (i > 0) all += separator;
    for (const char c : text) all += c == '#' ? std::to_string(i) : std::string(1, c);
  }
  return all;
}

std::string granting_resources(const std::string& resources) {
  return for_ada("Allow", "'Action':'s3:*','Resource':[" + resources + "]");
}

Applies condition_with(const std::string& condition, ConditionValues values) {
  const auto policy = parse_bucket_policy(
      policy_with(for_ada("Deny", "'Action':'*','Resource':'*','Condition':{" + condition + "}")), "/b");
  return policy->front().conditions.front().holds({.request = [&](const std::string&) { return values; }});
}

}  // namespace

TEST_CASE("a pattern matches all, some or none of the keys with a prefix") {
  EXPECT(match_wildcards("a*b?.c", "a/bb\xc3\xa4.c") == Applies::yes);
  EXPECT(match_wildcards("a*b", "abc") == Applies::no);
  EXPECT(match_wildcards("a/*", "a/", true) == Applies::yes);
  EXPECT(match_wildcards("a/b/*", "a/", true) == Applies::maybe);
  EXPECT(match_wildcards("*.key", "a.key", true) == Applies::maybe);
  EXPECT(match_wildcards("a/*", "b/", true) == Applies::no);
}

TEST_CASE("conditions treat missing, several and unknown values as AWS does") {
  const std::tuple<const char*, std::vector<std::string>, bool> cases[] = {
      {"'StringEquals':{'s3:x-amz-acl':'a'}", {}, false},
      {"'StringEqualsIfExists':{'s3:x-amz-acl':'a'}", {}, true},
      {"'StringNotEquals':{'s3:x-amz-acl':['a','b']}", {}, true},
      {"'StringNotEquals':{'s3:x-amz-acl':['a','b']}", {"b"}, false},
      {"'Null':{'s3:x-amz-acl':true}", {}, true},
      {"'ForAllValues:StringLike':{'s3:RequestObjectTagKeys':'a*'}", {"ab", "c"}, false},
      {"'ForAnyValue:StringLike':{'s3:RequestObjectTagKeys':'a*'}", {"ab", "c"}, true},
      {"'IpAddress':{'aws:SourceIp':'10.0.0.0/9'}", {"::ffff:10.127.0.1"}, true},
      {"'IpAddress':{'aws:SourceIp':'10.0.0.0/9'}", {"10.128.0.1"}, false},
      {"'NumericLessThanEquals':{'s3:max-keys':10}", {"9"}, true},
      {"'DateGreaterThan':{'aws:CurrentTime':'1970-01-01T01:01:00+01:00'}", {"61"}, true},
      {"'DateGreaterThan':{'aws:CurrentTime':'1970-01-01T00:01:00Z'}", {"60"}, false}};
  for (const auto& [condition, values, holds] : cases) {
    EXPECT(condition_with(condition, values) == (holds ? Applies::yes : Applies::no));
    EXPECT(condition_with(condition, std::nullopt) == Applies::maybe);
  }
}

TEST_CASE("a policy that would not do what it says is refused") {
  for (const char* rest : {"'Action':'s3:GetObjekt','Resource':'@/*'", "'Action':'*','Resource':'@c/*'", "'Action':'*'",
                           "'Action':'*','Resource':'@/${jwt:sub}'", "'Action':'*','Resource':'@','Resource':'@/*'",
                           "'Action':'*','Resource':'@','Conditions':{}",
                           "'Action':'*','Resource':'@','Condition':{'Bool':{'aws:MultiFactorAuthPresent':true}}",
                           "'Action':'*','Resource':'@','Condition':{'IpAddress':{'aws:SourceIp':'10.0.0.0/33'}}"})
    EXPECT(parse_bucket_policy(policy_with(for_ada("Deny", rest)), "/b").is(Code::invalid_argument));
}

TEST_CASE("a policy that is expensive to evaluate is refused") {
  auto variables = [](int count) { return numbered_copies("${aws:userid}", count, ""); };
  for (const std::string& resources :
       {"'@/" + variables(1400) + "/*','@/*" + variables(70) + "x'",
        "'@/" + variables(1400) + "/*','@/*" + variables(1) + "x'",
        numbered_copies("'@/" + std::string(200, 'a') + "#/*'", 64) + ",'@/*" + std::string(100, 'a') + "x'"}) {
    const std::string policy = policy_with(granting_resources(resources));
    REQUIRE(policy.size() <= kBucketPolicyBytesMax);
    EXPECT(parse_bucket_policy(policy, "/b").is(Code::invalid_argument));
  }
}

TEST_CASE("large ordinary policies are within the limit of cost") {
  PolicyFixture cluster({});
  EXPECT(cluster.set(granting_resources(numbered_copies("'@/projects/2026/team-#/*'", 150))).ok());
  EXPECT(cluster.set(granting_resources(numbered_copies("'@/dir#/*.jpg'", 100))).ok());
  EXPECT(cluster
             .set(numbered_copies("{'Effect':'Allow','Principal':{'AWS':'arn:aws:iam:::group/g#'},'Action':'s3:*',"
                                  "'Resource':['@','@/teams/#/${aws:username}/*']}",
                                  100))
             .ok());
  EXPECT(cluster.set(granting_resources("'@','@/public/*','@/home/${aws:username}/*'")).ok());
  EXPECT_LE(1000 * cluster.records.buckets.at("/b").policy_cost, kTenantPoliciesCostMax);
}

TEST_CASE("the policies of a tenant share a limit of cost, which other tenants do not feel") {
  PolicyFixture cluster({});
  const std::string policy = policy_with(granting_resources(numbered_copies("'@/projects/#/*'", 150)));
  auto set = [&](const std::string& bucket) {
    return change_bucket_access(cluster.records, Rights::everything(), {.bucket = bucket, .policy = policy},
                                cluster.dice, 0);
  };
  cluster.records.buckets["/tenants/acme/other"].policy_cost = kTenantPoliciesCostMax - 1000;
  EXPECT(set("/b").ok());
  EXPECT(set("/tenants/acme/b").is(Code::invalid_argument));
}

TEST_CASE("a stored policy that is not valid denies everything, and is reported") {
  PolicyFixture cluster({"rw:/"});
  cluster.records.buckets["/b"].policy.text = "{}";
  EXPECT(!cluster.rights("ada").allow(Permission::read, "/b/x"));
  EXPECT_EQ(BucketPolicies(cluster.records, 0).problems().size(), 1);
}

TEST_CASE("the grants of a key are kept until its policies or its rules change") {
  PolicyFixture cluster({});
  REQUIRE(cluster.set(granting_resources("'@','@/a/*'")).ok());
  const BucketPolicies first(cluster.records, 0);
  EXPECT(BucketPolicies(cluster.records, 0, &first).find("/b") == first.find("/b"));
  GrantCache cache;
  auto writes = [&](const BucketPolicies& policies, std::vector<AccessRule> rules) {
    const net::AccessKey key = cluster.records.resolve({.rules = std::move(rules), .user = "ada"}, 0);
    return static_cast<const Rights&>(*policies.apply(key, "", &cache).rights).allow(Permission::write, "/b/a/x");
  };
  EXPECT(writes(first, {}));
  EXPECT(!writes(first, {*parse_access_rule("r:/")}));
  REQUIRE(cluster.set(granting_resources("'@','@/c/*'")).ok());
  EXPECT(!writes(BucketPolicies(cluster.records, 0, &first), {}));
}

TEST_CASE("a policy is parsed again only when its text has changed") {
  PolicyFixture cluster({});
  REQUIRE(cluster.set(granting_resources("'@/a/*'")).ok());
  const BucketPolicies first(cluster.records, 0);
  EXPECT(BucketPolicies(cluster.records, 0, &first).find("/b")->parsed.get() == first.find("/b")->parsed.get());
  REQUIRE(cluster.set(granting_resources("'@/c/*'")).ok());
  EXPECT_EQ(BucketPolicies(cluster.records, 0, &first).find("/b")->statements.at(0).resources.at(0), "b/c/*");
}

TEST_CASE("a denied object is denied in each of its places") {
  PolicyFixture cluster({"rw:/"});
  EXPECT(cluster.set(for_ada("Deny", "'Action':'s3:GetObject','Resource':'@/a/*.key'")).ok());
  const Rights ada = cluster.rights("ada");
  for (const std::string& name :
       {std::string("a/x"), std::string("a//x"), "a/" + std::string(238, 'x'), "a/" + std::string(700, '.')}) {
    for (const bool readable : {false, true}) {
      const auto paths = *gateway::paths_of("b", name + (readable ? ".txt" : ".key"));
      for (const std::string& path : {paths.natural, paths.escaped, paths.versions + "/0123"})
        if (!path.empty()) EXPECT(ada.allow(Permission::read, path) == readable);
    }
  }
  EXPECT(!ada.allow(Permission::read, "/b/.vortex-uploads/1/part-00001"));
  EXPECT(!ada.allow_all(Permission::read, "/"));
  EXPECT(ada.allow_all(Permission::read, "/b/c"));
  EXPECT(cluster.rights("ada", ":0").allow(Permission::read, "/b/a/x.key"));
  EXPECT(!cluster.rights("ada", ":0").direct().allow(Permission::read, "/b/a/x.key"));
}

TEST_CASE("a policy that requires TLS refuses only what a gateway has received without it") {
  PolicyFixture cluster({"rw:/"});
  REQUIRE(cluster
              .set(for_ada("Deny",
                           "'Action':'*','Resource':['@','@/*'],'Condition':{'Bool':{'aws:SecureTransport':'false'}}"))
              .ok());
  EXPECT(cluster.rights("ada").policy_limits()->depend_on_tls());
  for (const Permission right : {Permission::read, Permission::write}) {
    EXPECT(cluster.rights("ada").allow_all(right, "/b"));
    EXPECT(!cluster.rights("ada", ":without-tls").allow(right, "/b/x"));
    EXPECT(!cluster.rights("ada", ":0").direct().allow(right, "/b/x"));
  }
}

TEST_CASE("a Deny binds an administrator, who can still make backups and replace the policy") {
  PolicyFixture cluster({"rwa:/"});
  REQUIRE(cluster.set("{'Effect':'Deny','Principal':'*','Action':'*','Resource':['@','@/*']}").ok());
  cluster.records.buckets["/tenants/acme/b"] = cluster.records.buckets.at("/b");
  const Rights ada = cluster.rights("ada");
  EXPECT((!ada.allow(Permission::read, "/b/x") && !ada.allow(Permission::write, "/b/x")));
  EXPECT((ada.administer() && ada.allow_all(Permission::write, "/tenants")));
  EXPECT(cluster.rights("ada", ":backup").allow_snapshots("/"));
  EXPECT(!cluster.rights("boss", ":backup").allow(Permission::read, "/b/x"));
  EXPECT(cluster.set(granting_resources("'@/*'"), "ada").ok());
  EXPECT(cluster.rights("ada").allow(Permission::read, "/b/x"));
}

TEST_CASE("a policy grants no more than its author still has") {
  PolicyFixture cluster({});
  const std::string all = for_ada("Allow", "'Action':'s3:*','Resource':['@','@/${aws:username}/*']");
  EXPECT(cluster.set(all).ok());
  EXPECT(to_strings(cluster.rights("ada").rules()) == std::vector<std::string>(1, "rw:/b/ada"));
  EXPECT(cluster.set(all, "ada").is(Code::permission_denied));
  cluster.records.users["boss"].rules = *parse_access_rules({"rm:/b"});
  EXPECT(to_strings(cluster.rights("ada").rules()) == std::vector<std::string>(1, "r:/b/ada"));
  EXPECT(cluster.set(all).is(Code::permission_denied));
  cluster.records.users.erase("boss");
  EXPECT(cluster.rights("ada", ":19").rules().empty());
}

TEST_CASE("no name of a bucket leads around the buckets of a tenant") {
  EXPECT_EQ(gateway::bucket_named("b", "acme"), "tenants/acme/b");
  EXPECT_EQ(gateway::bucket_named("acme:b", ""), "tenants/acme/b");
  EXPECT_EQ(gateway::bucket_named(":b", "acme"), "b");
  for (const char* name : {"tenants", ":tenants", "acme:", "acme:..", "..:b", "tenants/acme/b", "acme/b:c"})
    EXPECT(!gateway::path_of_bucket(gateway::bucket_named(name, "")).ok());
}

}  // namespace vnetfs::node
