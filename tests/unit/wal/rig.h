// A machine with a log, for step-by-step tests.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/world.h"
#include "tests/support/test_cipher.h"
#include "wal/inspect.h"
#include "wal/log.h"

namespace vnetfs::wal::test {

// 64 KiB segments and 16 KiB groups.
Options small_options();

struct Kept {
  Lsn lsn;
  std::string text;
  bool operator==(const Kept&) const = default;
};
using Contents = std::map<OwnerId, std::vector<Kept>>;

class Collector final : public ReplayHandler {
 public:
  Status record(const StoredRecord& record) override;
  Contents contents;
};

// Appends a record with a text.
Task<Result<BatchPosition>> append_text(Log& log, OwnerId owner, std::string text);
Task<Result<Contents>> contents(Log& log);

class Rig {
 public:
  explicit Rig(std::uint64_t seed = 1) : world(seed, quiet()), machine(world.add_machine()) {}
  // Opens the log on the machine and passes it to `body`, which must close or stop it.
  template <class T, class Body>
  Result<T> with_log(Body body, Options options = small_options()) {
    auto task = [](Env& env, Body work, Options how) -> Task<Result<T>> {
      CO_ASSIGN_OR_RETURN(auto log, co_await Log::open(env, "wal", how));
      auto result = co_await work(env, *log);
      co_await log->stop();
      co_return result;
    };
    options.cipher = cipher.get();
    return world.run(machine, task, std::move(body), std::move(options));
  }
  Result<RecoveryReport> inspect() {
    auto task = [this](Env& env) { return wal::inspect(env, "wal", cipher.get()); };
    return world.run(machine, task);
  }
  Result<Contents> reopen() {
    auto body = [](Env&, Log& log) -> Task<Result<Contents>> { return contents(log); };
    return with_log<Contents>(body);
  }
  // See numbered_cipher().
  void use_key(std::uint8_t number) { cipher = numbered_cipher(number, salts_); }

  std::unique_ptr<Cipher> cipher;
  sim::World world;
  sim::Machine& machine;

 private:
  static sim::WorldOptions quiet() {
    sim::WorldOptions options;
    options.log_level = static_cast<LogLevel>(static_cast<int>(LogLevel::error) + 1);
    return options;
  }
  sim::Dice salts_{1};
};

}  // namespace vnetfs::wal::test
