// A simulated machine with value stores, for tests of single behaviours.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/drive.h"
#include "tests/sim/process.h"
#include "tests/sim/world.h"
#include "tests/support/simulated_device.h"
#include "tests/support/test_cipher.h"
#include "tests/unit/test.h"
#include "tests/unit/wal/plain_or_encrypted.h"
#include "tests/unit/wal/stored_files.h"
#include "wal/value_store/reclaimer.h"
#include "wal/value_store/store.h"

namespace vnetfs::wal::values {

// Opens a store whose segments are on a raw device of this size, or in files if it is 0. `disk` must outlive the store.
inline Task<Result<std::unique_ptr<ValueStore>>> open_on_device(Env& env, std::string directory,
                                                                ValueStoreOptions options, std::uint64_t device_bytes,
                                                                std::unique_ptr<device::DeviceDisk>& disk) {
  if (device_bytes == 0) co_return co_await ValueStore::open(env, directory, options);
  CO_RETURN_IF_ERROR(co_await sim::provide_device(env, "device", device_bytes));
  CO_ASSIGN_OR_RETURN(
      disk, co_await device::attach_to_store(env, "device", directory, device::DeviceDisk::Access::read_write));
  co_return co_await ValueStore::open(disk->env(), directory, options);
}

// Makes the calling test run twice: with files, and with a raw device of the returned size.
inline std::uint64_t files_or_device(std::uint64_t bytes) {
  std::uint64_t chosen = 0;
  DOCTEST_SUBCASE("in files") { chosen = 0; }
  DOCTEST_SUBCASE("on a raw device") { chosen = bytes; }
  return chosen;
}

struct StoreRig {
  explicit StoreRig(std::uint64_t seed = 1) : world(seed, quiet()), machine(world.add_machine()) {
    options.background = false;
    options.segment_bytes = 64 * kKiB;
    options.reserve_bytes = 256 * kKiB;
    options.on_damage = [this](const Damage& damage) { damages.push_back(damage); };
  }
  ~StoreRig() { machine.kill(); }

  Status open() {
    opened_.reset();
    machine.spawn(keep(machine.env(), *this));
    CHECK(world.run_until([this] { return opened_.has_value(); }));
    return *opened_;
  }
  Status close() {
    closed_.reset();
    closing_->wake();
    machine.process()->touch();
    CHECK(world.run_until([this] { return closed_.has_value(); }));
    return *closed_;
  }
  Status reopen() {
    RETURN_IF_ERROR(close());
    return open();
  }

  template <class Make>
  auto run(Make make) {
    return world.run(machine, make);
  }
  Result<PutResult> put(const Id& id, ByteView bytes, std::uint16_t form = 0) {
    return run([&](Env&) { return store->put(id, Buffer::copy_of(bytes), form); });
  }
  Result<Value> get(const Id& id, std::uint64_t offset = 0, std::uint64_t length = kValueBytesMax) {
    return run([&](Env&) { return store->get(id, offset, length); });
  }
  Result<Erased> erase(const Id& id, CopyNumber up_to) {
    return run([&](Env&) { return store->erase(id, up_to); });
  }
  Status sync() {
    return run([&](Env&) { return store->sync(); });
  }
  Status checkpoint() {
    return run([&](Env&) { return store->checkpoint(); });
  }
  Result<ReclaimReport> reclaim() {
    store->seal_segments();
    return run([&](Env&) { return store->reclaim(); });
  }
  // The files of the store with this prefix.
  std::vector<std::string> files(const std::string& prefix) { return stored().paths(prefix); }
  // Copies the whole device.
  StoredFiles stored() { return StoredFiles(machine.drive(), device_bytes != 0); }

  sim::World world;
  sim::Machine& machine;
  ValueStoreOptions options;
  std::uint64_t device_bytes = 0;  // see open_on_device()
  std::uint8_t key = 0;            // see numbered_cipher()
  std::vector<Damage> damages;
  ValueStore* store = nullptr;  // set while the store is open

 private:
  // The store lives in a task of the process, so that it dies with it as on a real node.
  static Task<void> keep(Env& env, StoreRig& rig) {
    const auto cipher = numbered_cipher(rig.key, env.random());
    ValueStoreOptions keyed = rig.options;
    keyed.cipher = cipher.get();
    std::unique_ptr<device::DeviceDisk> disk;
    auto opening = co_await open_on_device(env, "values", keyed, rig.device_bytes, disk);
    if (!opening.ok()) {
      rig.opened_ = Status(std::move(opening).error());
      co_return;
    }
    auto mine = std::move(opening).value();
    WaitPoint closing(env.loop());
    rig.store = mine.get();
    rig.closing_ = &closing;
    rig.opened_ = Status();
    bool woken = co_await closing.wait();
    static_cast<void>(woken);
    rig.closing_ = nullptr;
    rig.store = nullptr;
    rig.closed_ = co_await mine->stop();
  }
  static sim::WorldOptions quiet() {
    sim::WorldOptions options;
    options.log_level = LogLevel::error;
    return options;
  }
  WaitPoint* closing_ = nullptr;
  std::optional<Status> opened_, closed_;
};

}  // namespace vnetfs::wal::values
