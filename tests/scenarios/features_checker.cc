#include "tests/scenarios/features_checker.h"

#include <span>

#include "node/model/schema/quota.h"

namespace vnetfs::sim::features {

namespace {

constexpr Duration kAnsweredWithin = seconds(200);

bool is_transient(const Error& error) {
  return code_info(error.code()).retry_may_help || error.is(Code::outcome_unknown);
}

template <class T>
Status status_in(const Result<T>& result) {
  return result.ok() ? Status() : Status(result.error());
}

}  // namespace

Result<bool> Checker::note(const std::string& what, const Status& result) {
  if (result.is(Code::cancelled) || result.is(Code::failed)) return result.error();
  const std::string text = what + ": " + (result.ok() ? "ok" : result.error().to_string());
  env_.log().info("features", text);
  usage_at_.push_back(model_.usage(true));
  const bool known = result.ok() || !is_transient(result.error());
  run_.measure(result.ok() ? "requests done" : known ? "requests refused" : "requests unanswered", 1);
  if (result.is(Code::internal) || result.is(Code::damaged)) return violation(text);
  if (!known && answers_required_) return violation("although enough nodes are up, " + text);
  return known;
}

template <class T>
Task<Result<T>> Checker::repeat_until_answered(std::function<Task<Result<T>>()> request) {
  const Instant deadline = env_.now() + kAnsweredWithin;
  while (true) {
    auto result = co_await request();
    if (result.ok() || result.is(Code::cancelled)) co_return result;
    if (!is_transient(result.error()) || answers_required_ || env_.now() > deadline)
      co_return violation("the administrator cannot read the tree: " + result.error().to_string());
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, seconds(1)));
  }
}

Status Checker::check_quota_refusal(const std::string& what, std::uint64_t needed, std::size_t since) {
  run_.measure("refused by the quota", 1);
  const std::uint64_t usage = std::ranges::max(std::span(usage_at_).subspan(since));
  if (!model_.quota_exact || (needed > 0 && usage + needed > kQuotaBytes)) return Status();
  return violation(what + ": the quota refuses " + std::to_string(needed) + " bytes in addition to " +
                   std::to_string(usage));
}

Task<Result<bool>> Checker::change(std::string what, Expected expected, Task<Status> request) {
  const Instant begun = env_.now();
  const Status result = co_await std::move(request);
  // A refusal is not final if an earlier attempt was lost with its node: that might still be executed. Such a request
  // does not wait for its timeout, and changes nothing.
  const bool required = answers_required_;
  const bool over_quota = !model_.quota_exact || model_.usage(true) + expected.quota_needed > kQuotaBytes;
  const bool refusable = expected.after.empty() || expected.may_refuse || (expected.quota_needed > 0 && over_quota);
  if (required && refusable && result.is(Code::outcome_unknown) && env_.now() < begun + kActorTimeout / 2) {
    answers_required_ = false;
    expected.after.clear();
  }
  CO_ASSIGN_OR_RETURN(const bool known, note(what, result));
  answers_required_ = required;
  if (!known) {
    CO_RETURN_IF_ERROR(co_await wait_for_late_effects());
    expected.after.insert(expected.after.begin(), model_);
    CO_RETURN_IF_ERROR(co_await choose(what, std::move(expected.after)));
    co_return false;
  }
  if (!result.ok()) {
    if (expected.after.empty() || expected.may_refuse) co_return false;
    if (!node::is_quota_exceeded(result.error())) co_return violation(what + ": " + result.error().to_string());
    CO_RETURN_IF_ERROR(check_quota_refusal(what, expected.quota_needed, requests() - 1));
    co_return false;
  }
  if (expected.after.empty()) co_return violation(what + ": succeeds although " + expected.forbidden);
  const std::uint64_t usage_before = model_.usage(true);
  if (expected.after.size() == 1) model_ = std::move(expected.after.front());
  if (expected.after.size() > 1) CO_RETURN_IF_ERROR(co_await choose(what, std::move(expected.after)));
  if (model_.quota_exact && model_.usage(false) > std::max(usage_before, kQuotaBytes + kQuotaBytes / 20))
    co_return violation(what + ": " + std::to_string(model_.usage(false)) + " bytes exceed the quota");
  co_return true;
}

Task<Status> Checker::read(Actor& actor, std::string path) {
  const Key key = actor.caller().key;
  Resolution end = model_.resolve(key, Right::read, path);
  if (end.through_link && !actor.caller().follows_links) {
    end = Resolution();
    end.file = model_.names.at(path);
  }
  const std::string what = actor.name() + " reads " + path;
  const auto found = co_await actor.read(path);
  CO_ASSIGN_OR_RETURN(const bool known, note(what, status_in(found)));
  if (!known) co_return Status();
  if (!found.ok()) {
    // A key must not learn whether a name exists that it may not read.
    const bool right_error = found.is(may(key, Right::read, path) ? Code::not_found : Code::permission_denied);
    if (end.through_link || (right_error && (!end.file || !end.forbidden.empty()))) co_return Status();
    co_return violation(what + ": " + found.error().to_string());
  }
  if (!end.forbidden.empty()) co_return violation(what + ": succeeds although " + end.forbidden);
  if (!end.file) co_return violation(what + ": succeeds although " + end.path + " does not exist");
  run_.measure("reads through links", end.through_link ? 1 : 0);
  const std::string difference = model_.observe(*end.file, *found);
  co_return difference.empty() ? Status() : violation(what + ": " + difference);
}

Task<Status> Checker::learn_version(std::string path, bool stored_whole) {
  const File* file = model_.file_at(path);
  if (!is_below(path, kVersionedBucket) || !file || file->buffered || file->contents.size() != 1) co_return Status();
  auto stat = [this, &path] { return admin_.client().names.stat(path, false, kActorTimeout); };
  CO_ASSIGN_OR_RETURN(const node::Inode found, co_await repeat_until_answered<node::Inode>(stat));
  if (found.attributes.label) model_.versions.push_back({path, found.attributes.label->id(), *file->contents.begin()});
  co_return found.attributes.label || !stored_whole ? Status() : violation(path + " has got no version id");
}

Task<Status> Checker::read_version(Actor& s3, KnownVersion version) {
  const std::string target = version.path + "?versionId=" + version.id, what = s3.name() + " reads " + target;
  const auto found = co_await s3.read(target);
  CO_ASSIGN_OR_RETURN(const bool known, note(what, status_in(found)));
  if (!known) co_return Status();
  if (!found.ok()) co_return violation(what + ": " + found.error().to_string());
  run_.measure("versions read", 1);
  co_return found->content == version.content ? Status() : violation(what + ": the content has changed");
}

Task<Status> Checker::find_in_trash(std::string path) {
  using Items = std::vector<net::TrashItem>;
  auto list = [this, &path] { return admin_.trash().list(path, node::TrashFilter()); };
  CO_ASSIGN_OR_RETURN(const Items items, co_await repeat_until_answered<Items>(list));
  std::vector<std::uint64_t> added;
  for (const net::TrashItem& item : items)
    if (trash_keys_.emplace(item.id, item.key).second) added.push_back(item.id);
  if (model_.trash.empty() || model_.trash.back().id) co_return Status();
  if (added.size() != 1) co_return violation(path + " is in the trash " + std::to_string(added.size()) + " times");
  model_.trash.back().id = added.front();
  co_return Status();
}

Task<Result<FoundTree>> Checker::read_tree() {
  FoundTree tree;
  for (std::vector<std::string> directories(1, "/"); !directories.empty();) {
    const std::string directory = std::move(directories.back());
    directories.pop_back();
    CO_ASSIGN_OR_RETURN(const auto listing, co_await admin_.client().names.list(directory, "", 100, kActorTimeout));
    for (const auto& entry : listing.entries) {
      const std::string path = (directory == "/" ? "/" : directory + "/") + entry.name;
      if (path == kVaultBucket || path == "/tenants") continue;
      if (entry.name.starts_with(".vortex-")) {
        has_leftovers_ = has_leftovers_ || entry.name != ".vortex-versions";
      } else if (entry.inode.type == node::FileType::directory) {
        directories.push_back(path);
        if (directory != "/") tree.subdirectories.insert(path);
      } else if (entry.inode.type == node::FileType::symlink) {
        tree.files[path].target = entry.inode.target;
      } else {
        CO_ASSIGN_OR_RETURN(Found found, co_await admin_.read(path));
        tree.files[path] = std::move(found);
      }
    }
  }
  co_return tree;
}

Task<Status> Checker::choose(std::string what, std::vector<Model> possible) {
  auto read_all = [this] { return read_tree(); };
  CO_ASSIGN_OR_RETURN(const FoundTree tree, co_await repeat_until_answered<FoundTree>(read_all));
  std::string differences;
  for (Model& model : possible) {
    const std::string difference = model.observe(tree);
    differences += (differences.empty() ? "" : "; or ") + difference;
    if (!difference.empty()) continue;
    model_ = std::move(model);
    if (has_leftovers_) model_.quota_exact = false;
    co_return Status();
  }
  co_return violation(what + ": afterwards " + differences);
}

Task<Status> Checker::audit() { return choose("the administrator reads the tree", {model_}); }

}  // namespace vnetfs::sim::features
