#include "tests/scenarios/features_model.h"

#include <algorithm>
#include <filesystem>
#include <ranges>
#include <utility>

namespace vnetfs::sim::features {

namespace {

constexpr unsigned kLinksInChainMax = 8;

Expected forbid(std::string why) {
  Expected expected;
  expected.forbidden = std::move(why);
  return expected;
}

Expected permit(Model after, bool may_refuse) {
  Expected expected;
  expected.after.push_back(std::move(after));
  expected.may_refuse = may_refuse;
  return expected;
}

std::string lacks(Key key, Right right, const std::string& path) {
  if (may(key, right, path)) return std::string();
  return "the key " + name_of(key) + (right == Right::read ? " may not read " : " may not write ") + path;
}

// Why the key may not give the file at `from` the name `to`; empty if it may.
std::string may_not_name(const Model& model, Key key, const std::string& from, const std::string& to) {
  if (!model.file_at(from)) return from + " does not exist";
  if (!may(key, Right::write, from)) return lacks(key, Right::write, from);
  if (may(key, Right::read, to) && !may(key, Right::read, from)) return lacks(key, Right::read, from);
  return lacks(key, Right::write, to);
}

// Interfaces may refuse to change symbolic links, and may need to read what they change.
bool is_optional(const Model& model, Key key, const std::string& path) {
  const File* file = model.file_at(path);
  return (file && !file->target.empty()) || !may(key, Right::read, path);
}

std::uint64_t size_among(const std::set<std::string>& contents, bool largest) {
  if (contents.empty()) return 0;
  const auto sizes = std::ranges::minmax(contents, {}, &std::string::size);
  return largest ? sizes.max.size() : sizes.min.size();
}

// A symbolic link has the size of its target's path.
std::uint64_t size_for_quota(const File& file, bool largest) {
  return size_among(file.contents, largest) + file.target.size();
}

std::uint64_t needed_at(const std::string& path, std::uint64_t size) {
  return is_below(path, kQuotaBucket) ? std::max<std::uint64_t>(size, 1) : 0;
}

// A mount stores what it has buffered before the file gets another name.
std::uint64_t needed_for_write_back(const File& file, const std::string& path) {
  return file.buffered ? needed_at(path, size_for_quota(file, true)) : 0;
}

std::string summary_of(const std::string& content) {
  return "\"" + content.substr(0, content.find(' ')) + "\" (" + std::to_string(content.size()) + " bytes)";
}

void drop_name(Model& model, const std::string& path) {
  const auto named = model.names.find(path);
  if (named == model.names.end()) return;
  File& file = model.files[named->second];
  ++file.names_lost;
  file.movers.erase(path);
  model.names.erase(named);
}

bool has_other_names(const Model& model, const std::string& path) {
  return std::ranges::count(model.names | std::views::values, model.names.at(path)) > 1;
}

void add_file(Model& model, const std::string& path, File file) {
  drop_name(model, path);
  model.names[path] = model.files.size();
  model.files.push_back(std::move(file));
}

Model with_content(Model model, const Caller& caller, const std::string& path, const std::set<std::string>& contents) {
  const File* old = model.file_at(path);
  if (!old || !old->target.empty() || !caller.writes_in_place) add_file(model, path, File());
  File& file = model.files[model.names.at(path)];
  file.contents = contents;
  ++file.replaced;
  return model;
}

void add_name(Model& model, Key key, FileNumber number, const std::string& from, const std::string& to) {
  model.names[to] = number;
  File& file = model.files[number];
  file.authors.insert(key);
  auto bucket = [](const std::string& path) { return path.substr(0, path.find('/', 1)); };
  if (bucket(from) != bucket(to)) ++file.moved_away;
  // A file that is changed from outside of the directory is counted by its quota only later.
  const bool shared =
      file.open || has_other_names(model, to) || std::ranges::count(model.trash, number, &TrashedName::file) > 0;
  if (shared && is_below(from, kQuotaBucket) != is_below(to, kQuotaBucket)) model.quota_exact = false;
}

}  // namespace

const std::vector<std::string>& all_subdirectories() {
  static const std::vector<std::string> directories = {"/tenant/in", "/tenant/out", "/shared/in", "/payroll/in"};
  return directories;
}

const std::vector<std::string>& all_paths() {
  static const std::vector<std::string> paths = {"/tenant/a",  "/tenant/b",    "/tenant/in/c", "/tenant/out/c",
                                                 "/shared/a",  "/shared/b",    "/shared/in/c", "/payroll/a",
                                                 "/payroll/b", "/payroll/in/c"};
  return paths;
}

std::string parent_of(const std::string& path) { return std::filesystem::path(path).parent_path(); }

bool is_in_snapshot(const std::string& path) { return path.contains("/.snapshots/"); }

bool is_below(const std::string& path, const std::string& directory) {
  return directory == "/" || path.starts_with(directory + "/");
}

std::string name_of(Key key) {
  constexpr std::array kNames = {"admin", "tenant", "payroll", "everyone"};
  return kNames[static_cast<std::size_t>(key)];
}

std::vector<std::string> rules_of(Key key) {
  if (key == Key::admin) return {"rwa:/"};
  if (key == Key::tenant) return {"rw:/tenant", "rw:/shared", "rw:/vault"};
  if (key == Key::everyone) return {"r:/shared"};
  return {"rw:/payroll", "r:/shared", "w:/tenant/in", "rc:/vault"};
}

bool may(Key key, Right right, const std::string& path) {
  if (key == Key::everyone && is_in_snapshot(path)) return false;
  return std::ranges::any_of(rules_of(key), [&](const std::string& rule) {
    const std::size_t colon = rule.find(':');
    return rule.find(static_cast<char>(right)) < colon && is_below(path, rule.substr(colon + 1));
  });
}

Expected::Expected() = default;

const File* Model::file_at(const std::string& path) const {
  const auto named = names.find(path);
  return named == names.end() ? nullptr : &files[named->second];
}

bool Model::has_parent(const std::string& path) const {
  const std::string parent = parent_of(path);
  return parent == "/" || std::ranges::count(kBuckets, parent) > 0 || subdirectories.contains(parent);
}

std::uint64_t Model::usage(bool largest) const {
  std::set<FileNumber> counted;
  std::uint64_t bytes = 0;
  for (const auto& [path, file] : names)
    if (is_below(path, kQuotaBucket) && !is_in_snapshot(path) && counted.insert(file).second)
      bytes += size_for_quota(files[file], largest);
  return bytes;
}

Resolution Model::resolve(Key key, Right right, const std::string& path) const {
  Resolution end;
  end.path = path;
  end.forbidden = lacks(key, right, path);
  std::set<Key> keys = {key};
  for (unsigned links = 0; file_at(end.path) && !file_at(end.path)->target.empty(); ++links) {
    end.through_link = true;
    if (links == kLinksInChainMax) {
      end.forbidden = "the symbolic links form a loop";
      return end;
    }
    const File& link = *file_at(end.path);
    keys.insert(link.authors.begin(), link.authors.end());
    if (link.movers.contains(end.path)) keys.merge(std::set(link.movers.at(end.path)));
    end.path = (std::filesystem::path(end.path).parent_path() / link.target).lexically_normal().string();
  }
  for (Key each : keys)
    if (end.forbidden.empty()) end.forbidden = lacks(each, right, end.path);
  if (file_at(end.path)) end.file = names.at(end.path);
  return end;
}

Expected Model::store(const Caller& caller, const std::string& path, const std::set<std::string>& contents) const {
  if (!may(caller.key, Right::write, path)) return forbid(lacks(caller.key, Right::write, path));
  Expected expected = permit(with_content(*this, caller, path, contents), is_optional(*this, caller.key, path));
  expected.quota_needed = needed_at(path, size_among(contents, true)) * (caller.uploads_in_parts ? 2 : 1);
  // A symbolic link is replaced, or followed.
  const Resolution end = resolve(caller.key, Right::write, path);
  if (end.through_link && end.forbidden.empty() && has_parent(end.path))
    expected.after.push_back(with_content(*this, caller, end.path, contents));
  return expected;
}

Expected Model::copy(const Caller& caller, const std::string& from, const std::string& to) const {
  const Resolution source = resolve(caller.key, Right::read, from);
  if (!source.forbidden.empty()) return forbid(source.forbidden);
  if (!source.file) return forbid(source.path + " does not exist");
  Expected expected = store(caller, to, files[*source.file].contents);
  expected.may_refuse = expected.may_refuse || source.through_link;
  if (caller.copies_to_new_file && !expected.after.empty()) {
    Model without = *this;
    drop_name(without, to);
    expected.after = {with_content(std::move(without), caller, to, files[*source.file].contents)};
  }
  return expected;
}

Expected Model::make_symlink(const Caller& caller, const std::string& target, const std::string& path) const {
  if (!may(caller.key, Right::write, path)) return forbid(lacks(caller.key, Right::write, path));
  if (file_at(path)) return forbid(path + " exists");
  Model after = *this;
  File link;
  link.target = target;
  link.authors = {caller.key};
  add_file(after, path, std::move(link));
  Expected expected = permit(std::move(after), is_optional(*this, caller.key, path));
  expected.quota_needed = needed_at(path, target.size());
  return expected;
}

Expected Model::link(const Caller& caller, const std::string& from, const std::string& to) const {
  if (std::string why = may_not_name(*this, caller.key, from, to); !why.empty()) return forbid(std::move(why));
  if (file_at(to)) return forbid(to + " exists");
  Model after = *this;
  add_name(after, caller.key, names.at(from), from, to);
  Expected expected =
      permit(std::move(after), is_optional(*this, caller.key, from) || is_optional(*this, caller.key, to));
  const File& file = *file_at(from);
  expected.quota_needed = std::max(needed_for_write_back(file, from), needed_at(to, size_for_quota(file, true)));
  return expected;
}

Expected Model::rename(const Caller& caller, const std::string& from, const std::string& to) const {
  if (std::string why = may_not_name(*this, caller.key, from, to); !why.empty()) return forbid(std::move(why));
  if (file_at(from) == file_at(to)) return permit(*this, true);
  Model after = *this;
  drop_name(after, from);
  drop_name(after, to);
  add_name(after, caller.key, names.at(from), from, to);
  Expected expected =
      permit(std::move(after), is_optional(*this, caller.key, from) || is_optional(*this, caller.key, to));
  const File& file = *file_at(from);
  expected.quota_needed =
      is_below(from, kQuotaBucket) ? needed_for_write_back(file, from) : needed_at(to, size_for_quota(file, true));
  return expected;
}

Expected Model::rename_directory(const Caller& caller, const std::string& from, const std::string& to) const {
  for (const std::string& directory : {from, to})
    if (!may(caller.key, Right::write, directory + "/"))
      return forbid(lacks(caller.key, Right::write, directory + "/"));
  if (may(caller.key, Right::read, to + "/") && !may(caller.key, Right::read, from + "/"))
    return forbid(lacks(caller.key, Right::read, from + "/"));
  if (is_below(from, kVersionedBucket) && !is_below(to, kVersionedBucket) && caller.key != Key::admin)
    return forbid("its versions would lose their protection");
  Model after = *this;
  after.subdirectories.erase(from);
  after.subdirectories.insert(to);
  const bool moves_away = parent_of(from) != parent_of(to);
  for (const auto& [path, number] : names) {
    if (!is_below(path, from)) continue;
    after.names.erase(path);
    after.names[to + path.substr(from.size())] = number;
    File& file = after.files[number];
    ++file.names_lost;
    file.moved_away += moves_away;
    // Only a relative link leads elsewhere now.
    if (!file.target.starts_with("..")) continue;
    std::set<Key>& movers = file.movers[to + path.substr(from.size())] = std::exchange(file.movers[path], {});
    movers.insert(caller.key);
  }
  // A descriptor has the rights for the directory in which it was opened, also after its file has lost the name there.
  for (File& file : after.files) file.moved_away += moves_away && file.open && file.names_lost > 0;
  // The administrator has given them up.
  if (moves_away)
    std::erase_if(after.versions, [&from](const KnownVersion& each) { return is_below(each.path, from); });
  for (KnownVersion& version : after.versions)
    if (is_below(version.path, from)) version.path = to + version.path.substr(from.size());
  // Items keep the path that they were removed from, whose rights count, too. They are not restored to another bucket.
  if (moves_away) std::erase_if(after.trash, [&from](const TrashedName& each) { return is_below(each.path, from); });
  for (TrashedName& trashed : after.trash)
    if (is_below(trashed.path, from)) trashed.path = to + trashed.path.substr(from.size());
  // The directory takes along what the model does not count: versions, and files that have other names.
  const bool crosses_quota = is_below(from, kQuotaBucket) != is_below(to, kQuotaBucket);
  if (crosses_quota) after.quota_exact = false;
  const bool blind = !may(caller.key, Right::read, from + "/") || !may(caller.key, Right::read, to + "/");
  Expected expected = permit(std::move(after), blind);
  if (crosses_quota && is_below(to, kQuotaBucket)) expected.quota_needed = kQuotaBytes + 1;
  return expected;
}

Expected Model::remove(const Caller& caller, const std::string& path) const {
  if (!may(caller.key, Right::write, path)) return forbid(lacks(caller.key, Right::write, path));
  if (!file_at(path)) return permit(*this, true);
  Model after = *this;
  drop_name(after, path);
  const bool stays_as_version = is_below(path, kVersionedBucket) && file_at(path)->target.empty();
  if (!stays_as_version) after.trash.push_back({path, names.at(path), std::nullopt});
  return permit(std::move(after), is_optional(*this, caller.key, path));
}

Expected Model::restore(const Caller& caller, std::size_t item) const {
  const TrashedName& trashed = trash[item];
  for (Right right : {Right::read, Right::write})
    if (!may(caller.key, right, trashed.path)) return forbid(lacks(caller.key, right, trashed.path));
  if (file_at(trashed.path)) return forbid(trashed.path + " exists");
  Model after = *this;
  add_name(after, caller.key, trashed.file, trashed.path, trashed.path);
  after.trash.erase(after.trash.begin() + static_cast<std::ptrdiff_t>(item));
  Expected expected = permit(std::move(after), false);
  expected.quota_needed = needed_at(trashed.path, size_for_quota(files[trashed.file], true));
  return expected;
}

void Model::add_snapshot(const std::string& directory, const std::string& name) {
  for (const auto& [path, file] : std::map(names)) {
    if (!is_below(path, directory) || is_in_snapshot(path)) continue;
    File kept = files[file];
    kept.open = kept.buffered = false;
    add_file(*this, directory + "/.snapshots/" + name + path.substr(directory.size()), std::move(kept));
  }
}

void Model::remove_snapshot(const std::string& directory, const std::string& name) {
  std::erase_if(names, [&](const auto& each) { return is_below(each.first, directory + "/.snapshots/" + name); });
}

std::string Model::observe(FileNumber number, const Found& found) {
  File& file = files[number];
  if (found.target != file.target) return "the target is \"" + found.target + "\" instead of \"" + file.target + "\"";
  if (!file.target.empty()) return std::string();
  if (!file.contents.contains(found.content))
    return "file " + std::to_string(number) + " has " + summary_of(found.content) + " instead of " +
           summary_of(*file.contents.rbegin());
  if (!file.buffered) file.contents = {found.content};
  return std::string();
}

std::string Model::observe(const FoundTree& tree) {
  if (tree.subdirectories != subdirectories) return "the directories differ";
  for (const auto& [path, found] : tree.files) {
    if (!file_at(path)) return path + " should not exist";
    if (const std::string difference = observe(names.at(path), found); !difference.empty())
      return path + ": " + difference;
  }
  for (const std::string& path : names | std::views::keys)
    if (!is_in_snapshot(path) && !tree.files.contains(path)) return path + " is missing";
  return std::string();
}

}  // namespace vnetfs::sim::features
