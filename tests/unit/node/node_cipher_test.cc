// The data key of a node: its creation, its copies and its rotation.
#include "node/server/disks/node_cipher.h"

#include "dht/cluster/node_state.h"
#include "tests/sim/drive.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

// Each letter stands for a key.
Task<Result<NodeId>> start_with_keys(Env& env, std::string letters, std::string data, std::string metadata) {
  node::EncryptionOptions options;
  for (const char letter : letters)
    options.keys.push_back(*UserKey::from_key_file(as_bytes(std::string(SecretKey::kSize, letter))));
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories(data));
  CO_ASSIGN_OR_RETURN(const auto cipher, co_await node::open_node_cipher(env, data, metadata, options));
  dht::NodeStore store(env, data, cipher.get());
  CO_ASSIGN_OR_RETURN(const dht::NodeState state, co_await store.open());
  co_return state.identity.id();
}

Task<void> start_interrupted(Env& env, bool& started) {
  const auto id = co_await start_with_keys(env, "ba", "data", "meta");
  started = id.ok();
}

struct KeyedMachine {
  explicit KeyedMachine(std::uint64_t seed) : world(seed), machine(world.add_machine()) {}
  Result<NodeId> start(std::string keys, std::string data = "data", std::string metadata = "meta") {
    return world.run(machine, start_with_keys, keys, data, metadata);
  }
  void damage(std::string path) {
    auto overwrite = [](Env& env, std::string file) { return replace_file(env.disk(), file, ByteVector(8192, 1)); };
    REQUIRE(world.run(machine, overwrite, path).ok());
  }
  sim::World world;
  sim::Machine& machine;
};

}  // namespace

TEST_CASE("keys and directories that do not fit are a wrong configuration, not damage") {
  KeyedMachine rig(1);
  const NodeId id = rig.start("a").value();
  REQUIRE(rig.start("a", "other", "other/meta").ok());
  REQUIRE(rig.start("", "plain", "plain/meta").ok());
  EXPECT(rig.start("").is(Code::bad_config));
  EXPECT(rig.start("b").is(Code::bad_config));
  EXPECT(rig.start("a", "data", "other/meta").is(Code::bad_config));
  EXPECT(rig.start("a", "plain", "plain/meta").is(Code::bad_config));
  EXPECT(rig.start("a", "plain", "meta").is(Code::bad_config));
  EXPECT(rig.start("a").value() == id);
}

TEST_CASE("a damaged data key is restored from its copy, and never replaced by a new one") {
  KeyedMachine rig(1);
  const NodeId id = rig.start("a").value();
  for (const char* path : {"data/data-key", "meta/data-key"}) {
    rig.damage(path);
    EXPECT(rig.start("a").value() == id);
  }
  REQUIRE(rig.machine.drive().lose_block("data/data-key", 0).ok());
  EXPECT(rig.start("a").value() == id);
  for (const char* path : {"data/data-key", "meta/data-key"}) rig.damage(path);
  EXPECT(rig.start("a").is(Code::damaged));
}

TEST_CASE("creation and rotation of a data key survive a power cut at every step") {
  for (const bool rotates : {false, true}) {
    for (std::uint64_t step = 0;; ++step) {
      KeyedMachine rig(step + 1);
      const NodeId before = rotates ? rig.start("a").value() : NodeId();
      rig.machine.drive().fail({.effect = sim::DiskEffect::power_cut, .skip = step});
      bool started = false;
      rig.machine.spawn(start_interrupted(rig.machine.env(), started));
      rig.world.run_for(seconds(60));
      if (started) break;
      REQUIRE(step < 500);
      const NodeId id = rig.start("ba").value();
      EXPECT((!rotates || id == before));
      rig.machine.power_cut();
      EXPECT(rig.start("a").is(Code::bad_config));
      EXPECT(rig.start("b").value() == id);
    }
  }
}
