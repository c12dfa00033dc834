#include "tests/sim/process.h"

#include "tests/sim/drive.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

namespace {
// A dead process that still has work after this many steps is considered stuck.
constexpr std::size_t kUnwindSteps = 1'000'000;

// Steps take no virtual time. Charging some makes the scheduler reorder them, as it does in a real process.
class SimStepTimer final : public StepTimer {
 public:
  explicit SimStepTimer(const Clock& clock) : clock_(clock) {}
  void start() override {}
  // Steps take no virtual time, so only the first one of an instant has a cost.
  Duration stop() override {
    if (World::current()->observes_handlers()) return microseconds(200);
    return std::exchange(charged_at_, clock_.now()) != clock_.now() ? microseconds(200) : Duration(0);
  }

 private:
  const Clock& clock_;
  Instant charged_at_;
};

class Body final : public Program {
 public:
  Body(Env& env, const std::function<Task<void>(Env&)>& body) : env_(env), body_(body) {}
  Task<void> run() override { return body_(env_); }

 private:
  Env& env_;
  std::function<Task<void>(Env&)> body_;  // owns the captures of the coroutine's lambda
};
}  // namespace

ProgramFactory program(std::function<Task<void>(Env&)> body) {
  return [body](Env& env) -> std::unique_ptr<Program> { return std::make_unique<Body>(env, body); };
}

Process::Process(Machine& machine, std::uint64_t number)
    : machine_(machine),
      world_(machine.world()),
      number_(number),
      context_(ASIO_CONCURRENCY_HINT_UNSAFE),
      work_(context_.get_executor()),
      loop_(context_),
      clock_(*this),
      scheduler_(loop_, clock_, std::make_unique<SimStepTimer>(clock_)),
      random_(world_.seed(), "process " + machine.name(), number),
      openssl_dice_(world_.seed(), "secrets " + machine.name(), number),
      pool_(*this),
      network_(*this),
      disk_(*this),
      log_(clock_, *this, world_.options().log_level),
      tasks_(loop_) {}

Process::~Process() = default;

bool Process::buggify(const char* site) { return !dead_ && world_.buggify(machine_, site); }

void Process::fail_stop(std::string_view reason) {
  if (!dead_) machine_.fail_stop(reason);
}

Task<void> Process::live() {
  co_await program_->run();
  machine_.end_process(Machine::End::exited);
}

void Process::start(std::unique_ptr<Program> program) {
  program_ = std::move(program);
  if (program_) tasks_.spawn(live());
  touch();
}

void Process::request_stop() {
  if (program_) {
    tasks_.spawn(program_->stop());
    touch();
  } else {
    machine_.end_process(Machine::End::exited);
  }
}

void Process::touch() {
  if (touched_ || dead_) return;
  touched_ = true;
  world_.ready(*this);
}

void Process::resume() {
  clock_.resume();
  pool_.resume();
  touch();
}

void Process::disconnect(bool power_cut) {
  dead_ = true;
  clock_.disconnect();
  scheduler_.end_pauses();
  machine_.drive().abandon_calls(power_cut);
  network_.disconnect(power_cut);
  pool_.disconnect();
}

bool Process::unwind() {
  tasks_.cancel();
  for (std::size_t steps = 0; steps < kUnwindSteps; ++steps) {
    if (context_.poll_one() > 0) continue;
    if (tasks_.size() > 0) return false;
    program_.reset();
    // Destructors may have queued more work.
    if (context_.poll_one() == 0) return loop_.suspended() == 0;
  }
  return false;
}

Process::Usage Process::usage() const {
  Usage usage;
  usage.connections = network_.connections();
  usage.timers = clock_.timers();
  usage.waits = loop_.suspended();
  usage.jobs = pool_.jobs();
  return usage;
}

std::string Process::Usage::to_string() const {
  return std::to_string(connections) + " connections, " + std::to_string(timers) + " timers, " + std::to_string(waits) +
         " waiting coroutines, " + std::to_string(jobs) + " jobs";
}

Task<void> Process::yield() {
  WaitPoint wait_point(loop_);
  auto wake = [&wait_point] { wait_point.wake(); };
  asio::post(context_, wake);
  co_await wait_point.wait_uncancellable();
}

void Process::write(const LogRecord& record) {
  std::string text(to_string(record.level));
  text.append(" ").append(record.area).append(": ").append(record.message);
  std::string line = world_.trace().wanted() ? log_text_line(record) : std::string();
  world_.trace().add(world_.now(), EventKind::log, machine_.number(), text, line);
}

void keep_forever(std::unique_ptr<Process> process) {
  static auto& leaked = *new std::vector<std::unique_ptr<Process>>();
  leaked.push_back(std::move(process));
}

}  // namespace vnetfs::sim
