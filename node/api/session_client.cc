// Session.
#include <unistd.h>

#include "node/api/core.h"
#include "node/api/session_link.h"

namespace vortex {

Session::Link::Link(std::shared_ptr<node::Engine> engine, node::Path directory, node::ClientDescription program)
    : engine_(std::move(engine)) {
  ended_ = engine_->begin<void>(
      [slot = slot_, directory, program](node::ClientParts& parts) { return live(parts, slot, directory, program); });
}

Task<vnetfs::Status> Session::Link::live(node::ClientParts& parts, std::shared_ptr<Slot> slot, node::Path directory,
                                         node::ClientDescription program) {
  node::ProgramSession session(parts, std::move(directory), std::move(program));
  Event closed(parts.env.loop());
  slot->session = &session;
  slot->closed = &closed;
  (void)co_await closed.wait();
  *slot = Slot();
  co_return co_await session.stop();
}

Status Session::Link::close() {
  engine_->on_loop([slot = slot_] {
    if (slot->closed != nullptr) slot->closed->notify_all();
  });
  if (engine_->in_callback()) return Status();
  return public_result<void>(ended_.get());
}

Result<Session> Client::open_session(SessionOptions options) {
  auto directory = node::Path::parse(options.directory);
  if (!directory.ok()) return to_public(directory.error());
  node::ClientDescription program{.program = std::move(options.name),
                                  .mount_point = std::move(options.directory),
                                  .process = static_cast<std::uint64_t>(::getpid())};
  Session session(std::make_shared<Session::Link>(core_->engine, std::move(*directory), std::move(program)));
  const Status started = session.link_->call<void>([](node::ProgramSession& open) { return open.start(); });
  if (!started) return started.error();
  return session;
}

Session::Session(std::shared_ptr<Link> link) : link_(std::move(link)) {}

Session::~Session() {
  if (link_) (void)close().ok();
}

Status Session::close() { return link_->close(); }

Result<FileInfo> Session::stat(std::string path) {
  auto inode = link_->call<node::Inode>([&path](node::ProgramSession& session) { return session.stat(path); });
  if (!inode) return inode.error();
  return info_of(*inode);
}

Result<File> Session::open(std::string path, OpenOptions options) {
  node::ProgramSession::Opening how{.create = options.create || options.if_absent,
                                    .exclusive = options.if_absent,
                                    .truncate = options.truncate,
                                    .made = {.mode = options.mode, .uid = options.uid, .gid = options.gid}};
  auto number = link_->call<std::uint64_t>([&](node::ProgramSession& session) { return session.open(path, how); });
  if (!number) return number.error();
  return File(link_, *number);
}

}  // namespace vortex
