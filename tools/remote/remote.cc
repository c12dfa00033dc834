#include "tools/remote/remote.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "tools/cli/event_loop.h"
#include "tools/cli/output.h"

namespace vnetfs::remote {

namespace {

node::SessionOptions session_options(const cli::ConnectionSettings& settings) {
  node::SessionOptions options;
  options.addresses = settings.addresses;
  options.key = settings.key;
  options.credential = node::credential_for(settings.key.id(), settings.use);
  options.transport = settings.transport;
  return options;
}

Task<Status> connect_and_run(Remote& remote, const cli::Invocation& invocation, cli::Output& out, const Body& body) {
  CO_RETURN_IF_ERROR(co_await remote.connect(remote.timeout));
  co_return co_await body(remote, invocation, out);
}

std::string hint_after(const Error& error, const std::optional<Failure>& explained, Subject subject) {
  if (explained && explained->error.message() == error.message()) return explained->hint;
  return subject == Subject::cluster ? administration_hint(error) : "";
}

// Runs the body, reports what it has left out, and sets the hint.
Task<Status> run_and_report(Remote& remote, const cli::Invocation& invocation, cli::Output& out, const Body& body,
                            Subject subject) {
  Status done = co_await body(remote, invocation, out);
  if (const Omissions omitted = std::exchange(remote.omitted, Omissions()); omitted.worst) {
    // Damage decides the exit status, unless the command was interrupted.
    if (done.ok() || (omitted.worst->is(Code::damaged) && done.is(Code::failed))) done = *omitted.worst;
    for (const std::string& message : omitted.listed)
      if (message != done.error().message()) out.warn(message);
    if (omitted.more) out.warn("more files were left out than are listed here");
    out.put("omitted", omitted.listed);
  }
  if (!done.ok() && !out.has_hint()) out.hint(hint_after(done.error(), remote.explained, subject));
  co_return done;
}

Task<Status> run_body(Env& env, const cli::ConnectionSettings& settings, const cli::Invocation& invocation,
                      cli::Output& out, const Body& body, Subject subject) {
  Remote remote(env, settings);
  Status done = co_await run_and_report(remote, invocation, out, body, subject);
  co_await remote.session.stop();
  co_return done;
}

Status run_session(const cli::Invocation& invocation, cli::Output& out, const Body& body, Subject subject,
                   node::KeyUse use = node::KeyUse::ordinary) {
  ASSIGN_OR_RETURN(cli::ConnectionSettings settings,
                   cli::connection_settings(invocation, cli::process_environment(), out));
  settings.use = use;
  auto task = [&](Env& env) { return run_body(env, settings, invocation, out, body, subject); };
  return cli::run_in_event_loop(task, settings.log_level, cli::pool_threads_for(invocation));
}

// Has a name, so that its body can be found in a command.
struct WithCluster {
  Status operator()(const cli::Invocation& invocation, cli::Output& out) const {
    auto connected = [this](Remote& remote, const cli::Invocation& given, cli::Output& to) {
      return connect_and_run(remote, given, to, body);
    };
    return run_session(invocation, out, connected, subject, use);
  }
  Body body;
  Subject subject;
  node::KeyUse use = node::KeyUse::ordinary;
};

}  // namespace

void Omissions::add(const Error& error) {
  if (!worst || (error.is(Code::damaged) && !worst->is(Code::damaged))) worst = error;
  more = listed.size() == kListedMax;
  if (!more) listed.emplace(error.message());
}

Remote::Remote(node::ClientParts& shared, Duration request_timeout, net::Transport used)
    : parts(shared), timeout(request_timeout), transport(used) {}

Remote::Remote(std::unique_ptr<node::ClientParts> own, net::Transport used) : Remote(*own, own->timeout, used) {
  own_ = std::move(own);
}

Remote::Remote(Env& environment, const cli::ConnectionSettings& settings)
    : Remote(std::make_unique<node::ClientParts>(environment, session_options(settings), settings.timeout),
             settings.transport) {}

Task<Status> Remote::connect(Duration within) {
  Status connected = co_await session.connect(within);
  if (connected.ok() || connected.is(Code::cancelled)) co_return connected;
  Failure failure = explain_connection(connected.error(), transport);
  co_return with_hint(std::move(failure.error), std::move(failure.hint));
}

Error Remote::failed(Attempt attempt, const std::string& path, const Error& error) {
  if (error.is(Code::cancelled)) return error;
  auto down = [](const net::Member& member) { return member.health != net::Health::alive; };
  Failure failure = explain(attempt, path, error, std::ranges::any_of(session.members().members, down));
  return with_hint(std::move(failure.error), std::move(failure.hint));
}

Error Remote::with_hint(Error error, std::string hint) {
  if (!explained) explained = Failure{error, std::move(hint)};
  return error;
}

Status Remote::omit(const Error& error) {
  // `io_error` is also that of a tier.
  if (!error.is(Code::damaged) && !error.is(Code::io_error) && !error.is(Code::permission_denied)) return error;
  omitted.add(error);
  return Status();
}

Task<Result<node::Inode>> Remote::lookup(std::string path, bool follow) {
  auto inode = co_await names.stat(path, follow, timeout);
  if (!inode.ok()) co_return failed(Attempt::read, path, inode.error());
  co_return inode;
}

Task<Status> Remote::change(std::string path, bool follow, node::AttributeChange attributes) {
  auto set = co_await names.set(path, follow, std::move(attributes), timeout);
  if (!set.ok()) co_return failed(Attempt::change, path, set.error());
  co_return Status();
}

Status run_with_cluster(const cli::Invocation& invocation, cli::Output& out, const Body& body, Subject subject) {
  return WithCluster{body, subject}(invocation, out);
}

cli::Command::Run with_cluster(Body body, Subject subject) { return WithCluster{std::move(body), subject}; }

cli::Command::Run with_cluster_for_backup(Body body, Subject subject) {
  return WithCluster{std::move(body), subject, node::KeyUse::backup};
}

Task<Status> run_connected(const cli::Command& command, Remote& remote, const cli::Invocation& invocation,
                           cli::Output& out) {
  const WithCluster* run = command.run.target<WithCluster>();
  if (!run) co_return Error(Code::unsupported, "'" + command.name + "' runs only on the command line");
  co_return co_await run_and_report(remote, invocation, out, run->body, run->subject);
}

cli::Command::Run without_connection(Body body) {
  return [body = std::move(body)](const cli::Invocation& invocation, cli::Output& out) {
    return run_session(invocation, out, body, Subject::cluster);
  };
}

}  // namespace vnetfs::remote
