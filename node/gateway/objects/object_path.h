// Paths of buckets and objects: an object is a file, and a bucket is a directory in the root or in that of a
// tenant. Arguments named `bucket` are its path without the first slash.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::gateway {

// An attribute of the directory of an upload: the key of its object.
inline constexpr std::string_view kUploadKeyAttribute = "user.s3.key";
using node::is_natural, node::kEscapedDirectory, node::kVersionsDirectory;
// The maximum length of a new key. Longer ones, which other interfaces can create, can be read and deleted.
inline constexpr std::size_t kKeyMax = 1024;

// Where an object can be.
struct KeyPaths {
  std::string bucket;
  std::string natural;    // the key as a path; empty if it cannot be one
  std::string escaped;    // used if there is no natural path, or a directory has it
  std::string versions;   // the directory with its noncurrent versions
  std::string directory;  // for a key like "a/b/": the directory that it can stand for; otherwise empty

  // For one of the first two: the other one, from its directory. Empty if there is no natural path.
  std::string other_name(const std::string& path) const;
};
// `too_large` if the key is too long for a path, `invalid_path` if there cannot be such a bucket.
Result<KeyPaths> paths_of(const std::string& bucket, const std::string& key);
// The natural path if there is one, otherwise the escaped one. Fails like paths_of(), and is faster.
Result<std::string> first_path_of(const std::string& bucket, const std::string& key);
// The path of a bucket, whether or not it exists. Fails if there cannot be such a bucket.
Result<std::string> path_of_bucket(const std::string& bucket);
// Holds the parts of unfinished uploads. `prefix`: the natural directories of their keys up to it; may be empty.
std::string uploads_of(const std::string& bucket, std::string_view prefix);
// The escaped path for the file that has this natural one.
std::string escaped_path_of(const std::string& natural);

// The beginning of a key that consists of natural names of directories, each with its slash.
std::string natural_directories(std::string_view key);
// That and its own such beginnings, from the empty one on.
std::vector<std::string> natural_prefixes(std::string_view key);
// The beginning of a key up to ".snapshots/", if that follows its natural directories; otherwise empty.
std::string snapshots_prefix(std::string_view key);
// The bucket that a key of `tenant` means with "NAME" or "TENANT:NAME". If there can be none, path_of_bucket() fails.
std::string bucket_named(std::string_view name, std::string_view tenant);
// Whether S3 allows to create a bucket with this name.
bool is_bucket_name(std::string_view name);
// The path without its last component.
std::string parent_of(const std::string& path);

}  // namespace vnetfs::gateway
