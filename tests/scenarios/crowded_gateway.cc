// Fast and slow clients store and read objects through a gateway that has memory for only some of them. Some leave
// halfway, and a node dies. All others must finish, and the memory must be free again in the end.
#include "base/deadline.h"
#include "tests/scenarios/s3_bucket.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kCrowdClients = 12, kCrowdMemory = 24 * kMiB;

std::string crowd_content(Random& random) {
  std::string content(random.below(4) == 0 ? random.below(kMiB) : 4 * kMiB + random.below(5 * kMiB), 0);
  random.fill(MutableBytes(reinterpret_cast<std::uint8_t*>(content.data()), content.size()));
  const bool compressible = random.below(2) == 0;
  for (std::size_t i = 1000; compressible && i < content.size(); ++i) content[i] = content[i - 1000];
  return content;
}

Task<Result<std::string>> ask_after_leaving(Env& env, S3Client& s3, std::string method, std::string key,
                                            std::string body) {
  if (env.random().below(3) == 0) {
    const Duration stay = milliseconds(static_cast<std::int64_t>(env.random().below(2000)));
    auto first = co_await with_timeout(env, stay, s3.ask(method, key, body));
    if (!first.is(Code::timed_out)) co_return first;
  }
  co_return co_await s3.ask(std::move(method), std::move(key), std::move(body));
}

Task<void> visit_crowded(Env& env, S3Client& s3, std::string key, Status& status, std::size_t& finished) {
  const std::string content = crowd_content(env.random());
  auto answer = co_await ask_after_leaving(env, s3, "PUT", key, content);
  if (answer.ok()) answer = co_await ask_after_leaving(env, s3, "GET", key, "");
  if (!answer.ok()) status = answer.error();
  if (answer.ok() && *answer != content) status = features::violation(key + " has other bytes");
  ++finished;
}

Task<Status> crowd_gateway(Run& run, bool& begun, Env& env, S3Client& s3) {
  gateway::SharedLimit& memory = *s3.gateway_memory;
  memory.set_limit(kCrowdMemory);
  s3.slow_rate = 3 * kMiB / 2;
  begun = true;
  Status status, slept;
  std::size_t finished = 0, waiting_max = 0;
  TaskGroup clients(env.loop());
  for (std::size_t i = 0; i < kCrowdClients; ++i)
    clients.spawn(visit_crowded(env, s3, "/" + std::to_string(i), status, finished));
  const Instant deadline = env.now() + seconds(120);
  while (status.ok() && slept.ok() && (finished < kCrowdClients || memory.used() > 0)) {
    waiting_max = std::max(waiting_max, memory.waiting());
    if (memory.used() > kCrowdMemory * 3 / 2) status = features::violation("the gateway exceeds its memory");
    if (env.now() > deadline) status = features::violation("a transfer hangs, or its memory is not released");
    slept = co_await sleep_for(env, milliseconds(10));
  }
  co_await clients.stop();
  run.measure("requests that waited at once", waiting_max);
  co_return status;
}

void crowded_gateway(Run& run) {
  WorldOptions options;
  options.network.read_splits = 0;
  run.make_world(options);
  bool begun = false;
  run_in_bucket(run, std::bind_front(crowd_gateway, std::ref(run), std::ref(begun)), [&] {
    World& world = run.world();
    Dice dice = world.dice("crowd");
    world.run_until([&begun] { return begun; });
    world.run_for(dice.between(Duration(0), seconds(8)));
    world.machine(1 + dice.below(3)).kill();
  });
}

const Registration crowded_gateway_registration("crowded-gateway",
                                                "slow and fast transfers share the memory of a gateway",
                                                crowded_gateway);

}  // namespace

}  // namespace vnetfs::sim
