#include "node/node.h"

#include <future>

#include "base/log.h"
#include "base/real/disk_hardware.h"
#include "base/real/host.h"
#include "base/real/key_sources.h"
#include "base/real/loop_thread.h"
#include "node/api/convert.h"
#include "node/api/plugin_backend.h"

namespace vortex {

namespace {

class CallbackSink final : public LogSink {
 public:
  explicit CallbackSink(std::function<void(const std::string&)> callback) : callback_(std::move(callback)) {}
  void write(const LogRecord& record) override {
    if (callback_) callback_(log_text_line(record));
  }

 private:
  const std::function<void(const std::string&)> callback_;
};

RealOptions real_options(CallbackSink& sink) {
  RealOptions options;
  options.log_sink = &sink;
  return options;
}

vnetfs::Result<node::NodeOptions> options_of(const NodeOptions& from) {
  node::NodeOptions options;
  options.data = from.data;
  options.backends = plugins_of(from.backends);
  options.location.disk_class = vnetfs::detect_disk_class(from.data);
  options.location.machine = node::to_name(vnetfs::host_name());
  options.location.disk = node::default_disk_name(from.data);
  Settings settings;
  node::declare(settings, options);
  vnetfs::KeySources keys;
  keys.declare(settings);
  std::vector<std::string> arguments;
  auto say = [&arguments](const std::string& name, const std::string& value) {
    if (!value.empty()) arguments.push_back("--" + name + "=" + value);
  };
  for (const auto& [name, value] : from.settings) say(name, value);
  say("listen", from.listen);
  say("advertise", from.advertise);
  say("join", from.join);
  if (from.create) say("create", "true");
  ASSIGN_OR_RETURN(std::vector<std::string> rest, settings.read_arguments(arguments));
  if (!rest.empty()) return vnetfs::Error(vnetfs::Code::bad_config, "unknown setting \"" + rest.front() + "\"");
  RETURN_IF_ERROR(node::validate(options));
  bool everywhere = options.listen.host.empty() || options.listen.host == "0.0.0.0" || options.listen.host == "::";
  if (everywhere && options.advertise.host.empty())
    return vnetfs::Error(vnetfs::Code::bad_config,
                         "setting \"advertise\": required when the node listens on all addresses");
  ASSIGN_OR_RETURN(options.encryption.keys, keys.load());
  return options;
}

}  // namespace

struct Node::State {
  explicit State(std::function<void(const std::string&)> log)
      : sink(std::move(log)), thread(real_options(sink)), asked(thread.env().loop()) {}
  CallbackSink sink;
  LoopThread thread;
  // Used on the loop thread only.
  bool ending = false;
  WaitPoint asked;

  std::string id, address, root_key, join_token;  // set before start() returns
  std::once_flag stopped;

  static Task<int> live(State& state, node::NodeOptions options, std::shared_ptr<std::promise<vnetfs::Status>> answer) {
    auto started = co_await node::Node::start(state.thread.env(), std::move(options));
    if (!started.ok()) {
      answer->set_value(started.error());
      co_return 1;
    }
    std::unique_ptr<node::Node> node = std::move(*started);
    state.id = node->id().hex();
    state.address = node->address().to_string();
    const auto key = co_await node->read_credential("root.key");
    if (key.ok()) state.root_key = key->substr(0, key->find('\n'));
    const auto token = co_await node->read_credential("join.token");
    if (token.ok()) state.join_token = token->substr(0, token->find('\n'));
    answer->set_value(vnetfs::Status());
    while (!state.ending) co_await state.asked.wait();
    co_await node->stop();
    co_return 0;
  }
};

Result<Node> Node::start(NodeOptions options) {
  auto parsed = options_of(options);
  if (!parsed.ok()) return to_public(parsed.error());
  auto state = std::make_unique<State>(options.log);
  auto answer = std::make_shared<std::promise<vnetfs::Status>>();
  auto future = answer->get_future();
  state->thread.start(State::live(*state, std::move(*parsed), answer));
  auto started = future.get();
  if (!started.ok()) {
    state->thread.join();
    return to_public(started.error());
  }
  return Node(std::move(state));
}

Node::Node(std::unique_ptr<State> state) : state_(std::move(state)) {}

Node::Node(Node&& other) noexcept = default;

Node& Node::operator=(Node&& other) noexcept {
  stop();
  state_ = std::move(other.state_);
  return *this;
}

Node::~Node() { stop(); }

void Node::stop() {
  if (!state_) return;
  State* state = state_.get();
  std::call_once(state->stopped, [state] {
    state->thread.post([state] {
      state->ending = true;
      state->asked.wake();
    });
    state->thread.join();
  });
}

const std::string& Node::id() const { return state_->id; }
const std::string& Node::address() const { return state_->address; }
const std::string& Node::root_key() const { return state_->root_key; }
const std::string& Node::join_token() const { return state_->join_token; }

}  // namespace vortex
