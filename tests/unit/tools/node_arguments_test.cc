#include "tools/commands/node_arguments.h"

#include "tests/unit/test.h"

namespace vnetfs {

TEST_CASE("an argument names a machine, a disk or a node") {
  net::ListMembersResponse list;
  auto add = [&list](std::string machine, std::string disk, std::uint64_t shared) -> net::Member& {
    net::Member& member = list.members.emplace_back();
    member.id.bytes[2] = static_cast<std::uint8_t>(list.members.size());
    member.address = Address{"host", member.id.bytes[2]};
    member.location = {.machine = std::move(machine), .disk = std::move(disk), .shared_disk = shared};
    return member;
  };
  // The numbers of the members, in the order in which they were added.
  auto named = [&list](const std::string& name, Prefer prefer = Prefer::running) {
    const auto found = members_named(list, name, prefer);
    if (!found.ok()) return std::string(found.is(Code::not_found) ? "unknown" : "ambiguous");
    std::string numbers;
    for (const net::Member& member : *found) numbers += std::to_string(member.address.port);
    return numbers;
  };
  add("alpha", "disk", 7);
  add("alpha", "disk.2", 7);
  add("alpha", "disk.old", 0);
  add("beta", "disk", 0).health = net::Health::dead;
  add("beta", "disk", 0);
  add("", "", 0);
  EXPECT_EQ(named("alpha"), "123");
  EXPECT_EQ(named("alpha/disk"), "12");
  EXPECT_EQ(named("alpha/disk.2"), "2");
  EXPECT_EQ(named("beta/disk"), "5");
  EXPECT_EQ(named("beta/disk", Prefer::dead), "4");
  EXPECT_EQ(named("host:1"), "1");
  EXPECT_EQ(named("000006"), "6");
  EXPECT_EQ(named("0000"), "ambiguous");
  for (const char* name : {"", "000", "alph", "alpha/"}) EXPECT_EQ(named(name), "unknown");
  EXPECT(member_named(list, "alpha/disk").ok());
  EXPECT(member_named(list, "alpha").is(Code::invalid_argument));
  add("beta", "disk", 0);
  EXPECT_EQ(named("beta/disk"), "ambiguous");
}

}  // namespace vnetfs
