#include "node/gateway/webdav/dav_locks.h"

#include <algorithm>
#include <charconv>

#include "base/hash.h"
#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_path.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway {

namespace {

constexpr std::string_view kLocksAttribute = "user.dav.locks";
constexpr std::string_view kTokenPrefix = "opaquelocktoken:";
// Clients renew their locks.
constexpr std::int64_t kLockSeconds = 600, kLockSecondsMax = 3600;
constexpr std::size_t kLocksMax = 32, kLockBodyMax = 16 * kKiB, kOwnerMax = 1 * kKiB;
constexpr const char* kLockContended = "other clients change the file all the time";
// Locks below a directory are looked for among so many files.
constexpr std::size_t kLookedThroughMax = 100'000;

Error may_not_change() { return Error(Code::permission_denied, "the access key does not permit to change this file"); }
Task<Result<node::Inode>> refuse_lookup() { co_return may_not_change(); }

std::string lock_path_hash(const std::string& path) { return sha256(as_bytes(path)).hex(); }

// A line for each lock, with encoded texts: token, hash of the path, scope, depth, time and owner.
std::string locks_text(const std::vector<DavLock>& locks) {
  std::string text;
  for (const DavLock& lock : locks) {
    text.append(uri_encode(lock.token, Slashes::encode)).append(" ").append(uri_encode(lock.path_hash, Slashes::keep));
    text.append(lock.exclusive ? " exclusive" : " shared").append(lock.infinite ? " infinity " : " 0 ");
    text.append(std::to_string(lock.expires_s)).append(" ").append(uri_encode(lock.owner, Slashes::keep)).append("\n");
  }
  return text;
}

std::optional<DavLock> read_lock(std::string_view line) {
  std::vector<std::string> fields;
  while (fields.size() < 6) {
    auto field = uri_decode(take_until(line, ' '));
    if (!field) return std::nullopt;
    fields.push_back(std::move(*field));
  }
  DavLock lock{.token = fields[0],
               .path_hash = fields[1],
               .exclusive = fields[2] == "exclusive",
               .infinite = fields[3] == "infinity"};
  auto [end, failure] = std::from_chars(fields[4].data(), fields[4].data() + fields[4].size(), lock.expires_s);
  // Others can set any attribute.
  lock.owner = element_in(fields[5]);
  const bool valid = failure == std::errc() && lock.owner.empty() == fields[5].empty();
  return valid ? std::optional<DavLock>(std::move(lock)) : std::nullopt;
}

// "Second-600, Infinite"
std::int64_t seconds_wanted(std::string_view timeout) {
  constexpr std::string_view kUnit = "Second-";
  const std::size_t at = timeout.find(kUnit);
  std::int64_t wanted = kLockSeconds;
  if (at != std::string_view::npos)
    std::from_chars(timeout.data() + at + kUnit.size(), timeout.data() + timeout.size(), wanted);
  if (at == std::string_view::npos && timeout.contains("Infinite")) wanted = kLockSecondsMax;
  return std::clamp<std::int64_t>(wanted, 1, kLockSecondsMax);
}

std::string new_token(Env& env) {
  const std::string hex = to_hex(ByteView(env.random().id().bytes).first(16));
  return std::string(kTokenPrefix) + hex.substr(0, 8) + "-" + hex.substr(8, 4) + "-" + hex.substr(12, 4) + "-" +
         hex.substr(16, 4) + "-" + hex.substr(20);
}

bool conflicts(const std::vector<DavLock>& locks, const DavLock& wanted) {
  return std::ranges::any_of(locks, [&wanted](const DavLock& lock) {
    // That of the directory protects its names only.
    const bool above = !lock.infinite && lock.path == parent_of(wanted.path);
    return !above && lock.token != wanted.token && (lock.exclusive || wanted.exclusive);
  });
}

// The locks that protect a path, of directories above it as well.
std::vector<DavLock> locks_on(const RealPath& at, DavChange change, std::int64_t now_s) {
  std::vector<DavLock> found;
  const std::string parent = parent_of(at.path);
  const bool names = change == DavChange::name || !at.exists();
  for (const RealPath::Step& step : at.steps) {
    for (DavLock& lock : locks_of(step.file, step.path, now_s)) {
      const bool counts = step.path == at.path || lock.infinite || (step.path == parent && names);
      if (counts) found.push_back(std::move(lock));
    }
  }
  return found;
}

// Replaces the locks of a file that has not changed since it was read. `precondition_failed` if it has.
Task<Status> replace_locks(node::ClientParts& client, std::string path, node::Inode file, std::vector<DavLock> locks) {
  node::AttributeChange change;
  if (!locks.empty()) change.xattrs.push_back(text_attribute(kLocksAttribute, locks_text(locks)));
  if (locks.empty()) change.xattrs_gone.push_back(std::string(kLocksAttribute));
  node::Change conditions = client.names.change(client.timeout);
  conditions.only_if.version = file.version;
  return client.files.apply_for_status(std::move(path), node::op::SetAttributes{std::move(change)}, conditions);
}

// A file that is locked before it exists is created without content.
Task<Status> create_locked(node::ClientParts& client, std::string path, DavLock lock) {
  node::Attributes attributes;
  attributes.xattrs.push_back(text_attribute(kLocksAttribute, locks_text(std::vector<DavLock>(1, lock))));
  node::Change change = client.names.change(client.timeout);
  change.only_if.absent = true;
  change.in_place = true;
  CO_RETURN_IF_ERROR(co_await client.files.store_small(std::move(path), ByteVector(), std::move(attributes), change));
  co_return Status();
}

Reply lock_reply(unsigned status, const DavLock& lock, std::int64_t now_s) {
  XmlWriter xml("prop", "DAV:");
  Reply reply = xml_reply(xml.add_xml(describe_locks(std::vector<DavLock>(1, lock), now_s)).finish());
  reply.head.status = status;
  reply.head.add("Lock-Token", "<" + lock.token + ">");
  return reply;
}

// A request without a body renews the lock that it names.
Task<Reply> renew_lock(node::ClientParts& client, const IfHeader& condition, std::string path, std::int64_t seconds) {
  const std::set<std::string> named = condition.tokens();
  for (std::string at = path;; at = parent_of(at)) {
    for (ConflictLoop loop(client.env, ConflictLoop::kBrief);;) {
      Status again = co_await loop.next();
      if (!again.ok()) break;
      auto file = co_await client.names.stat(at, true, client.timeout);
      if (!file.ok()) break;
      const std::int64_t now_s = wall_seconds(client.env);
      std::vector<DavLock> locks = locks_of(*file, at, now_s);
      auto lock = std::ranges::find_if(locks, [&named](const DavLock& one) { return named.contains(one.token); });
      if (lock == locks.end() || (at != path && !lock->infinite)) break;
      lock->expires_s = now_s + seconds;
      const DavLock renewed = *lock;
      Status set = co_await replace_locks(client, at, std::move(*file), std::move(locks));
      if (set.ok()) co_return lock_reply(200, renewed, now_s);
      if (!set.is(Code::precondition_failed)) co_return explain(set.error(), s3::kNoParent);
    }
    if (at == "/") break;
  }
  co_return refuse(s3::kPreconditionFailed, "the lock does not exist any more");
}

// An error if another lock forbids this one.
Task<Reply> find_conflict(DavGuard& guard, const DavLock& wanted) {
  CO_ASSIGN_OR_EXPLAIN(const auto others, co_await guard.find_locks(wanted.path), s3::kNoSuchKey);
  if (conflicts(others.locks, wanted)) co_return refuse(s3::kLocked);
  if (wanted.infinite) co_return co_await guard.check_below(wanted.path);
  co_return Reply();
}

// Returns whether the file at this path had the lock.
Task<Result<bool>> release_lock(node::ClientParts& client, std::string path, std::string token) {
  for (ConflictLoop loop(client.env, ConflictLoop::kBrief);;) {
    CO_RETURN_IF_ERROR(co_await loop.next(kLockContended));
    CO_ASSIGN_OR_RETURN(node::Inode file, co_await client.names.stat(path, true, client.timeout));
    std::vector<DavLock> locks = locks_of(file, path, wall_seconds(client.env));
    if (std::erase_if(locks, [&token](const DavLock& lock) { return lock.token == token; }) == 0) co_return false;
    Status set = co_await replace_locks(client, path, std::move(file), std::move(locks));
    if (set.ok()) co_return true;
    if (!set.is(Code::precondition_failed)) co_return set.error();
  }
}

Task<Reply> acquire_lock(node::ClientParts& client, DavGuard& guard, DavLock lock) {
  for (ConflictLoop loop(client.env, ConflictLoop::kBrief);;) {
    CO_EXPLAIN_IF_ERROR(co_await loop.next(kLockContended), s3::kNoParent);
    CO_RETURN_IF_REFUSED(co_await find_conflict(guard, lock));
    const std::int64_t now_s = wall_seconds(client.env);
    auto file = co_await client.names.stat(lock.path, true, client.timeout);
    const bool missing = file.is(Code::not_found);
    if (!file.ok() && !missing) co_return explain(file.error(), s3::kNoSuchKey);
    Status done;
    if (missing) {
      CO_RETURN_IF_REFUSED(co_await guard.check(lock.path, DavChange::name));
      done = co_await create_locked(client, lock.path, lock);
    } else {
      std::vector<DavLock> locks = locks_of(*file, lock.path, now_s);
      if (locks.size() >= kLocksMax) co_return refuse(s3::kLocked);
      locks.push_back(lock);
      done = co_await replace_locks(client, lock.path, std::move(*file), std::move(locks));
    }
    if (done.ok()) {
      // Another client may have locked a directory above, or a file below, at the same time. Each of them looks again
      // after it has written its lock, so that at least one sees the other's.
      Reply refused = co_await find_conflict(guard, lock);
      if (!refused.error) co_return lock_reply(missing ? 201 : 200, lock, now_s);
      // If this fails, the lock ends with its time.
      (void)(co_await release_lock(client, lock.path, lock.token)).ok();
      co_return refused;
    }
    // These two mean that another client was faster.
    if (!done.is(Code::precondition_failed) && !done.is(Code::exists)) co_return explain(done.error(), s3::kNoParent);
  }
}

}  // namespace

std::int64_t wall_seconds(Env& env) { return env.clock().wall_now().time_since_epoch() / seconds(1); }

std::vector<DavLock> locks_of(const node::Inode& file, const std::string& path, std::int64_t now_s) {
  std::vector<DavLock> locks;
  const bool several = file.type != node::FileType::directory && file.links > 1;
  std::string_view text = text_in(file.attributes.xattrs, kLocksAttribute);
  while (!text.empty()) {
    auto lock = read_lock(take_until(text, '\n'));
    if (!lock || lock->expires_s <= now_s || (!several && lock->path_hash != lock_path_hash(path))) continue;
    lock->path = path;
    locks.push_back(std::move(*lock));
  }
  return locks;
}

std::string describe_locks(const std::vector<DavLock>& locks, std::int64_t now_s) {
  XmlWriter xml = XmlWriter::fragment("lockdiscovery", "DAV:");
  for (const DavLock& lock : locks) {
    xml.open("activelock").open("locktype").add("write", "").close();
    xml.open("lockscope").add(lock.exclusive ? "exclusive" : "shared", "").close();
    xml.add("depth", lock.infinite ? "infinity" : "0").add_xml(lock.owner);
    xml.add("timeout", "Second-" + std::to_string(std::max<std::int64_t>(lock.expires_s - now_s, 0)));
    xml.open("locktoken").add("href", lock.token).close();
    xml.open("lockroot").add("href", uri_encode(lock.path, Slashes::keep)).close().close();
  }
  return xml.finish();
}

FindFile DavGuard::within(std::shared_ptr<const net::AccessRights> rights, FindFile find) {
  return [rights = std::move(rights), find = std::move(find)](std::string path) {
    const auto* known = dynamic_cast<const node::Rights*>(rights.get());
    return known && !known->allow_traversal(path) ? refuse_lookup() : find(std::move(path));
  };
}

Task<Result<RealPath>> DavGuard::locate(std::string path, bool follow) {
  auto at = co_await paths_.find(std::move(path), follow);
  const auto* known = dynamic_cast<const node::Rights*>(rights_.get());
  const bool denied = at.ok() && known && !known->allow(node::Permission::create, at->path);
  if (denied) co_return may_not_change();
  co_return at;
}

Task<Result<DavGuard::Locked>> DavGuard::find_locks(std::string path) {
  CO_ASSIGN_OR_RETURN(RealPath at, co_await locate(std::move(path), true));
  Locked found{at.path, locks_on(at, DavChange::content, wall_seconds(client_.env))};
  co_return found;
}

bool DavGuard::may_change(const std::vector<DavLock>& locks) const {
  return std::ranges::all_of(locks, [this](const DavLock& lock) { return tokens_.contains(lock.token); });
}

Task<Reply> DavGuard::check_condition(std::string path) {
  for (const IfList& list : condition_.lists) {
    const std::string& named = list.path.empty() ? path : list.path;
    CO_ASSIGN_OR_EXPLAIN(auto at, co_await paths_.find(named, true), s3::kNoSuchKey);
    const std::vector<DavLock> locks = locks_on(at, DavChange::content, wall_seconds(client_.env));
    std::string etag;
    // Only clients that may read a file may know its ETag.
    if (std::ranges::any_of(list.conditions, &IfCondition::etag)) {
      auto file = co_await client_.names.stat(at.path, true, client_.timeout);
      if (!file.ok() && !file.is(Code::not_found)) co_return explain(file.error(), s3::kNoSuchKey);
      if (file.ok()) etag = etag_of(*file);
    }
    auto holds = [&locks, &etag](const IfCondition& one) {
      const bool found = one.etag ? one.value == etag : std::ranges::contains(locks, one.value, &DavLock::token);
      return found != one.negated;
    };
    if (std::ranges::all_of(list.conditions, holds)) co_return Reply();
  }
  co_return condition_.lists.empty() ? Reply() : refuse(s3::kPreconditionFailed);
}

Task<Reply> DavGuard::check(std::string path, DavChange change) {
  if (!checked_) {
    CO_RETURN_IF_REFUSED(co_await check_condition(path));
    checked_ = true;
  }
  CO_ASSIGN_OR_EXPLAIN(const auto at, co_await locate(std::move(path), change == DavChange::content), s3::kNoSuchKey);
  if (!may_change(locks_on(at, change, wall_seconds(client_.env)))) co_return refuse(s3::kLocked);
  co_return Reply();
}

Task<Reply> DavGuard::check_below(std::string directory) {
  const std::int64_t now_s = wall_seconds(client_.env);
  CO_ASSIGN_OR_EXPLAIN(const auto top, co_await locate(std::move(directory), false), s3::kNoSuchKey);
  if (!top.exists() || top.steps.back().file.type != node::FileType::directory) co_return Reply();
  std::vector<std::string> directories(1, top.path);
  for (std::size_t seen = 0; !directories.empty() && seen < kLookedThroughMax;) {
    const std::string at = std::move(directories.back());
    directories.pop_back();
    node::DirectoryCursor cursor(client_.names, at, client_.timeout);
    while (cursor.more() && seen < kLookedThroughMax) {
      auto page = co_await cursor.next();
      if (page.is(Code::not_found)) break;
      if (!page.ok()) co_return explain(page.error(), s3::kNoSuchKey);
      for (const auto& named : *page) {
        const std::string path = (at == "/" ? "" : at) + "/" + named.name;
        if (!may_change(locks_of(named.inode, path, now_s))) co_return refuse(s3::kLocked);
        if (named.inode.type == node::FileType::directory) directories.push_back(path);
      }
      seen += page->size();
    }
  }
  co_return Reply();
}

Task<Result<PreservedAttributes>> DavGuard::find_preserved(std::string path) {
  PreservedAttributes kept;
  CO_ASSIGN_OR_RETURN(RealPath at, co_await locate(std::move(path), true));
  if (!may_change(locks_on(at, DavChange::content, wall_seconds(client_.env))))
    co_return Error(Code::permission_denied, "another client has locked the file");
  if (!at.exists()) co_return kept;
  node::Inode& file = at.steps.back().file;
  kept.version = file.version;
  for (node::Xattr& xattr : file.attributes.xattrs)
    if (xattr.name.starts_with(kDavPrefix)) kept.xattrs.push_back(std::move(xattr));
  co_return kept;
}

ObjectWriter::FindPreserved DavGuard::preserved_attributes(std::string path) {
  return [this, path = std::move(path)] { return find_preserved(path); };
}

Task<Reply> lock_resource(HttpConnection& http, node::ClientParts& client, DavGuard& guard, std::string path) {
  ObjectBody body(http);
  auto text = co_await body.read_text(kLockBodyMax);
  if (body.refused()) co_return refuse(*body.refused());
  if (!text.ok()) co_return already_sent();
  CO_ASSIGN_OR_EXPLAIN(auto found, co_await guard.find_locks(std::move(path)), s3::kNoSuchKey);
  path = std::move(found.path);
  const std::int64_t seconds = seconds_wanted(http.request().header("timeout"));
  if (text->empty()) co_return co_await renew_lock(client, guard.condition(), std::move(path), seconds);
  auto wanted = read_lock_info(*text);
  if (!wanted.ok()) co_return refuse(s3::kMalformedXml, wanted.error());
  const std::string_view depth = http.request().header("depth");
  const bool known = depth.empty() || depth == "0" || lower_case(depth) == "infinity";
  if (!known || wanted->owner.size() > kOwnerMax) co_return refuse(s3::kInvalidRequest);
  DavLock lock{.token = new_token(client.env),
               .path = path,
               .path_hash = lock_path_hash(path),
               .exclusive = wanted->exclusive,
               .infinite = depth != "0",
               .expires_s = wall_seconds(client.env) + seconds,
               .owner = std::move(wanted->owner)};
  co_return co_await acquire_lock(client, guard, std::move(lock));
}

Task<Reply> unlock_resource(HttpConnection& http, node::ClientParts& client, DavGuard& guard, std::string path) {
  std::string token(http.request().header("lock-token"));
  std::erase_if(token, [](char c) { return c == '<' || c == '>' || c == ' '; });
  if (token.empty()) co_return refuse(s3::kInvalidRequest, "the header Lock-Token is missing");
  CO_ASSIGN_OR_EXPLAIN(const auto found, co_await guard.find_locks(std::move(path)), s3::kNoSuchKey);
  // It may be the lock of a directory above.
  for (std::string at = found.path;; at = parent_of(at)) {
    const auto released = co_await release_lock(client, at, token);
    if (released.ok() && *released) co_return Reply(204);
    // The key may have no rights for the directory.
    const bool other = released.ok() || released.is(Code::not_found) || released.is(Code::permission_denied);
    if (!other) co_return explain(released.error(), s3::kNoParent);
    if (at == "/") break;
  }
  co_return refuse(s3::kNoParent, "there is no such lock");
}

}  // namespace vnetfs::gateway
