// A file system in one process with client sessions.
#pragma once

#include "node/server/sessions/session_service.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

struct SessionRig : FileRig {
  explicit SessionRig(std::uint64_t seed = 1) : FileRig(4, small_chunks(), seed), sessions(service, records) {
    keeper.on_session_property([this](SessionProperty property) { return sessions.clean_up(std::move(property)); });
  }

  // The session with this number, which is opened.
  Id open_session(std::uint8_t number) {
    const Id id = id_of(number);
    REQUIRE(run([&](Env&) { return sessions.registry().renew(id, SessionRecord(), seconds(1)); }).ok());
    return id;
  }
  static Id id_of(std::uint8_t number) {
    Id id;
    id.bytes[0] = number;
    return id;
  }
  void end_session(const Id& session) {
    REQUIRE(run([&](Env&) { return sessions.registry().end(session, seconds(1)); }).ok());
    world.run_for(2 * SessionRegistry::kKnownFor);
  }

  std::string look_up(const std::string& path) {
    auto found = run([&](Env&) { return names.look_up(root, path, FollowSymlinks::no, seconds(1)); });
    REQUIRE(found.ok());
    return found->handle;
  }
  Result<Inode> stat(const std::string& path) {
    return run([&](Env&) { return names.stat(root, path, FollowSymlinks::no, seconds(1)); });
  }
  Result<std::string> text(const std::string& path) {
    auto bytes = fetch(path);
    if (!bytes.ok()) return bytes.error();
    return std::string(as_text(*bytes));
  }
  Result<Inode> put(const std::string& path, const std::string& text) {
    return run(
        [&](Env&) { return service.store_small(root, path, to_vector(as_bytes(text)), Attributes(), Change()); });
  }
  // Removes a name of a file that the session has open.
  Status unlink_open(const std::string& path, const Id& session) {
    const Id file = stat(path)->id;
    RETURN_IF_ERROR(run([&](Env&) { return names.pin_open(root, path, session, seconds(1), std::nullopt, file); }));
    return unlink(path);
  }
  Status release(const Id& file, const Id& session) {
    const std::vector<Id> these(1, session);
    return run([&](Env&) { return tree.release_open(file, these, seconds(1)); });
  }
  Result<LockAnswer> lock(const std::string& handle, const Id& session, bool exclusive = true,
                          const Caller& caller = Caller::root()) {
    SessionService::LockRequest request;
    request.session = session;
    request.handle = handle;
    request.lock.exclusive = exclusive;
    return run([&](Env&) { return sessions.lock(caller, request, seconds(1)); });
  }
  // Nothing is left of files, chunks and sessions.
  void expect_empty() {
    run_background_jobs();
    collect_garbage();
    ConsistencyReport report = deep_check();
    EXPECT_EQ(report.files, 0);
    EXPECT_EQ(report.chunks, 0);
    EXPECT_EQ(report.pending_cleanups, 0);
  }

  SessionService sessions;
};

}  // namespace vnetfs::node
