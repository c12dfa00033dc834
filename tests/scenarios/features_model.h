// The model of the scenario `all-features`: what the tree contains, and what each access key may learn and change. It
// states the guarantees of the documentation, and uses no code of the nodes.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace vnetfs::sim::features {

// The tree has three buckets. The first one has a quota, the second one has versions and is public.
inline const std::string kQuotaBucket = "/tenant", kVersionedBucket = "/shared", kPrivateBucket = "/payroll";
inline const std::array<std::string, 3> kBuckets = {kQuotaBucket, kVersionedBucket, kPrivateBucket};
// Another bucket has locked files, and a model of its own (features_vault.h).
inline const std::string kVaultBucket = "/vault";
inline constexpr std::uint64_t kQuotaBytes = 5000;
// The paths that the workload gives to directories in buckets, and to files. A store through a symbolic link can create
// a file elsewhere.
const std::vector<std::string>& all_subdirectories();
const std::vector<std::string>& all_paths();
std::string parent_of(const std::string& path);
bool is_in_snapshot(const std::string& path);
bool is_below(const std::string& path, const std::string& directory);

// `everyone`: a client without credentials.
enum class Key { admin, tenant, payroll, everyone };
enum class Right : char { read = 'r', write = 'w' };
std::string name_of(Key key);
// In the form "rw:/tenant".
std::vector<std::string> rules_of(Key key);
bool may(Key key, Right right, const std::string& path);

// A client, and how its interface differs from the others.
struct Caller {
  Key key = Key::admin;
  bool follows_links = true;        // otherwise reading a symbolic link returns its target
  bool writes_in_place = false;     // a store changes the file that has the name, as open() with O_TRUNC does
  bool copies_to_new_file = false;  // a copy takes the name, instead of changing the file that has it
  bool uploads_in_parts = false;    // the parts need room, too
};

// What a client finds at a path.
struct Found {
  std::string content;
  std::string target;  // of a symbolic link
};
struct FoundTree {
  std::map<std::string, Found> files;
  std::set<std::string> subdirectories;
};

using FileNumber = std::size_t;
struct File {
  // More than one while it is unknown which writes of a mount are stored. None for a symbolic link.
  std::set<std::string> contents;
  std::string target;     // of a symbolic link
  std::set<Key> authors;  // of a symbolic link: the keys that have created it, or given it a name
  // Of a relative link, by its names: the keys that have moved the directory while the name was in it.
  std::map<std::string, std::set<Key>> movers;
  bool open = false;        // in a mount
  bool buffered = false;    // the mount may still store writes
  unsigned replaced = 0;    // its whole content
  unsigned names_lost = 0;  // by removals and renames
  unsigned moved_away = 0;  // to another bucket
};
struct TrashedName {
  std::string path;
  FileNumber file = 0;
  std::optional<std::uint64_t> id;  // of the item, once it was listed
};
struct KnownVersion {
  std::string path, id, content;
};

// Where a path leads.
struct Resolution {
  std::string path;
  std::optional<FileNumber> file;
  bool through_link = false;
  std::string forbidden;  // why the request must be refused, if it must
};

struct Model;
// The permitted results of a change.
struct Expected {
  std::vector<Model> after;  // the possible states after a success; none if the change must be refused
  std::string forbidden;     // why it must be refused
  bool may_refuse = false;
  std::uint64_t quota_needed = 0;  // bytes for which the quota may have no room

  Expected();
};

struct Model {
  std::vector<File> files;
  std::map<std::string, FileNumber> names;  // also those in snapshots, whose files are copies
  std::set<std::string> subdirectories = {"/tenant/in", "/shared/in"};
  std::vector<TrashedName> trash;
  std::vector<KnownVersion> versions;  // each id that a content has had; nothing takes one away
  // False once the usage may have changed in a way that the quota notices later, or that the model does not know.
  bool quota_exact = true;

  Expected store(const Caller& caller, const std::string& path, const std::set<std::string>& contents) const;
  Expected copy(const Caller& caller, const std::string& from, const std::string& to) const;
  Expected make_symlink(const Caller& caller, const std::string& target, const std::string& path) const;
  Expected link(const Caller& caller, const std::string& from, const std::string& to) const;
  Expected rename(const Caller& caller, const std::string& from, const std::string& to) const;
  // `from` must exist, and `to` must not.
  Expected rename_directory(const Caller& caller, const std::string& from, const std::string& to) const;
  Expected remove(const Caller& caller, const std::string& path) const;
  Expected restore(const Caller& caller, std::size_t item) const;
  void add_snapshot(const std::string& directory, const std::string& name);
  void remove_snapshot(const std::string& directory, const std::string& name);

  // Follows symbolic links, which grant nothing that the caller or one of their authors lacks.
  Resolution resolve(Key key, Right right, const std::string& path) const;
  // Whether the directory of this path exists.
  bool has_parent(const std::string& path) const;
  // Null if the name does not exist.
  const File* file_at(const std::string& path) const;
  // Bytes under the quota, with the smallest or the largest of the possible contents.
  std::uint64_t usage(bool largest) const;

  // Return how the model differs from what was found; empty if it does not. Then contents that are no longer possible
  // are forgotten.
  std::string observe(FileNumber file, const Found& found);
  std::string observe(const FoundTree& tree);
};

}  // namespace vnetfs::sim::features
