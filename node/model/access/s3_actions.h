// The actions that bucket policies name, and how they relate to the rights of path rules.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace vnetfs::node {

struct S3Action {
  std::string_view name;
  bool on_object;
  // The rights that it takes. With "a", no policy grants it.
  std::string_view needs;
  // What has the same effect through other interfaces, so that denying the action withdraws it: the rights r, c, w
  // and m, listing directories (l), and reading (v) or listing (h) earlier versions.
  std::string_view withdraws;
};

inline constexpr auto kS3Actions = std::to_array<S3Action>({
    {"GetObject", true, "r", "r"},
    {"GetObjectAcl", true, "r", "r"},
    {"GetObjectTagging", true, "r", "r"},
    {"GetObjectRetention", true, "r", "r"},
    {"GetObjectLegalHold", true, "r", "r"},
    {"GetObjectVersion", true, "r", "v"},
    {"GetObjectVersionAcl", true, "r", "v"},
    {"GetObjectVersionTagging", true, "r", "v"},
    {"ListMultipartUploadParts", true, "r", ""},
    {"PutObject", true, "w", "cw"},
    {"PutObjectAcl", true, "w", "cw"},
    {"PutObjectTagging", true, "w", "cw"},
    {"PutObjectRetention", true, "w", "cw"},
    {"PutObjectLegalHold", true, "wm", "cw"},
    {"PutObjectVersionAcl", true, "w", "w"},
    {"PutObjectVersionTagging", true, "w", "w"},
    {"DeleteObject", true, "w", "w"},
    {"DeleteObjectTagging", true, "w", "w"},
    {"DeleteObjectVersionTagging", true, "w", "w"},
    {"DeleteObjectVersion", true, "wm", "wm"},
    {"BypassGovernanceRetention", true, "m", "m"},
    {"AbortMultipartUpload", true, "w", ""},
    {"ListBucket", false, "r", "l"},
    {"ListBucketVersions", false, "r", "h"},
    {"ListBucketMultipartUploads", false, "r", ""},
    {"GetBucketLocation", false, "r", ""},
    {"GetBucketAcl", false, "r", ""},
    {"GetBucketCORS", false, "r", ""},
    {"GetBucketObjectLockConfiguration", false, "r", ""},
    {"GetBucketPolicy", false, "r", ""},
    {"GetBucketPolicyStatus", false, "r", ""},
    {"GetBucketPublicAccessBlock", false, "r", ""},
    {"GetBucketTagging", false, "r", ""},
    {"GetBucketVersioning", false, "r", ""},
    {"GetBucketWebsite", false, "r", ""},
    {"GetEncryptionConfiguration", false, "r", ""},
    {"GetLifecycleConfiguration", false, "r", ""},
    {"PutBucketCORS", false, "w", "w"},
    {"PutBucketTagging", false, "w", "w"},
    {"PutBucketWebsite", false, "w", "w"},
    {"DeleteBucketWebsite", false, "w", "w"},
    {"PutEncryptionConfiguration", false, "w", "w"},
    {"DeleteBucket", false, "w", "w"},
    {"PutBucketVersioning", false, "wm", "m"},
    {"PutBucketObjectLockConfiguration", false, "wm", "m"},
    {"PutLifecycleConfiguration", false, "a", "m"},
    {"GetBucketNotification", false, "r", ""},
    {"PutBucketNotification", false, "a", "m"},
    {"CreateBucket", false, "a", ""},
    {"PutBucketAcl", false, "a", ""},
    {"PutBucketPolicy", false, "a", ""},
    {"DeleteBucketPolicy", false, "a", ""},
    {"PutBucketPublicAccessBlock", false, "a", ""},
});

// One bit for each of them.
using ActionSet = std::uint64_t;
static_assert(kS3Actions.size() <= 64);

template <class Test>
constexpr ActionSet actions_where(Test test) {
  ActionSet set = 0;
  for (std::size_t i = 0; i < kS3Actions.size(); ++i)
    if (test(kS3Actions[i])) set |= ActionSet(1) << i;
  return set;
}

// Empty if there is no such action.
constexpr ActionSet action_named(std::string_view name) {
  return actions_where([name](const S3Action& action) { return action.name == name; });
}

inline constexpr ActionSet kObjectActions = actions_where([](const S3Action& action) { return action.on_object; });

// The canned access control lists that grant anything.
inline bool is_public_acl(std::string_view acl) {
  return acl == "public-read" || acl == "public-read-write" || acl == "authenticated-read";
}

}  // namespace vnetfs::node
