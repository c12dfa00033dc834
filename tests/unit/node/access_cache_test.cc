#include "base/deadline.h"
#include "base/task_group.h"
#include "node/server/access/access_registry.h"
#include "tests/sim/world.h"
#include "tests/support/local_records.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

constexpr Duration kAccessWithin = seconds(60);

class CountedAccessReads final : public dht::Records {
 public:
  explicit CountedAccessReads(dht::Records& records) : records_(records) {}
  Task<Result<std::optional<dht::Record>>> get(dht::Key key, Duration timeout) override {
    ++count_;
    return records_.get(std::move(key), timeout);
  }
  // Small pages let changes fall between them.
  Task<Result<dht::Page>> scan(Id partition_key, ByteVector from, ByteVector end, dht::ScanLimits limits,
                               Duration timeout) override {
    limits.records = 3;
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(partition_key, from, end, limits, timeout));
    count_ += page.records.size();
    co_return page;
  }
  Task<Result<dht::Commit>> commit(dht::Batch batch, Duration timeout) override {
    return records_.commit(std::move(batch), timeout);
  }
  // The records that were read since the last call.
  std::size_t take_count() { return std::exchange(count_, 0); }

 private:
  dht::Records& records_;
  std::size_t count_ = 0;
};

// The registries of two nodes.
struct TwoRegistries {
  explicit TwoRegistries(Env& of) : env(of) {
    dht::LocalRecordsOptions options;
    options.delay_max = milliseconds(5);
    records.set_options(options);
  }

  Task<Status> change_tenant(net::AccountAction action, std::string name) {
    const net::ChangeAccountRequest tenant{net::AccountKind::tenant, action, name};
    const net::ChangeAccountRequest user{net::AccountKind::user, action, name + "/ada"};
    AccessRegistry::Change apply = [&](AccessChanges& changes) -> Status {
      RETURN_IF_ERROR(changes.change_account(tenant));
      return action == net::AccountAction::create ? changes.change_account(user) : Status();
    };
    CO_RETURN_IF_ERROR(co_await writer.change(Rights::everything(), std::move(apply), kAccessWithin));
    co_return Status();
  }

  // Returns the id of the last key.
  Task<Result<std::string>> add_tenant(std::string name, std::size_t keys) {
    CO_RETURN_IF_ERROR(co_await change_tenant(net::AccountAction::create, name));
    const net::CreateKeyRequest request{.user = name + "/ada"};
    net::Secret secret;
    AccessRegistry::Change apply = [&](AccessChanges& changes) -> Status {
      for (std::size_t i = 0; i < keys; ++i) {
        secret = net::Secret::random(env.random());
        RETURN_IF_ERROR(changes.create_key(request, secret));
      }
      return Status();
    };
    CO_RETURN_IF_ERROR(co_await writer.change(Rights::everything(), std::move(apply), kAccessWithin));
    co_return AccessKeyText::id_of(secret);
  }

  // Compares the reader with a node that has just started.
  Task<Status> expect_current(std::size_t keys) {
    AccessRegistry started(env, records);
    CO_ASSIGN_OR_RETURN(const AccessRecords cached, co_await reader.read_all(kAccessWithin));
    CO_ASSIGN_OR_RETURN(const AccessRecords stored, co_await started.read_all(kAccessWithin));
    EXPECT_EQ(cached.keys.size(), keys);
    EXPECT(encode(cached.changes_since(AccessRecords())) == encode(stored.changes_since(AccessRecords())));
    co_return Status();
  }

  Task<void> keep_reading(const bool& done) {
    while (!done) {
      const auto read = co_await reader.read_all(kAccessWithin);
      if (!read.ok()) co_return;
    }
  }

  Env& env;
  dht::LocalPartitions partitions;
  dht::LocalRecords records{env, partitions};
  CountedAccessReads counted{records};
  AccessRegistry writer{env, counted}, reader{env, counted};
};

using RegistriesTest = Task<Status> (*)(TwoRegistries&);

void with_two_registries(RegistriesTest test) {
  sim::World world(1);
  auto run = [](Env& env, RegistriesTest body) -> Task<Status> {
    TwoRegistries nodes(env);
    co_return co_await body(nodes);
  };
  EXPECT(world.run(world.add_machine(), run, test).ok());
}

// The name of each tenant is a prefix of the next one.
Task<Status> create_and_remove_tenants(TwoRegistries& nodes) {
  std::map<std::string, std::string> keys;  // by tenant
  for (int step = 0; step < 200; ++step) {
    const std::string name = "t" + std::string(nodes.env.random().id().bytes[0] % 4u, '0');
    if (keys.contains(name)) {
      CO_RETURN_IF_ERROR(co_await nodes.writer.revoke_key(keys[name], kAccessWithin));
      CO_RETURN_IF_ERROR(co_await nodes.expect_current(2 * keys.size() - 1));
      CO_RETURN_IF_ERROR(co_await nodes.change_tenant(net::AccountAction::remove, name));
      keys.erase(name);
    } else {
      CO_ASSIGN_OR_RETURN(keys[name], co_await nodes.add_tenant(name, 2));
    }
    CO_RETURN_IF_ERROR(co_await nodes.expect_current(2 * keys.size()));
  }
  co_return Status();
}

}  // namespace

TEST_CASE("the access cache reads one record if nothing has changed, and otherwise only the tenant that has") {
  with_two_registries([](TwoRegistries& nodes) -> Task<Status> {
    constexpr std::size_t kTenants = 20, kKeysEach = 30;
    // All counters, and one tenant with its user, group and keys.
    constexpr std::size_t kReadsMax = 1 + kTenants + 3 + kKeysEach;
    std::string key;
    for (std::size_t i = 0; i < kTenants; ++i) {
      CO_ASSIGN_OR_RETURN(key, co_await nodes.add_tenant("t" + std::to_string(i), kKeysEach));
      if (i == 0) CO_RETURN_IF_ERROR(co_await nodes.expect_current(kKeysEach));
    }
    CO_RETURN_IF_ERROR(co_await nodes.expect_current(kTenants * kKeysEach));
    EXPECT_GT(nodes.counted.take_count(), kTenants * kKeysEach);
    CO_RETURN_IF_ERROR(co_await nodes.expect_current(kTenants * kKeysEach));
    EXPECT_EQ(nodes.counted.take_count(), 1);
    CO_RETURN_IF_ERROR(co_await nodes.writer.revoke_key(key, kAccessWithin));
    EXPECT_LE(nodes.counted.take_count(), kReadsMax);
    CO_RETURN_IF_ERROR(co_await nodes.expect_current(kTenants * kKeysEach - 1));
    EXPECT_LE(nodes.counted.take_count(), kReadsMax);
    CO_RETURN_IF_ERROR(co_await sleep_for(nodes.env, kAccessCopyLife));
    CO_RETURN_IF_ERROR(co_await nodes.expect_current(kTenants * kKeysEach - 1));
    EXPECT_GT(nodes.counted.take_count(), kTenants * kKeysEach);
    co_return Status();
  });
}

TEST_CASE("a thousand readers share one update of the access cache") {
  with_two_registries([](TwoRegistries& nodes) -> Task<Status> {
    CO_RETURN_IF_ERROR(co_await nodes.add_tenant("acme", 30));
    auto read = [](AccessRegistry& registry) -> Task<void> {
      const auto copy = co_await registry.read_shared(kAccessWithin);
      EXPECT((copy.ok() && (*copy)->records.keys.size() == 30));
    };
    TaskGroup readers(nodes.env.loop());
    for (int i = 0; i < 1000; ++i) readers.spawn(read(nodes.reader));
    co_await readers.join();
    EXPECT_LT(nodes.counted.take_count(), 1100);
    co_return Status();
  });
}

TEST_CASE("the access cache has each change at once, although other reads overlap it") {
  with_two_registries([](TwoRegistries& nodes) -> Task<Status> {
    bool done = false;
    TaskGroup readers(nodes.env.loop());
    for (int i = 0; i < 3; ++i) readers.spawn(nodes.keep_reading(done));
    const Status changed = co_await create_and_remove_tenants(nodes);
    done = true;
    co_await readers.join();
    co_return changed;
  });
}

TEST_CASE("the access cache has the keys that nodes create for themselves") {
  with_two_registries([](TwoRegistries& nodes) -> Task<Status> {
    const net::Secret root = net::Secret::random(nodes.env.random());
    const net::Login login;
    const NodeId holder;
    CO_RETURN_IF_ERROR(co_await nodes.expect_current(0));
    for (std::size_t repeated = 0; repeated < 2; ++repeated) {
      CO_RETURN_IF_ERROR(co_await nodes.writer.add_root_key(root, login, holder, kAccessWithin));
      CO_RETURN_IF_ERROR(co_await nodes.expect_current(1 + repeated));
      CO_RETURN_IF_ERROR(co_await nodes.writer.create_machine_key(holder, "machine", kAccessWithin));
      CO_RETURN_IF_ERROR(co_await nodes.expect_current(2));
    }
    co_return Status();
  });
}

TEST_CASE("the access cache follows a recovery that has lost a key and the counter of a tenant") {
  with_two_registries([](TwoRegistries& nodes) -> Task<Status> {
    CO_ASSIGN_OR_RETURN(const std::string lost, co_await nodes.add_tenant("acme", 2));
    CO_ASSIGN_OR_RETURN(const std::string revoked, co_await nodes.add_tenant("zeta", 2));
    CO_RETURN_IF_ERROR(co_await nodes.expect_current(4));
    dht::Batch recovery;
    recovery.writes.push_back({.key = AccessRecords::key_of_key("acme", lost)});
    recovery.writes.push_back({.key = AccessRecords::key_of_tenant_counter("zeta")});
    recovery.writes.push_back({AccessRecords::key_of_recovery(), ByteVector()});
    EXPECT(nodes.partitions.commit(recovery).done);
    CO_RETURN_IF_ERROR(co_await nodes.expect_current(3));
    CO_RETURN_IF_ERROR(co_await nodes.writer.revoke_key(revoked, kAccessWithin));
    CO_RETURN_IF_ERROR(co_await nodes.change_tenant(net::AccountAction::remove, "zeta"));
    EXPECT(!nodes.partitions.get(AccessRecords::key_of_tenant_counter("zeta")));
    co_return co_await nodes.expect_current(1);
  });
}
