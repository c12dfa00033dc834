#include "node/gateway/gateway.h"

#include "base/real/descriptors.h"
#include "base/real/host.h"
#include "node/gateway/http/http_server.h"
#include "node/gateway/http/key_clients.h"
#include "node/gateway/http_service.h"
#include "node/gateway/s3/lifecycle_manager.h"

namespace vnetfs::gateway {

namespace {

constexpr Duration kClockFollowedEvery = seconds(2);

// Half of the descriptors are for the node, and a request may need some to reach other nodes. A connection with TLS
// and its own access key takes about a quarter of a MiB.
std::size_t http_connections_max(const GatewayOptions& options) {
  const std::size_t of_node =
      std::min(descriptors_max() / 4, usable_memory() / options.gateways * options.threads / kMiB);
  return std::max<std::size_t>(of_node, 256) / options.threads;
}

// About 35 uploads, which keep a gateway busy.
constexpr std::size_t kHttpCrowdedFrom = 160 * kMiB;

std::size_t http_memory_max(std::size_t gateways) { return std::max(usable_memory() / 5 / gateways, 64 * kMiB); }

Task<void> report_memory(Env& env, Metrics& metrics, const SharedLimit& memory, net::ReportProblems report) {
  constexpr Duration kReportedEvery = seconds(2), kRefusalsShownFor = std::chrono::minutes(10);
  metrics.gauge("vortex_http_memory_limit_bytes", "memory that HTTP requests may reserve").add(memory.limit());
  Gauge& used = metrics.gauge("vortex_http_memory_bytes", "memory that HTTP requests have reserved or borrowed");
  Gauge& waiting = metrics.gauge("vortex_http_waiting_requests", "HTTP requests that wait for memory");
  std::uint64_t refusals = 0, used_before = 0, waiting_before = 0;
  Instant shown_until = Instant::max();
  for (Status slept; slept.ok();) {
    // The gauges are the sums over the gateways of the node.
    used.add(double(memory.used()) - double(std::exchange(used_before, memory.used())));
    waiting.add(double(memory.waiting()) - double(std::exchange(waiting_before, memory.waiting())));
    if (std::exchange(refusals, memory.refusals()) < memory.refusals()) {
      shown_until = env.now() + kRefusalsShownFor;
      report({{"HTTP requests were refused because other transfers took the memory for them",
               "spread the clients over more nodes, or give this one more memory"}});
    } else if (env.now() >= shown_until) {
      shown_until = Instant::max();
      report({});
    }
    slept = co_await routine_pause(env, kReportedEvery);
  }
}

Task<Result<WallTime>> wall_time_of(Env& env) { co_return env.clock().wall_now(); }
Task<Result<std::string>> impairment_of(node::Node& node) { co_return std::string(node.impairment()); }
Task<Result<bool>> requires_encryption(const node::Node& node) { co_return node.requires_encryption(); }
Task<Result<BucketCache::Confirmation>> confirm_settings(node::Node& node) { co_return node.confirm_settings(); }

// Objects must not expire by a clock that is not corrected yet.
Task<Result<std::vector<std::string>>> list_for_lifecycle(node::Node& node, WallTime now, std::string path,
                                                          std::string after) {
  if (now - node.env().clock().wall_at_least() > CorrectedClock::kErrorTolerated)
    co_return Error(Code::busy, "the clock of this machine may be ahead");
  co_return co_await node.list_names(std::move(path), std::move(after));
}

}  // namespace

Gateway::Gateway(Env& env, node::Node& node, GatewayOptions options)
    : env_(env),
      node_(node),
      node_id_(node.id()),
      options_(std::move(options)),
      started_(env.loop()),
      ended_(env.loop()),
      thread_(options_.real),
      local_(thread_.env(), env.loop(), {options_.node, node.address()}, std::bind_front(&Gateway::hand_to_node, this)),
      lookups_(env.loop()) {}

void Gateway::post_to_node(std::move_only_function<void()> work) { asio::post(env_.loop().context(), std::move(work)); }

Result<std::shared_ptr<const TlsCertificate>> Gateway::load_certificate() const {
  if (options_.certificate.empty()) return std::shared_ptr<const TlsCertificate>();
  return TlsCertificate::load(options_.certificate, options_.key);
}

Status Gateway::reload_certificate() {
  ASSIGN_OR_RETURN(std::shared_ptr<const TlsCertificate> certificate, load_certificate());
  thread_.post([this, certificate] {
    if (server_) server_->use_certificate(certificate);
  });
  return Status();
}

Task<Result<Address>> Gateway::start() {
  CO_ASSIGN_OR_RETURN(std::shared_ptr<const TlsCertificate> certificate, load_certificate());
  thread_.start(run(std::move(certificate)));
  auto started = co_await started_.wait_uncancellable();
  if (!started.ok()) co_await stop();
  co_return started;
}

Task<void> Gateway::stop() {
  thread_.post([this] {
    stopping_ = true;
    if (stop_) stop_->wake();
  });
  while (!has_ended_) co_await ended_.wait_uncancellable();
  thread_.join();
  co_await lookups_.stop();
}

void Gateway::count(GuessLimits::WrongSecret wrong) {
  if (has_ended_) return;
  thread_.post([this, wrong = std::move(wrong)] {
    if (guesses_ != nullptr) guesses_->count(wrong);
  });
}

void Gateway::hand_to_node(std::unique_ptr<Connection> connection) {
  post_to_node([this, connection = std::move(connection)]() mutable { node_.adopt(std::move(connection)); });
}

node::OwnNode Gateway::own_node(const std::string& key) {
  node::OwnNode own{.id = node_id_};
  own.encode = [this, key](net::EncodeChunkRequest request, Buffer stored, Duration timeout) {
    return ask_node<net::EncodedChunk>([=, this] { return node_.encode_chunk(key, request, stored, timeout); });
  };
  own.put = [this, key](net::PutChunkRequest request, Buffer stored, Duration timeout) {
    return ask_node<net::PutChunkResponse>([=, this] { return node_.put_chunk(key, request, stored, timeout); });
  };
  own.read = [this, key](net::ReadChunkRequest request, Duration timeout) {
    return ask_node<net::Reply<net::ReadChunk>>([=, this] { return node_.read_chunk(key, request, timeout); });
  };
  return own;
}

NodeAccounts Gateway::accounts() {
  NodeAccounts accounts;
  accounts.sign_in = [this](node::ProviderUser person) {
    return ask_node<net::AccessKey>([=, this] { return node_.sign_in(person); });
  };
  accounts.sign_out = [this](std::string key, std::uint64_t session) {
    return ask_node<void>([=, this] { return node_.sign_out(key, session); });
  };
  return accounts;
}

net::ReportProblems Gateway::problems_of(const std::string& source) {
  return [=, this](std::vector<net::Problem> now) { post_to_node([=, this] { node_.problems_of(source)(now); }); };
}

Task<void> Gateway::follow_clock() {
  CorrectedClock& clock = corrected_->clock();
  auto read = [this] { return wall_time_of(node_.env()); };
  for (Status slept; slept.ok();) {
    const Result<WallTime> time = co_await ask_node<WallTime>(read);
    if (!time.ok()) co_return;
    const Duration origin = clock.origin_of(*time);
    clock.confine(origin, origin);
    slept = co_await routine_pause(*corrected_, kClockFollowedEvery);
  }
}

void Gateway::link_to_node(KeyClients& keys, BucketCache& buckets, HttpService& service) {
  keys.recall_with([this](std::string id) {
    return ask_node<net::AccessKey>([this, id = std::move(id)] { return node_.recall_access_key(id); });
  });
  guesses_ = &keys.guesses();
  guesses_->on_event = [this](std::string text) { post_to_node([this, text] { node_.add_event("access", text); }); };
  guesses_->reports_too_many = options_.thread == 0;
  if (options_.on_wrong_secret)
    guesses_->tell_others = [this](GuessLimits::WrongSecret wrong) {
      post_to_node([this, wrong = std::move(wrong)] { options_.on_wrong_secret(*this, wrong); });
    };
  buckets.confirm_with(
      [this] { return ask_node<BucketCache::Confirmation>([this] { return confirm_settings(node_); }); });
  service.keep_retry_cache(
      [this](dht::Batch batch) { return ask_node<dht::Commit>([=, this] { return node_.commit_records(batch); }); });
  service.learn_impairment_from([this] { return ask_node<std::string>([this] { return impairment_of(node_); }); });
}

Task<int> Gateway::run(std::shared_ptr<const TlsCertificate> certificate) {
  Env& env = corrected_.emplace(local_);
  node::SessionOptions cluster;
  cluster.addresses.push_back(options_.node);
  cluster.key.cluster = node_.cluster();
  cluster.transport = options_.transport;
  auto find = [this](std::string id) {
    return ask_node<net::AccessKey>([this, id = std::move(id)] { return node_.find_access_key(id); });
  };
  auto find_file = [this](std::string path) {
    return ask_node<node::Inode>([this, path = std::move(path)] { return node_.find_file(path); });
  };
  KeyClients keys(env, find, std::move(cluster), std::bind_front(&Gateway::own_node, this));
  auto is_encrypted = [this] { return ask_node<bool>([this] { return requires_encryption(node_); }); };
  auto policies = [this] { return ask_node<node::SharedPolicies>([this] { return node_.bucket_policies(); }); };
  BucketCache buckets(env, find_file, policies, is_encrypted);
  auto list_names = [this](std::string path, std::string after) {
    const WallTime now = corrected_->clock().wall_now();
    return ask_node<std::vector<std::string>>([=, this] { return list_for_lifecycle(node_, now, path, after); });
  };
  LifecycleManager lifecycle(env, env_.metrics(), keys, buckets, list_names, options_.lifecycle_day);
  node::JobScheduler jobs(env, env_.metrics());
  jobs.on_report = [this](const net::JobReport& job) { post_to_node([this, job] { node_.report_job(job); }); };
  if (options_.thread == 0) lifecycle.start(jobs, problems_of("lifecycle"));
  TaskGroup background(env.loop());
  background.spawn(follow_clock());
  background.spawn(keys.disconnect_unused(options_.gateways));
  HttpService service(env, env_.metrics(), keys, buckets, find_file, options_.domain, options_.website_domain);
  service.memory().set_limit(http_memory_max(options_.gateways));
  service.memory().set_crowded_from(kHttpCrowdedFrom);
  background.spawn(
      report_memory(env, env_.metrics(), service.memory(), problems_of("http" + std::to_string(options_.thread))));
  link_to_node(keys, buckets, service);
  if (options_.metrics_text) service.serve_metrics_from(options_.metrics_text);
  if (options_.pages) {
    NodePages& pages = service.add_pages(options_.pages(accounts()), env, keys);
    if (options_.thread == 0) background.spawn(pages.watch(problems_of("console")));
  }
  env.loop().rest().allow(env.now());
  auto serve = [&env, &service](HttpConnection& http) {
    env.stay_awake();
    return service.serve(http);
  };
  HttpServer server(env, env_.metrics(), serve);
  server.use_certificate(std::move(certificate));
  server.limit_connections(http_connections_max(options_));
  server.trust(options_.proxies);
  server.log_requests(options_.access_log);
  server_ = &server;
  auto listening = server.listen(options_.listen);
  const bool serves = listening.ok();
  post_to_node([this, listening = std::move(listening)] { started_.set(listening); });
  WaitPoint stop(env.loop());
  stop_ = &stop;
  while (serves && !stopping_) co_await stop.wait();
  stop_ = nullptr;
  server_ = nullptr;
  guesses_ = nullptr;
  service.stop_pages();
  co_await jobs.stop();
  co_await lifecycle.stop();
  co_await background.stop();
  co_await server.stop();
  co_await keys.stop();
  post_to_node([this] {
    has_ended_ = true;
    ended_.wake();
  });
  co_return 0;
}

template <class T>
Task<Result<T>> Gateway::ask_node(std::function<Task<Result<T>>()> question) {
  auto found = std::make_shared<PendingResult<T>>(thread_.env().loop());
  post_to_node([this, question = std::move(question), found] { lookups_.spawn(answer<T>(question(), found)); });
  co_return co_await found->wait();
}

template <class T>
Task<void> Gateway::answer(Task<Result<T>> question, std::shared_ptr<PendingResult<T>> into) {
  auto found = co_await std::move(question);
  thread_.post([found = std::move(found), into = std::move(into)] { into->set(found); });
}

}  // namespace vnetfs::gateway
