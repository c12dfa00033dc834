// The method Open: a client session with one file, for as long as the call lasts.
#include <unistd.h>

#include "node/api/program_session.h"
#include "node/model/protocol/session_messages.h"
#include "tools/grpc/methods.h"

namespace vnetfs::rpc {

namespace {

// What its buffers count against the memory for uploads. A file that is only locked has none.
constexpr std::size_t kOpenFileMemory = 32 * kMiB;

class OpenFile {
 public:
  OpenFile(node::ProgramSession& session, node::ProgramSession::FileNumber number)
      : files_(session.files()), use_(session.file(number)), number_(number) {}

  Task<Status> execute(const pb::OpenRequest& request, pb::OpenResponse& response) {
    if (request.has_lock()) co_return co_await lock(request.lock(), response);
    if (request.has_read()) co_return co_await read(request.read(), *response.mutable_data());
    if (request.has_unlock()) {
      const node::AdvisoryLock held = lock_of(request.unlock(), false);
      co_return co_await files_.locks().unlock(use_, held);
    }
    if (std::max(request.resize(), request.write().offset()) > chunker::kFileSizeMax - request.write().data().size())
      co_return Error(Code::too_large, "the file would exceed the maximum file size");
    if (request.has_resize()) {
      CO_RETURN_IF_ERROR(co_await files_.resize(use_.inode(), request.resize()));
    } else if (!request.has_write()) {
      co_return Error(Code::invalid_argument, "the request has no action for an open file");
    } else if (const auto& write = request.write(); !write.data().empty()) {
      const node::OpenFiles::WritePosition at{.offset = write.has_offset() ? write.offset() : use_->size(),
                                              .append = !write.has_offset()};
      CO_RETURN_IF_ERROR(co_await files_.write(use_, at, to_vector(as_bytes(write.data()))));
    }
    co_return co_await files_.sync(use_);
  }

 private:
  node::AdvisoryLock lock_of(const pb::Range& range, bool exclusive) const {
    const std::uint64_t begin = std::min(range.offset(), node::AdvisoryLock::kEndMax);
    const std::uint64_t length = std::min(length_of(range), node::AdvisoryLock::kEndMax - begin);
    return {.exclusive = exclusive, .owner = number_, .begin = begin, .end = begin + length};
  }

  Task<Status> lock(const pb::OpenRequest::Lock& request, pb::OpenResponse& response) {
    const node::ClientSession::Ticket ticket = request.wait() ? files_.session().new_ticket() : 0;
    const node::AdvisoryLock wanted = lock_of(request.range(), !request.shared());
    CO_ASSIGN_OR_RETURN(const net::LockOutcome outcome, co_await files_.locks().lock(use_, wanted, ticket));
    response.set_locked(outcome == net::LockOutcome::granted);
    if (request.wait() && !response.locked()) co_return Error(Code::in_use, "waiting would cause a deadlock");
    co_return Status();
  }

  Task<Status> read(const pb::Range& range, std::string& into) {
    CO_ASSIGN_OR_RETURN(const node::FileStatus status, co_await files_.status(use_.inode()));
    const std::size_t wanted = std::min(length_of(range), kMessageDataMax);
    if (wanted == 0 || range.offset() >= status.size) co_return Status();
    CO_ASSIGN_OR_RETURN(const std::vector<Buffer> parts, co_await files_.read(use_, range.offset(), wanted));
    for (const Buffer& part : parts) into.append(as_text(part.view()));
    co_return Status();
  }

  node::OpenFiles& files_;
  node::OpenFiles::Use& use_;
  const node::ProgramSession::FileNumber number_;
};

Task<Status> use_session(Context& context, node::ProgramSession& session, pb::OpenRequest& request) {
  CO_RETURN_IF_ERROR(co_await session.start());
  const node::ProgramSession::Opening how{.create = request.open().create(), .made = {.mode = 0644}};
  CO_ASSIGN_OR_RETURN(const auto number, co_await session.open(from_utf8(request.open().path()), how));
  OpenFile file(session, number);
  gateway::KeyPermit memory;
  for (pb::OpenResponse response;;) {
    CO_RETURN_IF_ERROR(co_await context.call.send(response));
    const Status received = co_await context.call.receive_whenever(request);
    if (received.is(Code::end_of_stream)) co_return co_await session.close(number);
    CO_RETURN_IF_ERROR(received);
    if (!memory && (request.has_read() || request.has_write())) {
      CO_ASSIGN_OR_RETURN(memory, co_await context.memory.acquire(context.client, kOpenFileMemory));
    }
    response.Clear();
    CO_RETURN_IF_ERROR(co_await file.execute(request, response));
  }
}

Task<void> end_session(node::ProgramSession& session) { (void)co_await session.stop(); }

}  // namespace

Task<Status> serve_open_file(Context& context) {
  pb::OpenRequest request;
  CO_RETURN_IF_ERROR(co_await context.call.receive(request));
  if (!request.has_open()) co_return Error(Code::invalid_argument, "the first request must have `open`");
  const std::string path = from_utf8(request.open().path()), given = from_utf8(request.open().directory());
  CO_ASSIGN_OR_RETURN(auto directory, node::Path::parse(given.empty() ? path.substr(0, path.rfind('/') + 1) : given));
  const node::ClientDescription program{.program = "gRPC client " + context.host,
                                        .mount_point = directory.to_string(),
                                        .process = static_cast<std::uint64_t>(::getpid())};
  node::ProgramSession session(context.client, std::move(directory), program);
  const Status used = co_await use_session(context, session, request);
  // The session ends in a task of its own, so that the locks of a cancelled call are released at once.
  TaskGroup ending(context.client.env.loop());
  ending.spawn(end_session(session));
  co_await ending.join();
  co_return used;
}

}  // namespace vnetfs::rpc
