// Nodes remember the directories in the root, and must notice when these lose their names.
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kTopTimeout = seconds(30);

// Asks each member three times: it forgets the former directory, learns the present one, and uses that.
Task<Status> expect_at_all_members(sim::FullClient& client, std::string path, std::optional<Id> wanted) {
  const std::vector<net::Member> members = client.session.members().members;
  const net::LookUpFileRequest request{.path = path};
  for (std::size_t i = 0; i < 3 * members.size(); ++i) {
    std::optional<net::Target> member = client.session.target(members[i % members.size()].id);
    auto found = co_await client.files.look_up(request, kTopTimeout, &member);
    const bool right = wanted ? found.ok() && found->inode.id == *wanted : found.is(Code::not_found);
    if (!right) co_return Error(Code::internal, "wrong answer for " + path);
  }
  co_return Status();
}

Task<Status> move_top_directories(Env&, FakeKernel& kernel) {
  sim::FullClient& client = kernel.client;
  const Attributes usual;
  CO_ASSIGN_OR_RETURN(const Inode first, co_await client.names.make_directory("/a/x", true, usual, kTopTimeout));
  CO_ASSIGN_OR_RETURN(const Inode second, co_await client.names.make_directory("/b/x", true, usual, kTopTimeout));
  CO_RETURN_IF_ERROR(co_await expect_at_all_members(client, "/a/x", first.id));
  CO_RETURN_IF_ERROR(co_await client.names.exchange("/a", "/b", kTopTimeout));
  CO_RETURN_IF_ERROR(co_await expect_at_all_members(client, "/a/x", second.id));
  // The name stays, the parent changes.
  CO_RETURN_IF_ERROR(co_await client.names.rename("/a", "/b/a", true, kTopTimeout));
  CO_RETURN_IF_ERROR(co_await expect_at_all_members(client, "/a/x", std::nullopt));
  CO_RETURN_IF_ERROR(co_await expect_at_all_members(client, "/b/a/x", second.id));
  CO_RETURN_IF_ERROR(co_await client.names.remove_tree("/b", kTopTimeout));
  CO_ASSIGN_OR_RETURN(const Inode third, co_await client.names.make_directory("/b/x", true, usual, kTopTimeout));
  co_return co_await expect_at_all_members(client, "/b/x", third.id);
}

}  // namespace

TEST_CASE("paths: all nodes notice that a directory in the root was exchanged, moved or replaced") {
  MountRig().run(move_top_directories);
}

}  // namespace vnetfs::node
